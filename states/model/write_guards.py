"""Where a kernel runs without the quorum or fencing that is wished, so that it could write while it is cut off."""

from __future__ import annotations

from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import WantedResource
from states.model.resource_on_node import ResourceOnNode
from states.model.running_config import WRITE_GUARD_SETTINGS

GUARD_OFF_VALUES = {"quorum": "off", "fencing": "dont-care"}
"""The values with which a guard does nothing."""


def describe_quorum_fencing_drift(side: ResourceOnNode, wanted: WantedResource) -> str:
    """How the kernel differs from the quorum and fencing that are wished, in words; "" if it does not, or was not
    seen."""
    if side.in_force is None:
        return ""
    runs = dict(side.in_force.guards)
    found = {
        one.name: str(one)
        for one in side.in_force.differences
        if one.name in WRITE_GUARD_SETTINGS and one.wished != GUARD_OFF_VALUES.get(one.name)
    }
    wished = {
        "fencing": wanted.fencing if wanted.fencing != GUARD_OFF_VALUES["fencing"] else "",
        "on-no-quorum": wanted.on_no_quorum,
    }
    if wanted.on_no_quorum and runs.get("quorum") == GUARD_OFF_VALUES["quorum"]:
        wished = {**wished, "quorum": "majority", "on-no-quorum": ""}
        found.pop("on-no-quorum", None)
    for name, value in wished.items():
        if value and runs.get(name, value) != value:
            found.setdefault(name, f"{name} {runs[name]} in place of {value}")
    return ", ".join(found[name] for name in WRITE_GUARD_SETTINGS if name in found)


def recorded_quorum_fencing_drift(node: NodeFacts, resource: str, about: str) -> str:
    """The guards that another node was last seen without, as this node has it on record."""
    notes = node.records.unguarded if node.records is not None else ()
    return next((words for name, other, words in notes if (name, other) == (resource, about)), "")


def nodes_lacking_quorum_or_fencing(facts: ClusterFacts, wanted: WantedResource) -> tuple[tuple[str, str], ...]:
    """Each node that runs without a guard that is wished, with the difference in words. For a node that cannot be seen,
    the records of the other nodes count, until it is known to be off."""
    found = []
    for name in (name for name in wanted.nodes if name not in facts.nodes_fenced):
        node = facts.node(name)
        notes = (recorded_quorum_fencing_drift(facts.node(other), wanted.name, name) for other in wanted.nodes)
        words = (
            describe_quorum_fencing_drift(node.side(wanted.name), wanted)
            if node.reachable
            else next(filter(None, notes), "")
        )
        found += [(name, words)] if words else []
    return tuple(found)
