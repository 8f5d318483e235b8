"""Writes to a mounted file system for some seconds, and reads the counters of both nodes before and afterwards."""

from __future__ import annotations

import re
import secrets
from collections.abc import Iterable, Iterator

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import failure
from orchestrator.node_call import NodeShell, ask_each
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.size_format import format_size
from states.model.state_enums import Layer
from states.subjects.speed.limits import ROUND_TRIPS_PER_WRITE, DiskWork, Load, Packets

WRITES, WRITE_MS, BUSY_MS, FLUSHES, FLUSH_MS = 4, 7, 9, 15, 16
"""Columns of a disk's `stat` (Documentation/block/stat.rst). The last two exist since Linux 5.5."""


@frozen
class Written:
    """What dd has written, and in how long."""

    blocks: int
    total_bytes: int
    seconds: float


def parse_dd(said: str) -> Written | None:
    """None unless dd has written something."""
    found = re.search(r"(\d+)\+(\d+) records out\s+([1-9]\d*) bytes.* copied, (\d[\d.]*(?:e-\d+)?) s", said)
    if found is None or not float(found[4]):
        return None
    return Written(int(found[1]) + int(found[2]), int(found[3]), float(found[4]))


def disk_work(node: str, before: str, after: str) -> Iterator[DiskWork]:
    """Yield what each disk has done between two calls of `counters`."""
    earlier = _disk_counters(before)
    for name, counters in _disk_counters(after).items():
        if name in earlier:  # the times wrap around at 32 bits
            added = {at: (now - earlier[name][at]) % (1 << 32) for at, now in enumerate(counters)}
            yield DiskWork(
                node,
                name,
                busy_seconds=added[BUSY_MS] / 1000,
                flushes=added.get(FLUSHES, 0),
                flush_seconds=added.get(FLUSH_MS, 0) / 1000,
                writes=added[WRITES],
                write_seconds=added[WRITE_MS] / 1000,
            )


def _disk_counters(said: str) -> dict[str, list[int]]:
    rows = re.findall(r"^disk (\S+)((?: +\d+){11,})$", said, re.MULTILINE)
    return {name: list(map(int, numbers.split())) for name, numbers in rows}


def processors_busy(before: str, after: str) -> float:
    """Return the part of the time in which the processors were neither idle nor waiting for a disk."""
    first, last = (said.rpartition("cpu ")[2].split()[:8] for said in (before, after))
    ticks = [int(now) - int(then) for then, now in zip(first, last, strict=True)]
    return 1 - (ticks[3] + ticks[4]) / sum(ticks) if sum(ticks) else 0.0


def sending_seconds(before: str, after: str) -> float | None:
    """Return for how long DRBD's data was on the link, without the time in which the other node took no more. None if
    `ss` does not say that."""
    first, last = _sending_ms(before), _sending_ms(after)
    return None if first is None or last is None or last < first else (last - first) / 1000


def _sending_ms(said: str) -> int | None:
    sockets = re.findall(r"bytes_acked:(\d+).* busy:(\d+)ms(?: rwnd_limited:(\d+)ms)?", said)
    if not sockets:
        return None
    _, busy, held_back = max(sockets, key=lambda one: int(one[0]))
    return int(busy) - int(held_back or 0)


def count_packets(readings: Iterable[tuple[str, str]]) -> Packets:
    """`readings`: of each node, two outputs of `counters`. A packet that was sent again and has arrived twice was only
    late. A node whose connection was made anew meanwhile does not count."""
    sent = lost = 0
    for before, after in readings:
        names = ("data_segs_out:", r"retrans:\d+/", "dsack_dups:")
        data, again, twice = (_total(name, after) - _total(name, before) for name in names)
        if min(data, again, twice) >= 0:
            sent, lost = sent + data, lost + max(0, again - twice)
    return Packets(sent, lost)


def _total(name: str, said: str) -> int:
    return sum(map(int, re.findall(rf"\s{name}(\d+)", said)))


@frozen
class MountDescription:
    """What `describe_mount` says. `round_trip_ms`: None if no ping was answered."""

    options: tuple[str, ...]
    free_bytes: int
    round_trip_ms: float | None


def parse_mount(said: str) -> MountDescription:
    """Parse the output of a `describe_mount` that has succeeded."""
    ping = re.search(r"min/avg/max\S* = [\d.]+/([\d.]+)/", said)
    options, _, free = said.rpartition("options ")[2].partition("\nfree ")
    blocks, block_bytes = map(int, free.split())
    return MountDescription(tuple(options.split(",")), blocks * block_bytes, float(ping[1]) if ping else None)


