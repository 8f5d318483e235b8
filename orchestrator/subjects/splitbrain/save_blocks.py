"""Saving the victim's blocks before anything is discarded.

    extents = await victim_extents(remote, request)     what the victim changed; its DRBD has to be down
    extents = await survivor_extents(remote, request)   what the survivor changed; it may go on serving
    manifest = await save(remote, request, into, watch) both, then the archive, verified

Nothing here decides whether to save, or what to do afterwards. What a node says is checked there, in the same shell,
right before each step (save.sh): the resource's identifiers, that the victim is Down, that the survivor is StandAlone.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import anyio
from anyio.abc import ObjectSendStream
from attrs import evolve

from orchestrator.errors import RefusedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.subjects.splitbrain import node_commands_for_saving
from orchestrator.subjects.splitbrain.archive import CHUNK, PartialArchive, SaveFailedError
from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, BlockRun, Extents
from orchestrator.subjects.splitbrain.manifest import ChangedBlocks, Manifest
from orchestrator.subjects.splitbrain.node_commands_for_saving import MAX_RUNS
from orchestrator.subjects.splitbrain.save_request import LARGE_DISK_BYTES, SaveRequest
from states.model.goal import Refused
from states.watch.resync_stall import ResyncProgress

MEBIBYTE = 1024 * 1024
LONG_READ_KIB = 20 * MEBIBYTE
"""KiB of unchanged blocks: a minute or more of reading."""
SAMPLES, SAMPLE_BLOCKS = 1024, 4
"""So many samples are spread over a large disk, and at most as many follow the saved runs."""


async def read_victim_extents(remote: NodeScriptRunner, request: SaveRequest) -> ChangedBlocks:
    """Read from the victim's metadata which blocks it changed while it was alone. Its resource has to be Down
    (secondary, disconnect and down were done). The activity log is applied, as `up` would do too. Raises RefusedError
    if the node is not as the request says, and SaveFailedError if a tool fails or the connection is lost."""
    return await node_commands_for_saving.read_extents_while_down(remote, request, request.victim)


async def read_survivor_extents(remote: NodeScriptRunner, request: SaveRequest) -> ChangedBlocks:
    """Read which blocks the survivor changed while it was alone. The survivor may be Primary, mounted and serving. It
    is frozen for a moment (`fsfreeze`), with its replication port closed, while DRBD is made to write out the bitmap.
    It is an error if the identifiers change meanwhile. Raises RefusedError and SaveFailedError, as
    `read_victim_extents` does."""
    return await node_commands_for_saving.flush_and_read_survivor_extents(remote, request)


async def hash_victim_changes(
    remote: NodeScriptRunner, request: SaveRequest, victim: ChangedBlocks, watch: ProgressListener
) -> str:
    """The SHA-256 of the blocks that the victim has changed, as they are now. Its identifiers stay the same if it
    serves and writes again. Raises as `read_victim_extents`."""
    sums = []
    for table in victim.extents.in_tables(MAX_RUNS, CHUNK // BLOCK_BYTES):
        told = progress_callback(
            watch, f"{request.volume_name}: reading what was changed", table.size_bytes(victim.size)
        )
        sums.append(
            await node_commands_for_saving.hash_blocks(remote, request, request.victim, table, victim.size, told)
        )
    return " ".join(sums)


def blocks_to_save(request: SaveRequest, victim: ChangedBlocks, survivor: ChangedBlocks) -> Extents:
    """Return the blocks that the archive has to hold. The victim's image also needs what the victim has where the
    survivor has written."""
    if request.whole:
        return Extents.whole_device(victim.size)
    if request.files_saved and not request.image and victim.size > LARGE_DISK_BYTES:
        return victim.extents
    union = victim.extents | survivor.extents
    # The rest is read through one table. On a large disk, the gaps that this fills can be terabytes.
    return union.coalesced_to_limit(MAX_RUNS) if _reads_the_rest(request, victim.size) or request.compare else union


def _reads_the_rest(request: SaveRequest, size: int) -> bool:
    return request.image and (request.read_all or size <= LARGE_DISK_BYTES)


async def save_victim_blocks(
    remote: NodeScriptRunner, request: SaveRequest, into: Path, watch: ProgressListener
) -> Manifest:
    """Save the victim's blocks that the survivor lacks into the folder `into`, and return once the archive is verified.

    Calls `read_victim_extents` and `read_survivor_extents` itself. Until it is verified the archive is called
    `into`.partial; a second call goes on with the chunks that are there, if blocks and identifiers are the same. An
    archive of that name that is complete and of the same split is verified again and returned. Raises RefusedError
    (rule save-before-discard: no room, the nodes are not as the request says, the name is taken) and SaveFailedError (a
    tool, a connection, a full disk).
    """
    began = time.time()
    victim = await read_victim_extents(remote, request)
    flushed = time.time()
    survivor = await read_survivor_extents(remote, request)
    if victim.size != survivor.size:
        sizes = f"the disks have different sizes: {victim.size} and {survivor.size} bytes"
        raise RefusedError(
            Refused(
                "save-before-discard", f"save {request.volume_name}", sizes, "make the devices the same size by hand"
            )
        )
    saved = blocks_to_save(request, victim, survivor)
    partial = await anyio.to_thread.run_sync(PartialArchive.open_or_resume, into, request, (victim, survivor), saved)
    if partial.done is not None:
        await _verify_against_victim(remote, request, partial, watch)
        await node_commands_for_saving.check_victim_down_and_tidy(remote, request)
        return partial.done
    partial.refuse_if_no_space()
    await _download_missing_chunks(remote, request, partial, watch)
    data = await _verify_against_victim(remote, request, partial, watch)
    chunks = partial.ordered_chunks()
    manifest = Manifest(
        request.volume_name,
        victim,
        survivor,
        victim.size,
        saved,
        partial.chunk_size,
        chunks,
        data,
        "",
        began,
        flushed,
        0,
    )
    manifest = await _with_checksums_of_the_rest(remote, request, partial, manifest, watch)
    await node_commands_for_saving.check_victim_down_and_tidy(remote, request)
    manifest = evolve(manifest, verified=time.time())
    await anyio.to_thread.run_sync(partial.finish, manifest)
    return manifest


async def _with_checksums_of_the_rest(
    remote: NodeScriptRunner, request: SaveRequest, partial: PartialArchive, manifest: Manifest, watch: ProgressListener
) -> Manifest:
    """Add the checksums by which a restore knows its base."""
    rest = Extents.whole_device(manifest.size) - manifest.saved
    if _reads_the_rest(request, manifest.size) or not rest:
        if rest.size_kib >= LONG_READ_KIB:
            watch.show_message(
                f"{request.volume_name}: reading the other {rest.size_kib / MEBIBYTE:.0f} GiB of {request.victim} once, "
                "so that its whole image can be restored. If that takes too long, press Ctrl-C and type the same "
                f"command {'without --read-all' if manifest.size > LARGE_DISK_BYTES else 'with --no-image'}."
            )
        base = await _hash_blocks_on_node(remote, request, partial, rest, watch, "checking the rest")
        manifest = evolve(manifest, base_sha256=base)
    elif manifest.size > LARGE_DISK_BYTES and manifest.survivor.extents <= manifest.saved:
        sampled = _samples_of(rest)
        sum_ = await _hash_blocks_on_node(remote, request, partial, sampled, watch, "reading samples of the rest")
        manifest = evolve(manifest, sampled=sampled, sample_sha256=sum_)
    if request.compare:
        doing = "checking the survivor's"
        theirs = await _hash_blocks_on_node(remote, request, partial, rest, watch, doing, request.survivor)
        manifest = evolve(manifest, survivor_base_sha256=theirs)
    return manifest


def _samples_of(rest: Extents) -> Extents:
    """Choose sample blocks of `rest`: at the start of its runs, and spread over the disk. A journal and a growing file
    continue right behind the written blocks, so a later copy often differs there."""
    end = sum(rest.runs[-1])
    behind = (first for first, _ in rest.runs[:: -(-len(rest.runs) // SAMPLES)])
    return rest & Extents.from_runs((first, SAMPLE_BLOCKS) for first in (*behind, *range(0, end, -(-end // SAMPLES))))


def _tables_with_chunks(partial: PartialArchive) -> Iterator[tuple[Extents, range]]:
    """The saved blocks in sets that one view can show, each with the numbers of its chunks."""
    first, blocks = 0, partial.chunk_size // BLOCK_BYTES
    for table in partial.saved.in_tables(MAX_RUNS, blocks):
        numbers = range(first, first - (-table.block_count // blocks))
        yield table, numbers
        first = numbers.stop


async def _download_missing_chunks(
    remote: NodeScriptRunner, request: SaveRequest, partial: PartialArchive, watch: ProgressListener
) -> None:
    """Download every chunk that the archive lacks. At most two chunks are buffered, so the local disk sets the pace."""
    watch.show_message(
        f"{request.volume_name}: saving {partial.total_bytes / 1024**2:.1f} MiB of {request.victim} into {partial.into}"
    )
    told = progress_callback(watch, f"{request.volume_name}: saving", partial.total_bytes)
    done = partial.total_bytes - sum(partial.chunk_length(number) for number in partial.missing_chunks())
    for table, numbers in _tables_with_chunks(partial):
        sum_ = await node_commands_for_saving.upload_block_list(remote, request, request.victim, table)
        for run in Extents.from_sorted_runs((number, 1) for number in numbers if number not in partial.there).runs:
            send, receive = anyio.create_memory_object_stream[tuple[int, bytes]](2)
            try:
                async with anyio.create_task_group() as both, receive:
                    both.start_soon(
                        _stream_chunks_from_victim, remote, request, partial, sum_, numbers.start, run, send
                    )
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
    first_in_view: int,
    run: BlockRun,
    send: ObjectSendStream[tuple[int, bytes]],
) -> None:
    """Read a run of consecutive chunks from the victim with one `dd`, and send them on one by one."""
    number, last = run[0], sum(run)
    length = sum(partial.chunk_length(one) for one in range(number, last))
    waiting = bytearray()
    async with (
        send,
        node_commands_for_saving.stream_victim_blocks(
            remote, request, sum_, partial.size, partial.chunk_size, (number - first_in_view, run[1]), length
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
    """Read the victim's blocks and the archive a second time, compare them, and return their SHA-256."""
    for table, numbers in _tables_with_chunks(partial):
        far = await _hash_blocks_on_node(remote, request, partial, table, watch, "verifying")
        here = await anyio.to_thread.run_sync(partial.sha256_of_chunks, numbers)
        if here != far:
            cure = await anyio.to_thread.run_sync(partial.invalidate_chunks)
            raise SaveFailedError(
                f"{request.volume_name}: the archive has sha256 {here}, a second read on {request.victim} {far}. Either "
                f"a disk or the memory is failing, or {request.victim_disk} was written to since the archive was "
                f"begun. Nothing was discarded.\n  next: {cure}"
            )
        if len(numbers) == partial.chunk_count:
            return far
    return await anyio.to_thread.run_sync(partial.sha256_of_chunks)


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
    told = progress_callback(watch, f"{request.volume_name}: {doing}", extents.size_bytes(partial.size))
    return await node_commands_for_saving.hash_blocks(
        remote, request, node or request.victim, extents, partial.size, told
    )


def progress_callback(watch: ProgressListener, name: str, total: int) -> node_commands_for_saving.ProgressCallback:
    """Return a callback that takes the bytes done so far and reports the progress to `watch`."""
    progress = [ResyncProgress().with_sample(anyio.current_time(), total // 1024)]

    def report_progress(done: int) -> None:
        progress[0] = progress[0].with_sample(anyio.current_time(), max(total - done, 0) // 1024)
        watch.on_progress(name, progress[0])

    return report_progress
