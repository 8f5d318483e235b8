"""decide(goal, facts, ledger): the next steps, or why there are none. Pure, deterministic, total.

This file has the order in which the abilities are asked. In a chain of `or`, the first one that answers decides.
"""

from __future__ import annotations

from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import (
    Decision,
    Goal,
    GoalReached,
    ReadySteps,
    Refused,
    RunLedger,
    RunState,
    Step,
    Waiting,
    WantedResource,
    wait_for_answers,
)
from states.model.layer_names import layer_id
from states.model.running_config import SERVICE_PART_KINDS
from states.model.state_enums import Direction, Recovery
from states.model.step_kinds import Action
from states.planning.address_move import decide_address_move, steps_to_keep_move
from states.planning.drbd_prerequisites import prerequisite_start_steps
from states.planning.during_resync import is_only_resync_left
from states.planning.merge_decisions import ready_steps_of
from states.planning.merge_with_stack import merge_with_stack
from states.planning.node_record_steps import record_steps_for_resource
from states.planning.one_destructive_step import (
    CLAIM_DEADLINE_SECONDS,
)
from states.planning.pair import decide_sides, steps_not_in_flight
from states.planning.service_move import stop_layers_above_resource
from states.planning.step_safety_gate import admit_steps
from states.planning.three_copies import decide_across_node_pairs, narrow_run_to_node_pair
from states.rules.config_safety_rules import refuse_unsupported_definition
from states.rules.node_reachability import refuse_non_root_user, refuse_unreachable_node, refuse_wrong_machine
from states.rules.other_cluster_managers import find_resource_manager, refuse_foreign_managed_resource
from states.subjects.drift.plan import (
    add_settings_adjustments,
    decide_resync_of_grown_area,
    record_missing_safeguard_steps,
)
from states.subjects.drift.problems import standing_problems
from states.subjects.drift.service_leftovers import service_record_steps, with_leftovers_stopped_first
from states.subjects.fencing.take_over import (
    take_over_by_quorum,
    take_over_from_leaving_node,
    take_over_from_lost_node,
    take_over_from_stuck_node,
)
from states.subjects.growth.plan import add_growth_steps
from states.subjects.installation.plan import decide_installation
from states.subjects.quorum.plan import add_tie_breaker_steps
from states.subjects.splitbrain.plan import decide_recovery_step
from states.subjects.splitbrain.table import current_recovery_stage, recovery_case_for, victims_to_keep_stopped
from states.subjects.upgrade.plan import conversion_steps, decide_module_and_files, renewal_steps


def decide(goal: Goal, facts: ClusterFacts, ledger: RunLedger) -> Decision:
    """Decide what to do now to reach the goal."""
    run = RunState(goal, facts, ledger)
    if goal.empties is not None:
        return decide_address_move(run, goal.empties)
    first = (
        _wait_for_record_of_disk_use(run)
        or decide_module_and_files(run)
        or _if_any(record_missing_safeguard_steps(run))
    )
    if first is not None:
        return first
    answers = [_decide_resource(run, one) for one in goal.resources if one.name not in goal.left_alone]
    answer = with_leftovers_stopped_first(run, answers, merge_with_stack(run, answers, victims_to_keep_stopped))
    served = isinstance(answer, GoalReached) or is_only_resync_left(run, answer)
    return (
        (_if_any(service_record_steps(run)) if served or _person_starts_service(goal, answer) else None)
        or (_if_any(steps_to_keep_move(run)) if served else None)
        or (decide_installation(run) if served else None)
        or _with_standing_problems(run, answer)
    )


def _decide_resource(run: RunState, wanted: WantedResource) -> Decision:
    # for a command, the engine asks for the records before it ends
    answer = (record_steps_for_resource(run, wanted) if run.goal.unasked else None) or (
        _decide_links(run, wanted) if wanted.node_pair_links else _decide_nodes(run, wanted)
    )
    for amend in (add_growth_steps, take_over_by_quorum, add_tie_breaker_steps, add_settings_adjustments):
        answer = amend(run, wanted, answer)
    return answer