SCRIPT = read_scripts("subjects/speed/measure.sh")
LOAD_SECONDS = 4
SMALL_BYTES, LARGE_BYTES, MOST_BYTES = 4 << 10, 8 << 20, 1 << 30
PART_OF_FREE_ROOM = 32
CACHE_FLUSHES = 200


async def measure_flush_ms(transport: Transport, node: str, disk: str) -> float:
    """Return how long an unused disk takes for a small write with its flush. Raises StepFailedError."""
    said = await NodeShell(transport, node, SCRIPT).call("try that cache", "rewrite_flushed", disk, str(CACHE_FLUSHES))
    if (written := parse_dd(said)) is None:
        raise failure(f"{node} has written nothing to {disk}", " ".join(said.split()), "name another disk")
    return 1000 * written.seconds / written.blocks


@frozen
class Measurement:
    """Of one file system, on `node`."""

    node: str
    mount: MountDescription
    small: Load
    large: Load


@frozen
class SpeedTest:
    """Measures the mount of the service or file system `name`."""

    config: Config
    transport: Transport
    facts: ClusterFacts
    name: str

    async def run(self) -> Measurement:
        """Raises StepFailedError."""
        node, path = self._writing_node(), self.config.mounts[self.name]
        mount = parse_mount(await self._call(node, "describe_mount", path, self._peer_address(node)))
        most_bytes = min(MOST_BYTES, mount.free_bytes // PART_OF_FREE_ROOM)
        if most_bytes < LARGE_BYTES:
            seen = f"{path} has only {format_size(mount.free_bytes / 1024)} free"
            needed = format_size(LARGE_BYTES * PART_OF_FREE_ROOM / 1024)
            raise failure("Nothing was measured", seen, f"type the same again when it has {needed}")
        small = await self._load(node, SMALL_BYTES, most_bytes)
        # TCP delays its answer to a small packet, so the socket would seem busy all the time
        on_link = mount.round_trip_ms and small.writes * ROUND_TRIPS_PER_WRITE * mount.round_trip_ms / 1000
        large = await self._load(node, LARGE_BYTES, most_bytes)
        return Measurement(node, mount, evolve(small, link_seconds=on_link), evolve(large, packets=small.packets))

    @property
    def _resource(self) -> str:
        return self.config.above_drbd[self.name].resource

    def _writing_node(self) -> str:
        for node in self.facts.nodes:
            if node.layer(f"mount {self.name}").state is Layer.UP and not node.side(self._resource).suspended:
                return node.name
        seen = f"no node that answers can write to {self.config.mounts[self.name]}"
        raise failure("Nothing was measured", seen, "orchestrate status")

    def _peer_address(self, node: str) -> str:
        peer = next(name for name in self.config.storage_nodes if name != node)
        return self.config.resource_placement(self._resource, peer).address

    async def _call(self, node: str, *words: object) -> str:
        return await NodeShell(self.transport, node, SCRIPT).call("measure its speed", *map(str, words))

    async def _counters(self, node: str) -> str:
        place = self.config.resource_placement(self._resource, node)
        disks = (volume.disk for volume in place.volumes)
        return await self._call(node, "counters", self._peer_address(node), place.port, *disks)

    async def _load(self, node: str, block_bytes: int, most_bytes: int) -> Load:
        nodes = [name for name in self.config.storage_nodes if self.facts.node(name).reachable]
        file = self.config.mounts[self.name], f".orchestrate-speed-{secrets.token_hex(8)}"
        before = {name: await self._counters(name) for name in nodes}
        said = await self._call(node, "write_flushed", *file, block_bytes, most_bytes // block_bytes, LOAD_SECONDS)
        after = {name: await self._counters(name) for name in nodes}
        if (written := parse_dd(said)) is None:
            raise failure(f"{node} has written nothing", " ".join(said.split()), "orchestrate status")
        return Load(
            written.blocks,
            written.total_bytes,
            written.seconds,
            tuple(work for name in nodes for work in disk_work(name, before[name], after[name])),
            {name: processors_busy(before[name], after[name]) for name in nodes},
            sending_seconds(before[node], after[node]),
            count_packets((before[name], after[name]) for name in nodes),
        )


async def measure_caches(transport: Transport, disks: dict[str, str]) -> dict[str, float]:
    """Return the milliseconds of a flush on each node's disk. Raises as `measure_flush_ms`."""
    return await ask_each(disks, lambda node: measure_flush_ms(transport, node, disks[node]))
