"""Whether a file has been made unreadable, judged by its size and by pieces of it, before and afterwards.

Ordinary work leaves a file in a format: a document stays a document, and text stays text. Encryption leaves noise.
"""

from __future__ import annotations

import codecs
import re
from collections import Counter
from collections.abc import Mapping

from attrs import Factory, frozen

PIECE_BYTES = 512
LEAST_NOISE_BYTES = 48
"""Longer than an identifier or a checksum in a header."""
NOISE_BELOW, ORDERED_ABOVE = 370, 740
"""Limits for the chi-square statistic of a piece's bytes. For random bytes it is 255, with a deviation of 23."""
TRAILER_BYTES = 4096
"""Encryption keeps a file's size, but for padding, a key, and a checksum for each block."""
SURE, LIKELY, HARMLESS = 1.0, 0.5, 0.0
LARGE_BYTES, MOST_WEIGHT = 16 << 20, 4.0
ALARM_WEIGHT = 20.0
LAST_CHANCE_WEIGHT = 5.0
"""Of sure damage, if the last version that has those files is about to give way."""
NOT_IN_TEXT = re.compile(rb"[\x00-\x08\x0e-\x19\x1c-\x1f]")
BACKUP_BUNDLES = (".sparsebundle", ".backupbundle")
"""Time Machine rewrites the encrypted bands in these folders each hour."""

# fmt: off
SIGNATURES = {
    # by the offset
    0: (
        # documents
        b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"%PDF", b"{\\rtf", b"%!PS", b"!BDN", b"SQLite format", b"AC10", b"AT&TFORM",
        # pictures
        b"\xff\xd8\xff", b"\x89PNG", b"GIF8", b"II*\0", b"MM\0*", b"IIRO", b"IIU\0", b"FUJIFILM", b"8BPS", b"\xff\x0a",
        # sound and films
        b"RIFF", b"OggS", b"fLaC", b"ID3", b"\xff\xfb", b"\xff\xfa", b"\xff\xf3", b"\xff\xf1",
        b"\x1aE\xdf\xa3", b"0&\xb2u", b"FLV\x01", b"\0\0\x01\xba",
        # archives
        b"\x1f\x8b\x08", b"BZh", b"\xfd7zXZ", b"(\xb5/\xfd", b"\x04\"M\x18", b"LZIP", b"7z\xbc\xaf", b"Rar!",
        b"MSCF", b"MSWIM", b"xar!", b"hsqs", b"]\0\0", b"\x89LZO", b"BZ3v", b"7kSt", b"\x1f\x9d\x90",
        # zlib and packs as git has them, Parquet, fonts, programs, KeePass
        b"x\x01", b"x^", b"x\x9c", b"x\xda", b"PACK", b"PAR1", b"wOFF", b"wOF2", b"\x7fELF", b"MZ\x90\0", b"\x03\xd9\xa2\x9a",
    ),
    4: (b"ftyp", b"moov", b"mdat", b"JXL ", b"jP  "),
}
# fmt: on


def piece_offsets(size: int) -> list[int]:
    """Return where the later pieces of a file lie. Two files of nearly the same size have one of them in common."""
    last = 1 << max(size - PIECE_BYTES, 1).bit_length() - 1
    return [offset for offset in (last // 2, last) if offset >= PIECE_BYTES]


@frozen
class FileSample:
    """`head`: the first PIECE_BYTES. `pieces`: as many at each of the `piece_offsets`."""

    head: bytes
    size: int
    pieces: Mapping[int, bytes] = Factory(dict)

    @property
    def signature(self) -> bytes:
        """That of its format; empty if the format is not known."""
        found = (one for offset, known in SIGNATURES.items() for one in known if self.head.startswith(one, offset))
        return next(found, b"")

    @property
    def is_blank(self) -> bool:
        """A file is so while a program is about to fill it."""
        return not self.head.strip(b"\0")

    @property
    def is_text(self) -> bool:
        """In any encoding that has ASCII's control characters, or in UTF-16 or UTF-32 with its mark."""
        return not NOT_IN_TEXT.search(self.head) or self.head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))

    @property
    def has_format(self) -> bool:
        """Whether it is text, or begins with a known signature."""
        return not self.is_blank and (bool(self.signature) or self.is_text)

    @property
    def is_ordered(self) -> bool:
        """Whether it has a format, or plainly does not begin with random bytes."""
        return self.has_format or (not self.is_blank and _chi_square(self.head) > ORDERED_ABOVE)

    @property
    def is_noise(self) -> bool:
        """Whether the file has no known format, and is like random bytes throughout."""
        return not self.has_format and all(map(_is_noise, (self.head, *self.pieces.values())))


