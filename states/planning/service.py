"""A service runs on one node: what runs of it on another one is stopped, before and beside the way up.

A move is the way up with another node as its goal (`Wanted.to`). Nothing is stopped for a node that could not take the service over.
"""

from __future__ import annotations

from attrs import evolve

from states.facts import LayerFact
from states.goal import Decision, Direction, Do, Kind, Look, Refused, Run, Step, Steps, Waiting, Wanted
from states.machines.quorum import outvotes
from states.machines.standing import home, is_down, stack_stands_on, successor
from states.planning.alone import last_good_copy
from states.planning.expect import after_step
from states.planning.stack import decide_stack
from states.planning.tie import promote_by_majority
from states.remedy import STATUS, UP, Advice, ByHand, Task, ours
from states.rules.asked import Asked, repair_node, repair_there
from states.rules.invariants import RULES, judge
from states.stacks import Placed, Stack
from states.vocabulary import DiskState, Layer, Role
from states.volumes import by_volume

SERVED_FROM = frozenset({DiskState.UP_TO_DATE, DiskState.DISKLESS})
"""Disks of a pair whose role may move. Without a disk, a node uses that of the other one."""


def stops_above(run: Run, wanted: Wanted) -> Decision | None:
    """What has to stop above a resource before anything else is done to it; None if nothing has to."""
    standing_on = stack_stands_on(run.goal, run.facts, wanted) if run.goal.direction is Direction.DOWN else ""
    if standing_on:
        return last_good_copy(run, wanted) or Waiting("stack_stops", standing_on, None, wanted.name, wanted.nodes)
    return leave_others(run, wanted)


def take_over(run: Run, wanted: Wanted) -> Decision | None:
    """Have the node switched off that served and is lost. None if that is not this run's business, or nothing is lost."""
    goal, facts = run.goal, run.facts
    lost = [name for name in wanted.nodes if not facts.node(name).reachable and name not in goal.gone(facts)]
    if not goal.fences or goal.direction is Direction.DOWN or len(lost) != 1 or home(goal, facts, wanted) != lost[0]:
        return None
    other = next(name for name in wanted.nodes if name != lost[0])
    lacking = _lacking(run, wanted, other)
    if lacking is not None:  # the lost one may come back by itself, and serve
        return _lacks(run, f"take {wanted.name} over on {other}", lacking, other)
    return _fence(run, wanted, other, lost[0], f"{lost[0]} is lost, and has to be off before {other} may serve")


def _fence(run: Run, wanted: Wanted, node: str, victim: str, because: str) -> Decision | None:
    """Have one node switch the other one off. None if that has failed, and DRBD's quorum is enough."""
    facts = run.facts
    step = Step(Do.FENCE_PEER, node, wanted.name, because=because, says=victim, event="fence_peer", forced=facts.node(victim).reachable)
    if step.key in run.ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    if facts.node(node).side(wanted.name).identifiers is None and not facts.node(node).fresh:
        return Look((node,), "its generation identifiers have to be read before it may take over", urgent=True)
    said = dict(run.ledger.failed).get(step.key)
    if said is not None and outvotes(facts.node(node).side(wanted.name)):
        return None  # its power switch may have failed with it
    if said is not None:
        by_hand = Advice(command=ours("fence-ack", victim), first=Task(ByHand.SWITCH_OFF, f"switch {victim} off by hand", victim))
        return Refused("step-failed", step.words, said, by_hand, Kind.FAILED)
    violation = judge(facts, step, wanted, run.goal, ledger=run.ledger)
    return Steps((step,)) if violation is None else violation.refuses(step)


