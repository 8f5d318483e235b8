"""Raises an alarm after a verify has found different blocks, until another verify finds none."""

from __future__ import annotations

import anyio
from attrs import define

from orchestrator.abilities.verify.results import VerifyResultReader
from orchestrator.abilities.verify.scheduler import VerifyScheduler
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.abilities.verify.rules import BLOCKS_DIFFER, VerifyResult, blocks_differ_alarm
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot

POLL_SECONDS = 5.0
"""Seconds between two looks into the journal, where the result of a verify appears."""


@define(eq=False)
class VerifyAlarms(WithoutCounts):
    """A listener that raises an alarm while the last verify of a resource found different blocks. `resources`: those of
    cluster.toml. `scheduler`: it knows the verifies that other machines have started."""

    verifications: VerifyResultReader
    resources: tuple[str, ...]
    scheduler: VerifyScheduler | None = None

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See Listener."""

    @property
    def last_verify_results(self) -> tuple[VerifyResult, ...]:
        """What the last verify of each resource has found."""
        records = (self.scheduler.records if self.scheduler is not None else None) or {}
        known = [*self.verifications.last.values(), *(one.last for one in records.values() if one.last is not None)]
        newest = {found.resource: found for found in sorted(known, key=lambda found: found.at)}
        return tuple(newest[name] for name in self.resources if name in newest)

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        if self.scheduler is not None and self.scheduler.records is None:  # our journal may be out of date
            return self.scheduler.standing_alarms(BLOCKS_DIFFER)
        return tuple(blocks_differ_alarm(found) for found in self.last_verify_results if found.blocks)

    async def run(self) -> None:
        """See Listener. Raises OSError if the journal cannot be read. The supervisor then starts it again."""
        while True:
            self.verifications.read_new_records()
            await anyio.sleep(POLL_SECONDS)
