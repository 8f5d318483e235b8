"""Whether a file has been made unreadable, judged by its first bytes before and afterwards.

Ordinary work leaves a file in a format: a document stays a document, and text stays text. Encryption leaves noise.
"""

from __future__ import annotations

import codecs

from attrs import frozen

HEAD_BYTES = 512
LEAST_NOISE_BYTES = 16
NOISE_SHARE = 0.8
"""Of the distinct values that so many random bytes have. Text has about a quarter of them in a whole head."""
TRAILER_BYTES = 4096
"""Encryption keeps a file's size, but for padding and a key."""
SURE, LIKELY, HARMLESS = 1.0, 0.5, 0.0
LARGE_BYTES, MOST_WEIGHT = 16 << 20, 4.0
ALARM_WEIGHT = 20.0
LAST_CHANCE_WEIGHT = 5.0
"""Of sure damage, if the last version that has those files is about to give way."""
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
        b"MSCF", b"MSWIM", b"xar!", b"hsqs",
        # zlib and packs as git has them, Parquet, fonts, programs, KeePass
        b"x\x01", b"x^", b"x\x9c", b"x\xda", b"PACK", b"PAR1", b"wOFF", b"wOF2", b"\x7fELF", b"MZ\x90\0", b"\x03\xd9\xa2\x9a",
    ),
    4: (b"ftyp", b"moov", b"mdat", b"JXL ", b"jP  "),
}
# fmt: on


@frozen
class FileSample:
    """`head`: the first HEAD_BYTES. `identity`: the same in each version for as long as the file is not made anew;
    empty if the file system does not tell."""

    head: bytes
    size: int
    identity: bytes = b""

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
    def is_noise(self) -> bool:
        """Whether the file has no known format, and begins like random bytes."""
        return not self.signature and _is_noise(self.head)

    @property
    def is_text(self) -> bool:
        """In UTF-8, or in UTF-16 with its mark."""
        return _is_text(self.head) or self.head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))


def _is_text(data: bytes) -> bool:
    try:
        text = codecs.getincrementaldecoder("utf-8")().decode(data)
    except UnicodeDecodeError:
        return False
    return "\0" not in text


def _is_noise(data: bytes) -> bool:
    expected = 256 * (1 - (255 / 256) ** len(data))
    return len(data) >= LEAST_NOISE_BYTES and len(set(data)) >= NOISE_SHARE * expected and not _is_text(data)


def _changed_beginning(before: FileSample, after: FileSample) -> bytes:
    """The new head up to its last byte that differs."""
    end = len(after.head)
    while end and before.head[end - 1 : end] == after.head[end - 1 : end]:
        end -= 1
    return after.head[:end]


def is_in_backup_bundle(path: str) -> bool:
    """Whether a path is or lies in a folder whose files are never judged."""
    return any(name.endswith(BACKUP_BUNDLES) for name in path.split("/"))


def has_size_of(before: FileSample, after: FileSample) -> bool:
    """Whether `after` is as large as `before` would be if it were encrypted."""
    return 0 <= after.size - before.size <= TRAILER_BYTES


def weigh_damage(old_path: str, before: FileSample, new_path: str, after: FileSample) -> float:
    """Return how much it counts towards ALARM_WEIGHT that `after` has taken the place of `before`. A large file counts
    more, because a few of them fill the pool."""
    weight = _certainty(old_path, before, new_path, after)
    return min(SURE + before.size // LARGE_BYTES, MOST_WEIGHT) if weight == SURE else weight


def _certainty(old_path: str, before: FileSample, new_path: str, after: FileSample) -> float:
    if before.is_blank or after.is_blank or not (changed := _changed_beginning(before, after)):
        return HARMLESS
    has_new_suffix = new_path.startswith(f"{old_path}.")
    if after.signature:  # some ransomware leaves the first few bytes
        return SURE if has_new_suffix and after.signature == before.signature and _is_noise(changed) else HARMLESS
    if not _is_noise(changed):
        has_lost_format = before.signature and not after.is_text and (has_new_suffix or new_path == old_path)
        return LIKELY if has_lost_format else HARMLESS
    if not before.is_noise:
        return SURE
    # an unknown format that is compressed or encrypted keeps its own signature when it is saved
    if before.head[:4] == after.head[:4] or not has_size_of(before, after):
        return HARMLESS
    if new_path != old_path:
        return SURE
    return LIKELY if before.identity and before.identity == after.identity else HARMLESS


def looks_saved_again(before: FileSample, after: FileSample) -> bool:
    """Whether a file has another beginning, and still is of the same kind."""
    is_alike = before.signature == after.signature and (bool(after.signature) or (before.is_text and after.is_text))
    return is_alike and not after.is_blank and before.head != after.head
