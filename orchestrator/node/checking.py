"""Has one node ask the checks of a service that the other node serves. It changes nothing.

This is no part of a look: an address that is silent takes seconds to ask, and every move would wait for that.
"""

from __future__ import annotations

import anyio
from attrs import evolve

from orchestrator.commands import Command, Effect
from orchestrator.heard import heard
from orchestrator.node.remote import Remote
from orchestrator.probes import checks
from orchestrator.transport import Exited
from states.checks import Failing, Heard, Record, Round, Route, route_of, with_checks
from states.facts import ClusterFacts
from states.goal import Direction

AGE_LIMIT_SECONDS = 10.0


async def ask(remote: Remote, facts: ClusterFacts, route: Route, *, patient: bool = False) -> Round | None:
    """One round. None if the asking node did not answer. `patient`: wait twice as long, because a busy server is not a broken one."""
    section = remote.config.service[route.service]
    if patient:
        section = evolve(section, check=evolve(section.check, timeout=2 * section.check.timeout))
    said = await _run(remote, route.asker, checks.asking_script(section), checks.asking_seconds(section))
    found = checks.read_round(said, section, route)
    if found is None or not found.reached or all(one.heard in (Heard.PASSED, Heard.NOT_ASKED) for one in found.replies):
        return found
    if not section.units or not facts.node(route.server).reachable:
        return found
    return evolve(found, age=checks.read_age(await _run(remote, route.server, checks.age_script(section), AGE_LIMIT_SECONDS)))


async def _run(remote: Remote, node: str, script: str, limit: float) -> str:
    outcome = await remote.transport.run(Command(node, ("sh", "-c", script), Effect.READ, limit))
    return heard(outcome.stdout) if isinstance(outcome, Exited) else ""


async def checked(remote: Remote, facts: ClusterFacts) -> ClusterFacts:
    """The facts of a look, with the checks of every service. One that fails is asked a second time."""
    config = remote.config
    if not config.service:
        return facts
    goal, failing = config.goal(Direction.UP), list[Failing]()

    async def one(route: Route) -> None:
        grace, dark = config.service[route.service].check.grace, not facts.node(route.server).reachable
        for patient in (False, True):
            found = await ask(remote, facts, route, patient=patient)
            fault = None if found is None else Record().after(found, grace, 0.0, dark=dark).last
            if fault is None:
                return
        failing.extend([] if fault is None else [fault])

    async with anyio.create_task_group() as group:
        for name, section in config.service.items():
            route = route_of(goal, facts, name, config.wanted(section.resource)) if checks.is_checked(section) else None
            if route is not None:
                group.start_soon(one, route)
    return with_checks(goal, facts, failing)
