"""Generation identifiers: the four numbers and the flags by which DRBD knows whose data is newer.

Sources: `drbdadm get-gi` on 8.4 (seven flags) and on 9 (twelve flags); drbdmeta(8); captures of both.
"""

from __future__ import annotations

from enum import Enum

from attrs import frozen

JUST_CREATED = 4
"""The current identifier of metadata that was just made and never written (captures: 0000000000000004)."""

SERVED_ALONE = 0xFFFF_FFFF_FFFF_FFF0
"""Stands for the current identifier of a Primary without its peer, as long as nobody has read it. DRBD 9 makes a new
one with the next write, and no event tells."""


class MetadataFlag(Enum):
    """Metadata flags, in the words of `get-gi`'s own legend."""

    __hash__ = object.__hash__

    CONSISTENT = "consistent"
    WAS_UP_TO_DATE = "was-up-to-date"
    PRIMARY = "primary"
    CONNECTED = "connected"
    FULL_SYNC = "full-sync"
    PEER_OUTDATED = "peer-outdated"
    CRASHED_PRIMARY = "crashed-primary"
    # DRBD 9's crashed-primary: every running Primary has it, and keeps it if it crashes
    UNCLEAN_PRIMARY = "unclean-primary"
    AL_CLEAN = "al-clean"
    AL_DISABLED = "al-disabled"
    LOST_QUORUM = "primary-lost-quorum"
    PEER_FENCING = "peer-fencing"
    PEER_SEEN = "peer-seen"


FLAGS_84 = (
    MetadataFlag.CONSISTENT,
    MetadataFlag.WAS_UP_TO_DATE,
    MetadataFlag.PRIMARY,
    MetadataFlag.CONNECTED,
    MetadataFlag.FULL_SYNC,
    MetadataFlag.PEER_OUTDATED,
    MetadataFlag.CRASHED_PRIMARY,
)
FLAGS_9 = (
    MetadataFlag.CONSISTENT,
    MetadataFlag.WAS_UP_TO_DATE,
    MetadataFlag.PRIMARY,
    MetadataFlag.UNCLEAN_PRIMARY,
    MetadataFlag.AL_CLEAN,
    MetadataFlag.AL_DISABLED,
    MetadataFlag.LOST_QUORUM,
    MetadataFlag.CONNECTED,
    MetadataFlag.PEER_OUTDATED,
    MetadataFlag.PEER_FENCING,
    MetadataFlag.FULL_SYNC,
    MetadataFlag.PEER_SEEN,
)


@frozen
class Identifiers:
    """One side's generation identifiers. The lowest bit of each is "was Primary": mask it before comparing."""

    current: int
    bitmap: int
    history: tuple[int, int]
    flags: frozenset[MetadataFlag]

    @property
    def just_created(self) -> bool:
        """True for metadata that has never belonged to any data."""
        return self.current & ~1 == JUST_CREATED

    @classmethod
    def parse(cls, line: str) -> Identifiers:
        """Read `CUR:BITMAP:HIST0:HIST1:flag:flag...` as `get-gi` prints it. Raises ValueError on anything else."""
        words = line.strip().split(":")
        names = {7: FLAGS_84, 12: FLAGS_9}.get(len(words) - 4)
        if names is None or any(len(word) != 16 for word in words[:4]):
            raise ValueError(f"not generation identifiers: {line!r}")
        current, bitmap, newer, older = (int(word, 16) for word in words[:4])
        flags = frozenset(name for name, word in zip(names, words[4:], strict=True) if word == "1")
        return cls(current, bitmap, (newer, older), flags)

    @classmethod
    def parse_without_flags(cls, text: str) -> Identifiers:
        """The four numbers as `str` writes them, without flags. Raises ValueError on anything else."""
        current, bitmap, newer, older = (int(word, 16) for word in text.split(":"))
        return cls(current, bitmap, (newer, older), frozenset())

    @property
    def text_without_primary_bit(self) -> str:
        """As `str` has them, without the lowest bits: they stay the same when a side is promoted or demoted."""
        return ":".join(f"{number & ~1:016X}" for number in (self.current, self.bitmap, *self.history))

    def __str__(self) -> str:
        newer, older = self.history
        return f"{self.current:016X}:{self.bitmap:016X}:{newer:016X}:{older:016X}"


SERVED_ALONE_IDENTIFIERS = Identifiers(SERVED_ALONE, 0, (0, 0), frozenset())
CAUGHT_UP_IDENTIFIERS = Identifiers(JUST_CREATED, 0, (0, 0), frozenset())
"""Takes the place of SERVED_ALONE_IDENTIFIERS once its peer has caught up, until its identifiers are read."""


def same_generation(one: int, other: int) -> bool:
    """Equal apart from the Primary bit."""
    return one & ~1 == other & ~1
