"""A tree as `files.sh` walked it: every name, and where the contents of files and folders lie on the DRBD device. Pure.

Names may hold anything but a zero byte. filefrag prints them as they are, so its output is read along the list of the
names it was given, never by guessing where a name ends.
"""

from __future__ import annotations

import io
import os
import re
import struct
import zlib
from bisect import bisect_right
from collections.abc import Iterator
from typing import IO

from attrs import define, field, frozen

from orchestrator.subjects.splitbrain.extents import SECTOR_BYTES, BlockRun, Extents
from orchestrator.subjects.splitbrain.file_tree import (
    LARGE_FILE_BYTES,
    NOWHERE,
    PIECE,
    FileEntry,
    FileTree,
    blocks_covering_sectors,
)
from orchestrator.subjects.splitbrain.lvm_metadata import LinearSegment

EXTENT = re.compile(rb" *\d+: *(\d+)\.\. *(\d+): *(\d+)\.\. *\d+: *(\d+): *(?:\d+:)? *([a-z0-9_,]*)\n")
"""A number that fills its column has no blank before it."""
ALL_FOUND = re.compile(rb": \d+ extents? found")
PART_HEAD = re.compile(rb"(\w+) +([0-9]{1,19}) *\n")
BLOCKLESS_FLAGS = (b"inline", b"unknown_loc", b"delalloc")
"""Flags of an extent that has no block of its own (yet)."""
UNWRITTEN_FLAGS = {b"shared", b"unwritten"}
"""Flags of an extent that nobody wrote for this file: it is another file's, too, or only reserved."""
MOST_TEXT = 1 << 30
"""Bytes that an answer of a node may have once it is unpacked."""
MOST_WALK_TEXT = 64 << 30
"""The same for a walk, which is never in memory as a whole: some 100 million names."""
PIECE_BYTES = 1 << 18
"""Bytes of a walk that are unpacked at a time."""
LOOK_AHEAD_BYTES = 1 << 14
"""More than any line of filefrag has, not counting a name."""


class TreeError(ValueError):
    """What came is no whole walk."""


@frozen
class FileSystemLayout:
    """Where a file system lies on the DRBD device. No segments: it is the device."""

    segments: tuple[LinearSegment, ...] = ()

    def sectors_to_device_blocks(self, first: int, count: int) -> list[BlockRun]:
        """Runs of 4 KiB blocks of the device that hold `count` sectors of the file system from `first`."""
        return [blocks_covering_sectors(*run) for run in self.sectors_to_device_sectors(first, count)]

    def sectors_to_device_sectors(self, first: int, count: int) -> list[BlockRun]:
        """The same in sectors of the device, in the file system's order."""
        if not self.segments:
            return [(first, count)]
        found = []
        at = max(bisect_right(self.segments, first, key=lambda one: one.start) - 1, 0)
        for one in map(self.segments.__getitem__, range(at, len(self.segments))):
            low, high = max(first, one.start), min(first + count, one.start + one.count)
            if low < high:
                found.append((one.first + low - one.start, high - low))
            elif one.start >= first + count:
                break
        return found


@frozen
class FileListing:
    """What a walk found. `block`: bytes of a block of the file system."""

    entries: FileTree
    block: int


def parse_file_listing(packed: IO[bytes], kind: str, place: FileSystemLayout) -> FileListing:
    """A walk (gzip), from the file's present position. `kind`: of the file system. TreeError if it was cut short or
    is not what `files.sh` prints; sqlite3.Error if the tree finds no room."""
    start = packed.tell()
    try:
        size = int(next(_read_part(packed, start, b"block"), b"").split()[0])
        extents = FilefragParser(b"", _read_part(packed, start, b"extents"))
        alone = size // SECTOR_BYTES if kind == "gfs2" else 0
        records = _split_find_records(_read_part(packed, start, b"list"))
        entries = FileTree(_parse_file_entry(record, extents, place, alone) for record in records)
        extents.check_fully_read()
    except (ValueError, IndexError, OverflowError, struct.error) as error:
        raise TreeError(f"a walk that cannot be read: {error}") from error
    return FileListing(entries, size)


def _split_find_records(pieces: Iterator[bytes]) -> Iterator[list[bytes]]:
    """The fields of each name, one after the other."""
    begun = b""
    for piece in pieces:
        *records, begun = (begun + piece).split(b"\0")
        if len(begun) > 4 * PIECE_BYTES:
            raise TreeError(f"a name does not end: {begun[:80]!r}")
        yield from (record.split(b"\t", 7) for record in records)


def gunzip(packed: bytes) -> bytes:
    """What gzip packed. TreeError if it is not whole, or has more than MOST_TEXT bytes."""
    return b"".join(_unpack_in_pieces(io.BytesIO(packed), 0, MOST_TEXT))


