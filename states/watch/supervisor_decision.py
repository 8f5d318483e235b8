"""Decides from the facts what a supervisor does: at most one repair, and the alarms, with why a repair is refused or
has failed."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from states.health.assessment import Assessment
from states.health.outage_alarms import STATUS_ADVICE
from states.health.problem_kinds import LAYER_FAILED, LAYER_UNSEEN, REFUSED
from states.machines.machine_health import machines_with_unknown_health
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, RefusalKind, Refused, RunLedger, RunState
from states.model.problem import LayerOnNode, Problem, ProblemKind, Severity
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.service_checks import (
    PartlyServingLayer,
    ServiceFault,
    facts_with_failed_checks,
    failed_check_advice,
    why_lost_node_serves_nobody,
)
from states.model.state_enums import Layer
from states.model.usual_errors import way_on
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import (
    OFF,
    RepairPolicies,
    SupervisorDecision,
    decide_repair,
    resources_and_layers_by_policy,
)
from states.rules.other_cluster_managers import RULE as OTHER_MANAGER

REPAIR_FAILED = ProblemKind("repair-failed", Severity.WARNING, only_leader_knows=True)


def decide_alarms_and_repair(
    policies: RepairPolicies,
    goal: Goal,
    facts: ClusterFacts,
    ledger: RunLedger,
    history: RepairHistory,
    now: float,
    busy: str = "",
    failing: tuple[ServiceFault, ...] = (),
) -> SupervisorDecision:
    """The decision of `decide_repair`, with all alarms."""
    decision = decide_repair(policies, goal, facts, ledger, history, now, busy, failing)
    run, off = (
        RunState(goal, facts_with_failed_checks(goal, facts, failing), ledger),
        resources_and_layers_by_policy(policies, goal, OFF),
    )
    health = Assessment(goal, run.facts, ledger, off)
    # that a slow node is not switched off is no problem
    waiting = {one.name for one in goal.resources if any(map(facts.is_only_slow, one.nodes))}
    # no step repairs these, and they have alarms of their own
    partly = {
        f"{one.name} on {node.name}"
        for node in facts.nodes
        for one in node.layers
        if isinstance(one, PartlyServingLayer)
    }
    refused = {machine: no for machine, no in decision.refused.items() if machine not in waiting | partly}
    alarms = (
        *_add_refusals_to_alarms(health.problems, refused),
        *decision.alarms,
        *_service_check_alarms(run, failing, health.excused, off),
    )
    # else there is nothing left to try again
    if history.failures and alarms and (decision.repair is not None or decision.why):
        alarms = (*alarms, _repair_failed_alarm(history))
    return evolve(decision, alarms=alarms, unclear=machines_with_unknown_health(run, health.excused, off))


def _service_check_alarms(
    run: RunState, failing: tuple[ServiceFault, ...], kept: frozenset[str], off: frozenset[str]
) -> Iterator[Problem]:
    """Yield alarms for faults that no layer of a reachable node shows: checks that cannot be run, and a silent address
    of a node without SSH."""
    for one in failing:
        service, asker, server = one.route.service, one.route.asker, one.route.server
        if kept & {asker, server} or one.route.resource in off or one.route.of_ctdb:
            continue
        machine = LayerOnNode(f"address {service}", server)
        if why_lost_node_serves_nobody(run.facts, server, service):
            yield Problem(
                LAYER_FAILED,
                machine,
                f"clients do not reach {service} on {server}",
                one.words,
                failed_check_advice(run.facts, str(machine)) or STATUS_ADVICE,
                severity=Severity.CRITICAL,
            )
        elif one.state is Layer.UNKNOWN:
            yield Problem(
                LAYER_UNSEEN,
                LayerOnNode(f"checks {service}", asker),
                f"{asker} cannot check {service}",
                one.words,
                Advice(
                    command=STATUS,
                    first=ManualTask(
                        ManualTaskKind.REPAIR_NODE,
                        f"on {asker}, {way_on(one.words, 'install or repair the program of that check')}",
                        asker,
                    ),
                ),
            )


def _repair_failed_alarm(history: RepairHistory) -> Problem:
    said = history.failed[1]
    again = f"{history.failures} failed in a row; the next one starts after a pause"
    return Problem(
        REPAIR_FAILED,
        "supervisor",
        "the last automatic repair failed",
        f"{said} ({again})",
        Advice(
            "to see all steps",
            orchestrate_command("journal"),
            first=ManualTask(ManualTaskKind.REPAIR_NODE, way_on(said, "do what `orchestrate status` advises")),
        ),
    )


def _add_refusals_to_alarms(alarms: tuple[Problem, ...], refused: Mapping[str, Refused]) -> Iterator[Problem]:
    """Add to each alarm why its machine is not repaired; raise an alarm of its own if there is none."""
    for alarm in alarms:
        no = refused.get(alarm.about)
        if no is None or no.kind is RefusalKind.UNREACHABLE:
            yield (alarm)
            continue
        why = "" if no.evidence in alarm.evidence else f"; not repaired: {no.what}: {no.evidence}"
        yield (evolve(alarm, evidence=f"{alarm.evidence}{why} (rule {no.rule})", advice=no.advice))
    about = {alarm.about for alarm in alarms}
    for machine, no in refused.items():
        waits = no.rule == "layer-needs-lower" and bool(no.machine)  # what it waits for has an alarm of its own
        if machine not in about and no.kind is not RefusalKind.UNREACHABLE and no.rule != OTHER_MANAGER and not waits:
            yield (
                Problem(
                    REFUSED, machine, f"a repair is refused: {no.what}", f"{no.evidence} (rule {no.rule})", no.advice
                )
            )
