"""What a typed command works with."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext

from attrs import evolve, frozen

from orchestrator.config.sections import Config
from orchestrator.node.lease import new_run_id
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.job import JobSite
from orchestrator.run.journal import Journal
from states.model.facts import ClusterFacts


@frozen
class Invocation:
    """One typed command. `connect`: makes new connections to the nodes. `holder`: this process, as a lease names it.
    `clock`: seconds since the epoch."""

    config: Config
    journal: Journal
    screen: ProgressScreen
    connect: Callable[[], AbstractAsyncContextManager[NodeScriptRunner]]
    holder: str
    clock: Callable[[], float]

    def new_run_id(self) -> str:
        """Return a name for one run that no other run has."""
        return new_run_id(self.holder, self.clock())

    def with_config(self, config: Config) -> Invocation:
        """Return the same command, with another configuration of the same nodes."""

        @asynccontextmanager
        async def connect() -> AsyncIterator[NodeScriptRunner]:
            async with self.connect() as remote:
                yield remote.with_config(config)

        return evolve(self, config=config, connect=connect)

    def over(self, remote: NodeScriptRunner) -> Invocation:
        """Return the same command, which uses these connections and makes no others."""
        return evolve(self, connect=lambda: nullcontext(remote))

    async def look(self) -> ClusterFacts:
        """Look at every node, over connections of its own."""
        async with self.connect() as remote:
            return await look_at_all_nodes(remote)

    @asynccontextmanager
    async def job_site(self) -> AsyncIterator[JobSite]:
        """Connect to the nodes for the length of a job."""
        async with self.connect() as remote:
            yield JobSite(remote, self.journal, self.screen, self.holder, self.clock)
