"""The plan of each situation, made once for all tests."""

from functools import cache

from fixtures.situations import Situation
from states.machines.all_tables import MACHINES
from states.planning.plan import Plan, build_plan

ARROWS = {
    f"{name}:{row.event}:{row.source.value}": row for name, table in MACHINES.items() for row in table if row.step
}
"""Each row that has a step, by a name of its own."""


@cache
def planned(situation: Situation) -> Plan:
    return build_plan(situation.goal, situation.facts, situation.ledger)
