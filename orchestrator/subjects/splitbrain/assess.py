"""Assesses the resources that `recover-splitbrain` was asked about, and gives the result as JSON."""

from __future__ import annotations

from typing import Any

from orchestrator.errors import RefusedError
from states.model.facts import ClusterFacts
from states.model.generation_identifiers import Identifiers
from states.model.goal import Goal, Refused
from states.subjects.splitbrain.assessment import SideSummary, SplitBrainAssessment, VictimOption, assess_split_brain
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


def _power_cycle_method(choice: VictimOption) -> str | None:
    """What power-cycles a hung victim first: "by hand" or "fence agent". None if that is not needed, or not
    possible."""
    if choice.needs_manual_power_cycle:
        return "by hand"
    return "fence agent" if choice.hangs and choice.refusal is None else None


def _volumes_as_json(side: SideSummary) -> dict[str, Any]:
    """What is said of each volume, where there are several."""
    volumes = [
        {
            "volume": one.number,
            "disk": one.disk,
            "size_kib": one.size,
            "changed_kib": one.changed,
            "inflated_by_crash": one.inflated,
            "identifiers": one.identifiers,
        }
        for one in side.volumes
    ]
    return {"volumes": volumes} if volumes else {}


def identifiers_from_json(document: dict[str, Any]) -> tuple[tuple[str, Identifiers], ...]:
    """What was shown of both sides, from the assessment as JSON. Raises ValueError if a side was not read."""
    found: list[tuple[str, str]] = []
    for side in document["sides"]:
        node, volumes = side["node"], side.get("volumes", ())
        found += [(f"{node}/{one['volume']}", one["identifiers"]) for one in volumes] or [(node, side["identifiers"])]
    return tuple((name, Identifiers.parse_without_flags(text)) for name, text in found)


def assessment_as_json(found: SplitBrainAssessment) -> dict[str, Any]:
    """An assessment as JSON. Sizes are KiB. None: not known."""
    return {
        "resource": found.resource,
        "split_brain": found.split if found.known else None,
        "why": found.why,
        "token": found.token,
        "shown": found.token_with_amounts,
        "common_ancestor": found.ancestor,
        "left_alone": found.alone,
        "harmless_victim": found.harmless,
        "under_way": {"victim": found.agreed.consent.victim, "archive": found.agreed.saved or None}
        if found.agreed is not None
        else None,
        **({"third": {"node": found.third, "same_data_as": found.twin or None}} if found.third else {}),
        "sides": [
            {
                "node": side.node,
                "role": side.role,
                "disk": side.disk,
                "connection": side.connection,
                "changed_kib": side.changed,
                "inflated_by_crash": side.inflated,
                "serves": side.serves or None,
                "identifiers": side.identifiers,
                **_volumes_as_json(side),
            }
            for side in found.sides
        ],
        "choices": [
            {
                "victim": choice.victim,
                "loses_kib": choice.loses,
                "refused": str(choice.refusal) if choice.refusal else None,
                "hangs": list(choice.hangs),
                "power_cycle": _power_cycle_method(choice),
                "steps": [
                    {"key": item.key, "what": item.what, "node": item.node or None, "needs": list(item.needs)}
                    for item in choice.plan.items
                ],
            }
            for choice in found.choices
        ],
    }
