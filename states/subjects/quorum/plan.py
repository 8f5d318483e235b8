"""The third node of a resource: it has no disk, and votes in DRBD's quorum.

It is joined before a side becomes Primary, and stopped last. The pair does not wait for a tie-breaker that cannot be
seen; with it, a side that has lost the other one may serve.
"""

from __future__ import annotations

from states.machines.layer_state import quorum_takeover_node
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    Waiting,
    WantedResource,
    wait_for_answers,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, Layer, Role
from states.model.state_table import choose_row
from states.model.step_kinds import Action
from states.planning.drbd_prerequisites import prerequisite_start_steps
from states.planning.merge_decisions import ready_steps_of
from states.planning.step_safety_gate import admit_steps
from states.rules.config_safety_rules import UNUSABLE_DEFINITION_RULES
from states.rules.node_reachability import hostname_mismatch_refusal
from states.subjects.quorum import table as tie_breaker
from states.subjects.quorum.table import TieBreakerLink, classify_tie_breaker_link
from states.subjects.splitbrain.table import STAGES_BEFORE_RECONNECT, current_recovery_stage, recovery_case_for

LAYERS = ("config", "module", "port")
"""What it needs of DRBD's layers. It may also start at boot: without data nothing can go wrong."""


def add_tie_breaker_steps(run: RunState, wanted: WantedResource, answer: Decision) -> Decision:
    """The decision about a pair, with what its tie-breaker needs."""
    goal, name = run.goal, wanted.tie_breaker
    left = not name or (goal.unasked and run.facts.node(name).maintenance != "") or isinstance(answer, FreshFactsNeeded)
    if left or (isinstance(answer, Refused) and answer.kind is RefusalKind.RULE):
        return answer
    case = recovery_case_for(run, wanted)
    if case is not None and current_recovery_stage(case) in STAGES_BEFORE_RECONNECT:
        return answer  # the victim is taken down, and DRBD would not let it in before it has the other side's data
    lacks = (
        _decide_tie_breaker_start(run, wanted)
        if goal.direction is Direction.UP
        else _decide_tie_breaker_stop(run, wanted, answer)
    )
    if isinstance(answer, GoalReached) and isinstance(lacks, GoalReached):
        return GoalReached((*answer.warnings, *lacks.warnings))
    if not isinstance(lacks, ReadySteps):
        return lacks if isinstance(answer, GoalReached) else answer
    # its vote is there before it is needed
    steps = (
        *(step for step in ready_steps_of((answer,)) if step.kind is not Action.PROMOTE),
        *lacks.steps,
    )
    return ReadySteps(steps) if steps else wait_for_answers(wanted.name)


def _decide_tie_breaker_start(run: RunState, wanted: WantedResource) -> Decision:
    """What is to be done until it votes."""
    goal, facts, name = run.goal, run.facts, wanted.tie_breaker
    node = facts.node(name)
    if not node.reachable:
        seen = f"the tie-breaker {name} cannot be reached: {node.why}"
        if goal.unasked or goal.degraded or wanted.to:
            return GoalReached((f"{seen}. If another node is lost, {wanted.name} stops",))
        return Refused(
            "unknown-is-not-down",
            f"up {wanted.name} on {name}",
            seen,
            f"{wanted.name} works without it until another node is lost. Make {name} reachable, then run the same "
            "command again",
            RefusalKind.UNREACHABLE,
        )
    if node.hostname not in ("", name):
        return hostname_mismatch_refusal(node)
    own = node.side(wanted.name)
    if own.defined is not None and own.defined.rule in UNUSABLE_DEFINITION_RULES:
        return Refused(own.defined.rule, f"up {wanted.name} on {name}", own.defined.seen, own.defined.remedy)
    if (new := quorum_takeover_node(facts, wanted)) and facts.node(new).side(wanted.name).role is Role.PRIMARY:
        return GoalReached()  # DRBD lets the older Primary in only after it has stepped down
    steps = prerequisite_start_steps(run, wanted, (name,), LAYERS)
    there = all(node.layer_for_resource(layer, wanted.name).state is Layer.UP for layer in ("config", "module"))
    sides = [facts.node(one).side(wanted.name) for one in wanted.nodes if facts.node(one).reachable]
    joining = (own, *(side for side in sides if _may_connect_to_tie_breaker(side, wanted)))
    steps += tuple(
        Step.from_row(row, side.node, wanted.name)
        for side in joining
        if there and (row := choose_row(tie_breaker.JOINING, classify_tie_breaker_link(side, wanted)))
    )
    return (
        _admit_steps_or_hold_promotion(run, wanted, steps) if steps else _wait_for_tie_breaker_link(run, wanted, sides)
    )


def _admit_steps_or_hold_promotion(run: RunState, wanted: WantedResource, steps: tuple[Step, ...]) -> Decision:
    """While the steps are under way, the answer is no step at all, which still holds a promotion back."""
    answer = admit_steps(run, wanted, steps)
    return ReadySteps(()) if isinstance(answer, Waiting) else answer


def _may_connect_to_tie_breaker(side: ResourceOnNode, wanted: WantedResource) -> bool:
    """With the tie-breaker comes the quorum. A Primary that serves alone would have none, and could not write any
    more. So the other copy comes first."""
    alone = side.role is Role.PRIMARY and not side.connected and side.on_no_quorum != wanted.on_no_quorum
    return side.attached and not alone


def _wait_for_tie_breaker_link(run: RunState, wanted: WantedResource, sides: list[ResourceOnNode]) -> Decision:
    """Wait until each side with a disk is connected to it."""
    away = [
        side.node
        for side in sides
        if side.attached and classify_tie_breaker_link(side, wanted) is not tie_breaker.FOUND.target
    ]
    if not away or run.ledger.in_flight:
        return GoalReached()
    why = f"{' and '.join(away)} and the tie-breaker {wanted.tie_breaker} look for each other"
    return Waiting(tie_breaker.FOUND.event, why, wanted.connect_deadline, wanted.name, (*away, wanted.tie_breaker))


def _decide_tie_breaker_stop(run: RunState, wanted: WantedResource, answer: Decision) -> Decision:
    """Going down, it is the last one."""
    name, facts = wanted.tie_breaker, run.facts
    asked = name in run.goal.only if run.goal.only else isinstance(answer, GoalReached)
    # it has something to stop even while it is not connected
    state = TieBreakerLink.VOTING if facts.node(name).side(wanted.name).configured else TieBreakerLink.APART
    if not asked or not facts.node(name).reachable or not (row := choose_row(tie_breaker.LEAVING, state)):
        return GoalReached()
    return _admit_steps_or_hold_promotion(run, wanted, (Step.from_row(row, name, wanted.name),))


# -- what a plan expects of it -----------------------------------------------------------------------------------------
