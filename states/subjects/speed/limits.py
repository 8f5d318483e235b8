"""Judges a measurement: are the disks, the link, the processors or the settings the limit?"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import StrEnum

from attrs import frozen

MOSTLY, FULLY = 0.6, 0.85
"""The parts of the time from which a disk or the link, and the processors, are the limit."""
ROUND_TRIPS_PER_WRITE = 3
"""For the data, the journal, and the journal's commit."""
SLOW_FLUSH_MS = 1.0
LEAST_GAIN = 1.3
LEAST_PART_NOT_DISKS = 0.05
"""A disk also counts as busy while it does other work."""
FEWEST_LOST, LEAST_PART_LOST = 3, 0.001
MEND_LINK = "Check the cable, the network cards and any switch between the nodes. `ip -s link` shows a card's errors."
FASTER_DISKS = "SSDs with power-loss protection, or a RAID controller with a battery, flush in less than 1 ms."
NAMES_LATER = (
    "`sync_names = false` in [samba] is faster, at a small risk: orchestrate explain 'speed instead of safety'"
)
WHY_SYNC = "To see why the mount needs that option: orchestrate check"


class Limit(StrEnum):
    """What the writes have mostly waited for."""

    SETTINGS = "settings"
    DISKS = "disks"
    PROCESSORS = "processors"
    LINK = "link"
    UNKNOWN = "unknown"


@frozen
class DiskWork:
    """What one real disk did during a load. A disk without a write cache gets no flushes."""

    node: str
    name: str
    busy_seconds: float
    flushes: int
    flush_seconds: float
    writes: int = 0
    write_seconds: float = 0.0

    @property
    def flush_ms(self) -> float | None:
        """The mean time of a flush."""
        return 1000 * self.flush_seconds / self.flushes if self.flushes else None

    @property
    def write_through_ms(self) -> float | None:
        """The mean time of a write, if the disk got no flushes. Below GFS2, `up` turns its cache off."""
        return 1000 * self.write_seconds / self.writes if self.writes and not self.flushes else None


@frozen
class Packets:
    """Of DRBD's connections, in both directions."""

    sent: int = 0
    lost: int = 0

    @property
    def are_lossy(self) -> bool:
        """Whether so many were lost that writes have waited for that."""
        return self.lost >= max(FEWEST_LOST, LEAST_PART_LOST * self.sent)


@frozen
class Load:
    """Writes of which each one was flushed before the next. `processors`: the busy part of the time, by node.
    `link_seconds`: spent on the way to the other node; None if that is not known. `packets`: counted during small
    writes, because TCP also loses packets on a healthy link if it fills that link."""

    writes: int
    written_bytes: int
    seconds: float
    disks: tuple[DiskWork, ...]
    processors: dict[str, float]
    link_seconds: float | None
    packets: Packets = Packets()


@frozen
class SpeedLimit:
    """The limit of one load, the fact that shows it, and what would help."""

    limit: Limit
    seen: str
    remedy: str = ""


def judge(load: Load, *, is_mounted_sync: bool, shares_need_sync: bool) -> SpeedLimit:
    """Name the limit of a load. The mount option `sync` is blamed only if the writes do wait for the disks or the
    link, because it multiplies those waits."""
    found = _busiest_part(load)
    if (packets := load.packets).are_lossy:
        lost = f"{packets.lost} of {packets.sent} packets between the nodes were lost"
        if found.limit is not Limit.DISKS:  # processors that wait for a lost packet can look busy
            return SpeedLimit(Limit.LINK, lost, MEND_LINK)
        found = SpeedLimit(Limit.DISKS, f"{found.seen}, and {lost}", f"{MEND_LINK} {found.remedy}".strip())
    if not is_mounted_sync or found.limit not in (Limit.DISKS, Limit.LINK):
        return found
    remedy = WHY_SYNC if shares_need_sync else "Without `sync` in the mount's options, it is faster and less safe."
    return SpeedLimit(Limit.SETTINGS, f"the mount option `sync` flushes each step of a write, and {found.seen}", remedy)