def at_one_go(run: Run, found: Steps) -> Steps:
    """These steps, with those of the same service and node that follow once these have done their work: a node carries them out without
    being asked in between, and clients wait for less time. Each of them looks for what it stands on before it acts."""
    from states.planning.decide import decide

    stack = run.goal.stack
    if stack is None or stack.profile != "service" or not all(_moves(stack, step) for step in found.steps):
        return found
    lanes = {(step.node, _resource(stack, step)): step.lane for step in found.steps}
    facts, todo, known = run.facts, found.steps, {step.key for step in found.steps}
    steps = list(todo)
    while todo:
        for step in todo:
            facts = after_step(facts, step, run.goal.resources.find(step.resource), stack)
        answer = decide(run.goal, facts, run.ledger)
        more = [step for step in (answer.steps if isinstance(answer, Steps) else ()) if step.key not in known and _moves(stack, step)]
        todo = tuple(evolve(step, follows=lanes[step.node, _resource(stack, step)]) for step in more
                     if (step.node, _resource(stack, step)) in lanes)
        steps += todo
        known |= {step.key for step in todo}
    return Steps(tuple(steps))


WITH_THE_ROLE = frozenset({Do.FENCE_PEER, Do.PROMOTE, Do.PROMOTE_ALONE, Do.DEMOTE})


def _moves(stack: Stack, step: Step) -> bool:
    """It is about the role of a resource, or a layer that moves with it, and can be repeated."""
    return not step.destructive and (step.do in WITH_THE_ROLE if step.resource else stack.placed(step.layer).spec.single)


def _resource(stack: Stack, step: Step) -> str:
    return step.resource or stack.placed(step.layer).resource


def in_place(run: Run) -> Decision | None:
    """What can be started again on a node that serves, while its peer cannot be seen; None if there is nothing."""
    goal, facts = run.goal, run.facts
    if goal.stack is None or goal.stack.profile != "service" or goal.direction is Direction.DOWN:
        return None
    dark = frozenset(f"{one.name} on {node}" for one in goal.stack.layers for node in one.nodes if not facts.node(node).reachable)
    answer = decide_stack(evolve(run, goal=evolve(goal, leave=goal.leave | dark)))
    return answer if isinstance(answer, Steps) else None


def leave_others(run: Run, wanted: Wanted) -> Decision | None:
    """Stop what runs of a resource's service where it is not to run; None if nothing does."""
    goal, facts = run.goal, run.facts
    if goal.stack is None or goal.direction is Direction.DOWN:
        return None
    own = tuple(one for one in goal.stack.on(wanted.name) if one.spec.single)
    to = home(goal, facts, wanted) if own else ""
    outvoted = bool(own) and successor(facts, wanted) == to
    leaves = (evolve(goal, still=False) if outvoted else goal).leaves  # the resource itself cannot go on before they have stopped
    for node in goal.acting(wanted.nodes, facts) if own else ():
        running = [one for one in own if one.spec.stop and not is_down(facts.node(node).layer(one.name))]
        side = facts.node(node).side(wanted.name)
        serves = side.role is Role.PRIMARY and not outvoted
        if node == to or (serves and not side.connected and not wanted.to):
            continue  # two that served without each other are split: people decide what stays
        held = _held(run, wanted, node, running)
        if held is not None or (outvoted and any(leaves(one.name, node) for one in running)):
            around = _without_stopping(run, wanted, node, to, outvoted=outvoted)
            if around is not None or held is not None:
                return around or held
        if not running or any(leaves(one.name, node) for one in running):
            continue
        if serves and not run.ledger.in_flight:
            unfit = unfit_to_serve(run, wanted, to)
            if unfit is not None:
                return unfit
        answer = decide_stack(evolve(run, goal=evolve(goal.for_victim(node), stack=evolve(goal.stack, layers=own))))
        if isinstance(answer, Steps):
            forced = goal.unasked or outvoted or wanted.forced
            return Steps(tuple(evolve(step, because=f"{to} is to serve", forced=forced) for step in answer.steps))
        hangs = outvoted and not run.ledger.in_flight and not isinstance(answer, Look)  # clients do not wait for a node that cannot write
        return (_without_stopping(run, wanted, node, to, outvoted=outvoted) if hangs else None) or answer
    return None


