"""Says in one sentence which nodes hold the newest data, as `summarize_serving` says whether files are served.

What could not be seen is never called a good copy.
"""

from __future__ import annotations

from enum import Enum

from attrs import evolve, frozen

from states.handshake import HandshakeVerdict
from states.health.worst_node_pair import pairs_worst_first
from states.machines.resource import CONFLICTING_DATA_STATES, HEALTHY, classify_pair
from states.machines.resource_pair import NO_RESYNC_STATES, Pair
from states.model.facts import ClusterFacts
from states.model.goal import Goal, WantedResource
from states.model.state_enums import DiskState, MetadataState, Resource
from states.rules.doubted_disk import why_doubted


class CopiesState(Enum):
    """How the copies of the data relate to each other, the worst state first."""

    __hash__ = object.__hash__

    DIFFER = "differ"  # each has changes that the other one does not have
    NONE = "none"  # nobody has a good one
    UNKNOWN = "unknown"  # a side could not be seen, or compared
    ONE = "one"  # one node alone has the newest data
    COPYING = "copying"  # the same, and the other one is catching up
    APART = "apart"  # both have it, and the next change reaches only one
    EQUAL = "equal"  # both have it


@frozen
class DataSafety:
    """The state of the copies of one resource, or of all resources. `newest`: nodes that have the newest data.
    `target`: the node that is being copied to."""

    copies: CopiesState
    summary: str
    newest: tuple[str, ...] = ()
    target: str = ""


def cluster_data_safety(goal: Goal, facts: ClusterFacts) -> DataSafety:
    """Return the data safety of the whole cluster, which is that of its worst resource."""
    found = [(wanted.name, resource_data_safety(facts, wanted)) for wanted in goal.resources]
    name, worst = min(found, key=lambda one: tuple(CopiesState).index(one[1].copies))
    alike = len({one.summary for _, one in found}) == 1
    return worst if alike else evolve(worst, summary=f"{name}: {worst.summary}")


def resource_data_safety(facts: ClusterFacts, wanted: WantedResource) -> DataSafety:
    """Return the data safety of one resource. With more than two copies, the worst pair of nodes decides."""
    links = [(pair, _safety_of_pair(pair, facts)) for pair in pairs_worst_first(facts, wanted)]
    worst = min((found for _, found in links), key=lambda one: tuple(CopiesState).index(one.copies))
    if not wanted.nodes_if_more_than_two or worst.copies is CopiesState.DIFFER:
        return worst
    if worst.copies is CopiesState.EQUAL:
        return DataSafety(
            CopiesState.EQUAL,
            f"All {len(wanted.nodes_if_more_than_two)} copies of the data are the same.",
            wanted.nodes_if_more_than_two,
        )
    newest = tuple(
        name
        for name in wanted.nodes_if_more_than_two
        if all(name in found.newest for pair, found in links if name in {side.node for side in pair.sides})
    )
    if len(newest) < 2:
        return worst
    return evolve(worst, summary=f"Only {' and '.join(newest)} have the newest data.", newest=newest)


def _safety_of_pair(pair: Pair, facts: ClusterFacts) -> DataSafety:
    state = classify_pair(pair)
    names = tuple(side.node for side in pair.sides)
    for side in pair.sides if state not in CONFLICTING_DATA_STATES else ():
        if why := why_doubted(pair, side):
            return DataSafety(CopiesState.UNKNOWN, f"The disk of {side.node} {why}, so its copy is not trusted.")
    if state in HEALTHY:
        return DataSafety(CopiesState.EQUAL, "Both copies of the data are the same.", names)
    if state in CONFLICTING_DATA_STATES or state is Resource.SUSPECT:
        return _safety_when_copies_differ(names)
    if pair.has_unobserved_side:
        return _safety_with_unseen_side(pair, facts)
    if pair.is_connected and state in (Resource.SYNCING, Resource.SYNC_STALLED, Resource.FROZEN):
        return _safety_during_resync(pair, stalled=state is Resource.SYNC_STALLED)
    return _safety_when_not_replicating(pair, names)


