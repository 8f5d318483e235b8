"""Where both nodes serve: when a supervisor takes the addresses from a node that ctdb holds to be healthy.

ctdb asks smbd on the node itself, so it does not notice a firewall, or an smbd that does not listen on the address.
"""

from __future__ import annotations

from collections.abc import Collection

from states.machines.addresses import recorded_move
from states.model.address_move import ADDRESSES_LAYER
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.service_checks import RepairAction, ServiceFault
from states.rules.stack_layers import why_node_cannot_serve

CLOSED_SECONDS = 60.0
"""ctdb has found a lost network or a dead smbd by then. Its own move is better, because it ends with the fault."""


def node_to_empty(goal: Goal, facts: ClusterFacts, failing: Collection[ServiceFault]) -> str:
    """The node whose address has stopped taking connections; "" if no move is due. The other node has to have an
    address that passes its checks, because otherwise the fault may be its own. No second move follows a first one."""
    faults = [one for one in failing if one.route.of_ctdb]
    proved = [one.route for one in faults if one.cure is not RepairAction.NONE and one.closed_seconds >= CLOSED_SECONDS]
    if not proved or len({one.route.server for one in faults}) > 1 or recorded_move(facts).node:
        return ""
    server, asker = proved[0].server, proved[0].asker
    has_other_trouble = any(
        goal.leaves_layer_alone(ADDRESSES_LAYER, name) or why_node_cannot_serve(goal, facts, name)
        for name in (server, asker)
    )
    return server if facts.node(asker).layer(ADDRESSES_LAYER).held and not has_other_trouble else ""
