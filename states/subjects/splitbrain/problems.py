"""What the alarms and `check` say about a split brain."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import Problem, ProblemKind, Severity
from states.model.state_enums import Resource, Role
from states.subjects.splitbrain.assessment import SideSummary, assess_without_victim_plans
from states.subjects.splitbrain.rules import describe_unreadable_record

RECOVERY_UNREAD = ProblemKind("recovery-unread", Severity.WARNING)


def findings(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """Warn of each record of a recovery that cannot be read."""
    for wanted in goal.resources:
        unread = describe_unreadable_record(facts, wanted)
        if unread is not None:
            yield Problem(
                RECOVERY_UNREAD,
                wanted.name,
                "it is not known whether a recovery was begun, so nothing is discarded",
                *unread,
            )


def _describe_split_brain(goal: Goal, facts: ClusterFacts, resource: str) -> str:
    """What each side changed, and what would happen if the sides connected."""
    found = assess_without_victim_plans(goal, facts, resource)
    idle = [side.node for side in found.sides if side.role != Role.PRIMARY.value]
    free = f"; {found.harmless} has changed nothing" if found.harmless in idle else ""
    return f"{'; '.join(map(_describe_side_changes, found.sides))}{free}; connecting would end in {found.alone}"


def _describe_side_changes(side: SideSummary) -> str:
    """Describe how much one side has changed. An alert is read later than it was written, so the amount of a Primary is
    only a lower bound."""
    amount = f"{'?' if side.changed is None else side.changed} KiB{side.crash_overcount_note}"
    if side.role != Role.PRIMARY.value:
        return f"{side.node} ({side.role}) changed {amount}"
    return f"{side.node} ({side.role}) {f'changed {amount} so far, and ' if side.changed else ''}can still write"


EVIDENCE_BY_STATE = {Resource.SPLIT_BRAIN: _describe_split_brain}
