"""Carries out the rows of the table of a stop for the UPS."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from enum import Enum

from orchestrator.node.lease import new_run_id
from orchestrator.run.engine import Engine
from orchestrator.run.job import JobSite
from orchestrator.subjects.ups.marks import PowerMarks
from states.model.facts import ClusterFacts
from states.model.state_enums import Direction
from states.model.state_table import choose_row
from states.subjects.ups.facts import Power
from states.subjects.ups.table import TABLE, PairOnUps, state_on_ups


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
