"""One decision for a resource from the decisions about its volumes."""

from __future__ import annotations

from collections.abc import Callable

from states.machines.resource import state_severity_rank
from states.machines.resource_pair import Pair
from states.model.fast_evolve import evolve
from states.model.goal import (
    PER_VOLUME_STEPS,
    Action,
    Decision,
    FreshFactsNeeded,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    WantedResource,
)
from states.model.volume_views import facts_per_volume, volume_numbers
from states.rules.invariants import find_step_violation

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
    refused = sorted(
        (one for one in answers if isinstance(one, Refused)), key=lambda one: one.kind is not RefusalKind.RULE
    )
    if refused:
        return refused[0]
    look = next((one for one in answers if isinstance(one, FreshFactsNeeded)), None)
    if look is not None:
        return look
    alone = tuple(
        step for one in answers if isinstance(one, ReadySteps) for step in one.steps if step.do in PER_VOLUME_STEPS
    )
    if alone:
        return ReadySteps(alone)
    if all(isinstance(one, GoalReached) for one in answers):
        return GoalReached(
            tuple(dict.fromkeys(text for one in answers if isinstance(one, GoalReached) for text in one.warnings))
        )
    lacking = [
        (state_severity_rank(Pair.from_facts(part.facts, one, run.ledger)), answer)
        for (part, one), answer in zip(each, answers, strict=True)
        if not isinstance(answer, GoalReached)
    ]
    worst = min(lacking, key=lambda found: found[0])[1]
    if _includes_step_kind(worst, Action.TAKE_DOWN):  # 8.4 keeps a role for each volume, and none may be Primary then
        worst = next((answer for _, answer in lacking if _includes_step_kind(answer, Action.DEMOTE)), worst)
    return _check_steps_on_all_volumes(run, wanted, worst) if isinstance(worst, ReadySteps) else worst


def _includes_step_kind(answer: Decision, do: Action) -> bool:
    return isinstance(answer, ReadySteps) and any(step.do is do for step in answer.steps)


def _check_steps_on_all_volumes(run: RunState, wanted: WantedResource, answer: ReadySteps) -> Decision:
    """Steps that one volume needs and that act on all of them."""
    for step in answer.steps:
        violation = find_step_violation(run.facts, step, wanted, run.goal, ledger=run.ledger)
        if violation is not None:
            return violation.to_refusal(step)
    return answer
