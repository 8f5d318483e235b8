"""Finds the worst pair of nodes in a resource with more than two copies. Each two of its nodes are a pair, with a link
of their own."""

from __future__ import annotations

from attrs import evolve

from states.diagnosis import Diagnosis, diagnose
from states.machines.resource import CONFLICTING_DATA_STATES, classify_pair, node_pair_severity_rank, worst_pair
from states.machines.resource_pair import Pair
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger, WantedResource
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair


def pairs_worst_first(facts: ClusterFacts, wanted: WantedResource) -> tuple[Pair, ...]:
    """Every two nodes that have a copy, the worst first. With two copies that is the pair itself."""
    if not wanted.node_pair_links:
        return (worst_pair(facts, wanted, RunLedger()),)
    return tuple(
        sorted(
            (
                worst_pair(facts_narrowed_to_node_pair(facts, link), link, RunLedger())
                for link in wanted.node_pair_links
            ),
            key=node_pair_severity_rank,
        )
    )


def nodes_in_unconfirmed_conflict(facts: ClusterFacts, wanted: WantedResource) -> set[str]:
    """Nodes whose copies seem to conflict, although DRBD has not refused to connect them. A resync changes the
    identifiers as it begins, so a look that spans this moment can show a split brain."""
    return {
        side.node
        for pair in pairs_worst_first(facts, wanted)
        if classify_pair(pair) in CONFLICTING_DATA_STATES and all(side.trying for side in pair.sides)
        for side in pair.sides
    }


def diagnose_worst_node_pair(facts: ClusterFacts, wanted: WantedResource) -> Diagnosis:
    """What is wrong with the worst link."""
    pair = pairs_worst_first(facts, wanted)[0]
    found = diagnose(pair, facts)
    if not wanted.node_pair_links or not found.advice_text:
        return found
    return evolve(found, summary=f"{' and '.join(side.node for side in pair.sides)}: {found.summary}")
