"""What clients can expect of disks whose flush takes a given time."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import frozen

from states.subjects.speed.limits import FASTER_DISKS, NAMES_LATER, SLOW_FLUSH_MS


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
