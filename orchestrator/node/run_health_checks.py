"""Has one node ask the checks of a service that the other node serves. It changes nothing.

This is no part of a look: an address that is silent takes seconds to ask, and every move would wait for that.
"""

from __future__ import annotations

import anyio
from attrs import evolve

from orchestrator.layers.service import health_checks
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.model.facts import ClusterFacts
from states.model.service_checks import (
    CheckHistory,
    CheckOutcome,
    CheckRound,
    CheckRoute,
    ServiceFault,
    choose_checker_and_server_nodes,
    facts_with_failed_checks,
)
from states.model.state_enums import Direction

AGE_LIMIT_SECONDS = 10.0


async def run_health_check_round(
    remote: NodeScriptRunner, facts: ClusterFacts, route: CheckRoute, *, patient: bool = False
) -> CheckRound | None:
    """One round. None if the asking node did not answer. `patient`: wait twice as long, because a busy server is not a
    broken one."""
    section = remote.config.service[route.service]
    if patient:
        section = evolve(section, check=evolve(section.check, timeout=2 * section.check.timeout))
    said = await _run_script_for_stdout(
        remote,
        route.asker,
        health_checks.health_check_script(section),
        health_checks.health_check_limit_seconds(section),
    )
    found = health_checks.parse_health_check_round(said, section, route)
    if (
        found is None
        or not found.address_answered
        or all(one.heard in (CheckOutcome.PASSED, CheckOutcome.NOT_ASKED) for one in found.replies)
    ):
        return found
    if not section.units or not facts.node(route.server).reachable:
        return found
    return evolve(
        found,
        age=health_checks.parse_unit_age_seconds(
            await _run_script_for_stdout(
                remote, route.server, health_checks.unit_age_script(section), AGE_LIMIT_SECONDS
            )
        ),
    )


async def _run_script_for_stdout(remote: NodeScriptRunner, node: str, script: str, limit: float) -> str:
    outcome = await remote.transport.run(
        Command(node, ("sh", "-c", script), CommandEffect.READ, limit, may_repeat=True)
    )
    return decode_and_sanitize(outcome.stdout) if isinstance(outcome, CommandExited) else ""


async def add_health_check_results(remote: NodeScriptRunner, facts: ClusterFacts) -> ClusterFacts:
    """The facts of a look, with the checks of every service. One that fails is asked a second time."""
    config = remote.config
    if not config.service:
        return facts
    goal, failing = config.build_goal(Direction.UP), list[ServiceFault]()

    async def check_one_service(route: CheckRoute) -> None:
        grace, dark = config.service[route.service].check.grace, not facts.node(route.server).reachable
        for patient in (False, True):
            found = await run_health_check_round(remote, facts, route, patient=patient)
            fault = None if found is None else CheckHistory().with_round(found, grace, 0.0, dark=dark).last
            if fault is None:
                return
        failing.extend([] if fault is None else [fault])

    async with anyio.create_task_group() as group:
        for name, section in config.service.items():
            route = (
                choose_checker_and_server_nodes(goal, facts, name, config.wanted_resource_state(section.resource))
                if health_checks.has_health_checks(section)
                else None
            )
            if route is not None:
                group.start_soon(check_one_service, route)
    return facts_with_failed_checks(goal, facts, failing)
