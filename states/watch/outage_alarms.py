"""Alarms about what clients notice: an outage, whatever its cause, and a file system that runs out of room."""

from __future__ import annotations

from collections.abc import Iterator

from states.advice.service_status import ServiceStatus, service_statuses
from states.advice.serving_summary import ServingState, summarize_serving
from states.machines.layer_state import stack_with_services_placed
from states.model.alarm import Alarm, Severity
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.profiles import FULL_PERCENT, NEARLY_FULL_PERCENT
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind
from states.model.state_enums import Layer
from states.rules.node_reachability import evidence_node_is_running

NOT_SERVED = "not-served"
OUTAGE_TEXT_PREFIX = "clients"
"""The first word of an outage's sentence."""
STATUS_ADVICE = Advice(command=STATUS)


def outage_alarms(goal: Goal, facts: ClusterFacts, kept: frozenset[str], off: frozenset[str]) -> Iterator[Alarm]:
    """One alarm for each service, or cluster file system, whose clients are not served. It is about the resource below.

    `kept`: nodes in maintenance. `off`: machines without alarms."""
    if goal.stack is None:
        return
    if not goal.stack.profile.fails_over:
        found, resource = summarize_serving(goal, facts), goal.resources[0].name
        if found.answer is ServingState.NO and not kept and not off:
            yield Alarm(
                NOT_SERVED,
                resource,
                Severity.CRITICAL,
                f"{OUTAGE_TEXT_PREFIX} are not served by any node",
                found.summary.rstrip("."),
                STATUS_ADVICE,
            )
        return
    resources = {placed.name.partition(" ")[2]: placed.resource for placed in goal.stack.layers if placed.spec.single}
    for service in service_statuses(goal, facts):
        resource = resources[service.name]
        how, why = _describe_service_outage(goal, facts, service, resource)
        if why and service.node not in kept and resource not in off:
            yield Alarm(
                NOT_SERVED,
                resource,
                Severity.CRITICAL,
                f"{OUTAGE_TEXT_PREFIX} of {service.name} are {how}",
                why,
                STATUS_ADVICE,
            )


def _describe_service_outage(goal: Goal, facts: ClusterFacts, service: ServiceStatus, resource: str) -> tuple[str, str]:
    """How sure it is that clients are not served, and why; empty if they are, or if nothing speaks against it."""
    if service.runs:
        return "", ""
    node = facts.node(service.node)
    layers = [
        node.layer(placed.name)
        for placed in stack_with_services_placed(goal, facts).layers_on_resource(resource)
        if placed.spec.stop
    ]
    broken = next((fact for fact in layers if fact.state not in (Layer.UP, Layer.UNKNOWN)), None)
    if broken is not None:
        return (
            "not served",
            f"{broken.name} on {node.name} is {broken.state.value}{f' ({broken.detail})' if broken.detail else ''}",
        )
    if service.runs is False:
        return "not served", service.why
    lost = not node.reachable and not evidence_node_is_running(facts, node.name)
    return ("not served by any node that can be reached", service.why) if lost else ("", "")


def is_outage_alarm(alarm: Alarm) -> bool:
    """True for an alarm of `outage_alarms`."""
    return alarm.name == NOT_SERVED and alarm.what.startswith(OUTAGE_TEXT_PREFIX)


def full_file_system_alarms(goal: Goal, facts: ClusterFacts, off: frozenset[str]) -> Iterator[Alarm]:
    """An alarm for each mounted file system that is nearly full, or full. It stays the same alarm when the service
    moves."""
    for placed in goal.stack.layers if goal.stack is not None else ():
        seen = [
            (facts.node(name).layer(placed.name).used or 0, name)
            for name in placed.nodes
            if f"{placed.name} on {name}" not in off
        ]
        used, node = max(seen, default=(0, ""))
        if used >= NEARLY_FULL_PERCENT:
            name, full = placed.name.partition(" ")[2], used >= FULL_PERCENT
            what = f"the file system of {name} is {'full, so clients cannot write' if full else 'nearly full'}"
            task = ManualTask(
                ManualTaskKind.REPAIR_NODE,
                f"on {node}, delete files that are not needed, or enlarge the file system",
                node,
            )
            yield Alarm(
                "file-system-full",
                name,
                Severity.CRITICAL if full else Severity.WARNING,
                what,
                f"{used} % of its blocks or inodes are used on {node}",
                Advice(first=task),
            )
