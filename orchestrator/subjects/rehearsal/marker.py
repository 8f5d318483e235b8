"""Finds a standby whose disk was set back to a snapshot, which DRBD takes for one that has only lost its power.

The marker changes in each round while the standby is there, and never while it is away. So the resync after its return
does not copy the marker, and a disk that has gone back in time keeps an old one until it is copied anew.
"""

from __future__ import annotations

import shlex

from attrs import define

from orchestrator.config import Config
from orchestrator.node_call import run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.shares.section import STATE_FOLDER
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import CommandExited, Transport
from states.model.installation import FailedTrial

LIMIT_SECONDS = 20.0
MOST_COMPARISONS, CONFIRMATIONS = 4, 2


def old_copy_failure(resource: str, peer: str) -> FailedTrial:
    """What a standby says if the markers differ."""
    return FailedTrial(
        f"has an old copy of {resource}, as after a restored snapshot",
        f"DRBD calls it UpToDate, but it lacks a block that {peer} has written to both disks",
        f"have it copied anew from {peer}, with `drbdadm invalidate {resource}`",
        old_copy_of=resource,
    )


@define(eq=False)
class MarkerComparer:
    """For one service on the node of this supervisor."""

    config: Config
    transport: Transport
    service: str
    node: str
    peer: str
    _block: str = "0"

    async def has_old_copy(self) -> bool | None:
        """Both disks have to be UpToDate. None if that cannot be told."""
        folder, differences = f"{self.config.service[self.service].mount}/{STATE_FOLDER}", 0
        for _ in range(MOST_COMPARISONS):
            own = await self._ask(self.node, "read_block", self._disk(self.node), self._block)
            match own and await self._ask(
                self.peer, "compare_marker", folder, self._disk(self.peer), self._block, *own
            ):
                case ["at", block]:
                    self._block = block
                case ["same"]:
                    return False
                case ["differs"]:
                    differences += 1
                    if differences == CONFIRMATIONS:
                        return True
                case _:
                    break
        return None

    def _disk(self, node: str) -> str:
        return self.config.resource_placement(self.config.service[self.service].resource, node).volumes[0].disk

    async def _ask(self, node: str, *call: str) -> list[str]:
        argv = ("sh", "-c", f"{read_scripts('subjects/rehearsal/marker.sh')}\n{shlex.join(call)}")
        outcome = await run_program(self.transport, node, argv, effect=CommandEffect.IDEMPOTENT, limit=LIMIT_SECONDS)
        return outcome.stdout.decode(errors="replace").split() if isinstance(outcome, CommandExited) else []
