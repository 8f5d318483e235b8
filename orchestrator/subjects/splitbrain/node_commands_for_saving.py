"""What is asked of the two nodes while blocks are saved: save.sh as commands, and what came back as values or
errors."""

from __future__ import annotations

import hashlib
import re
import shlex
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager

from anyio import to_thread
from attrs import evolve

from orchestrator.errors import RefusedError
from orchestrator.node import look, steps
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import call_node, run_program, stream_program
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.subjects.splitbrain.archive import SaveFailedError
from orchestrator.subjects.splitbrain.dump_md import DumpError, MetadataDump, parse_metadata_dump
from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, SECTOR_BYTES, BlockRun, Extents
from orchestrator.subjects.splitbrain.file_tree_parser import TreeError, gunzip
from orchestrator.subjects.splitbrain.manifest import ChangedBlocks
from orchestrator.subjects.splitbrain.save_request import SaveRequest
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, CommandNotSent, Outcome, OutcomeUnknown, OutputByteStream
from states.model.generation_identifiers import Identifiers
from states.model.goal import RefusalKind, Refused

FUNCTIONS = "\n".join((look.SCRIPT, steps.SCRIPT, read_scripts("subjects/splitbrain/save.sh")))
FLUSH_SECONDS = 20
"""The survivor's file system stands still for no longer, whatever becomes of the flush."""
MIN_BYTES_PER_SECOND = 1024 * 1024
"""Bytes a second: a disk or a link that is slower than this is taken to hang."""
SEEK_SECONDS = 0.05
"""For each run of blocks that a busy disk has to seek."""
DUMP_SECONDS = 3600.0
"""drbdmeta reads the whole bitmap: 32 MiB for each TiB and each peer, beside the work of clients."""
MAX_RUNS = 32_768
"""Segments of one device-mapper table: 7 MiB of kernel memory, 0.6 s to load (measured, User-Mode Linux)."""
MEBIBYTE = 1024 * 1024
MAX_DUMP_BYTES = 512 * MEBIBYTE

FLUSH_LAUNCHER = """
mkdir -p /run/orchestrate && exec 9>"/run/orchestrate/flush-$4.lock" || exit
flock -w 45 9 || { echo "another flush of $4 is running"; exit 75; }
setsid sh -c "$1
text=\\$1 timer=\\$2
$2" sh "$1" "$3" </dev/null >"/run/orchestrate/flush-$4.said" 2>&1 &
wait $!
code=$?
cat "/run/orchestrate/flush-$4.said"
exit $code
"""
"""Starts the flush in a session of its own, and waits for it: if we or the connection die, it goes on to its end."""

ProgressCallback = Callable[[int], None]


# -- which blocks ------------------------------------------------------------------------------------------------------


async def read_extents_while_down(remote: NodeScriptRunner, request: SaveRequest, node: str) -> ChangedBlocks:
    """The blocks that a side has changed; it has to be Down. Raises RefusedError, SaveFailedError."""
    words = ["own", *_script_arguments_for_node(request, node), *_lease_arguments(request, node)]
    doing = f"reading what {node} changed of {request.volume_name}"
    said = await _run_script(
        remote, node, _script_with_call(request, node, words), CommandEffect.IDEMPOTENT, DUMP_SECONDS, doing
    )
    return await _changed_blocks_from_dump(remote, request, node, said)


async def flush_and_read_survivor_extents(remote: NodeScriptRunner, request: SaveRequest) -> ChangedBlocks:
    """The blocks that the survivor has changed. A Primary of DRBD 8.3 cannot tell them, so all count as changed. Raises
    RefusedError, SaveFailedError."""
    node = request.survivor
    place = remote.config.resource_placement(request.resource, node)
    family = "6" if ":" in place.address else "4"
    only = remote.config.resource_placement(request.resource, request.victim).address if request.third else ""
    words = [
        "flush",
        *_script_arguments_for_node(request, node),
        *_lease_arguments(request, node),
        str(place.port),
        family,
        request.mount,
        only,
    ]
    timer = ["release_after", request.resource, str(request.minor_of(node)), str(FLUSH_SECONDS)]
    argv = (
        "sh",
        "-c",
        FLUSH_LAUNCHER,
        "sh",
        FUNCTIONS,
        _shell_call_text(request, node, words),
        _shell_call_text(request, node, timer),
        request.resource,
    )
    doing = f"reading what {node} changed of {request.volume_name}"
    outcome = await run_program(remote.transport, node, argv, effect=CommandEffect.IDEMPOTENT, limit=DUMP_SECONDS)
    said = stdout_or_raise(outcome, doing)
    changed = await _changed_blocks_from_dump(remote, request, node, said)
    if re.search("^unwritten$", said, re.MULTILINE):
        return evolve(changed, extents=Extents.whole_device(changed.size))
    counted = re.search(r"^flushed (\d+) (\d+)$", said, re.MULTILINE)
    if counted is not None and not int(counted[1]) <= changed.extents.size_kib <= int(counted[2]):
        raise SaveFailedError(
            f"{doing}: its kernel counts {counted[1]} to {counted[2]} KiB out of sync, its metadata has "
            f"{changed.extents.size_kib} KiB: the bitmap was not written down; nothing may be discarded"
        )
    return changed


