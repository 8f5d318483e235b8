"""The part of a node's guard that makes the recycle bins, and empties them by age, room and quotas."""

from __future__ import annotations

import math
import time

from attrs import Factory, define

from orchestrator.subjects.quotas.on_node.in_force import lines_for_free_room, quotas_in_force
from orchestrator.subjects.recycle.bin import LOW_SHARE, empty_bin, make_bin, missing_bytes, missing_in_quotas
from orchestrator.subjects.versions.background import BackgroundWork
from orchestrator.subjects.versions.node_tools import mount_points
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.writers import show_quotas

EXPIRY_SECONDS = 6 * 3600.0
"""Between two searches for old files. Each reads the whole bin."""


@define
class BinKeeper:
    """It works in a thread, because a mount can hang."""

    settings: GuardSettings
    work: BackgroundWork = Factory(lambda: BackgroundWork(60))
    _searched_at: dict[str, float] = Factory(dict)
    _deletions: int = 0
    _without_files: dict[str, set[int]] = Factory(dict)
    """By mount, the owners for whom another search would find nothing."""

    def turn(self, deletions: int, *, is_clock_doubted: bool) -> None:
        """Call this every few seconds. `deletions`: how many files the clients of this node have deleted so far."""
        self.work.start(lambda: self._keep(deletions, is_clock_doubted=is_clock_doubted))

    def _keep(self, deletions: int, *, is_clock_doubted: bool) -> None:
        days, mounted = self.settings.rules.recycle_days, mount_points()
        if deletions != self._deletions:
            self._deletions = deletions
            self._without_files.clear()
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