def _decide_links(run: RunState, wanted: WantedResource) -> Decision:
    """For three copies. A recovery has its link to itself, until both nodes have the same data."""
    case = recovery_case_for(run, wanted)
    if case is not None and current_recovery_stage(case) is not Recovery.RESTORED:
        return _decide_nodes(*narrow_run_to_node_pair(run, case.pair.wanted, ""))
    if case is not None:
        run = evolve(run, goal=evolve(run.goal, consents=()))
    return decide_across_node_pairs(run, wanted, _decide_nodes)


def _decide_nodes(run: RunState, wanted: WantedResource) -> Decision:
    goal, facts = run.goal, run.facts
    return (
        refuse_foreign_managed_resource(goal, facts, wanted)
        or take_over_from_leaving_node(run, wanted)
        or take_over_from_lost_node(run, wanted)
        or refuse_unreachable_node(goal, facts, wanted)
        or refuse_non_root_user(goal, facts, wanted)
        or refuse_wrong_machine(facts, wanted)
        or refuse_unsupported_definition(goal, facts, wanted)
        or _wait_for_earlier_run(run, wanted)
        or _decide_drbd(run, wanted)
    )


def _decide_drbd(run: RunState, wanted: WantedResource) -> Decision:
    goal, manager = run.goal, find_resource_manager(run.facts, wanted.name)
    if manager is not None:
        wanted = evolve(wanted, primaries=0)  # its split brain is ended; its roles are the manager's
    starts = goal.direction is Direction.UP and (manager is None or manager.fact.paused)
    nodes = goal.participating_nodes(wanted.nodes, run.facts) if starts else ()
    moves = prerequisite_start_steps(run, wanted, nodes, wanted.layers)
    return (
        stop_layers_above_resource(run, wanted, take_over_from_stuck_node)
        or decide_resync_of_grown_area(run, wanted)
        or _upgrade_or_refuse_moves(run, wanted, moves)
        or decide_recovery_step(run, wanted, steps_not_in_flight(moves, run.ledger))
        or decide_sides(run, wanted, moves)
    )


# -- the short entries of that list ------------------------------------------------------------------------------------


def _if_any(steps: tuple[Step, ...]) -> ReadySteps | None:
    return ReadySteps(steps) if steps else None


def _wait_for_record_of_disk_use(run: RunState) -> Waiting | None:
    """Wait while a step records that a disk was used. A refusal follows that record, and nothing is prepared on the way
    to a refusal."""
    return wait_for_answers() if any(key.action is Action.NOTE_USE for key in run.ledger.in_flight) else None


def _wait_for_earlier_run(run: RunState, wanted: WantedResource) -> Waiting | None:
    for name in () if run.ledger.in_flight else wanted.nodes:
        for claim in run.facts.node(name).claims:
            if claim.running and claim.resource == wanted.name:
                return Waiting(
                    "claim_ends",
                    f"{claim.step} is still running on {name}",
                    CLAIM_DEADLINE_SECONDS,
                    wanted.name,
                    (name,),
                )
    return None


def _upgrade_or_refuse_moves(run: RunState, wanted: WantedResource, moves: tuple[Step, ...]) -> Decision | None:
    converting = conversion_steps(run, wanted)
    if converting and not run.goal.wants_drbd_9:  # the cause of whatever else is wrong, such as an unreadable file
        return admit_steps(run, wanted, converting)
    if moves and isinstance(admitted := admit_steps(run, wanted, moves), Refused):
        return admitted
    if upgrading := renewal_steps(run, wanted) or converting:
        return _if_any(steps_not_in_flight(moves, run.ledger)) or admit_steps(run, wanted, upgrading)
    return None


def _person_starts_service(goal: Goal, answer: Decision) -> bool:
    """Whether a person's command is about to start a part of a service. The service's parts are then put on record
    first. A take-over does not wait for that."""
    return not goal.unasked and any(
        step.kind is Action.START_LAYER and layer_id(step.layer).kind in SERVICE_PART_KINDS
        for step in ready_steps_of((answer,))
    )


def _with_standing_problems(run: RunState, answer: Decision) -> Decision:
    if not isinstance(answer, GoalReached) or run.goal.unasked:
        return answer
    return GoalReached(
        (*answer.warnings, *(f"{one.evidence}; {one.advice}" for one in standing_problems(run.goal, run.facts)))
    )
