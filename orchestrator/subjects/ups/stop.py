"""Carries out the rows of the table of a stop for the UPS."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from enum import Enum

from attrs import frozen

from orchestrator.node.lease import new_run_id
from orchestrator.node_call import NodeShell, ask_each, output_of
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.run.engine import Engine
from orchestrator.run.job import JobSite
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.state_enums import Direction
from states.model.state_table import choose_row
from states.subjects.ups.facts import Power, PowerStop
from states.subjects.ups.table import TABLE, PairOnUps, state_on_ups

SCRIPT = read_scripts("subjects/ups/marks.sh")
LIMIT_SECONDS = 20.0


@frozen
class PowerMarks:
    """All calls but `read` raise StepFailedError."""

    transport: Transport

    async def read(self, nodes: Iterable[str]) -> tuple[PowerStop, ...]:
        """Return the marks of those nodes that have one, and answer."""

        async def ask(node: str) -> str:
            command = builtin_command(node, f"{SCRIPT}\nshow_power_stop", (), CommandEffect.READ, LIMIT_SECONDS)
            return (output_of(await self.transport.run(command)) or "").strip()

        ages = await ask_each(nodes, ask)
        return tuple(PowerStop(node, float(age) if age.isdecimal() else None) for node, age in ages.items() if age)

    async def hold(self, nodes: Iterable[str]) -> None:
        """Keep every supervisor from starting anything on these nodes."""
        await self._call(nodes, "note the stop for the UPS", "hold_node")

    async def release(self, nodes: Iterable[str]) -> None:
        """Leave these nodes to the supervisor again."""
        await self._call(nodes, "end the stop for the UPS", "release_node")

    async def flush(self, nodes: Iterable[str]) -> None:
        """Write the caches of the system disks, because the nodes stay on until the power ends."""
        await self._call(nodes, "flush its disks", "sync")

    async def _call(self, nodes: Iterable[str], what: str, function: str) -> None:
        await ask_each(
            nodes, lambda node: NodeShell(self.transport, node, SCRIPT).call(what, function, limit=LIMIT_SECONDS)
        )


async def follow_power(site: JobSite, facts: ClusterFacts, power: Power) -> None:
    """Take the rows that are due. Raises RefusedError, LeaseHeldError, StepFailedError and JournalError."""
    marks, answering = PowerMarks(site.remote.transport), [node.name for node in facts.nodes if node.reachable]

    async def stop_pair() -> None:
        goal = site.remote.config.build_goal(Direction.DOWN, degraded=len(answering) < len(facts.nodes))
        run_id = new_run_id(site.holder, site.clock())
        await marks.hold(answering)  # the facts may be old, and the run would leave the mark of a person's `down`
        await Engine(site.remote, site.journal, goal, site.holder, run_id, site.watch).run()
        await marks.flush(answering)

    works: dict[Enum, Callable[[], Awaitable[None]]] = {
        PairOnUps.HELD: lambda: marks.hold(answering),
        PairOnUps.STOPPED: stop_pair,
        PairOnUps.RELEASED: lambda: marks.release(answering),
    }
    state: Enum = state_on_ups(facts, power)
    while (row := choose_row(TABLE, state, power)) is not None:
        await works[row.target]()
        state = row.target
