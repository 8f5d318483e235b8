"""The owner's decisions about paths that clients must not read in versions. Each node has a copy of all of them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple


class Hiding(NamedTuple):
    """The last decision about one path. `mount`: the name of a service or a file system. `names`: from its top down.
    `at`: when it was made. A path that is shown again keeps its entry, so that a node which was off learns of that."""

    mount: str
    names: tuple[str, ...]
    at: int
    is_hidden: bool

    @property
    def path(self) -> str:
        """It begins with the name of the mount."""
        return "/".join((self.mount, *self.names))


def parse_hidings(rows: Iterable[Sequence[Any]]) -> list[Hiding]:
    """Return the decisions that JSON has made lists of. Raises ValueError and TypeError."""
    return [Hiding(mount, tuple(names), at, is_hidden) for mount, names, at, is_hidden in rows]


def merge_hidings(hidings: Iterable[Hiding]) -> list[Hiding]:
    """Return the last decision about each path. Of two at the same time, the one that hides counts."""
    return list({one.path: one for one in sorted(hidings)}.values())


def decide(known: Iterable[Hiding], mount: str, names: tuple[str, ...], now: float, *, is_hidden: bool) -> Hiding:
    """Return a decision that replaces the known ones about that path, also if a clock was wrong."""
    earlier = (one.at + 1 for one in known if (one.mount, one.names) == (mount, names))
    return Hiding(mount, names, max((int(now), *earlier)), is_hidden)
