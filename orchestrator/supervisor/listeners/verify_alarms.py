"""Raises an alarm after a verify has found different blocks, until another verify finds none."""

from __future__ import annotations

from collections.abc import Mapping

import anyio
from attrs import define

from orchestrator.run.verify_results import VerifyResultReader
from states.model.alarm import Alarm
from states.rules.online_verify import VerifyResult, blocks_differ_alarm
from states.watch.cluster_snapshot import ClusterSnapshot

POLL_SECONDS = 5.0
"""Seconds between two looks into the journal, where the result of a verify appears."""


@define(eq=False)
class VerifyAlarms:
    """A listener that raises an alarm while the last verify of a resource found different blocks. `resources`: those of
    cluster.toml."""

    verifications: VerifyResultReader
    resources: tuple[str, ...]

    def on_picture(self, picture: ClusterSnapshot) -> None:
        """See Listener."""

    @property
    def last_verify_results(self) -> tuple[VerifyResult, ...]:
        """What the last verify of each resource has found."""
        return tuple(found for name, found in self.verifications.last.items() if name in self.resources)

    @property
    def alarms(self) -> tuple[Alarm, ...]:
        """See ListenerWithAlarms."""
        return tuple(blocks_differ_alarm(found) for found in self.last_verify_results if found.blocks)

    @property
    def counts(self) -> Mapping[str, int]:
        """See ListenerWithAlarms."""
        return {}

    async def run(self) -> None:
        """See Listener. Raises OSError if the journal cannot be read. The supervisor then starts it again."""
        while True:
            self.verifications.read_new_records()
            await anyio.sleep(POLL_SECONDS)
