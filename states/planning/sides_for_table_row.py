"""Which sides of a pair a row of its table is for."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from states.machines.resource import standalone_sides
from states.machines.resource_pair import Pair, are_both_sides_new, primary_safe_to_demote
from states.model.copy_age import is_resync_source, last_primary_nodes
from states.model.quorum import has_quorum_without_peer
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Role
from states.model.state_table import OnNodes, Row

SIDES: dict[OnNodes, Callable[[Pair], Iterable[ResourceOnNode | None]]] = {
    OnNodes.ONE: lambda pair: [_side_to_promote_first(pair)],
    OnNodes.LACKING: standalone_sides,
    OnNodes.PRIMARIES: lambda pair: pair.primary_sides,
    OnNodes.OTHER: lambda pair: [side for side in pair.sides if side.role is not Role.PRIMARY],
    OnNodes.OLDER: lambda pair: [primary_safe_to_demote(pair)],
    OnNodes.SOURCE: lambda pair: filter(is_resync_source, pair.sides),
    OnNodes.MAJORITY: lambda pair: [next(filter(has_quorum_without_peer, pair.sides), None)],
}


def target_sides_for_row(pair: Pair, row: Row) -> list[tuple[ResourceOnNode, Row]]:
    """Each side that gets the row's step, with the row."""
    return [(side, row) for side in SIDES[row.on](pair) if side is not None]


def _side_to_promote_first(pair: Pair) -> ResourceOnNode:
    """The node that forces or promotes first: the one with the data of a new pair, else what was chosen before, else
    the last Primary, else the first in the configuration."""
    named = pair.wanted.data_on if pair.wanted.volume is None and are_both_sides_new(pair) else ""
    last = () if pair.wanted.to or pair.wanted.prefers_first else last_primary_nodes(pair.sides)
    name = named or dict(pair.ledger.chosen).get(pair.wanted.name, (*last, pair.wanted.nodes[0])[0])
    return next((side for side in pair.sides if side.node == name), pair.sides[0])
