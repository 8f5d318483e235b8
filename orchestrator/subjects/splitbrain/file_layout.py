"""Which parts of a large file hold data, and which of those the other side has, too. Pure.

The sets of this module count sectors of 512 bytes from the beginning of the file.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator

from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, SECTOR_BYTES, BlockRun, Extents

LARGE_FILE_BYTES = 5 << 30
"""A file of this size is saved by its layout, because tar and sha256sum would read its holes for hours."""
PIECE = struct.Struct("<3q")
"""A layout is a row of these, in the file's order: sector of the file, sector of the DRBD device, count."""
NOWHERE = -1
"""In place of the device's sector, for data that has no block of its own."""
SECTORS_PER_BLOCK = BLOCK_BYTES // SECTOR_BYTES


def sectors_with_data(layout: bytes) -> Extents:
    """All other sectors read as zeros."""
    return Extents.from_sorted_runs((at, count) for at, _, count in PIECE.iter_unpack(layout))


def sectors_that_may_differ(ours: bytes, theirs: bytes, changed: Extents) -> Extents:
    """Our data, except what both files have in the same unchanged place. `changed`: the device's blocks that either
    side has written."""
    shared: list[BlockRun] = []
    written: list[BlockRun] = []
    for at, place, count in _pieces_in_the_same_place(ours, theirs):
        shared.append((at, count))
        for block, blocks in changed.within(blocks_covering_sectors(place, count)):
            low, high = max(block * SECTORS_PER_BLOCK, place), min((block + blocks) * SECTORS_PER_BLOCK, place + count)
            written.append((at + low - place, high - low))
    return (sectors_with_data(ours) - Extents.from_sorted_runs(shared)) | Extents.from_sorted_runs(written)


def _pieces_in_the_same_place(ours: bytes, theirs: bytes) -> Iterator[tuple[int, int, int]]:
    left, right = PIECE.iter_unpack(ours), PIECE.iter_unpack(theirs)
    one, other = next(left, None), next(right, None)
    while one is not None and other is not None:
        (at, place, count), (their_at, their_place, their_count) = one, other
        low, high = max(at, their_at), min(at + count, their_at + their_count)
        if low < high and NOWHERE not in (place, their_place) and place - at == their_place - their_at:
            yield low, place + low - at, high - low
        if high == at + count:
            one = next(left, None)
        else:
            other = next(right, None)


def blocks_covering_sectors(first: int, count: int) -> BlockRun:
    """The blocks of 4 KiB that these sectors touch."""
    begin = first // SECTORS_PER_BLOCK
    return begin, -(-(first + count) // SECTORS_PER_BLOCK) - begin
