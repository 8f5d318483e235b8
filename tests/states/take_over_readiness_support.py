"""The set-up that `test_take_over_readiness.py` shares with other tests."""

from __future__ import annotations

from states.model.state_enums import Layer, Role
from tests.support.stack_cluster import (
    FENCE,
    ONE,
    OTHER,
    SERVICE,
    facts_of,
    with_layer,
    with_side,
)

FENCED_SERVICE = SERVICE + FENCE.format(name=ONE, port=6231) + FENCE.format(name=OTHER, port=6232)


def service_on_one(config):
    """The first node serves, and the other one has the same data."""
    facts = with_side(with_side(facts_of(config), OTHER, role=Role.SECONDARY), ONE, peer_role=Role.SECONDARY)
    for placed in config.build_layer_stack().layers:
        if placed.spec.single and placed.spec.stop:
            facts = with_layer(facts, placed.name, Layer.DOWN, nodes=(OTHER,))
    return facts
