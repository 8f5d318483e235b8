"""Keeps on each node a record of its services' parts, and stops the parts that cluster.toml names no more.

A supervisor may have an older cluster.toml than the last `up`. So it retires nothing, and starts nothing that `up` has
retired.
"""

from __future__ import annotations

from states.machines.layer_state import node_to_run_service
from states.machines.node_record import NodeRecord
from states.model.facts import NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import (
    Decision,
    Goal,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    wait_for_answers,
)
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind
from states.model.running_config import Retirement, ServiceRecord
from states.model.state_enums import Direction, Layer
from states.model.state_table import Row, choose_row
from states.model.step_kinds import Action
from states.planning.merge_decisions import ready_steps_of
from states.planning.step_safety_gate import admit_optional_steps, admit_steps, steps_to_record
from states.subjects.drift.facts import (
    cluster_service_records,
    configured_service_on,
    leftovers_in_stop_order,
    parts_removed_from_config,
    record_with_configured_parts,
    record_without_removed_parts,
    removed_parts_still_running,
    retired_parts_still_configured,
)
from states.subjects.drift.steps import TABLE, Drift

RELOAD = Advice(
    first=ManualTask(
        ManualTaskKind.EDIT_CONFIG,
        "give the supervisor the cluster.toml of the last `orchestrate up`, and send it SIGHUP",
    )
)


def _nodes_with_service_records(run: RunState) -> list[NodeFacts]:
    goal, facts = run.goal, run.facts
    nodes = (
        (facts.node(name) for name in goal.participating_nodes(goal.resources[0].nodes, facts))
        if goal.resources
        else ()
    )
    return [node for node in nodes if node.records is not None and not (goal.unasked and node.maintenance)]


def stop_unconfigured_parts(run: RunState) -> Decision | None:
    """The steps that stop what cluster.toml has dropped; None if there is nothing to stop. They go before all others,
    because a leftover keeps a file system from being unmounted."""
    goal = run.goal
    steps = [
        _stop_leftover_step(row, goal, node, record)
        for node in _nodes_with_service_records(run)
        for record in cluster_service_records(goal, node)
        if (row := choose_row(TABLE, Drift.LEFTOVERS if _must_stop_leftovers_now(run, node, record) else None))
    ]
    answers = [admit_steps(run, goal.resources.find(step.resource), (step,), _failed_stop_refusal) for step in steps]
    refused = next((one for one in answers if isinstance(one, Refused)), None)
    if refused is not None:
        return None if goal.unasked else refused
    ready = ready_steps_of(answers)
    return ReadySteps(ready) if ready else wait_for_answers() if steps else None


def _failed_stop_refusal(run: RunState, step: Step, said: str) -> Refused:
    task = ManualTask(ManualTaskKind.REPAIR_NODE, f"remove this cause on {step.node}", step.node)
    return Refused("step-failed", step.description, said, Advice(command=UP, first=task), RefusalKind.FAILED)


def _must_stop_leftovers_now(run: RunState, node: NodeFacts, record: ServiceRecord) -> bool:
    """A supervisor stops leftovers only on a node that the service has to leave, and a move only those of its own
    service."""
    goal = run.goal
    wanted = goal.resources.find(record.resource)
    if goal.unasked:
        leaves = (
            wanted is not None
            and wanted.name not in goal.left_alone
            and node_to_run_service(goal, run.facts, wanted) != node.name
        )
        return leaves and bool(removed_parts_still_running(goal, record))
    named = configured_service_on(goal, record.resource)
    if named is not None and wanted is not None and goal.direction is Direction.UP:
        lacks = (
            run.facts.node(node_to_run_service(goal, run.facts, wanted)).layer(f"packages {named.service}").state
            is Layer.FAILED
        )
        if lacks:  # a mistyped address or unit must not end what works
            return False
    moves = any(one.to for one in goal.resources)
    return bool(parts_removed_from_config(goal, record)) and not (moves and wanted is None)


def _stop_leftover_step(row: Row, goal: Goal, node: NodeFacts, record: ServiceRecord) -> Step:
    left, stops = removed_parts_still_running(goal, record), leftovers_in_stop_order(goal, record)
    found = ", ".join(map(str, left or parts_removed_from_config(goal, record)))
    first = [str(part) for part in stops if part not in left]
    found += f"; {', '.join(first)} must stop first" if first else "" if left else ", which does not run here"
    return Step.from_row(
        row,
        node.name,
        record.resource,
        words={"found": found},
        args=Retirement(
            evolve(record, parts=stops), record if goal.unasked else record_without_removed_parts(goal, record)
        ),
    )


def service_record_steps(run: RunState) -> tuple[Step, ...]:
    """The steps that put every part of a service on record, on both nodes, so that no move or take-over has to."""
    goal = run.goal
    if goal.direction is Direction.DOWN:
        return ()
    found: list[Step] = []
    for node in _nodes_with_service_records(run):
        for named in (
            one
            for one in goal.configured_services
            if goal.resources.find(one.resource) is not None and one.resource not in goal.left_alone
        ):
            record = next((one for one in cluster_service_records(goal, node) if one.resource == named.resource), None)
            if (new := record_with_configured_parts(goal, named, record)) != record:
                found += steps_to_record(
                    NodeRecord.NEW_SERVICE_PARTS, node.name, named.resource, words={"name": named.service}, args=new
                )
    return admit_optional_steps(run, found)


def refuse_start_from_stale_config(run: RunState, steps: tuple[Step, ...]) -> Refused | None:
    """Refuse a supervisor's step that would start a retired part, or a second mount or address beside a leftover."""
    goal = run.goal
    for step in (step for step in steps if step.kind is Action.START_LAYER) if goal.unasked else ():
        node, machine = run.facts.node(step.node), f"{step.layer} on {step.node}"
        for service, part in retired_parts_still_configured(goal, node):
            if step.layer == f"{part.kind} {service.service}":
                seen = f"`orchestrate up` has stopped {part}, which the supervisor's cluster.toml still names"
                return Refused("other-cluster-toml", step.description, seen, RELOAD, machine=machine)
        for record in cluster_service_records(goal, node):
            named = configured_service_on(goal, record.resource)
            for part in removed_parts_still_running(goal, record):
                if named is not None and part.kind != "units" and step.layer == f"{part.kind} {named.service}":
                    return Refused(
                        "other-cluster-toml",
                        step.description,
                        f"{part} is still there, and cluster.toml names another one",
                        Advice("to replace it", UP),
                        machine=machine,
                    )
    return None


def with_leftovers_stopped_first(run: RunState, answers: list[Decision], decision: Decision) -> Decision:
    """Amend the decision that was merged from these answers about the resources."""
    # a command that is refused for a lost node must leave the take-over what it needs
    misses_node = any(isinstance(one, Refused) and one.kind is RefusalKind.UNREACHABLE for one in answers)
    if not any(map(_is_permanent_refusal, (*answers, decision))) and (run.goal.unasked or not misses_node):
        decision = stop_unconfigured_parts(run) or decision
    return refuse_start_from_stale_config(run, ready_steps_of((decision,))) or decision


def _is_permanent_refusal(answer: Decision) -> bool:
    """A refusal that stays when the leftovers are gone. The old address is kept, for example, if the new one cannot be
    added."""
    return (
        isinstance(answer, Refused)
        and answer.rule != "stop-from-top"
        and (answer.kind is RefusalKind.RULE or answer.rule == "layer-failed")
    )