def _unpack_in_pieces(packed: IO[bytes], at: int, most: int) -> Iterator[bytes]:
    """As `gunzip`, from this position. Several of these can read one file in turns."""
    stream, size = zlib.decompressobj(wbits=31), 0
    while not stream.eof:
        data = stream.unconsumed_tail
        if not data:
            packed.seek(at)
            data = packed.read(PIECE_BYTES // 4)
            at += len(data)
        try:
            piece = stream.decompress(data, PIECE_BYTES)
        except zlib.error as error:
            raise TreeError(f"not what was asked for: {data[:80]!r}") from error
        if not (data or piece or stream.eof):
            raise TreeError("it was cut short")
        size += len(piece)
        if size > most:
            raise TreeError(f"it has more than {most >> 20} MiB of text, the most that is read")
        yield piece


def _read_part(packed: IO[bytes], start: int, wanted: bytes) -> Iterator[bytes]:
    """One part of a walk, in pieces. Then it reads the others, so that a walk that is not whole raises TreeError."""
    text, name, left, found = b"", b"", 0, False
    for piece in _unpack_in_pieces(packed, start, MOST_WALK_TEXT):
        text += piece
        while text:
            if left:
                taken, text = text[:left], text[left:]
                left -= len(taken)
                if name == wanted:
                    yield taken
            elif (head := PART_HEAD.match(text)) is not None:
                name, left, text = head[1], int(head[2]), text[head.end() :]
                found = found or name == wanted
            elif b"\n" in text or len(text) > LOOK_AHEAD_BYTES:
                raise TreeError(f"a part was expected: {text[:40]!r}")
            else:
                break
    if text or left or not found:
        raise TreeError("it was cut short")


@define
class FilefragParser:
    """What filefrag printed, read along the names that it was given. `more`: the pieces that follow `text`.
    `written`: the last name has an extent that was written for it. `layout`: where its data lies in the file
    system, None if filefrag did not come to its end."""

    text: bytes
    more: Iterator[bytes] = field(factory=lambda: iter(()))
    written: bool = False
    layout: bytearray | None = None
    _at: int = 0

    def next_file_extents(self, name: bytes) -> list[BlockRun]:
        """(first, count) in sectors of the file system of the next name. None for one that it could not read: it has
        gone meanwhile, or its file system does not tell."""
        ahead = 2 * len(name) + LOOK_AHEAD_BYTES
        text, self.written, self.layout = self._read_ahead(ahead), False, None
        if text.startswith(b"Filesystem type is: ", self._at):  # once for each time that xargs starts it
            self._at = text.index(b"\n", self._at) + 1
        at = self._at
        head = b"File size of " + name + b" is "
        if not text.startswith(head, at):
            return []
        at = text.index(b"\n", at + len(head)) + 1
        if text.startswith(b" ext:", at):
            at = text.index(b"\n", at) + 1
        runs, layout = [], bytearray()
        while (match := EXTENT.match(text, at)) is not None:
            begin, last, first, count = map(int, match.groups()[:4])
            flags = match[5].split(b",")
            if any(flag in BLOCKLESS_FLAGS for flag in flags):
                layout += PIECE.pack(begin, NOWHERE, last + 1 - begin)
            else:
                runs.append((first, count))
                if b"unwritten" not in flags:
                    layout += PIECE.pack(begin, first, count)
                self.written = self.written or UNWRITTEN_FLAGS.isdisjoint(flags)
            self._at = match.end()
            text, at = self._read_ahead(ahead), self._at
        if text.startswith(name + b": ", at):
            self.layout = layout if ALL_FOUND.match(text, at + len(name)) else None
            at = text.index(b"\n", at + len(name)) + 1
        self._at = at
        return runs

    def _read_ahead(self, size: int) -> bytes:
        """`text`, with so many unread bytes in it unless filefrag has printed no more. What was read may go."""
        while len(self.text) - self._at < size and (piece := next(self.more, None)) is not None:
            self.text, self._at = self.text[self._at :] + piece, 0
        return self.text

    def check_fully_read(self) -> None:
        """TreeError if there is more than was asked for."""
        self._read_ahead(80)
        if self._at < len(self.text):
            raise TreeError(f"filefrag said what nobody knows: {self.text[self._at : self._at + 80]!r}")


def _parse_file_entry(record: list[bytes], extents: FilefragParser, place: FileSystemLayout, alone: int) -> FileEntry:
    """`alone`: sectors of a file system's block, if an inode has one to itself and its number is that block's; else
    0."""
    inode, kind, size, mtime, ctime, mode, owner, path = record
    given = kind == b"d" or (kind == b"f" and int(size))
    runs = (
        [
            run
            for first, count in extents.next_file_extents(b"./" + path if path else b".")
            for run in place.sectors_to_device_blocks(first, count)
        ]
        if given
        else []
    )
    own = place.sectors_to_device_blocks(int(inode) * alone, alone) if alone else []
    return FileEntry(
        os.fsdecode(path),
        kind.decode(),
        int(inode),
        int(size),
        _parse_nanoseconds(mtime),
        _parse_nanoseconds(ctime),
        mode.decode(),
        owner.decode(),
        own[0][0] if own else None,
        Extents.from_runs(runs).runs,
        bool(runs) and not extents.written,
        _layout_on_device(extents.layout, place) if kind == b"f" and int(size) >= LARGE_FILE_BYTES else None,
    )


def _layout_on_device(layout: bytearray | None, place: FileSystemLayout) -> bytes | None:
    """None also if extents overlap, as those of a file that changed while it was asked."""
    if layout is None:
        return None
    found, at = bytearray(), 0
    for begin, first, count in PIECE.iter_unpack(layout):
        runs = [(first, count)] if first == NOWHERE else place.sectors_to_device_sectors(first, count)
        if begin < at or count < 0 or sum(length for _, length in runs) != count:
            return None
        at = begin
        for there, length in runs:
            found += PIECE.pack(at, there, length)
            at += length
    return bytes(found)


def _parse_nanoseconds(text: bytes) -> int:
    """find's %T@ has as many digits behind the point as it likes."""
    whole, _, part = text.partition(b".")
    return int(whole) * 10**9 + int(part[:9].ljust(9, b"0") or 0)
