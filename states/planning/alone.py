"""One side of a resource without its peer, which is known to be off: disk up, then Primary. `up --degraded` and nothing else.

It does not connect: when the peer comes back, both are looked at before they meet.
"""

from __future__ import annotations

from states.diagnosis.stuck import way_out
from states.facts import ClusterFacts, Side
from states.goal import OF_A_VOLUME, Decision, Direction, Do, Goal, Kind, Reached, Refused, Run, Step, Steps, Waiting, Wanted
from states.machines.resource import BOOT, side_state
from states.records import was_there, went_on_alone
from states.rules import old_copy
from states.rules.asked import REPAIR, Asked, repair_node
from states.rules.invariants import RULES, judge
from states.vocabulary import DiskState, Layer, Resource, Role

_BECAUSE = {
    Do.ATTACH: "its generation identifiers and changed blocks can be read before it serves data",
    Do.DEMOTE: "the node is being stopped",
    Do.TAKE_DOWN: "the resource is not Primary any more",
}


def decide_alone(run: Run, wanted: Wanted, moves: tuple[Step, ...]) -> Decision:
    """The next step of the side that is there, after its layers' `moves`; or why there is none."""
    goal, facts, ledger = run.goal, run.facts, run.ledger
    stale = _stale(run, wanted)
    if stale is not None and not ledger.in_flight:
        return stale
    unsent = tuple(step for step in moves if step.key not in ledger.in_flight)
    if moves:
        return Steps(unsent) if unsent else Waiting("answers", "steps are being carried out", None, wanted.name)
    names = [name for name in wanted.nodes if name in goal.acting(wanted.nodes, facts)]
    if not names and goal.only:
        return Reached()
    if not names:
        what = f"{goal.direction.value} {wanted.name}"
        return Refused("unknown-is-not-down", what, "both of its nodes are off", "switch one of them on", Kind.UNREACHABLE)
    side = facts.node(names[0]).side(wanted.name)
    unfit = _unfit(goal, facts, side, wanted)
    if unfit is not None:
        return unfit
    do = _next(goal, side, wanted)
    if do is None:
        return Reached((f"{wanted.name} is served by {side.node} alone",)) if goal.direction is Direction.UP else Reached()
    if isinstance(do, str):
        return Refused("no-start-alone-on-stale", f"{goal.direction.value} {wanted.name} on {side.node}", do,
                       old_copy.switch_on_newer(next(name for name in wanted.nodes if name != side.node)), Kind.RULE)
    expect = str(side.identifiers) if side.identifiers else ""
    because = _why_alone(goal, side, wanted) if do is Do.PROMOTE_ALONE else _BECAUSE[do]
    step = Step(do, side.node, wanted.name, because=because, event=f"alone_{do.name.lower()}", expect=expect,
                replaces=side.configured is True, volume=wanted.volume if do in OF_A_VOLUME else None)
    if step.key in ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    failed = dict(ledger.failed).get(step.key)
    if failed is not None:
        return Refused("step-failed", step.words, failed, REPAIR, Kind.FAILED)
    return _judged(run, wanted, step) or Steps((step,))


def _why_alone(goal: Goal, side: Side, wanted: Wanted) -> str:
    other = next(name for name in wanted.nodes if name != side.node)
    if was_there(side, wanted):
        return f"{other} is known to be off, and DRBD on {side.node} has run since they were last connected"
    if goal.risks_old_data and not went_on_alone(side):
        return f"{other} is known to be off. {old_copy.what_is_at_risk(side.node, other)}"
    return f"{other} is known to be off, and {side.node} served last"


def last_good_copy(run: Run, wanted: Wanted) -> Refused | None:
    """One node is to go down: asked before anything that stands on the resource is stopped there."""
    goal = run.goal
    for node in goal.acting(wanted.nodes, run.facts) if goal.only else ():
        step = Step(Do.TAKE_DOWN, node, wanted.name)
        found = RULES["never-stop-the-only-good"].check(Asked(run.facts, step, wanted, goal, run.ledger))
        if found is not None:
            return Refused("never-stop-the-only-good", f"down {wanted.name} on {node}", *found)
    return None


def _stale(run: Run, wanted: Wanted) -> Refused | None:
    """Refuse the start if another node has newer data, or may have."""
    goal, facts = run.goal, run.facts
    for node in goal.acting(wanted.nodes, facts) if goal.direction is Direction.UP else ():
        if facts.node(node).side(wanted.name).identifiers is None:
            continue  # asked again right before the promotion
        asked = Asked(facts, Step(Do.ATTACH, node, wanted.name), wanted, goal, run.ledger)
        for name in ("no-start-alone-on-stale", *((old_copy.RULE,) if wanted.primaries else ())):
            found = RULES[name].check(asked)
            if found is not None:
                return Refused(name, f"up {wanted.name} on {node}", *found)
    return None


def _judged(run: Run, wanted: Wanted, step: Step) -> Refused | None:
    """A rule that the step would break, or a layer that it lacks."""
    what = step.words
    violation = judge(run.facts, step, wanted, run.goal, ledger=run.ledger)
    if violation is not None:
        return Refused(violation.rule, what, violation.evidence, violation.advice)
    layers = (run.facts.node(step.node).layer(name) for name in BOOT if name in wanted.layers)
    lacking = next((fact for fact in layers if fact.state is not Layer.UP), None)
    if step.do is not Do.ATTACH or lacking is None:
        return None
    return Refused("layer-needs-lower", what, f"{lacking.name} is {lacking.state.value}: {lacking.detail}",
                   repair_node(step.node), Kind.FAILED)


def _unfit(goal: Goal, facts: ClusterFacts, side: Side, wanted: Wanted) -> Refused | None:
    """Refuse a side whose state could not be read, or whose IO is suspended."""
    what = f"{goal.direction.value} {wanted.name} on {side.node}"
    if side.configured is None:
        return Refused("unknown-is-not-down", what, "its state could not be read", "look again: orchestrate status", Kind.FAILED)
    if side.suspended:
        return Refused("no-steps-while-frozen", what, "its IO is suspended", way_out(goal, facts, wanted, Resource.FROZEN)[1])
    return None


def _next(goal: Goal, side: Side, wanted: Wanted) -> Do | str | None:
    """The step to take, None if it is there, or what is wrong."""
    if goal.direction is Direction.DOWN:
        return (Do.DEMOTE if side.role is Role.PRIMARY else Do.TAKE_DOWN) if side.configured else None
    if side_state(side) in (Resource.UNKNOWN, Resource.UNCONFIGURED):
        return f"its metadata is {side.metadata.value}"
    if not side.attached:
        return Do.ATTACH
    if side.role is Role.PRIMARY and side.disk is DiskState.UP_TO_DATE:
        return None
    return Do.PROMOTE_ALONE if wanted.primaries else None
