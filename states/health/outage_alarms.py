"""Alarms about what clients notice: an outage, whatever its cause."""

from __future__ import annotations

from collections.abc import Iterator

from states.health.problem_kinds import NOT_SERVED
from states.health.service_status import ServiceStatus
from states.health.serving_summary import ServingState, ServingSummary, is_out_of_sight
from states.machines.layer_state import node_to_run_service
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal
from states.model.layer_names import describe_layer
from states.model.problem import ClientsOf, Problem
from states.model.profiles import NO_STACK
from states.model.remedy import STATUS, Advice
from states.model.state_enums import Layer
from states.rules.node_reachability import evidence_node_is_running

STATUS_ADVICE = Advice(command=STATUS)


def outage_alarms(
    goal: Goal, facts: ClusterFacts, serving: ServingSummary, kept: frozenset[str], off: frozenset[str]
) -> Iterator[Problem]:
    """One alarm for each service, or cluster file system, whose clients are not served.

    `kept`: nodes in maintenance. `off`: machines without alarms."""
    if goal.stack is not None and not serving.services and serving.answer is ServingState.NO and not kept and not off:
        yield Problem(
            NOT_SERVED,
            ClientsOf(goal.resources[0].name),
            "clients are not served by any node",
            serving.summary.rstrip("."),
            STATUS_ADVICE,
        )
    for service in (one for one in serving.services if not one.runs and one.resource not in off):
        # if its node is off, the reason lies with the node that has to take over
        node = facts.node(
            node_to_run_service(goal, facts, next(one for one in goal.resources if one.name == service.resource))
        )
        what, why = _describe_service_outage(goal, facts, service, node)
        if why and node.name not in kept:
            yield Problem(NOT_SERVED, ClientsOf(service.resource), what, why, STATUS_ADVICE)


def _describe_service_outage(
    goal: Goal, facts: ClusterFacts, service: ServiceStatus, node: NodeFacts
) -> tuple[str, str]:
    """Return the sentence that clients are not served, or may not be, and the reason. Both are empty if nothing
    suggests an outage."""
    not_served = f"clients of {service.name} are not served"
    layers = [
        node.layer(placed.name)
        for placed in (goal.stack or NO_STACK).layers_on_resource(service.resource)
        if placed.spec.stop
    ]
    broken = next((fact for fact in layers if fact.state not in (Layer.UP, Layer.UNKNOWN)), None)
    if broken is not None:
        return (
            not_served,
            describe_layer(broken.name, broken.state, node.name) + (f" ({broken.detail})" if broken.detail else ""),
        )
    if service.runs is False:
        return not_served, service.why
    runs = node.reachable or evidence_node_is_running(facts, node.name) or facts.is_only_slow(node.name)
    if runs or is_out_of_sight(facts):
        return "", ""
    if node.inconclusive:
        return f"it is not known whether clients of {service.name} are served", service.why
    return f"{not_served} by any node that can be reached", service.why
