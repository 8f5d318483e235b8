"""The part of a node's guard that makes the recycle bins, keeps them quick, and empties them by age, room and quotas."""

from __future__ import annotations

import math
import time
from collections import Counter, deque
from collections.abc import Collection

from attrs import Factory, define

from orchestrator.subjects.quotas.on_node.in_force import lines_for_free_room, quotas_in_force
from orchestrator.subjects.recycle.bin import (
    LOW_SHARE,
    date_copies,
    empty_bin,
    make_bin,
    missing_bytes,
    missing_in_quotas,
)
from orchestrator.subjects.versions.background import BackgroundWork
from orchestrator.subjects.versions.node_tools import mount_points
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.writers import show_quotas

EXPIRY_SECONDS = 6 * 3600.0
"""Between two searches for old files. Each reads the whole bin."""
OFTEN, MOST_COUNTED = 5, 10_000
"""After so many deletions of one path, its copies get dated names. So many paths are counted at a time."""


@define
class BinKeeper:
    """It works in a thread, because a mount can hang."""

    settings: GuardSettings
    work: BackgroundWork = Factory(lambda: BackgroundWork(60))
    _searched_at: dict[str, float] = Factory(dict)
    _deletions: Counter[str] = Factory(Counter)
    _without_files: dict[str, set[int]] = Factory(dict)
    """By mount, the owners for whom another search would find nothing."""

    def turn(self, deleted: deque[str], *, is_clock_doubted: bool) -> None:
        """Call this every few seconds. It takes the paths out of `deleted`, each of which begins with its mount's name."""
        self.work.start(lambda: self._keep(deleted, is_clock_doubted=is_clock_doubted))

    def _keep(self, deleted: deque[str], *, is_clock_doubted: bool) -> None:
        days, mounted = self.settings.rules.recycle_days, mount_points()
        if deleted:
            self._without_files.clear()
            self._deletions.update(deleted.popleft() for _ in range(len(deleted)))
        mounts = [one.real_path for one in self.settings.mounts]
        quotas = {mount: quotas_in_force(mount) for mount in mounts if mount in mounted}
        show_quotas("".join(lines_for_free_room(mount, found) for mount, found in quotas.items()))
        for mount in mounts:
            if mount not in mounted:
                self._searched_at.pop(mount, None)
                self._without_files.pop(mount, None)
                continue
            if days and mount not in self._searched_at:
                make_bin(mount)
            # a node that has just taken over has better things to do than that search
            is_due = time.monotonic() - self._searched_at.setdefault(mount, time.monotonic()) > EXPIRY_SECONDS
            missing = missing_in_quotas(quotas[mount])
            may_free_quota = missing.keys() - self._without_files.get(mount, set())
            if is_due or may_free_quota or missing_bytes(mount, LOW_SHARE) > 0:
                expired_before = -math.inf if is_clock_doubted else time.time() - days * 86400
                self._without_files[mount] = empty_bin(mount, expired_before, missing)
                self._searched_at[mount] = time.monotonic()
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
