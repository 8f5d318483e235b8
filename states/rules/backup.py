"""Rules that say when a snapshot of one node's disk has everything that was written."""

from __future__ import annotations

from states.machines.resource import classify_pair, worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import Refused, RunLedger, WantedResource
from states.model.remedy import STATUS, Advice
from states.model.state_enums import DiskState, Resource, Role


def primary_nodes(facts: ClusterFacts, wanted: WantedResource) -> list[str]:
    """The nodes on which the resource is Primary."""
    return [node for node in wanted.nodes if facts.node(node).side(wanted.name).role is Role.PRIMARY]


def node_for_backup(facts: ClusterFacts, wanted: WantedResource) -> str:
    """Choose the node for a backup: a standby if its copy will do, else the last Primary whose copy will. If no copy
    will do, choose the last standby, or the last Primary if there is no standby."""
    primaries = primary_nodes(facts, wanted)
    nodes = sorted(wanted.nodes, key=lambda node: (node in primaries, -wanted.nodes.index(node)))
    return next((node for node in nodes if refuse_backup(facts, wanted, node) is None), nodes[0])


def _writes_alone(facts: ClusterFacts, wanted: WantedResource, node: str) -> bool:
    side = facts.node(node).side(wanted.name)
    is_alone = primary_nodes(facts, wanted) == [node] and side.peer_role is not Role.PRIMARY
    return is_alone and side.disk is DiskState.UP_TO_DATE and not side.suspended


def refuse_backup(facts: ClusterFacts, wanted: WantedResource, node: str) -> Refused | None:
    """Why no snapshot may be taken on this node now; None if one may."""
    if _writes_alone(facts, wanted, node):
        return None
    pair = worst_pair(facts, wanted, RunLedger())
    protocols = {dict(side.running).get("protocol", "unknown") for side in pair.sides}
    advice: str | Advice = Advice("to see what is wrong", STATUS)
    if not pair.is_connected_and_in_sync or any(side.suspended for side in pair.sides):
        seen = ", ".join(f"{side.node} {side.disk.value}, {side.connection.value}" for side in pair.sides)
        seen = f"the copies are not in sync, or IO is suspended: {seen}"
    elif classify_pair(pair) is Resource.SUSPECT:
        seen = "the two copies are known to differ"
    elif primary_nodes(facts, wanted) and protocols != {"C"}:
        seen = f"with protocol {min(protocols - {'C'})}, a write may not have reached the disk of {node}"
        advice = f'write protocol = "C" in [resource.{wanted.name}], then: orchestrate up'
    else:
        return None
    return Refused("backup-of-a-whole-copy", f"backup {wanted.name} on {node}", seen, advice)


def stayed_in_sync(before: ClusterFacts, after: ClusterFacts, wanted: WantedResource, node: str) -> bool:
    """True if the node has missed no write between two looks. A write that it misses gives the data a new generation
    identifier."""
    if all(_writes_alone(facts, wanted, node) for facts in (before, after)):
        return True
    sides = [[facts.node(name).side(wanted.name) for name in wanted.nodes] for facts in (before, after)]
    same = all((one.shown, one.role) == (other.shown, other.role) for one, other in zip(*sides, strict=True))
    return same and refuse_backup(after, wanted, node) is None