def _busiest_part(load: Load) -> SpeedLimit:
    disk = max(load.disks, key=lambda one: one.busy_seconds, default=None)
    if disk is not None and (part := disk.busy_seconds / load.seconds) >= MOSTLY:
        remedy = FASTER_DISKS if (disk.flush_ms or disk.write_through_ms or 0.0) >= SLOW_FLUSH_MS else ""
        return SpeedLimit(Limit.DISKS, f"{disk.name} on {disk.node} was busy {_of_the_time(part)}", remedy)
    for node, part in load.processors.items():
        if part >= FULLY:
            remedy = f"To see what uses the processors, type `top` on {node}."
            return SpeedLimit(Limit.PROCESSORS, f"those of {node} were busy {_of_the_time(part)}", remedy)
    if load.link_seconds is not None and (part := load.link_seconds / load.seconds) >= MOSTLY:
        remedy = "A faster cable of its own between the nodes would help."
        return SpeedLimit(Limit.LINK, f"data was on its way to the other node {_of_the_time(part)}", remedy)
    return SpeedLimit(Limit.UNKNOWN, "no part that could be measured was busy for most of the time")


def _of_the_time(part: float) -> str:
    return f"for {100 * min(part, 1.0):.0f} % of the time"


def ms_with_cache(load: Load, cache_flush_ms: float) -> float:
    """Estimate how long one write of this load would take with a cache. The wait for the busiest disk goes. Each flush
    takes two of the cache instead, because dm-writecache stores the data before the record of it."""
    busy_seconds = max((one.busy_seconds for one in load.disks), default=0.0)
    other_seconds = max(load.seconds - busy_seconds, LEAST_PART_NOT_DISKS * load.seconds)
    return 1000 * other_seconds / load.writes + 2 * ROUND_TRIPS_PER_WRITE * cache_flush_ms


def describe_cache(load: Load, flush_ms: Mapping[str, float]) -> Iterator[str]:
    """Yield what a cache would gain. `flush_ms`: of that disk, by node."""
    node = max(flush_ms, key=flush_ms.__getitem__)
    now, then = 1000 * load.seconds / load.writes, ms_with_cache(load, flush_ms[node])
    yield f"The slower cache, that of {node}, takes {flush_ms[node]:.2f} ms for a flush."
    if now < LEAST_GAIN * then:
        yield f"It would gain little or nothing: a small write would take about {then:.1f} ms."
    else:
        yield f"With it, a small write would take about {then:.1f} ms, which is {now / then:.1f} times as fast."
        yield "To add it: orchestrate explain 'an SSD as a cache'"


@frozen
class Flushes:
    """The time that one SMB client waits, in flushes. It is taken from the speeds of `tests.bench.working_day`, and not
    from its counts, because some flushes pass while the client prepares its next request."""

    per_small_file: float
    per_mib: float


def usual_flushes(*, both_serve: bool, sync_names: bool) -> Flushes:
    """Return the counts for a pair with versions."""
    if both_serve:
        return Flushes(18, 2.5) if sync_names else Flushes(16, 2)
    return Flushes(10, 2) if sync_names else Flushes(8, 2)


def describe_slow_disks(flush_ms: Mapping[str, float], *, both_serve: bool, sync_names: bool) -> Iterator[str]:
    """Yield what clients can expect, and what would help. Yields nothing for fast disks. `flush_ms`: by node."""
    node = max(flush_ms, key=flush_ms.__getitem__, default="")
    if not node or flush_ms[node] < SLOW_FLUSH_MS:
        return
    per_second, usual = 1000 / flush_ms[node], usual_flushes(both_serve=both_serve, sync_names=sync_names)
    yield f"The disk of {node} takes {flush_ms[node]:.1f} ms for a flush, and each change waits for several."
    yield (
        f"One client can expect up to {_rounded(per_second / usual.per_small_file)} small files a second, "
        f"and up to {_rounded(per_second / usual.per_mib)} MiB/s for a large file."
    )
    yield FASTER_DISKS
    if sync_names:
        yield NAMES_LATER


def _rounded(rate: float) -> str:
    return f"{float(f'{rate:.2g}'):g}"
