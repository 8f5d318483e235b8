"""Chooses the two nodes that a recovery is about, if a resource has three copies.

A split brain belongs to a link, and a recovery ends it there as it does for a pair. A third node with the victim's data
is then merely behind, and the way up brings it forward. One with changes of its own needs a recovery of its own.
"""

from __future__ import annotations

from states.machines.resource import worst_pair
from states.model.consent import hash_identifiers
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, RunLedger, WantedResource
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair
from states.subjects.splitbrain import table as split_brain_recovery
from states.subjects.splitbrain.assessment import resumable_recovery_record
from states.subjects.splitbrain.rules import refuse_if_third_node_primary


def goal_narrowed_to_node_pair(goal: Goal, link: WantedResource) -> Goal:
    """The goal with a link in the place of its resource. Which node is Primary is decided later, for all three."""
    return evolve(goal, resources=goal.resources.with_item(evolve(link, primaries=0))) if link.is_link else goal


def node_pairs_to_recover(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> tuple[WantedResource, ...]:
    """The link whose recovery has begun; else those that can be recovered now; else the worst one. Of a pair: the pair
    itself."""
    if not wanted.node_pair_links:
        return (wanted,)
    for link in wanted.node_pair_links:
        if (
            resumable_recovery_record(
                goal_narrowed_to_node_pair(goal, link), facts_narrowed_to_node_pair(facts, link), wanted.name
            )
            is not None
        ):
            return (link,)
    return _recoverable_split_node_pairs(facts, wanted) or (worst_pair(facts, wanted, RunLedger()).wanted,)


def node_pairs_matching_victim(
    goal: Goal, facts: ClusterFacts, wanted: WantedResource, victim: str | None, token: str | None
) -> tuple[WantedResource, ...]:
    """The links that an operator can mean by this victim and this token. Several only if their other nodes hold
    different data."""
    links = node_pairs_to_recover(goal, facts, wanted)
    if victim is None or not wanted.node_pair_links:
        return links[:1]
    own = [link for link in links if victim in link.nodes]
    named = [
        link
        for link in own
        if hash_identifiers(wanted.name, split_brain_recovery.identifiers_of_both_sides(facts, link)) == token
    ]
    others = next(link for link in wanted.node_pair_links if victim not in link.nodes)
    alike = split_brain_recovery.is_volume_in_sync(
        worst_pair(facts_narrowed_to_node_pair(facts, others), others, RunLedger())
    )
    return tuple(named or (own[:1] if alike else own))


def _recoverable_split_node_pairs(facts: ClusterFacts, wanted: WantedResource) -> tuple[WantedResource, ...]:
    """A Primary stands for the node that gets its writes."""
    split = tuple(
        link
        for link in wanted.node_pair_links
        if split_brain_recovery.is_any_volume_split(
            (worst_pair(facts_narrowed_to_node_pair(facts, link), link, RunLedger()),)
        )
    )
    return (
        tuple(
            link
            for link in split
            if refuse_if_third_node_primary(facts_narrowed_to_node_pair(facts, link), link) is None
        )
        or split
    )