def _chi_square(data: bytes) -> float:
    return 256 * sum(count * count for count in Counter(data).values()) / len(data) - len(data)


def _is_noise(data: bytes) -> bool:
    return len(data) >= LEAST_NOISE_BYTES and _chi_square(data) < NOISE_BELOW


def _changed_beginning(before: FileSample, after: FileSample) -> bytes:
    """The new head up to its last byte that differs."""
    end = len(after.head)
    while end and before.head[end - 1 : end] == after.head[end - 1 : end]:
        end -= 1
    return after.head[:end]


def _has_only_gained_noise(before: FileSample, after: FileSample) -> bool:
    """Whether the beginning has become noise, and each later piece is noise or unchanged. Ransomware often saves time
    by encrypting only a part. A packer that cannot compress a file stores it as it is, behind a header."""
    is_stored = before.head[:LEAST_NOISE_BYTES] in after.head
    common = before.pieces.keys() & after.pieces.keys()
    later = (after.pieces[at] for at in common if after.pieces[at] != before.pieces[at])
    return not is_stored and all(map(_is_noise, (_changed_beginning(before, after), *later)))


def is_in_backup_bundle(path: str) -> bool:
    """Whether a path is or lies in a folder whose files are never judged."""
    return any(name.endswith(BACKUP_BUNDLES) for name in path.split("/"))


def has_size_of(before: FileSample, after: FileSample) -> bool:
    """Whether `after` is as large as `before` would be if it were encrypted."""
    return 0 <= after.size - before.size <= TRAILER_BYTES + before.size // 100


def weigh_by_size(size: int) -> float:
    """A large file counts more, because a few of them fill the pool."""
    return min(SURE + size // LARGE_BYTES, MOST_WEIGHT)


def weigh_damage(old_path: str, before: FileSample, new_path: str, after: FileSample) -> float:
    """Return how much it counts towards ALARM_WEIGHT that `after` has taken the place of `before`. It counts only if
    no ordinary work would look the same."""
    return weigh_by_size(before.size) if _is_encrypted(old_path, before, new_path, after) else HARMLESS


def _is_encrypted(old_path: str, before: FileSample, new_path: str, after: FileSample) -> bool:
    if before.is_blank or after.is_blank or after.is_text or not _has_only_gained_noise(before, after):
        return False
    if new_path == old_path and before.has_format and after.is_noise:
        return True
    if not has_size_of(before, after):
        return False
    has_new_suffix = new_path.startswith(f"{old_path}.")
    if after.signature:  # some ransomware leaves the first few bytes
        return has_new_suffix and after.signature == before.signature
    if before.has_format:
        return True
    # a format that we do not know may be compressed, and then it is noise after each save
    is_same_format = before.head[:4] == after.head[:4]
    return after.is_noise and not is_same_format and (before.is_ordered or has_new_suffix)


def may_be_damaged(before: FileSample, after: FileSample) -> bool:
    """Whether a file has been emptied or has lost its format. That accuses nobody, but a restore brings it back."""
    has_lost_order = (before.has_format and not after.has_format) or (before.is_ordered and after.is_noise)
    return not before.is_blank and (after.is_blank or has_lost_order)


def looks_saved_again(before: FileSample, after: FileSample) -> bool:
    """Whether a file has another beginning, and still is of the same kind."""
    is_alike = before.signature == after.signature and before.has_format and after.has_format
    return is_alike and before.head != after.head
