"""Assesses the resources that `recover-splitbrain` was asked about. Pure."""

from __future__ import annotations

from orchestrator.errors import RefusedError
from states.facts import ClusterFacts
from states.goal import Goal, Refused
from states.planning.assessment import Assessment, assess
from states.planning.split_links import chosen, on_link, to_recover
from states.rules.recovery import AGAIN


def every_choice(goal: Goal, facts: ClusterFacts, names: tuple[str, ...], agents: frozenset[str]) -> tuple[Assessment, ...]:
    """An assessment of each resource; with three copies, of each two nodes that can be recovered now."""
    return tuple(assess(on_link(goal, link), facts, wanted.name, agents)
                 for wanted in goal.resources if wanted.name in names for link in to_recover(goal, facts, wanted))


def meant(
    goal: Goal, facts: ClusterFacts, names: tuple[str, ...], agents: frozenset[str], victim: str | None, token: str | None,
) -> tuple[Goal, tuple[Assessment, ...]]:
    """The goal in which each of these resources has only the two nodes that the operator means, and their assessments. Raises
    RefusedError if it is not clear which two."""
    for wanted in [one for one in goal.resources if one.name in names]:
        links = chosen(goal, facts, wanted, victim, token)
        if len(links) != 1:
            first = " and ".join(to_recover(goal, facts, wanted)[0].nodes)
            seen = f"the two other nodes have different data, and {victim} can get only one's" if links else (
                f"{victim} cannot be the victim now: the choice is between {first}")
            raise RefusedError(Refused("no-discard-without-consent", f"recover {wanted.name}", seen,
                                       f"to see each choice, with its command: {AGAIN.format(wanted.name)}"))
        goal = on_link(goal, links[0])
    return goal, every_choice(goal, facts, names, agents)