async def _changed_blocks_from_dump(
    remote: NodeScriptRunner, request: SaveRequest, node: str, said: str
) -> ChangedBlocks:
    dump = await _fetch_metadata_dump(remote, request, node)
    if _identifiers_without_role_bit(dump.identifiers) != _identifiers_without_role_bit(request.identifiers_of(node)):
        raise SaveFailedError(
            f"{node}: its metadata has the identifiers {dump.identifiers}, not {request.identifiers_of(node)}"
        )
    marked = sum(
        int(size) * {"KB": 1, "MB": 1024, "GB": 1024**2, "TB": 1024**3}[unit]
        for size, unit in re.findall(r"^Marked additional (\d+) (\w+) as out-of-sync", said, re.MULTILINE)
    )
    versions = re.search(r"^versions (.*)$", said, re.MULTILINE)
    return ChangedBlocks(node, dump.identifiers, dump.extents, dump.size, marked, versions[1] if versions else "")


async def _fetch_metadata_dump(remote: NodeScriptRunner, request: SaveRequest, node: str) -> MetadataDump:
    doing = f"fetching the metadata of {request.volume_name} from {node}"
    packed = bytearray()
    argv = "cat", f"/run/orchestrate/dump-{request.volume_key}.gz"
    async with stream_program(remote.transport, node, argv, CommandEffect.READ, DUMP_SECONDS, MAX_DUMP_BYTES) as pulled:
        async for data in pulled:
            packed += data
    stdout_or_raise(pulled.outcome, doing)
    try:
        return await to_thread.run_sync(  # takes seconds, and the lease has to be renewed
            parse_metadata_dump,
            decode_and_sanitize(gunzip(bytes(packed))),
            remote.config.drbd_node_id(request.resource, request.peer_of(node)),
        )
    except (DumpError, TreeError) as error:
        raise SaveFailedError(f"{doing}: {error}") from error


def _identifiers_without_role_bit(text: str) -> tuple[int, ...]:
    one = Identifiers.parse_without_flags(text)
    return tuple(number & ~1 for number in (one.current, one.bitmap, *one.history))


# -- the blocks --------------------------------------------------------------------------------------------------------


async def upload_block_list(remote: NodeScriptRunner, request: SaveRequest, node: str, extents: Extents) -> str:
    """Bring a list of blocks to a node; its sha256, by which a view finds it there."""
    text = extents.to_text().encode()
    sum_ = hashlib.sha256(text).hexdigest()
    script = _script_with_call(request, node, ["keep_list", request.resource, sum_])
    stdout_or_raise(
        await call_node(remote.transport, node, script, effect=CommandEffect.IDEMPOTENT, limit=60.0, stdin=text),
        f"sending the list of blocks to {node}",
    )
    return sum_


