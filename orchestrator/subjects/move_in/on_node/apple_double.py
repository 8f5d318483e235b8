"""Moves what a Mac has left in a file `._NAME` into the streams of NAME, where Samba keeps it. Runs on a node.

Samba deletes `._NAME` together with NAME, so a client that deletes both gets an error. The format is AppleDouble
(RFC 1740), with the extended attributes that macOS appends to the Finder's information.
"""

from __future__ import annotations

import os
import stat
import struct
from contextlib import ExitStack
from typing import NamedTuple

PREFIX = "._"
MAGIC = struct.pack(">II", 0x00051607, 0x00020000)
RESOURCE_FORK, COMMENT, DATES, FINDER_INFO, AFP_INFO = 2, 4, 8, 9, 14
BLANK_FORK, BLANK_FORK_BYTES = b"This resource fork intentionally left blank", 286
FINDER_INFO_BYTES, MOST_BYTES = 32, 1 << 20
APPLE_EPOCH = 946684800
METADATA = "user.org.netatalk.Metadata"
METADATA_ENTRIES = (
    (FINDER_INFO, 122, 32),
    (COMMENT, 154, 0),
    (DATES, 354, 16),
    (AFP_INFO, 370, 4),
    (0x80444556, 374, 0),
    (0x80494E4F, 382, 0),
    (0x8053594E, 390, 0),
    (0x8053567E, 398, 0),
)
"""The kind, place and length of each entry that vfs_fruit expects in that attribute. The last four are Netatalk's."""
METADATA_BYTES = 402
AS_A_MAC_SENDS = str.maketrans('"*:<>?\\|', "".join(map(chr, range(0xF020, 0xF028))))
"""SMB forbids these characters in the name of a stream."""


class MacAttributes(NamedTuple):
    """`named`: such as the tags of a file."""

    finder_info: bytes
    named: dict[str, bytes]


def parse_apple_double(data: bytes) -> MacAttributes | None:
    """Return None if it is another kind of file, or has anything that streams cannot take, such as a resource fork."""
    try:
        count = struct.unpack_from(">H", data, 24)[0]
        rows = (struct.unpack_from(">III", data, 26 + 12 * number) for number in range(count))
        entries = {kind: (at, _cut(data, at, length)) for kind, at, length in rows}
        fork = entries.pop(RESOURCE_FORK, (0, b""))[1]
        is_blank = not fork or (len(fork) == BLANK_FORK_BYTES and BLANK_FORK in fork)
        if not data.startswith(MAGIC) or not is_blank or set(entries) != {FINDER_INFO}:
            return None
        at, info = entries[FINDER_INFO]
        named = _named_attributes(data, at + FINDER_INFO_BYTES + 2) if len(info) > FINDER_INFO_BYTES else {}
        return MacAttributes(_cut(info, 0, FINDER_INFO_BYTES), named)
    except (struct.error, ValueError):
        return None


def _cut(data: bytes, at: int, length: int) -> bytes:
    if at + length > len(data):
        raise ValueError("the file is cut off")
    return data[at : at + length]


def _named_attributes(data: bytes, at: int) -> dict[str, bytes]:
    magic, count = struct.unpack_from(">4s30xH", data, at)
    if magic != b"ATTR":
        raise ValueError("unknown data follows")
    named, at = {}, at + 36
    for _ in range(count):
        value_at, length, name_length = struct.unpack_from(">II2xB", data, at)
        named[_cut(data, at + 11, name_length).rstrip(b"\0").decode()] = _cut(data, value_at, length)
        at = (at + 11 + name_length + 3) // 4 * 4
    return named


def samba_attributes(found: MacAttributes, made_at: float) -> dict[str, bytes]:
    """Return the extended attributes in which vfs_fruit and vfs_streams_xattr keep the same."""
    wanted = {
        f"user.DosStream.{name.translate(AS_A_MAC_SENDS)}:$DATA": one + b"\0" for name, one in found.named.items()
    }
    if any(found.finder_info):
        entries = b"".join(struct.pack(">III", *one) for one in METADATA_ENTRIES)
        head = MAGIC + struct.pack(">16xH", len(METADATA_ENTRIES)) + entries + found.finder_info
        dates = struct.pack(">I", int(made_at - APPLE_EPOCH) & 0xFFFFFFFF) * 4
        wanted[METADATA] = (head.ljust(METADATA_ENTRIES[2][1], b"\0") + dates).ljust(METADATA_BYTES, b"\0")
    return wanted


def convert(folder: int, name: str) -> bool:
    """Convert and delete the file `name` of an open folder, and return whether that was done. It stays if anything of
    it would be lost. Raises OSError."""
    names = name, name[len(PREFIX) :]
    double, owner = (os.stat(one, dir_fd=folder, follow_symlinks=False) for one in names)
    has_streams = stat.S_ISREG(owner.st_mode) or stat.S_ISDIR(owner.st_mode)
    if not stat.S_ISREG(double.st_mode) or double.st_size > MOST_BYTES or not has_streams or names[1] in (".", ".."):
        return False
    with ExitStack() as stack:
        files = []
        for one in names:
            files.append(os.open(one, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder))
            stack.callback(os.close, files[-1])
        found = parse_apple_double(os.read(files[0], MOST_BYTES))
        if found is None:
            return False
        for key, value in samba_attributes(found, owner.st_mtime).items():
            os.setxattr(files[1], key, value)
    before = os.fstat(folder)
    os.unlink(name, dir_fd=folder)
    os.utime(folder, ns=(before.st_atime_ns, before.st_mtime_ns))
    return True
