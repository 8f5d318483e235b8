"""Saving the victim's blocks before anything is discarded.

    extents = await victim_extents(remote, request)     what the victim changed; its DRBD has to be down
    extents = await survivor_extents(remote, request)   what the survivor changed; it may go on serving
    manifest = await save(remote, request, into, watch) both, then the archive, verified

Nothing here decides whether to save, or what to do afterwards. What a node says is checked there, in the same shell,
right before each step (save.sh): the resource's identifiers, that the victim is Down, that the survivor is StandAlone.
"""

from __future__ import annotations

import time
from pathlib import Path

import anyio
from anyio.abc import ObjectSendStream

from orchestrator.errors import RefusedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.recovery import node_commands_for_saving
from orchestrator.recovery.archive import PartialArchive, SaveFailedError
from orchestrator.recovery.extents import BlockRun, Extents
from orchestrator.recovery.manifest import ChangedBlocks, Manifest
from orchestrator.recovery.save_request import SaveRequest
from orchestrator.run.progress_listener import ProgressListener
from states.model.goal import Refused
from states.watch.resync_progress import ResyncProgress

__all__ = ["SaveRequest", "hash_victim_changes", "read_survivor_extents", "read_victim_extents", "save_victim_blocks"]

MEBIBYTE = 1024 * 1024
LONG_READ_KIB = 20 * MEBIBYTE
"""KiB of unchanged blocks: a minute or more of reading."""
MAX_RUNS = 32_768
"""Segments of one device-mapper table: 7 MiB of kernel memory, 0.6 s to load (measured, User-Mode Linux)."""


async def read_victim_extents(remote: NodeScriptRunner, request: SaveRequest) -> ChangedBlocks:
    """What the victim changed while it was alone, from its metadata. Its resource has to be Down (secondary, disconnect
    and down were done); the activity log is applied, which is what `up` would do too. Raises RefusedError if the node
    is not as the request says, SaveFailedError for what a tool said or a lost connection."""
    return await node_commands_for_saving.read_extents_while_down(remote, request, request.victim)


async def read_survivor_extents(remote: NodeScriptRunner, request: SaveRequest) -> ChangedBlocks:
    """What the survivor changed while it was alone. It may be Primary, mounted and serving: it stands still for a
    moment (`fsfreeze`), while DRBD is made to write its bitmap down, with the replication port closed on it. Its
    identifiers are the same before and after, or it raises. Raises RefusedError and SaveFailedError, as
    `read_victim_extents`."""
    return await node_commands_for_saving.flush_and_read_survivor_extents(remote, request)


async def hash_victim_changes(
    remote: NodeScriptRunner, request: SaveRequest, victim: ChangedBlocks, watch: ProgressListener
) -> str:
    """The SHA-256 of the blocks that the victim has changed, as they are now. Its identifiers stay the same if it
    serves and writes again. Raises as `read_victim_extents`."""
    extents = victim.extents.coalesced_to_limit(MAX_RUNS)
    told = _progress_callback(
        watch, f"{request.volume_name}: reading what was changed", extents.size_bytes(victim.size)
    )
    return await node_commands_for_saving.hash_blocks(remote, request, request.victim, extents, victim.size, told)


async def save_victim_blocks(
    remote: NodeScriptRunner, request: SaveRequest, into: Path, watch: ProgressListener
) -> Manifest:
    """Save what the victim has and the survivor has not, into the folder `into`; back only when it is verified.

    Calls `read_victim_extents` and `read_survivor_extents` itself. Until it is verified the archive is called
    `into`.partial; a second call goes on with the chunks that are there, if blocks and identifiers are the same. An
    archive of that name that is complete and of the same split is verified again and returned. Raises RefusedError
    (rule
    save-before-discard: no room, the nodes are not as the request says, the name is taken) and SaveFailedError (a tool,
    a connection, a full disk).
    """
    began = time.time()
    victim = await read_victim_extents(remote, request)
    flushed = time.time()
    survivor = await read_survivor_extents(remote, request)
    if victim.size != survivor.size:
        sizes = f"the sides have different sizes: {victim.size} and {survivor.size} bytes"
        raise RefusedError(
            Refused(
                "save-before-discard", f"save {request.volume_name}", sizes, "make the devices the same size by hand"
            )
        )
    union = victim.extents | survivor.extents
    saved = Extents.whole_device(victim.size) if request.whole else union.coalesced_to_limit(MAX_RUNS)
    partial = await anyio.to_thread.run_sync(PartialArchive.open_or_resume, into, request, (victim, survivor), saved)
    if partial.done is not None:
        await _verify_against_victim(remote, request, partial, watch)
        await node_commands_for_saving.check_victim_down_and_tidy(remote, request)
        return partial.done
    partial.refuse_if_no_space()
    await _download_missing_chunks(remote, request, partial, watch)
    data = await _verify_against_victim(remote, request, partial, watch)
    rest = Extents.whole_device(victim.size) - saved
    if request.image and rest.size_kib >= LONG_READ_KIB:
        watch.show_message(
            f"{request.volume_name}: reading the other {rest.size_kib / MEBIBYTE:.0f} GiB of {request.victim} once, so "
            "that its whole image can be restored. If that takes too long, press Ctrl-C and type the same command with "
            "--no-image."
        )
    base = (
        await _hash_blocks_on_node(remote, request, partial, rest, watch, "checking the rest")
        if request.image or not rest
        else ""
    )
    theirs = (
        await _hash_blocks_on_node(remote, request, partial, rest, watch, "checking the survivor's", request.survivor)
        if request.compare
        else ""
    )
    await node_commands_for_saving.check_victim_down_and_tidy(remote, request)
    manifest = Manifest(
        request.volume_name,
        victim,
        survivor,
        victim.size,
        saved,
        partial.chunk_size,
        partial.ordered_chunks(),
        data,
        base,
        began,
        flushed,
        time.time(),
        theirs,
    )
    await anyio.to_thread.run_sync(partial.finish, manifest)
    return manifest