def stream_victim_blocks(
    remote: NodeScriptRunner, request: SaveRequest, sum_: str, size: int, chunk: int, run: BlockRun, length: int
) -> AbstractAsyncContextManager[OutputByteStream]:
    """A run of consecutive chunks of the listed blocks as one stream of `length` bytes."""
    skip, count = run[0] * chunk // MEBIBYTE, run[1] * chunk // MEBIBYTE
    words = [
        "read_view",
        *_script_arguments_for_node(request, request.victim),
        sum_,
        str(size // SECTOR_BYTES),
        str(skip),
        str(count),
    ]
    return remote.transport.stream_bytes(_make_read_only_command(request, request.victim, words, length), length)


async def hash_blocks(
    remote: NodeScriptRunner, request: SaveRequest, node: str, extents: Extents, size: int, told: ProgressCallback
) -> str:
    """sha256 of one side's blocks, read there now. Raises RefusedError, SaveFailedError."""
    if not extents:
        return hashlib.sha256().hexdigest()
    sum_ = await upload_block_list(remote, request, node, extents)
    doing = f"reading {request.backing_disk_of(node)} on {node}"
    words = [
        "hash_view",
        "view" if node == request.victim else "lent_view",
        *_script_arguments_for_node(request, node),
        sum_,
        str(size // SECTOR_BYTES),
    ]
    found = ""
    told(0)  # a short read ends before the node reports how far it is
    async with remote.transport.stream_bytes(
        _make_read_only_command(request, node, words, extents.size_kib * 1024), MAX_DUMP_BYTES
    ) as pulled:
        async for line in _stream_lines(pulled):
            word, _, value = line.partition(" ")
            if word == "at":
                told(max(int(value) - MEBIBYTE, 0))
            elif word == "sha256":
                found = value
    stdout_or_raise(pulled.outcome, doing)
    if not re.fullmatch(r"[0-9a-f]{64}", found):
        raise SaveFailedError(f"{doing}: no checksum came back")
    return found


async def check_victim_down_and_tidy(remote: NodeScriptRunner, request: SaveRequest) -> None:
    """The victim is as it was when we began; what we left on the nodes is cleared away. Raises RefusedError,
    SaveFailedError."""
    script = (
        f"{_script_with_call(request, request.victim, ['down_now', *_script_arguments_for_node(request, request.victim)])} "
        "&& tidy"
    )
    again = f"looking at {request.volume_name} on {request.victim} again"
    await _run_script(remote, request.victim, script, CommandEffect.IDEMPOTENT, 60.0, again)
    clearing = f"clearing up on {request.survivor}"
    await _run_script(
        remote,
        request.survivor,
        _script_with_call(request, request.survivor, ["tidy"]),
        CommandEffect.IDEMPOTENT,
        60.0,
        clearing,
    )


async def _stream_lines(pulled: OutputByteStream) -> AsyncIterator[str]:
    rest = b""
    async for data in pulled:
        *whole, rest = (rest + data).split(b"\n")
        for line in whole:
            yield decode_and_sanitize(line)


def _make_read_only_command(request: SaveRequest, node: str, words: list[str], length: int) -> Command:
    return Command(
        node,
        ("sh", "-c", _script_with_call(request, node, words)),
        CommandEffect.READ,
        60.0 + length / MIN_BYTES_PER_SECOND + SEEK_SECONDS * min(length // BLOCK_BYTES, MAX_RUNS),
    )


# -- common ------------------------------------------------------------------------------------------------------------


def _script_arguments_for_node(request: SaveRequest, node: str) -> list[str]:
    return [request.resource, str(request.minor_of(node)), request.backing_disk_of(node), request.identifiers_of(node)]


def _lease_arguments(request: SaveRequest, node: str) -> list[str]:
    holder, epoch = request.lease_of(node)
    return [holder, str(epoch)]


def _script_with_call(request: SaveRequest, node: str, words: list[str]) -> str:
    return f"{FUNCTIONS}\n{_shell_call_text(request, node, words)}"


def _shell_call_text(request: SaveRequest, node: str, words: list[str]) -> str:
    peer = request.peer_of(node) if request.third else ""
    return f"which_generation\n{shlex.join(('about', request.volume_name, peer))}\n{shlex.join(words)}"


async def _run_script(
    remote: NodeScriptRunner, node: str, script: str, effect: CommandEffect, limit: float, doing: str
) -> str:
    return stdout_or_raise(await call_node(remote.transport, node, script, effect=effect, limit=limit), doing)


def stdout_or_raise(outcome: Outcome | None, doing: str) -> str:
    """What a command said, if it ended well. Raises RefusedError where the node is not as the request says or cannot be
    reached (then nothing was done), SaveFailedError for all else."""
    if isinstance(outcome, CommandExited) and outcome.code == 0:
        return decode_and_sanitize(outcome.stdout)
    if isinstance(outcome, CommandNotSent):
        raise RefusedError(
            Refused(
                "save-before-discard",
                doing,
                str(outcome),
                "make the node reachable, then type the same command again",
                RefusalKind.UNREACHABLE,
            )
        )
    if outcome is None or isinstance(outcome, OutcomeUnknown):
        lost = "interrupted" if outcome is None else str(outcome)
        raise SaveFailedError(f"{doing}: {lost}. Nothing was discarded.\n  next: type the same command again")
    words = decode_and_sanitize(outcome.stderr + b"\n" + outcome.stdout).split("\n")
    said = " / ".join(
        [line.strip() for line in words if line.strip() and not re.match(r"\d+\+\d+ records|versions ", line)][-6:]
    )
    if isinstance(outcome, CommandExited) and outcome.code == 76:
        raise RefusedError(Refused("save-before-discard", doing, said, "look again: `orchestrate status`"))
    how = f"exit {outcome.code}" if isinstance(outcome, CommandExited) else f"signal {outcome.signal}"
    raise SaveFailedError(f"{doing}: {how}: {said}. Nothing was discarded.")
