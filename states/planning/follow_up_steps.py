"""Plans the steps of a move or take-over ahead, so that clients do not wait for the looks between them."""

from __future__ import annotations

from attrs import frozen

from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import ReadySteps, RunState, Step
from states.model.profiles import LayerStack
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.expected_effects import facts_after_step


@frozen
class PreparedPromotion:
    """The steps with which the other node starts a service. `facts`: those that are expected when they are sent."""

    steps: tuple[Step, ...]
    facts: ClusterFacts


def prepare_promotion(run: RunState, steps: tuple[Step, ...]) -> PreparedPromotion | None:
    """What may be sent as soon as all these steps of one node have succeeded, if they end with a demotion. The
    promotion asks DRBD on its own node whether the pair is whole and has no Primary."""
    stack, last = run.goal.stack, steps[-1]
    if stack is None or not stack.profile.fails_over or last.kind is not Action.DEMOTE:
        return None
    facts = run.facts
    for step in steps:
        facts = facts_after_step(facts, step, run.goal.resources.find(step.resource), stack)
    answer = decide(run.goal, facts, run.ledger)
    for step in answer.steps if isinstance(answer, ReadySteps) else ():
        if step.kind is Action.PROMOTE and step.resource == last.resource and step.node != last.node:
            return PreparedPromotion(batch_follow_up_steps(evolve(run, facts=facts), ReadySteps((step,))).steps, facts)
    return None


def batch_follow_up_steps(run: RunState, found: ReadySteps) -> ReadySteps:
    """These steps, with those of the same service and node that follow once these have done their work: a node carries
    them out without being asked in between, and clients wait for less time. Each of them looks for what it stands on
    before it acts."""

    stack = run.goal.stack
    if (
        stack is None
        or not stack.profile.fails_over
        or not all(_is_service_move_step(stack, step) for step in found.steps)
    ):
        return found
    lanes = {(step.node, _resource_of_step(stack, step)): step.execution_lane for step in found.steps}
    facts, todo, known = run.facts, found.steps, {step.key for step in found.steps}
    steps = list(todo)
    while todo:
        for step in todo:
            facts = facts_after_step(facts, step, run.goal.resources.find(step.resource), stack)
        answer = decide(run.goal, facts, run.ledger)
        more = [
            step
            for step in (answer.steps if isinstance(answer, ReadySteps) else ())
            if step.key not in known and _is_service_move_step(stack, step)
        ]
        todo = tuple(
            evolve(step, follows=lanes[step.node, _resource_of_step(stack, step)])
            for step in more
            if (step.node, _resource_of_step(stack, step)) in lanes
        )
        steps += todo
        known |= {step.key for step in todo}
    return ReadySteps(tuple(steps))


def _is_service_move_step(stack: LayerStack, step: Step) -> bool:
    """It is about the role of a resource, or a layer that moves with it, and can be repeated."""
    return not step.destructive and (
        step.kind.hands_over if step.resource else stack.layer_by_name(step.layer).spec.single
    )


def _resource_of_step(stack: LayerStack, step: Step) -> str:
    return step.resource or stack.layer_by_name(step.layer).resource
