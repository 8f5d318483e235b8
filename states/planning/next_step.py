"""The one thing to do next. It is read off the plan of `up`, so it cannot promise what `up` will not do."""

from __future__ import annotations

from attrs import evolve

from states.checks import first_aid
from states.diagnosis import Cause, Diagnosis, diagnose
from states.facts import ClusterFacts
from states.goal import Goal, Ledger, Refused, Wanted
from states.links import between
from states.machines.pair import Pair
from states.planning.frozen import while_frozen, while_locks_wait
from states.planning.lost_node import without_a_node
from states.planning.plan import plan
from states.planning.purpose import purpose
from states.remedy import STATUS, UP, Advice, ByHand, Task, for_a_reader
from states.rules.managers import RULE as OTHER_MANAGER
from states.vocabulary import Role

NOT_BY_WAITING = frozenset({Cause.PORT_BLOCKED, Cause.NETWORK, Cause.STALLED, Cause.LIVELOCK})
"""`up` would wait for an event that these causes keep from coming."""
NOT_BY_UP = frozenset({Cause.NO_MODULE, Cause.HANDLER, Cause.NO_DEVICE})
"""`up` would try a step that these causes make fail."""
OURS_TO_END = frozenset({Cause.SPLIT_BRAIN, Cause.SPLIT_BRAIN_HISTORY})
"""`recover-splitbrain` also works on a resource that another program manages."""


def next_step(goal: Goal, facts: ClusterFacts, ledger: Ledger | None = None) -> Advice | None:
    """What to do next; None if everything runs. `goal`: that of a plain `up`."""
    ledger = ledger or Ledger()
    if (unserved := first_aid(facts)) is not None:
        return unserved
    if any(not facts.node(name).reachable for wanted in goal.resources for name in wanted.nodes):
        return for_a_reader(without_a_node(goal, facts, ledger))
    return while_frozen(goal, facts) or _by_the_plan(goal, facts, ledger)


def _by_the_plan(goal: Goal, facts: ClusterFacts, ledger: Ledger) -> Advice | None:
    found = plan(goal, facts, ledger)
    troubles = _troubles(goal, facts)
    hindrance = next((one for one in troubles if one.kind in NOT_BY_UP), None)
    if hindrance is not None:
        return hindrance.advice
    stuck = _waits_in_vain(goal, facts, troubles) if found.items and found.items[0].step is None else None
    if stuck is not None:
        return for_a_reader(stuck)
    if any(item.step is not None for item in found.items):
        return Advice(purpose(found), UP)
    if found.items:
        return Advice(command=STATUS, first=Task(ByHand.WAIT, found.items[0].what))
    if found.refused is not None and found.refused.rule == OTHER_MANAGER and any(one.kind in OURS_TO_END for one in troubles):
        return next(one.advice for one in troubles if one.kind in OURS_TO_END)
    if found.refused is not None and not _only_managed(found.refused, troubles, goal, facts):
        return for_a_reader(found.refused.advice)
    return for_a_reader(troubles[0].advice) if troubles else _unused(goal, facts)


def _troubles(goal: Goal, facts: ClusterFacts) -> list[Diagnosis]:
    """What is wrong between any two copies."""
    links = [link for wanted in goal.resources if wanted.name not in goal.leave for link in wanted.links or (wanted,)]
    found = (diagnose(Pair.of(between(facts, link) if link.is_link else facts, link, Ledger()), facts) for link in links)
    return [one for one in found if one.kind is not Cause.HEALTHY]


def _only_managed(refused: Refused, troubles: list[Diagnosis], goal: Goal, facts: ClusterFacts) -> bool:
    """Another program is in charge, or the owner of a resource with three copies is, and nothing is wrong."""
    only_watched = refused.rule == "cannot-describe" and any(one.copies and one.as_found for one in goal.resources)
    return (refused.rule == OTHER_MANAGER or only_watched) and not troubles and not any(_no_primary(one, facts) for one in goal.resources)


def _waits_in_vain(goal: Goal, facts: ClusterFacts, troubles: list[Diagnosis]) -> Advice | None:
    """`up` would begin with a wait. What to do if that wait cannot end by itself, else None."""
    stuck = next((one for one in troubles if one.kind in NOT_BY_WAITING), None)
    return while_locks_wait(goal, facts) if stuck is None else stuck.advice


def _unused(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """`up` has nothing to do, because cluster.toml asks for no Primary, and so the data cannot be used."""
    wanted = next((one for one in goal.resources if not one.primaries and _no_primary(one, facts)), None)
    if wanted is None:
        return None
    task = Task(ByHand.EDIT_CONFIG, f"write primaries = 1 in [resource.{wanted.name}] of cluster.toml")
    promoted = plan(evolve(goal, resources=tuple(evolve(one, primaries=1) if one is wanted else one for one in goal.resources)), facts)
    if not promoted.items and promoted.refused is not None:
        return None if promoted.refused.rule == OTHER_MANAGER else for_a_reader(promoted.refused.advice)
    return Advice(f"then, {purpose(promoted)}", UP, first=task)


def _no_primary(wanted: Wanted, facts: ClusterFacts) -> bool:
    return all(side.role is not Role.PRIMARY for side in facts.sides(wanted.name, wanted.nodes))
