"""The facts of a pair in which both nodes serve."""

from __future__ import annotations

from states.model.address_move import NO_MOVE
from states.model.facts import LayerFact
from states.model.goal import RunLedger
from states.model.state_enums import Layer
from states.planning.plan import build_plan
from tests.ctdb.pair_support import with_ctdb
from tests.support.stack_cluster import ONE, OTHER, facts_of, goal_of

A, B = "10.99.0.50", "10.99.0.51"
TEXT = with_ctdb(f"{A}/24", f"{B}/24")


def seen(config, held=((A,), (B,)), moved=(NO_MOVE, NO_MOVE)):
    facts = facts_of(config)
    for name, has, record in zip((ONE, OTHER), held, moved, strict=True):
        facts = facts.with_node(facts.node(name).with_layer(LayerFact("addresses", Layer.UP, held=has, moved=record)))
    return facts


def planned(config, facts, **wishes):
    plan = build_plan(goal_of(config, hand_over=False, **wishes), facts, RunLedger())
    assert plan.refused is None
    return [(item.step.event, item.node) for item in plan.items], plan.after