def _held(run: Run, wanted: Wanted, node: str, running: list[Placed]) -> Refused | None:
    """The stop or demotion that has failed on a node in this run, while what it was to end is still there."""
    steps = [Step(Do.STOP_LAYER, node, "", one.name) for one in running]
    steps += [Step(Do.DEMOTE, node, wanted.name)] if run.facts.node(node).side(wanted.name).role is Role.PRIMARY else []
    failed = dict(run.ledger.failed)
    step = next((step for step in steps if step.key in failed), None)
    if step is None:
        return None
    return Refused("step-failed", step.words, failed[step.key], repair_there(run.facts.node(node)), Kind.FAILED,
                   f"{step.layer} on {node}" if step.layer else "")


def _without_stopping(run: Run, wanted: Wanted, node: str, to: str, *, outvoted: bool) -> Decision | None:
    """The way to serve although a node cannot stop the service: fence it, or go on by DRBD's quorum. None if there is no such way."""
    side = run.facts.node(to).side(wanted.name)
    if node in run.facts.node(to).off and run.ledger.began(Step(Do.FENCE_PEER, to, wanted.name).key) is not None:
        return Waiting("answers", f"{node} was switched off, and DRBD has to notice that", None, wanted.name)
    if run.goal.fences and side.role is not Role.PRIMARY and run.facts.node(node).side(wanted.name).role is Role.PRIMARY:
        fencing = _fence(run, wanted, to, node, f"{node} cannot stop the service, and has to be off before {to} may serve")
        if fencing is not None and not isinstance(fencing, Refused):
            return fencing
    return promote_by_majority(run, wanted, side) if outvoted else None


def unfit_to_serve(run: Run, wanted: Wanted, to: str) -> Refused | None:
    """Why this node could not take over what moves with the resource, as far as it can be told before anything is stopped."""
    what, asked_for = f"move {wanted.name} to {to}", evolve(wanted, to=to)
    for facts in by_volume(run.facts, wanted.name):
        found = RULES["promote-up-to-date"].check(Asked(facts, Step(Do.PROMOTE, to, wanted.name), asked_for, run.goal, run.ledger))
        if found is None and facts.node(to).side(wanted.name).disk is DiskState.DISKLESS and _serves_elsewhere(run, wanted, to):
            found = f"its disk is {DiskState.DISKLESS.value}", Advice(
                command=UP, first=Task(ByHand.REPLACE_DISK, f"repair or replace the disk of {to}", to))
        if found is not None:
            return Refused("promote-up-to-date", what, *found)
        ill = next((name for name in wanted.nodes if facts.node(name).side(wanted.name).disk not in SERVED_FROM), "")
        if ill:  # stopped, the service might start nowhere
            return Refused("promote-up-to-date", what, f"the disk of {ill} is {facts.node(ill).side(wanted.name).disk.value}",
                           Advice("to see its state", STATUS, first=Task(ByHand.WAIT, f"wait until {ill} has all the data", ill)))
    lacking = _lacking(run, wanted, to)
    return None if lacking is None else _lacks(run, what, lacking, to)


def _lacks(run: Run, what: str, lacking: LayerFact, node: str) -> Refused:
    return Refused("layer-failed", what, f"{lacking.name} there is Failed: {lacking.detail}",
                   repair_there(run.facts.node(node), repair_node(node)), Kind.FAILED)


def _serves_elsewhere(run: Run, wanted: Wanted, to: str) -> bool:
    """All of the service runs on the other node."""
    layers = run.goal.stack.on(wanted.name) if run.goal.stack is not None else ()
    others = [name for name in wanted.nodes if name != to]
    return all(run.facts.node(name).layer(one.name).state is Layer.UP for name in others for one in layers if one.spec.single)


def _lacking(run: Run, wanted: Wanted, to: str) -> LayerFact | None:
    """What a service needs on a node before it can run there, and does not find."""
    layers = run.goal.stack.on(wanted.name) if run.goal.stack is not None else ()
    seen = (run.facts.node(to).layer(one.name) for one in layers if one.spec.single and not one.spec.data)
    return next((fact for fact in seen if fact.state is Layer.FAILED), None)
