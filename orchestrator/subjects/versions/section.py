"""The section [versions] of cluster.toml."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated

from attrs import frozen

from orchestrator.text.durations import DAYS, HOURS
from orchestrator.text.number_range import Range
from states.subjects.versions.room import WhenFull


@frozen
class VersionsSection:
    """[versions]: [Previous versions](../guide/versions.md) of the shares and exports. The section may be empty. It
    needs `on_nodes`, and a logical volume below DRBD."""

    every_hours: Annotated[int, HOURS, Range(0, 168)] = 1
    """How often a version is taken. 0: only by `orchestrate versions take`."""
    keep_hours: Annotated[int, HOURS, Range(1, 168)] = 24
    """Every version is kept for so long."""
    keep_days: Annotated[int, Range(0, 100)] = 14
    """The first version of each of so many days is kept."""
    keep_weeks: Annotated[int, Range(0, 100)] = 8
    """The same for weeks."""
    protect_days: Annotated[int, DAYS, Range(0, 365)] = 7
    """If room runs short, older versions are deleted early, and younger ones only when that is not enough."""
    when_full: str = WhenFull.GIVE_WAY.value
    """What happens [if the pool is nearly full](../guide/versions.md#room). `"give-way"`: versions are deleted, but
    writes are stopped to save the last one before [ransomware](../emergencies/ransomware.md). `"stop-writes"`: writes
    are stopped to save any version of `protect_days`. `"delete-versions"`: writes are never stopped. Values: one of
    these."""
    audit_days: Annotated[int, DAYS, Range(0, 3660)] = 90
    """For so long each node keeps
    [who has changed, moved or deleted which file](../guide/everyday.md#who-deleted-or-moved-it). 0: no such log is
    kept."""
    recycle_days: Annotated[int, DAYS, Range(0, 365)] = 14
    """For so long [the recycle bin](../guide/versions.md#the-recycle-bin) keeps the files that SMB clients delete. 0:
    there is none."""

    @property
    def stops_for_protected(self) -> bool:
        """Whether writes are stopped without a sign of ransomware."""
        return self.when_full == WhenFull.STOP_WRITES.value

    @property
    def wanted_seconds(self) -> int:
        """How far back the versions are to reach."""
        return 3600 * max(self.keep_hours, 24 * self.keep_days, 168 * self.keep_weeks)

    def problems(self) -> Iterator[str]:
        """Yield the mistakes in this section's values, each as `key: what was expected`."""
        if self.when_full not in (known := [one.value for one in WhenFull]):
            expected = ", ".join(f'"{one}"' for one in known)
            yield f"versions.when_full: one of {expected} was expected, found {self.when_full!r}"
