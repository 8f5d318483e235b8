"""One decision about a resource from the decisions about its volumes, or about its connections."""

from __future__ import annotations

from collections.abc import Sequence

from states.model.goal import Decision, FreshFactsNeeded, GoalReached, ReadySteps, RefusalKind, Refused, Step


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