async def _download_missing_chunks(
    remote: NodeScriptRunner, request: SaveRequest, partial: PartialArchive, watch: ProgressListener
) -> None:
    """Take every chunk that is not there yet. Two wait at most: the disk here sets the pace of the disk there."""
    watch.show_message(
        f"{request.volume_name}: saving {partial.total_bytes / 1024**2:.1f} MiB of {request.victim} into {partial.into}"
    )
    told = _progress_callback(watch, f"{request.volume_name}: saving", partial.total_bytes)
    done = partial.total_bytes - sum(partial.chunk_length(number) for number in partial.missing_chunks())
    sum_ = await node_commands_for_saving.upload_block_list(remote, request, request.victim, partial.saved)
    for run in Extents.from_runs((number, 1) for number in partial.missing_chunks()).runs:
        send, receive = anyio.create_memory_object_stream[tuple[int, bytes]](2)
        try:
            async with anyio.create_task_group() as both, receive:
                both.start_soon(_stream_chunks_from_victim, remote, request, partial, sum_, run, send)
                async for number, data in receive:
                    await anyio.to_thread.run_sync(partial.write_chunk, number, data)
                    done += len(data)
                    told(done)
        except BaseExceptionGroup as broken:
            raise _first_exception(broken) from broken


def _first_exception(broken: BaseExceptionGroup[BaseException]) -> BaseException:
    """The error that came first. The others in the group followed from it."""
    inner = broken.exceptions[0]
    return _first_exception(inner) if isinstance(inner, BaseExceptionGroup) else inner


async def _stream_chunks_from_victim(
    remote: NodeScriptRunner,
    request: SaveRequest,
    partial: PartialArchive,
    sum_: str,
    run: BlockRun,
    send: ObjectSendStream[tuple[int, bytes]],
) -> None:
    """Cut a stream of consecutive chunks into them. One `dd` reads them all."""
    number, last = run[0], sum(run)
    length = sum(partial.chunk_length(one) for one in range(number, last))
    waiting = bytearray()
    async with (
        send,
        node_commands_for_saving.stream_victim_blocks(
            remote, request, sum_, partial.size, partial.chunk_size, run, length
        ) as pulled,
    ):
        async for data in pulled:
            waiting += data
            while number < last and len(waiting) >= partial.chunk_length(number):
                piece = bytes(waiting[: partial.chunk_length(number)])
                del waiting[: len(piece)]
                await send.send((number, piece))
                number += 1
        node_commands_for_saving.stdout_or_raise(
            pulled.outcome, f"reading the blocks of {request.volume_name} on {request.victim}"
        )
    if number < last or waiting:
        raise SaveFailedError(
            f"{request.victim} sent {len(waiting)} bytes where a chunk of {partial.chunk_length(number)} was to come"
        )


async def _verify_against_victim(
    remote: NodeScriptRunner, request: SaveRequest, partial: PartialArchive, watch: ProgressListener
) -> str:
    """A second read of both: the node's blocks, and what was written here. The sha256 that they share."""
    far = await _hash_blocks_on_node(remote, request, partial, partial.saved, watch, "verifying")
    here = await anyio.to_thread.run_sync(partial.sha256_of_chunks)
    if here != far:
        cure = await anyio.to_thread.run_sync(partial.invalidate_chunks)
        raise SaveFailedError(
            f"{request.volume_name}: the archive has sha256 {here}, a second read on {request.victim} {far}. Either a "
            f"disk or the memory is failing, or {request.victim_disk} was written to since the archive was begun. "
            f"Nothing was discarded.\n  next: {cure}"
        )
    return far


async def _hash_blocks_on_node(
    remote: NodeScriptRunner,
    request: SaveRequest,
    partial: PartialArchive,
    extents: Extents,
    watch: ProgressListener,
    doing: str,
    node: str = "",
) -> str:
    """The sha256 of blocks of the victim, or of `node`."""
    told = _progress_callback(watch, f"{request.volume_name}: {doing}", extents.size_bytes(partial.size))
    return await node_commands_for_saving.hash_blocks(
        remote, request, node or request.victim, extents, partial.size, told
    )


def _progress_callback(watch: ProgressListener, name: str, total: int) -> node_commands_for_saving.ProgressCallback:
    """What is called with the bytes done so far."""
    progress = [ResyncProgress().with_sample(anyio.current_time(), total // 1024)]

    def report_progress(done: int) -> None:
        progress[0] = progress[0].with_sample(anyio.current_time(), max(total - done, 0) // 1024)
        watch.on_progress(name, progress[0])

    return report_progress
