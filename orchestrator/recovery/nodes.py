"""What is asked of the two nodes while blocks are saved: save.sh as commands, and what came back as values or errors."""

from __future__ import annotations

import hashlib
import re
import shlex
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager
from pathlib import Path

from attrs import evolve

from orchestrator.commands import Command, Effect
from orchestrator.drbd import steps as drbd
from orchestrator.errors import RefusedError
from orchestrator.heard import heard
from orchestrator.node.remote import Remote
from orchestrator.probes import look
from orchestrator.recovery.archive import SaveFailedError
from orchestrator.recovery.dump_md import Dump, DumpError, read_dump
from orchestrator.recovery.extents import SECTOR, Extents, Run
from orchestrator.recovery.manifest import Changed
from orchestrator.recovery.request import SaveRequest
from orchestrator.recovery.tree import TreeError, unpack
from orchestrator.transport import Exited, NotSent, Outcome, Pulled, Unknown
from states.goal import Kind, Refused
from states.identifiers import Identifiers

FUNCTIONS = "\n".join((look.SCRIPT, drbd.SCRIPT, Path(__file__).with_name("save.sh").read_text("utf-8")))
FLUSH_SECONDS = 20
"""The survivor's file system stands still for no longer, whatever becomes of the flush."""
SLOWEST = 1024 * 1024
"""Bytes a second: a disk or a link that is slower than this is taken to hang."""
MEBIBYTE = 1024 * 1024
MOST_DUMP = 512 * MEBIBYTE

