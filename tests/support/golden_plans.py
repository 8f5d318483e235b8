"""The plan of each situation, made once for all tests."""

from functools import cache

from fixtures.situations import Situation
from states.planning.plan import Plan, build_plan


@cache
def planned(situation: Situation) -> Plan:
    return build_plan(situation.goal, situation.facts, situation.ledger)
