"""The machine of `orchestrate move` where both nodes serve: the states of one node, and its steps.

The emptied node stays healthy in ctdb, which is only told not to spread the addresses. So it takes them without anybody's
help if its partner fails, and `take_over` empties it again when the partner is back.
"""

from __future__ import annotations

from enum import Enum

from states.model.address_move import ADDRESSES_LAYER, NO_MOVE, AddressMove
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import ALL, NONE, Purpose, StepKind
from states.model.step_effects import PlannedStep


def _after_record(planned: PlannedStep) -> ClusterFacts:
    fact = evolve(planned.node.layer(ADDRESSES_LAYER), moved=planned.step.arguments(AddressMove), failback_waits=False)
    return planned.facts.with_node(planned.node.with_layer(fact))


def _after_taking(planned: PlannedStep) -> ClusterFacts:
    facts, taken = planned.facts, planned.step.arguments(AddressMove).addresses
    for node in (one for one in facts.nodes if ADDRESSES_LAYER in one.layers.index_by_name):
        fact = node.layer(ADDRESSES_LAYER)
        held = (*(one for one in fact.held if one not in taken), *(taken if node is planned.node else ()))
        facts = facts.with_node(node.with_layer(evolve(fact, held=held)))
    return facts


RECORD_MOVE = StepKind(
    "record-move",
    60,
    NONE,
    ALL,
    takes=AddressMove,
    effect=_after_record,
    history_words=("recorded on {node} where the addresses belong", "record on {node} where the addresses belong"),
    only_records=True,
    plain_name="record where the addresses belong",
)
TAKE_ADDRESSES = StepKind(
    "take-addresses",
    120,
    NONE,
    ALL,
    takes=AddressMove,
    effect=_after_taking,
    history_words=("moved addresses to {node}", "move addresses to {node}"),
    stage="Moving addresses to {node}",
    plain_name="take the addresses",
    purpose=Purpose.PLACE_ADDRESSES,
)


class AddressState(Enum):
    """The first thing in which a node differs from the owner's choice."""

    UNRECORDED = "Unrecorded"
    PARTNER_HOLDS = "PartnerHolds"  # the emptied node has addresses
    OWED = "Owed"  # it is to get back addresses that it has given up
    OLD_RECORD = "OldRecord"
    AS_WISHED = "AsWished"


P, US, EACH = AddressState, TransitionTrigger.US, OnNodes.EACH

# fmt: off
TABLE = (
    Row("record_move", P.UNRECORDED,    P.PARTNER_HOLDS, US, RECORD_MOVE,    EACH, because="{node} is to stay without addresses"),
    Row("take_over",   P.PARTNER_HOLDS, P.AS_WISHED,     US, TAKE_ADDRESSES, EACH, because="a move has emptied {node}"),
    Row("take_back",   P.OWED,          P.OLD_RECORD,    US, TAKE_ADDRESSES, EACH, because="it had them before the move"),
    Row("forget_move", P.OLD_RECORD,    P.AS_WISHED,     US, RECORD_MOVE,    EACH, because="both nodes are to have addresses again"),
)
# fmt: on


def recorded_move(facts: ClusterFacts) -> AddressMove:
    """Return the move of addresses that is in force. The emptied node's own record counts, and its partner's copy only
    while that node cannot be seen. So a node that was replaced gets addresses, also under a new name."""
    records = {node.name: node.layer(ADDRESSES_LAYER).moved for node in facts.nodes if node.reachable}
    names = {node.name for node in facts.nodes}
    found = {one for one in records.values() if one.node in names and records.get(one.node, one) == one}
    return found.pop() if len(found) == 1 else NO_MOVE


def unreached_node(facts: ClusterFacts) -> str:
    """The node that a supervisor has emptied, until the owner gives its addresses back; "" if there is none."""
    move = recorded_move(facts)
    return move.node if move.unreached else ""


def node_awaiting_failback(facts: ClusterFacts) -> str:
    """The node that has come back, and gets no address while a client would lose an open file; "" if there is none."""
    return next(
        (node.name for node in facts.nodes if node.reachable and node.layer(ADDRESSES_LAYER).failback_waits), ""
    )


def returning_node(facts: ClusterFacts) -> str:
    """The node that would get addresses by `move --back`; "" if there is none."""
    return recorded_move(facts).node or node_awaiting_failback(facts)


def address_holders(facts: ClusterFacts) -> dict[str, str]:
    """Each address that was seen on a node, with that node. If it has moved between two looks, the later one counts."""
    nodes = sorted(facts.nodes, key=lambda node: node.seen_at)
    return {address: node.name for node in nodes for address in node.layer(ADDRESSES_LAYER).held}


def placement(
    facts: ClusterFacts, name: str, wished: AddressMove, *, at_once: bool = False
) -> tuple[AddressState, AddressMove]:
    """The state of a node, and what its next step is about. `at_once`: the owner does not wait for open files."""
    recorded, holders = facts.node(name).layer(ADDRESSES_LAYER).moved, address_holders(facts)
    if wished.node and recorded != wished:
        return P.UNRECORDED, wished
    if wished.node:
        left = tuple(address for address, holder in holders.items() if holder == wished.node != name)
        return P.PARTNER_HOLDS if left else P.AS_WISHED, AddressMove(wished.node, left)
    owed = tuple(address for address in recorded.addresses if holders.get(address, name) != name)
    if recorded.node == name and owed:
        return P.OWED, AddressMove(holders[owed[0]], owed)
    ends_wait = at_once and facts.node(name).layer(ADDRESSES_LAYER).failback_waits
    return P.OLD_RECORD if recorded.node or ends_wait else P.AS_WISHED, NO_MOVE