def _safety_when_copies_differ(names: tuple[str, ...]) -> DataSafety:
    return DataSafety(CopiesState.DIFFER, f"{' and '.join(names)} have different versions of the data.")


def _safety_during_resync(pair: Pair, *, stalled: bool) -> DataSafety:
    """Judge a connected pair in which one side may be catching up. Right after the nodes connect, the direction is not
    known yet."""
    good = [side.node for side in pair.sides if side.disk is DiskState.UP_TO_DATE]
    if len(good) == 2:
        if all(side.replication in NO_RESYNC_STATES for side in pair.sides):
            return DataSafety(CopiesState.EQUAL, "Both copies of the data are the same.", tuple(good))
        return DataSafety(CopiesState.COPYING, "The copies are being compared.", tuple(good))
    if not good:
        return DataSafety(CopiesState.NONE, "No node has a good copy of the data.")
    target = next(side.node for side in pair.sides if side.node != good[0])
    how = f"The copy to {target} does not advance" if stalled else f"{target} is being copied to"
    return DataSafety(CopiesState.COPYING, f"{how}. Until that ends, only {good[0]} has all data.", (good[0],), target)


def _safety_with_unseen_side(pair: Pair, facts: ClusterFacts) -> DataSafety:
    """Judge a pair with a side that cannot be seen. The other side knows only what it learned when they were last
    connected."""
    seen = next((side for side in pair.sides if side.configured is not None), None)
    if seen is None:
        return DataSafety(CopiesState.UNKNOWN, "Whether the copies are good is not known, because no node can be seen.")
    dark = next(side.node for side in pair.sides if side.node != seen.node)
    if seen.connected and seen.disk is DiskState.UP_TO_DATE is seen.peer_disk and seen.replication in NO_RESYNC_STATES:
        return DataSafety(
            CopiesState.EQUAL, f"Both copies of the data are the same, as far as {seen.node} knows.", (seen.node, dark)
        )
    if dark in facts.nodes_fenced and seen.disk is DiskState.UP_TO_DATE:
        return _safety_with_one_good_copy(seen.node)
    return DataSafety(CopiesState.UNKNOWN, f"Whether {dark} has newer or other data than {seen.node} is not known.")


def _safety_with_one_good_copy(node: str) -> DataSafety:
    return DataSafety(CopiesState.ONE, f"Only {node} has the newest data.", (node,))


def _safety_when_not_replicating(pair: Pair, names: tuple[str, ...]) -> DataSafety:
    """Judge two visible sides that do not replicate, by what DRBD would find if they connected."""
    found = pair.predicted_handshake
    touched = [side.node for side in pair.sides if side.volume.touched and not side.volume.let_go]
    if touched:
        return DataSafety(
            CopiesState.UNKNOWN, f"The disk of {touched[0]} was used without DRBD, so its copy may differ."
        )
    good = [side.node for side in pair.sides if side.disk is DiskState.UP_TO_DATE]
    if pair.is_connected and len(good) == 1:  # the other one has lost its disk
        return _safety_with_one_good_copy(good[0])
    if found.verdict is HandshakeVerdict.IN_SYNC and not any(
        side.disk is DiskState.INCONSISTENT for side in pair.sides
    ):
        return DataSafety(CopiesState.APART, "Both copies of the data are the same, but they are not connected.", names)
    if found.verdict in (HandshakeVerdict.SPLIT_BRAIN, HandshakeVerdict.SPLIT_AUTO, HandshakeVerdict.UNRELATED):
        return _safety_when_copies_differ(names)
    if found.source is not None:
        return _safety_with_one_good_copy(names[found.source])
    if len(good) == 1:
        return _safety_with_one_good_copy(good[0])
    if found.verdict is HandshakeVerdict.BOTH_NEW or all(
        side.volume.metadata is MetadataState.MISSING for side in pair.sides
    ):
        return DataSafety(CopiesState.NONE, "There is no copy of any data yet.")
    if all(side.disk is DiskState.INCONSISTENT for side in pair.sides):
        return DataSafety(CopiesState.NONE, "No node has a good copy of the data.")
    return DataSafety(CopiesState.UNKNOWN, f"Which of {' and '.join(names)} has the newest data is not known.")
