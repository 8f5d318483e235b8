"""Sets of blocks of a DRBD device. Pure.

A block is 4 KiB, the unit of DRBD's bitmap; block 0 is the device's first. What a set means (changed here, changed
there, to be saved) is its user's to say.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from heapq import merge

from attrs import field, frozen

BLOCK_BYTES = 4096
"""Bytes of a block."""
SECTOR_BYTES = 512
"""Bytes of what the kernel counts devices in."""

BlockRun = tuple[int, int]
"""First block, count."""


def _validate_runs(_: object, __: object, runs: tuple[BlockRun, ...]) -> None:
    end = -1
    for first, count in runs:
        if first <= end or count <= 0:
            raise ValueError(f"runs have to be sorted, apart and not empty: {first} {count} after {end}")
        end = first + count


@frozen
class Extents:
    """Blocks as runs (first, count): sorted, disjoint, none touching the next. ValueError for anything else;
    `from_runs` takes any."""

    runs: tuple[BlockRun, ...] = field(default=(), validator=_validate_runs)

    @classmethod
    def from_runs(cls, runs: Iterable[BlockRun]) -> Extents:
        """From runs in any order that may overlap; those without a block are left out. ValueError for a negative
        number."""
        return cls.from_sorted_runs(sorted(runs))

    @classmethod
    def from_sorted_runs(cls, runs: Iterable[BlockRun]) -> Extents:
        """The same for runs in their order, which are joined as they come."""
        found: list[BlockRun] = []
        for first, count in runs:
            if first < (found[-1][0] if found else 0) or count < 0:
                raise ValueError(f"a run cannot be {first} {count}")
            if found and first <= found[-1][0] + found[-1][1]:
                begin, length = found[-1]
                found[-1] = (begin, max(length, first + count - begin))
            elif count:
                found.append((first, count))
        return cls(tuple(found))

    @classmethod
    def whole_device(cls, size: int) -> Extents:
        """Every block of a device of so many bytes; the last one may be cut short."""
        return cls.from_runs([(0, -(-size // BLOCK_BYTES))])

    @property
    def block_count(self) -> int:
        """How many blocks."""
        return sum(count for _, count in self.runs)

    @property
    def size_kib(self) -> int:
        """The same in KiB, as DRBD counts what is out of sync."""
        return self.block_count * (BLOCK_BYTES // 1024)

    def __bool__(self) -> bool:
        return bool(self.runs)

    def __contains__(self, block: int) -> bool:
        return bool(self & Extents(((block, 1),)))

    def __or__(self, other: Extents) -> Extents:
        """Union."""
        return Extents.from_sorted_runs(merge(self.runs, other.runs))

    def __and__(self, other: Extents) -> Extents:
        """Intersection."""
        return Extents(tuple(self._overlapping_runs(other)))

    def __sub__(self, other: Extents) -> Extents:
        """Difference: what is here and not there."""
        end = self.runs[-1][0] + self.runs[-1][1] if self.runs else 0
        return self & other.complement(end)

    def __le__(self, other: Extents) -> bool:
        """Whether every block of this is in the other."""
        return not self - other

    def complement(self, end: int) -> Extents:
        """The blocks below `end` that are not here."""
        found, at = [], 0
        for first, count in self.runs:
            if first >= end:
                break
            if first > at:
                found.append((at, first - at))
            at = first + count
        if at < end:
            found.append((at, end - at))
        return Extents(tuple(found))

    def _overlapping_runs(self, other: Extents) -> Iterator[BlockRun]:
        ours, theirs = iter(self.runs), iter(other.runs)
        one, two = next(ours, None), next(theirs, None)
        while one is not None and two is not None:
            begin, end = max(one[0], two[0]), min(sum(one), sum(two))
            if begin < end:
                yield begin, end - begin
            if sum(one) <= sum(two):
                one = next(ours, None)
            else:
                two = next(theirs, None)

    def within(self, run: BlockRun) -> Iterator[BlockRun]:
        """The parts that lie in this run, found without a pass over all."""
        first, end = run[0], sum(run)
        at = max(bisect_right(self.runs, (first, 1 << 62)) - 1, 0)
        while at < len(self.runs) and self.runs[at][0] < end:
            low, high = max(first, self.runs[at][0]), min(end, sum(self.runs[at]))
            if low < high:
                yield low, high - low
            at += 1

    def in_portions(self, blocks: int) -> Iterator[Extents]:
        """Cut into sets of so many blocks; the last one may have fewer."""
        found: list[BlockRun] = []
        room = blocks
        for first, count in self.runs:
            at = first
            while taken := min(first + count - at, room):
                found.append((at, taken))
                at, room = at + taken, room - taken
                if not room:
                    yield Extents(tuple(found))
                    found, room = [], blocks
        if found:
            yield Extents(tuple(found))

    def in_tables(self, most: int, blocks: int) -> Iterator[Extents]:
        """Cut into sets of at most `most` runs, but only after a multiple of `blocks` blocks."""
        if len(self.runs) <= most:
            yield self
            return
        found: list[BlockRun] = []
        for portion in self.in_portions(blocks):
            if found and len(found) + len(portion.runs) > most:
                yield Extents.from_sorted_runs(found)
                found = []
            found += portion.runs
        yield Extents.from_sorted_runs(found)

    def coalesced_to_limit(self, most: int) -> Extents:
        """With the narrowest gaps filled until there are at most `most` runs: a superset that a kernel's table can
        hold."""
        surplus = len(self.runs) - most
        if surplus <= 0:
            return self
        gaps = [(self.runs[n + 1][0] - sum(self.runs[n]), n) for n in range(len(self.runs) - 1)]
        filled = {n for _, n in sorted(gaps)[:surplus]}
        return Extents.from_runs(
            [*self.runs, *((sum(self.runs[n]), self.runs[n + 1][0] - sum(self.runs[n])) for n in filled)]
        )

    def byte_ranges(self, size: int, unit: int = BLOCK_BYTES) -> Iterator[tuple[int, int]]:
        """Offset and length in bytes of each run, on a device of `size` bytes: the last block of one may be cut short
        there. `unit`: bytes of a block."""
        for first, count in self.runs:
            length = min(count * unit, size - first * unit)
            if length > 0:
                yield first * unit, length

    def size_bytes(self, size: int, unit: int = BLOCK_BYTES) -> int:
        """Bytes that `byte_ranges` covers."""
        return sum(length for _, length in self.byte_ranges(size, unit))

    def to_text(self) -> str:
        """A line "FIRST COUNT" for each run, as awk and the archive read it."""
        return "".join(f"{first} {count}\n" for first, count in self.runs)
