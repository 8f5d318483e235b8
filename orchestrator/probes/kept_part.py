"""A part that `up` keeps in place beside the layers: how it is looked at, and how a difference is ended."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

from attrs import frozen

from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.node_call import call_node, complaint_of, output_of
from orchestrator.probes.probe import Answer, Question
from orchestrator.remote_command import CommandEffect
from orchestrator.run.job import JobSite
from states.machines.kept_part import Difference
from states.model.facts import ClusterFacts

LIMIT_SECONDS = 180.0


@frozen
class PartWork:
    """The step for one difference. `show_count`: gets what is counted, how many are done, and how many there are."""

    site: JobSite
    facts: ClusterFacts
    difference: Difference
    show_count: Callable[[str, int, int], None]

    @property
    def config(self) -> Config:
        """The cluster's configuration."""
        return self.site.remote.config

    @property
    def node(self) -> str:
        """The node that the step changes."""
        return self.difference.node

    async def call(self, script: str, *calls: Sequence[str]) -> str:
        """Call functions of a script on the node, and return what they print. Raises StepFailedError."""
        transport, effect = self.site.remote.transport, CommandEffect.IDEMPOTENT
        outcome = await call_node(transport, self.node, script, *calls, effect=effect, limit=LIMIT_SECONDS)
        if (said := output_of(outcome)) is None:
            raise StepFailedError(complaint_of(outcome))
        return said


@frozen
class KeptPart:
    """`name`: follows "set up the". `look`: changes nothing, and answers with the differences and the problems. `plan`,
    `up`, `check` and the supervisor all ask it. `apply`: raises StepFailedError. `needs_shares`: it cannot be looked at
    before the shares are as cluster.toml says."""

    name: str
    look: Callable[[Question], Awaitable[Answer]]
    apply: Callable[[PartWork], Awaitable[None]]
    needs_shares: bool = False
