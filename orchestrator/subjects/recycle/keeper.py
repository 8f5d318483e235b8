"""The part of a node's guard that makes the recycle bins, keeps them quick and out of the quotas, and
empties them by age and room."""

from __future__ import annotations

import math
import time
from collections import Counter, deque
from collections.abc import Collection
from pathlib import Path

from attrs import Factory, define

from orchestrator.subjects.quotas.on_node.in_force import lines_for_free_room, quotas_in_force
from orchestrator.subjects.recycle.bin import (
    LOW_SHARE,
    date_copies,
    make_bin,
    missing_bytes,
    take_in,
    tidy_bin,
)
from orchestrator.subjects.shares.section import BIN_NAMES
from orchestrator.subjects.versions.background import BackgroundWork
from orchestrator.subjects.versions.node_tools import mount_points
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.writers import show_quotas

EXPIRY_SECONDS, FIRST_SEARCH_SECONDS = 6 * 3600.0, 300.0
"""Between two searches for old files, and before the first. Each reads the whole bin."""
SHORT_OF_ROOM_SECONDS = 60.0
"""Between two searches while the file system is short of room, unless the bin has grown."""
LARGE_SHARE = 0.1
"""Of the free room. From that size on, clients are shown the bin's room as free."""
OFTEN, MOST_COUNTED = 5, 10_000
"""After so many deletions of one path, its copies get dated names. So many paths are counted at a time."""


@define
class KnownBin:
    """`size`: as the last search has found it, with what this node's clients have deleted since. `limited`: the owners
    who had a quota at that search. `stamp`: the time of the bin's top folder, which each command sets."""

    search_at: float = Factory(lambda: time.monotonic() + FIRST_SEARCH_SECONDS)
    give_way_at: float = 0.0
    size: int = 0
    limited: Collection[int] = ()
    stamp: int = 0
    is_large: bool = False


@define
class BinKeeper:
    """It works in a thread, because a mount can hang. `is_large`: clients have to be shown the room of a bin."""

    settings: GuardSettings
    work: BackgroundWork = Factory(lambda: BackgroundWork(60))
    is_large: bool = False
    _bins: dict[str, KnownBin] = Factory(dict)
    _deletions: Counter[str] = Factory(Counter)

    def turn(self, deleted: deque[str], *, is_clock_doubted: bool) -> None:
        """Call this every few seconds. It takes the paths out of `deleted`, each of which begins with its mount's name."""
        self.work.start(lambda: self._keep(deleted, is_clock_doubted=is_clock_doubted))

    def _keep(self, deleted: deque[str], *, is_clock_doubted: bool) -> None:
        days, mounted, lines = self.settings.rules.recycle_days, mount_points(), ""
        paths = Counter(deleted.popleft() for _ in range(len(deleted)))
        self._deletions.update(paths)
        self._bins = {mount: one for mount, one in self._bins.items() if mount in mounted}
        for name, mount in ((one.name, one.real_path) for one in self.settings.mounts if one.real_path in mounted):
            if days and mount not in self._bins:
                make_bin(mount)
            known, limited = self._bins.setdefault(mount, KnownBin()), quotas_in_force(mount).keys()
            for path in (one.split("/") for one in paths if one.startswith(f"{name}/")):
                known.size += take_in(mount, tuple(path[1:]), limited)
                known.give_way_at = 0.0
            if _needs_search(mount, known, limited):
                known.size = tidy_bin(mount, -math.inf if is_clock_doubted else time.time() - days * 86400, limited)
                known.search_at = time.monotonic() + EXPIRY_SECONDS
                known.give_way_at = time.monotonic() + SHORT_OF_ROOM_SECONDS * (missing_bytes(mount, LOW_SHARE) > 0)
                known.limited, known.stamp = limited, _stamp_of(mount)
            free = -missing_bytes(mount, 0)
            known.is_large = known.size > free * LARGE_SHARE / (2 if known.is_large else 1)
            lines += lines_for_free_room(mount, quotas_in_force(mount))
            lines += f"{Path(mount).stat().st_dev} bin {known.size // 1024}\n" * known.is_large
        show_quotas(lines)
        self.is_large = any(one.is_large for one in self._bins.values())
        self._date_frequent_copies(mounted)

    def _date_frequent_copies(self, mounted: Collection[str]) -> None:
        mounts = {one.name: one.real_path for one in self.settings.mounts if one.real_path in mounted}
        for path in [path for path, count in self._deletions.items() if count >= OFTEN]:
            del self._deletions[path]
            mount, *names = path.split("/")
            if mount in mounts and names:
                date_copies(mounts[mount], tuple(names))
        if len(self._deletions) > MOST_COUNTED:
            self._deletions.clear()


def _needs_search(mount: str, known: KnownBin, limited: Collection[int]) -> bool:
    now = time.monotonic()
    return (
        now >= known.search_at
        or not set(limited) <= set(known.limited)
        or (known.is_large and known.stamp != _stamp_of(mount))
        or (now >= known.give_way_at and missing_bytes(mount, LOW_SHARE) > 0)
    )


def _stamp_of(mount: str) -> int:
    top = Path(mount, *BIN_NAMES)
    return top.stat().st_mtime_ns if top.exists() else 0
