"""One decision about a resource from the decisions about its volumes, or about its connections."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from states.machines.resource import state_severity_rank, worst_pair
from states.model.fast_evolve import evolve
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    WantedResource,
)
from states.model.per_volume_facts import facts_per_volume, volume_numbers
from states.model.step_definition import ActsOn, StepKind
from states.model.step_kinds import Action
from states.planning.step_safety_gate import admit_steps


def merge_part_decisions(answers: Sequence[Decision], steps: tuple[Step, ...]) -> Decision | None:
    """If one part is refused, no other is prepared. Then a look comes first, and then `steps`, which the caller has
    chosen from the parts' own. None if a part is not at its goal, and none of this applies."""
    refusals = [one for one in answers if isinstance(one, Refused)]
    if refusals:
        return min(refusals, key=lambda one: one.kind is not RefusalKind.RULE)
    look = next((one for one in answers if isinstance(one, FreshFactsNeeded)), None)
    if look is not None:
        return look
    if steps:
        return ReadySteps(steps)
    reached = [one for one in answers if isinstance(one, GoalReached)]
    if len(reached) < len(answers):
        return None
    return GoalReached(tuple(dict.fromkeys(text for one in reached for text in one.warnings)))


def ready_steps_of(answers: Sequence[Decision]) -> tuple[Step, ...]:
    """All steps that these decisions hand out."""
    return tuple(step for one in answers if isinstance(one, ReadySteps) for step in one.steps)


Ask = Callable[[RunState, WantedResource], Decision]
"""Decides about a resource as if it had only the volume that the run's facts have."""


def decide_across_volumes(run: RunState, wanted: WantedResource, ask: Ask) -> Decision:
    """What one volume is refused, none is prepared for. Then each gets what it alone lacks; then the worst decides for
    the resource."""
    views = facts_per_volume(run.facts, wanted.name)
    if len(views) == 1:
        return ask(run, wanted)
    each = [
        (evolve(run, facts=view), wanted.for_volume(number))
        for number, view in zip(volume_numbers(run.facts, wanted.name), views, strict=True)
    ]
    answers = [ask(*one) for one in each]
    alone = tuple(step for step in ready_steps_of(answers) if step.kind.acts_on is ActsOn.ONE_VOLUME)
    merged = merge_part_decisions(answers, alone)
    if merged is not None:
        return merged
    lacking = [
        (state_severity_rank(worst_pair(part.facts, one, run.ledger)), answer)
        for (part, one), answer in zip(each, answers, strict=True)
        if not isinstance(answer, GoalReached)
    ]
    worst = min(lacking, key=lambda found: found[0])[1]
    if _includes_step_kind(worst, Action.TAKE_DOWN):  # 8.4 keeps a role for each volume, and none may be Primary then
        worst = next((answer for _, answer in lacking if _includes_step_kind(answer, Action.DEMOTE)), worst)
    # what one volume needs acts on all of them, so all of them judge it
    return admit_steps(run, wanted, worst.steps) if isinstance(worst, ReadySteps) else worst


def _includes_step_kind(answer: Decision, do: StepKind) -> bool:
    return isinstance(answer, ReadySteps) and any(step.kind is do for step in answer.steps)
