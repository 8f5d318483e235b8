"""The names of one file system, kept in a temporary file, because a million of them take 700 MiB as objects.

SQLite makes that file, in TMPDIR or else /var/tmp, and only for a tree that outgrows its cache. The file has no name, so
it goes with this process.
"""

from __future__ import annotations

import marshal
import os
import sqlite3
import struct
import weakref
from collections.abc import Iterable, Iterator

from attrs import frozen

from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, SECTOR_BYTES, BlockRun, Extents

INODE_OFFSET = 1 << 63
"""An inode number has 64 bits without a sign, and a number of SQLite has a sign."""


@frozen
class FileEntry:
    """A name in a tree. `path`: below the mount point, "" for its root, as os.fsdecode makes it. `kind`: f, d, l, ...
    of find(1).

    `own`: the block that holds this inode and no other (GFS2), None where several share one. `blocks`: of its contents,
    in 4 KiB blocks of the DRBD device. `unwritten`: to create it changed none of them, for they are only reserved, or
    another file's, too (a copy on XFS).
    `mtime`, `ctime`: nanoseconds since the epoch. `size`: bytes. `layout`: of a large file, if its file system tells it
    (file_layout.py).
    """

    path: str
    kind: str
    inode: int
    size: int = 0
    mtime: int = 0
    ctime: int = 0
    mode: str = ""
    owner: str = ""
    own: int | None = None
    blocks: tuple[BlockRun, ...] = ()
    unwritten: bool = False
    layout: bytes | None = None

    @property
    def uid(self) -> str:
        """The number of its owner."""
        return self.owner.partition(":")[0]

    @property
    def is_traceable_by_blocks(self) -> bool:
        """Whether a change of it is a change of a block that is known to be its."""
        return self.own is not None or (bool(self.blocks) and not self.unwritten)

    def has_same_stat(self, other: FileEntry) -> bool:
        """The same to stat(2), but for atime and the number of links."""
        return (self.kind, self.size, self.mtime, self.ctime, self.mode, self.owner) == (
            other.kind,
            other.size,
            other.mtime,
            other.ctime,
            other.mode,
            other.owner,
        )

    def is_same_file(self, other: FileEntry) -> bool:
        """The same inode with the same contents, as far as stat(2) can tell: it may have another name."""
        return (self.inode, self.kind, self.size, self.mtime) == (other.inode, other.kind, other.size, other.mtime)


class FileTree:
    """The entries of a walk, by path and by inode. Of two entries with one path, the later one counts.

    One thread at a time may use it. Every method raises sqlite3.Error if the temporary file cannot be written."""

    def __init__(self, entries: Iterable[FileEntry]) -> None:
        self._table = sqlite3.connect("", check_same_thread=False)
        weakref.finalize(self, self._table.close)
        self._table.executescript(
            "PRAGMA journal_mode = OFF;"
            "CREATE TABLE entry (path BLOB PRIMARY KEY, inode INTEGER, number INTEGER, rest BLOB) WITHOUT ROWID"
        )
        with self._table:
            self._table.executemany("REPLACE INTO entry VALUES (?, ?, ?, ?)", map(_row_of, enumerate(entries)))
            self._table.execute("CREATE INDEX by_inode ON entry (inode, number)")

    def __iter__(self) -> Iterator[FileEntry]:
        yield from map(_entry_of, self._rows())  # a generator keeps this tree open

    def at_path(self, path: str) -> FileEntry | None:
        """The entry of this name."""
        return self._first("SELECT path, rest FROM entry WHERE path = ?", os.fsencode(path))

    def with_inode(self, inode: int) -> FileEntry | None:
        """The name of this inode that the walk found last."""
        query = "SELECT path, rest FROM entry WHERE inode = ? ORDER BY number DESC LIMIT 1"
        return self._first(query, inode - INODE_OFFSET)

    def paired_with(self, other: FileTree) -> Iterator[tuple[FileEntry | None, FileEntry | None]]:
        """For each path of either tree, the entry here and the entry there."""
        ours, theirs = self._rows(), other._rows()
        here, there = next(ours, None), next(theirs, None)
        while here is not None and there is not None:
            if here[0] == there[0]:
                entry = _entry_of(here)
                yield entry, entry if here == there else _entry_of(there)
                here, there = next(ours, None), next(theirs, None)
            elif here[0] < there[0]:
                yield _entry_of(here), None
                here = next(ours, None)
            else:
                yield None, _entry_of(there)
                there = next(theirs, None)
        while here is not None:
            yield _entry_of(here), None
            here = next(ours, None)
        while there is not None:
            yield None, _entry_of(there)
            there = next(theirs, None)

    def _rows(self) -> Iterator[tuple[bytes, bytes]]:
        return self._table.execute("SELECT path, rest FROM entry ORDER BY path")

    def _first(self, query: str, value: bytes | int) -> FileEntry | None:
        row = self._table.execute(query, (value,)).fetchone()
        return None if row is None else _entry_of(row)


def as_file_tree(entries: Iterable[FileEntry]) -> FileTree:
    """These entries as a tree. A tree is not copied."""
    return entries if isinstance(entries, FileTree) else FileTree(entries)


def _row_of(numbered: tuple[int, FileEntry]) -> tuple[bytes, int, int, bytes]:
    number, one = numbered
    rest = (
        one.kind,
        one.inode,
        one.size,
        one.mtime,
        one.ctime,
        one.mode,
        one.owner,
        one.own,
        one.blocks,
        one.unwritten,
        one.layout,
    )
    # later versions of the format give equal values different bytes, depending on how many references they have
    return os.fsencode(one.path), one.inode - INODE_OFFSET, number, marshal.dumps(rest, 2)


def _entry_of(row: tuple[bytes, bytes]) -> FileEntry:
    return FileEntry(os.fsdecode(row[0]), *marshal.loads(row[1]))  # noqa: S302 - `_row_of` wrote it


# Which parts of a large file hold data, and which of those the other side has, too. Pure.
#
# The sets of this module count sectors of 512 bytes from the beginning of the file.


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
