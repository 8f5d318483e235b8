"""Runs the checks of an address on one node, while the other node has that address. It changes nothing.

This is no part of a look: an address that is silent takes seconds to ask, and every move would wait for that.
"""

from __future__ import annotations

import anyio
from attrs import evolve

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import script_output
from orchestrator.subjects.service import health_checks
from orchestrator.text.output_sections import BUSY_LINE
from states.model.facts import ClusterFacts
from states.model.service_checks import (
    PATIENT,
    CheckOutcome,
    CheckRound,
    CheckRoute,
    ServiceFault,
    choose_checker_and_server_nodes,
    facts_with_answering_addresses,
    facts_with_failed_checks,
    history_of_onlooker,
    is_server_lost,
)
from states.model.state_enums import Direction, Layer

AGE_LIMIT_SECONDS = 10.0
LONGEST_WAIT_SECONDS = 60
"""For the check of a busy node, unless cluster.toml asks for more. SMB clients give up after this time."""


async def run_health_check_round(
    remote: NodeScriptRunner, facts: ClusterFacts, route: CheckRoute, *, patience: int = 1
) -> CheckRound | None:
    """Run one round of checks. None if the asking node did not answer. `patience`: wait so many times as long, because
    a busy server is not a broken one."""
    section = health_checks.checked_addresses(remote.config)[route.service]
    section = evolve(
        section,
        check=evolve(
            section.check,
            timeout=min(patience * section.check.timeout, max(LONGEST_WAIT_SECONDS, PATIENT * section.check.timeout)),
        ),
    )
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
    found = evolve(found, patience=patience)
    if not facts.node(route.server).reachable:
        return found
    script = health_checks.unit_age_script(section)
    said = await _run_script_for_stdout(remote, route.server, script, AGE_LIMIT_SECONDS)
    # a node that cannot tell its load in that time is too busy even for that
    busy = found.busy or not said or BUSY_LINE in said.splitlines()
    return evolve(found, age=health_checks.parse_unit_age_seconds(said), busy=busy)


async def _run_script_for_stdout(remote: NodeScriptRunner, node: str, script: str, limit: float) -> str:
    return await script_output(remote.transport, node, script, limit=limit, may_repeat=True)


async def add_health_check_results(remote: NodeScriptRunner, facts: ClusterFacts) -> ClusterFacts:
    """Run the checks of every address, and return the facts with their results. Checks that fail are run a second time.
    A command does not wait until a busy node has answered, and so reports that node as not checked."""
    config, sections = remote.config, health_checks.checked_addresses(remote.config)
    if not sections:
        return facts
    goal, failing, answering = config.build_goal(Direction.UP), list[ServiceFault](), set[str]()

    async def check_one_service(route: CheckRoute) -> None:
        grace, dark = sections[route.service].check.grace, not facts.node(route.server).reachable
        for patience in (1, PATIENT):
            found = await run_health_check_round(remote, facts, route, patience=patience)
            if found is None:
                return
            if found.address_answered:
                answering.add(route.server)
            fault = history_of_onlooker(facts, found).with_round(found, grace, 0.0, dark=dark).last
            if fault is None:
                return
            if found.is_explained_by_load:
                fault = ServiceFault(route, Layer.UNKNOWN, "it did not answer in time, and a node is very busy")
            if patience == PATIENT:
                failing.append(fault)

    async with anyio.create_task_group() as group:
        for name, section in sections.items():
            route = choose_checker_and_server_nodes(goal, facts, name, config.wanted_resource_state(section.resource))
            if route is not None and not is_server_lost(facts, route):  # a dead address takes many seconds to ask
                group.start_soon(check_one_service, route)
    failing.sort(key=lambda one: one.route.service)
    return facts_with_failed_checks(goal, facts_with_answering_addresses(facts, answering), failing)
