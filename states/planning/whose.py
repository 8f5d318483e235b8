"""Which sides of a pair a row of its table is for."""

from __future__ import annotations

from states.facts import Side
from states.goal import Ledger
from states.machines.pair import Pair, steps_down
from states.machines.quorum import has_majority
from states.machines.resource import silent_sides
from states.records import primary_last
from states.table import On, Row
from states.vocabulary import Role


def sides_of(pair: Pair, row: Row, ledger: Ledger) -> list[tuple[Side, Row]]:
    """Each side that gets the row's step, with the row."""
    if row.on is On.LACKING:
        return [(side, row) for side in silent_sides(pair)]
    if row.on is On.PRIMARIES:
        return [(side, row) for side in pair.primaries]
    if row.on is On.OTHER:
        return [(side, row) for side in pair.sides if side.role is not Role.PRIMARY]
    if row.on is On.OLDER:
        return [(side, row) for side in (steps_down(pair),) if side is not None]
    if row.on is On.MAJORITY:
        return [(side, row) for side in pair.sides if has_majority(side)][:1]
    return [(_chosen(pair, ledger), row)]


def _chosen(pair: Pair, ledger: Ledger) -> Side:
    """The node that forces or promotes first: what was chosen before, else the last Primary, else the first in the configuration."""
    last = () if pair.wanted.to or pair.wanted.prefers_first else primary_last(pair.sides)
    name = dict(ledger.chosen).get(pair.wanted.name, (*last, pair.wanted.nodes[0])[0])
    return next((side for side in pair.sides if side.node == name), pair.sides[0])
