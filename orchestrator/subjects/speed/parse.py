"""Parses what `measure.sh` and dd print. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from attrs import frozen

from states.subjects.speed.limits import DiskWork, Packets

BUSY_MS, FLUSHES, FLUSH_MS = 9, 15, 16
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
            yield DiskWork(node, name, added[BUSY_MS] / 1000, added.get(FLUSHES, 0), added.get(FLUSH_MS, 0) / 1000)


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
