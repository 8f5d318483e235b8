"""The decisions about paths that clients must not read in versions. Each node has a copy of all of them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

NO_VERSION = 1
"""The `until` of a closed folder that no version has. The recycle bin has to know of it."""


class Hiding(NamedTuple):
    """The last decision about one path. `mount`: the name of a service or a file system. `names`: from its top down.
    `at`: when it was made. A path that is shown again keeps its entry, so that a node which was off learns of that.
    `until`: 0 if the owner has decided. Otherwise a client has withdrawn a right, which versions up to this time still
    give."""

    mount: str
    names: tuple[str, ...]
    at: int
    is_hidden: bool
    until: int = 0

    @property
    def path(self) -> str:
        """It begins with the name of the mount."""
        return "/".join((self.mount, *self.names))


def parse_hidings(rows: Iterable[Sequence[Any]]) -> list[Hiding]:
    """Return the decisions that JSON has made lists of. Raises ValueError and TypeError."""
    return [Hiding(mount, tuple(names), *rest) for mount, names, *rest in rows]


def merge_hidings(hidings: Iterable[Hiding]) -> list[Hiding]:
    """Return the last decision of the owner about each path, and the last withdrawal. Of two at the same time, the
    one that hides counts."""
    return list({(one.path, bool(one.until)): one for one in sorted(hidings)}.values())


def decide(
    known: Iterable[Hiding], mount: str, names: tuple[str, ...], now: float, *, is_hidden: bool, until: int = 0
) -> Hiding:
    """Return a decision that replaces the known one of its kind about that path, also if a clock was wrong."""
    earlier = [one for one in known if (one.mount, one.names, bool(one.until)) == (mount, names, bool(until))]
    at = max((int(now), *(one.at + 1 for one in earlier)))
    return Hiding(mount, names, at, is_hidden, max((until, *(one.until for one in earlier if one.is_hidden))))


def fewer_paths(paths: Iterable[tuple[str, ...]], most: int) -> set[tuple[str, ...]]:
    """Return at most so many paths, if there are no more top folders, within which all of these lie. The deepest paths
    are replaced by their folders first, and among them those with the most neighbours."""
    left = set(paths)
    for depth in range(max(map(len, left), default=0), 1, -1):
        by_folder: dict[tuple[str, ...], list[tuple[str, ...]]] = {}
        for path in sorted(one for one in left if len(one) == depth):
            by_folder.setdefault(path[:-1], []).append(path)
        for folder, inner in sorted(by_folder.items(), key=lambda one: -len(one[1])):
            if len(left) <= most:
                return left
            left.difference_update(inner)
            left.add(folder)
    return left
