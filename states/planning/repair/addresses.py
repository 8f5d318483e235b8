"""Where both nodes serve: when a supervisor takes the addresses from a node that ctdb holds to be healthy.

ctdb asks only smbd, and on the node itself. So it does not notice a firewall, or an NFS server that does not start.
"""

from __future__ import annotations

from collections.abc import Collection

from states.machines.addresses import recorded_move
from states.model.address_move import ADDRESSES_LAYER
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import LayerOnNode, Problem
from states.model.profiles import NO_STACK
from states.model.service_checks import RepairAction, ServiceFault
from states.rules.stack_layers import why_node_cannot_serve

CLOSED_SECONDS = 60.0
"""ctdb has found a lost network or a dead smbd by then. Its own move is better, because it ends with the fault."""


def node_to_empty(
    goal: Goal, facts: ClusterFacts, failing: Collection[ServiceFault], given_up: Collection[Problem]
) -> str:
    """The node that is to lose its addresses; "" if no move is due. No second move follows a first one. `given_up`: the
    alarms of repairs that are not tried again."""
    faults = [one for one in failing if one.route.of_ctdb]
    server = _node_with_closed_address(facts, faults) or _node_that_cannot_start_nfs(facts, given_up)
    if not server or any(one.route.server != server for one in faults) or recorded_move(facts).node:
        return ""
    has_other_trouble = any(
        goal.leaves_layer_alone(ADDRESSES_LAYER, name) or why_node_cannot_serve(goal, facts, name)
        for name in (goal.stack or NO_STACK).layer_by_name(ADDRESSES_LAYER).nodes
    )
    return "" if has_other_trouble else server


def _node_with_closed_address(facts: ClusterFacts, faults: Collection[ServiceFault]) -> str:
    """Return the node whose address has been closed for CLOSED_SECONDS, or "". The asking node has to hold an address
    that is checked, too, because otherwise the fault may be its own."""
    proved = (one.route for one in faults if one.cure is not RepairAction.NONE and one.closed_seconds >= CLOSED_SECONDS)
    return next((one.server for one in proved if facts.node(one.asker).layer(ADDRESSES_LAYER).held), "")


def _node_that_cannot_start_nfs(facts: ClusterFacts, given_up: Collection[Problem]) -> str:
    without = (node.name for node in facts.nodes if node.layer("exports").without_nfs)
    return next((name for name in without if any(one.subject == LayerOnNode("exports", name) for one in given_up)), "")