LAUNCHER = """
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

Told = Callable[[int], None]


# -- which blocks --------------------------------------------------------------------------------------------------------

async def own_extents(remote: Remote, request: SaveRequest, node: str) -> Changed:
    """The blocks that a side has changed; it has to be Down. Raises RefusedError, SaveFailedError."""
    words = ["own", *_side(request, node), *_lease(request, node)]
    doing = f"reading what {node} changed of {request.name}"
    said = await _run(remote, node, _script(request, node, words), Effect.IDEMPOTENT, 300.0, doing)
    return await _changed(remote, request, node, said)


async def flushed_extents(remote: Remote, request: SaveRequest) -> Changed:
    """The blocks that the survivor has changed. A Primary of DRBD 8.3 cannot tell them, so all count as changed. Raises RefusedError,
    SaveFailedError."""
    node = request.survivor
    place = remote.config.place(request.resource, node)
    family = "6" if ":" in place.address else "4"
    only = remote.config.place(request.resource, request.victim).address if request.third else ""
    words = ["flush", *_side(request, node), *_lease(request, node), str(place.port), family, request.mount, only]
    timer = ["release_after", request.resource, str(request.minor_of(node)), str(FLUSH_SECONDS)]
    argv = ("sh", "-c", LAUNCHER, "sh", FUNCTIONS, _call(request, node, words), _call(request, node, timer), request.resource)
    doing = f"reading what {node} changed of {request.name}"
    outcome = await remote.transport.run(Command(node, argv, Effect.IDEMPOTENT, 120.0))
    said = all_of_it(outcome, doing)
    changed = await _changed(remote, request, node, said)
    if re.search("^unwritten$", said, re.MULTILINE):
        return evolve(changed, extents=Extents.whole(changed.size))
    counted = re.search(r"^flushed (\d+) (\d+)$", said, re.MULTILINE)
    if counted is not None and not int(counted[1]) <= changed.extents.kib <= int(counted[2]):
        raise SaveFailedError(f"{doing}: its kernel counts {counted[1]} to {counted[2]} KiB out of sync, its metadata has "
                              f"{changed.extents.kib} KiB: the bitmap was not written down; nothing may be discarded")
    return changed


async def _changed(remote: Remote, request: SaveRequest, node: str, said: str) -> Changed:
    dump = await _fetch_dump(remote, request, node)
    if _masked(dump.identifiers) != _masked(request.identifiers(node)):
        raise SaveFailedError(f"{node}: its metadata has the identifiers {dump.identifiers}, not {request.identifiers(node)}")
    marked = sum(int(size) * {"KB": 1, "MB": 1024, "GB": 1024**2, "TB": 1024**3}[unit]
                 for size, unit in re.findall(r"^Marked additional (\d+) (\w+) as out-of-sync", said, re.MULTILINE))
    versions = re.search(r"^versions (.*)$", said, re.MULTILINE)
    return Changed(node, dump.identifiers, dump.extents, dump.size, marked, versions[1] if versions else "")


async def _fetch_dump(remote: Remote, request: SaveRequest, node: str) -> Dump:
    doing = f"fetching the metadata of {request.name} from {node}"
    packed = bytearray()
    command = Command(node, ("cat", f"/run/orchestrate/dump-{request.key}.gz"), Effect.READ, 300.0)
    async with remote.transport.pull(command, MOST_DUMP) as pulled:
        async for data in pulled:
            packed += data
    all_of_it(pulled.outcome, doing)
    try:
        return read_dump(heard(unpack(bytes(packed))), remote.config.storage.index(request.peer_of(node)))
    except (DumpError, TreeError) as error:
        raise SaveFailedError(f"{doing}: {error}") from error


def _masked(text: str) -> tuple[int, ...]:
    one = Identifiers.bare(text)
    return tuple(number & ~1 for number in (one.current, one.bitmap, *one.history))


# -- the blocks ----------------------------------------------------------------------------------------------------------

async def keep_list(remote: Remote, request: SaveRequest, node: str, extents: Extents) -> str:
    """Bring a list of blocks to a node; its sha256, by which a view finds it there."""
    text = extents.to_text().encode()
    sum_ = hashlib.sha256(text).hexdigest()
    script = _script(request, node, ["keep_list", request.resource, sum_])
    command = Command(node, ("sh", "-c", script), Effect.IDEMPOTENT, 60.0, stdin=text)
    all_of_it(await remote.transport.run(command), f"sending the list of blocks to {node}")
    return sum_


def read_blocks(
    remote: Remote, request: SaveRequest, sum_: str, size: int, chunk: int, run: Run, length: int
) -> AbstractAsyncContextManager[Pulled]:
    """A run of consecutive chunks of the listed blocks as one stream of `length` bytes."""
    skip, count = run[0] * chunk // MEBIBYTE, run[1] * chunk // MEBIBYTE
    words = ["read_view", *_side(request, request.victim), sum_, str(size // SECTOR), str(skip), str(count)]
    return remote.transport.pull(_read(request, request.victim, words, length), length)


async def hash_blocks(remote: Remote, request: SaveRequest, node: str, extents: Extents, size: int, told: Told) -> str:
    """sha256 of one side's blocks, read there now. Raises RefusedError, SaveFailedError."""
    if not extents:
        return hashlib.sha256().hexdigest()
    sum_ = await keep_list(remote, request, node, extents)
    doing = f"reading {request.disk(node)} on {node}"
    words = ["hash_view", "view" if node == request.victim else "lent_view", *_side(request, node), sum_, str(size // SECTOR)]
    found = ""
    async with remote.transport.pull(_read(request, node, words, extents.kib * 1024), MOST_DUMP) as pulled:
        async for line in _lines(pulled):
            word, _, value = line.partition(" ")
            if word == "at":
                told(max(int(value) - MEBIBYTE, 0))
            elif word == "sha256":
                found = value
    all_of_it(pulled.outcome, doing)
    if not re.fullmatch(r"[0-9a-f]{64}", found):
        raise SaveFailedError(f"{doing}: no checksum came back")
    return found


async def still_down(remote: Remote, request: SaveRequest) -> None:
    """The victim is as it was when we began; what we left on the nodes is cleared away. Raises RefusedError, SaveFailedError."""
    script = f"{_script(request, request.victim, ['down_now', *_side(request, request.victim)])} && tidy"
    again = f"looking at {request.name} on {request.victim} again"
    await _run(remote, request.victim, script, Effect.IDEMPOTENT, 60.0, again)
    clearing = f"clearing up on {request.survivor}"
    await _run(remote, request.survivor, _script(request, request.survivor, ["tidy"]), Effect.IDEMPOTENT, 60.0, clearing)


async def _lines(pulled: Pulled) -> AsyncIterator[str]:
    rest = b""
    async for data in pulled:
        *whole, rest = (rest + data).split(b"\n")
        for line in whole:
            yield heard(line)


def _read(request: SaveRequest, node: str, words: list[str], length: int) -> Command:
    return Command(node, ("sh", "-c", _script(request, node, words)), Effect.READ, 60.0 + length / SLOWEST)


# -- common --------------------------------------------------------------------------------------------------------------

def _side(request: SaveRequest, node: str) -> list[str]:
    return [request.resource, str(request.minor_of(node)), request.disk(node), request.identifiers(node)]


def _lease(request: SaveRequest, node: str) -> list[str]:
    holder, epoch = request.lease(node)
    return [holder, str(epoch)]


def _script(request: SaveRequest, node: str, words: list[str]) -> str:
    return f"{FUNCTIONS}\n{_call(request, node, words)}"


def _call(request: SaveRequest, node: str, words: list[str]) -> str:
    peer = request.peer_of(node) if request.third else ""
    return f"which_generation\n{shlex.join(('about', request.name, peer))}\n{shlex.join(words)}"


async def _run(remote: Remote, node: str, script: str, effect: Effect, limit: float, doing: str) -> str:
    return all_of_it(await remote.transport.run(Command(node, ("sh", "-c", script), effect, limit)), doing)


def all_of_it(outcome: Outcome | None, doing: str) -> str:
    """What a command said, if it ended well. Raises RefusedError where the node is not as the request says or cannot be reached
    (then nothing was done), SaveFailedError for all else."""
    if isinstance(outcome, Exited) and outcome.code == 0:
        return heard(outcome.stdout)
    if isinstance(outcome, NotSent):
        raise RefusedError(Refused("save-before-discard", doing, str(outcome),
                                   "make the node reachable, then type the same command again", Kind.UNREACHABLE))
    if outcome is None or isinstance(outcome, Unknown):
        lost = "interrupted" if outcome is None else str(outcome)
        raise SaveFailedError(f"{doing}: {lost}. Nothing was discarded.\n  next: type the same command again")
    words = heard(outcome.stderr + b"\n" + outcome.stdout).split("\n")
    said = " / ".join([line.strip() for line in words if line.strip() and not re.match(r"\d+\+\d+ records|versions ", line)][-6:])
    if isinstance(outcome, Exited) and outcome.code == 76:
        raise RefusedError(Refused("save-before-discard", doing, said, "look again: `orchestrate status`"))
    how = f"exit {outcome.code}" if isinstance(outcome, Exited) else f"signal {outcome.signal}"
    raise SaveFailedError(f"{doing}: {how}: {said}. Nothing was discarded.")
