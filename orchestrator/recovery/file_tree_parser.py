"""A tree as `files.sh` walked it: every name, and where the contents of files and folders lie on the DRBD device. Pure.

Names may hold anything but a zero byte. filefrag prints them as they are, so its output is read along the list of the
names it was given, never by guessing where a name ends.
"""

from __future__ import annotations

import os
import re
import zlib
from bisect import bisect_right
from collections.abc import Iterator
from sys import intern

from attrs import define, frozen

from orchestrator.recovery.extents import BLOCK_BYTES, SECTOR_BYTES, BlockRun, Extents
from orchestrator.recovery.file_changes import FileEntry
from orchestrator.recovery.lvm_metadata import LinearSegment

EXTENT = re.compile(rb" *\d+: +\d+\.\. +\d+: +(\d+)\.\. +\d+: +(\d+): *(?:\d+:)? *([a-z_,]*)\n")
BLOCKLESS_FLAGS = (b"inline", b"unknown_loc", b"delalloc")
"""Flags of an extent that has no block of its own (yet)."""
UNWRITTEN_FLAGS = {b"shared", b"unwritten"}
"""Flags of an extent that nobody wrote for this file: it is another file's, too, or only reserved."""
MOST_TEXT = 1 << 30
"""Bytes that an answer of a node may have once it is unpacked."""


class TreeError(ValueError):
    """What came is no whole walk."""


@frozen
class FileSystemLayout:
    """Where a file system lies on the DRBD device. No segments: it is the device."""

    segments: tuple[LinearSegment, ...] = ()

    def sectors_to_device_blocks(self, first: int, count: int) -> list[BlockRun]:
        """Runs of 4 KiB blocks of the device that hold `count` sectors of the file system from `first`."""
        if not self.segments:
            return [_blocks_covering_sectors(first, count)]
        found = []
        at = max(bisect_right(self.segments, first, key=lambda one: one.start) - 1, 0)
        for one in map(self.segments.__getitem__, range(at, len(self.segments))):
            low, high = max(first, one.start), min(first + count, one.start + one.count)
            if low < high:
                found.append(_blocks_covering_sectors(one.first + low - one.start, high - low))
            elif one.start >= first + count:
                break
        return found


def _blocks_covering_sectors(first: int, count: int) -> BlockRun:
    per = BLOCK_BYTES // SECTOR_BYTES
    begin = first // per
    return begin, -(-(first + count) // per) - begin


@frozen
class FileListing:
    """What a walk found. `block`: bytes of a block of the file system."""

    entries: tuple[FileEntry, ...]
    block: int


def parse_file_listing(packed: bytes, kind: str, place: FileSystemLayout) -> FileListing:
    """A walk (gzip). `kind`: of the file system. TreeError if it was cut short or is not what `files.sh` prints."""
    parts = _split_named_parts(gunzip(packed))
    try:
        size = int(parts["block"].split()[0])
        extents = FilefragParser(parts["extents"])
        alone = size // SECTOR_BYTES if kind == "gfs2" else 0
        entries = tuple(
            [_parse_file_entry(record, extents, place, alone) for record in _split_find_records(parts["list"])]
        )
        extents.check_fully_read()
    except (KeyError, ValueError, IndexError) as error:
        raise TreeError(f"a walk that cannot be read: {error}") from error
    return FileListing(entries, size)


def _split_find_records(text: bytes) -> Iterator[list[bytes]]:
    """The fields of each name, one after the other: a list of them all would take more than the tree."""
    at = 0
    while (end := text.find(b"\0", at)) >= 0:
        yield text[at:end].split(b"\t", 7)
        at = end + 1


def gunzip(packed: bytes) -> bytes:
    """What gzip packed. TreeError if it is not whole, or has more than MOST_TEXT bytes."""
    stream = zlib.decompressobj(wbits=31)
    try:
        data = stream.decompress(packed, MOST_TEXT)
    except zlib.error as error:
        raise TreeError(f"not what was asked for: {packed[:80]!r}") from error
    if stream.unconsumed_tail:
        raise TreeError(
            f"it has more than {MOST_TEXT >> 20} MiB of text, the most that is read (some 2 million file names)"
        )
    if not stream.eof:
        raise TreeError("it was cut short")
    return data


def _split_named_parts(data: bytes) -> dict[str, bytes]:
    found, at = {}, 0
    while at < len(data):
        end = data.find(b"\n", at)
        name, _, size = data[at:end].partition(b" ")
        if end < 0 or not re.fullmatch(rb" *[0-9]{1,19} *", size):
            raise TreeError(f"a part was expected: {data[at : at + 40]!r}")
        at = end + 1 + int(size)
        found[name.decode("ascii", "replace")] = data[end + 1 : at]
    return found


@define
class FilefragParser:
    """What filefrag printed, read along the names that it was given. `written`: the last one has an extent that was
    written for it."""

    text: bytes
    written: bool = False
    _at: int = 0

    def next_file_extents(self, name: bytes) -> list[BlockRun]:
        """(first, count) in sectors of the file system of the next name. None for one that it could not read: it has
        gone meanwhile, or its file system does not tell."""
        text, self.written = self.text, False
        if text.startswith(b"Filesystem type is: ", self._at):  # once for each time that xargs starts it
            self._at = text.index(b"\n", self._at) + 1
        at = self._at
        head = b"File size of " + name + b" is "
        if not text.startswith(head, at):
            return []
        at = text.index(b"\n", at + len(head)) + 1
        if text.startswith(b" ext:", at):
            at = text.index(b"\n", at) + 1
        runs = []
        while (match := EXTENT.match(text, at)) is not None:
            flags = match[3].split(b",")
            if not any(flag in BLOCKLESS_FLAGS for flag in flags):
                runs.append((int(match[1]), int(match[2])))
                self.written = self.written or UNWRITTEN_FLAGS.isdisjoint(flags)
            at = match.end()
        if text.startswith(name + b": ", at):
            at = text.index(b"\n", at + len(name)) + 1
        self._at = at
        return runs

    def check_fully_read(self) -> None:
        """TreeError if there is more than was asked for."""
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
        intern(kind.decode()),
        int(inode),
        int(size),
        _parse_nanoseconds(mtime),
        _parse_nanoseconds(ctime),
        intern(mode.decode()),
        intern(owner.decode()),
        own[0][0] if own else None,
        Extents.from_runs(runs).runs,
        bool(runs) and not extents.written,
    )


def _parse_nanoseconds(text: bytes) -> int:
    """find's %T@ has as many digits behind the point as it likes."""
    whole, _, part = text.partition(b".")
    return int(whole) * 10**9 + int(part[:9].ljust(9, b"0") or 0)
