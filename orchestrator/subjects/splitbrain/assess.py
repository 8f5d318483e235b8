"""Assesses the resources that `recover-splitbrain` was asked about. Pure."""

from __future__ import annotations

from orchestrator.errors import RefusedError
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Refused
from states.subjects.splitbrain.assessment import SplitBrainAssessment, assess_split_brain
from states.subjects.splitbrain.pair_choice import (
    goal_narrowed_to_node_pair,
    node_pairs_matching_victim,
    node_pairs_to_recover,
)
from states.subjects.splitbrain.rules import AGAIN


def assess_resources(
    goal: Goal, facts: ClusterFacts, names: tuple[str, ...], agents: frozenset[str]
) -> tuple[SplitBrainAssessment, ...]:
    """An assessment of each resource; with three copies, of each two nodes that can be recovered now."""
    return tuple(
        assess_split_brain(goal_narrowed_to_node_pair(goal, link), facts, wanted.name, agents)
        for wanted in goal.resources
        if wanted.name in names
        for link in node_pairs_to_recover(goal, facts, wanted)
    )


def assess_chosen_pair(
    goal: Goal,
    facts: ClusterFacts,
    names: tuple[str, ...],
    agents: frozenset[str],
    victim: str | None,
    token: str | None,
) -> tuple[Goal, tuple[SplitBrainAssessment, ...]]:
    """The goal in which each of these resources has only the two nodes that the operator means, and their assessments.
    Raises RefusedError if it is not clear which two."""
    for wanted in [one for one in goal.resources if one.name in names]:
        links = node_pairs_matching_victim(goal, facts, wanted, victim, token)
        if len(links) != 1:
            first = " and ".join(node_pairs_to_recover(goal, facts, wanted)[0].nodes)
            seen = (
                f"the two other nodes have different data, and {victim} can get only one's"
                if links
                else (f"{victim} cannot be the victim now: the choice is between {first}")
            )
            raise RefusedError(
                Refused(
                    "no-discard-without-consent",
                    f"recover {wanted.name}",
                    seen,
                    f"to see each choice, with its command: {AGAIN.format(wanted.name)}",
                )
            )
        goal = goal_narrowed_to_node_pair(goal, links[0])
    return goal, assess_resources(goal, facts, names, agents)
