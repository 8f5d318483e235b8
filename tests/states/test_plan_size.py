"""`plan` for clusters of any size: it ends, and its rounds do not grow with the number of resources."""

from __future__ import annotations

import pytest
from attrs import evolve

import states.planning.decide
import states.planning.plan
from states.model.facts import ClusterFacts, LayerFact
from states.model.goal import Decision, Goal, RunLedger
from states.model.state_enums import Direction, Layer
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.plan import build_plan
from tests.states.plan_size_support import cluster


@pytest.mark.parametrize("way", Direction)
@pytest.mark.parametrize("like", ["blank", "down", "attached", "healthy"])
@pytest.mark.parametrize("served", [False, True])
def test_a_large_cluster_takes_no_more_rounds_than_a_small_one(
    monkeypatch: pytest.MonkeyPatch, like: str, served: bool, way: Direction
) -> None:
    rounds = []

    def counted(goal: Goal, facts: ClusterFacts, ledger: RunLedger) -> Decision:
        rounds[-1] += 1
        return decide(goal, facts, ledger)

    monkeypatch.setattr(states.planning.decide, "decide", counted)
    for count in (2, 60):
        goal, facts = cluster(like, count, served=served, way=way)
        rounds.append(0)
        found = build_plan(goal, facts)
        assert found.refused is None
        done = {item.step.key for item in found.items if item.step is not None and item.step.kind is Action.PROMOTE}
        assert len(done) == {"blank": 1, "healthy": 0}.get(like, 2) * count * (way is Direction.UP)
    assert rounds[0] == rounds[1]


def test_tables_that_lead_in_circles_are_said_so(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(states.planning.plan, "facts_after_event", lambda facts, waiting, wanted: facts)
    refused = build_plan(*cluster("blank", 2, served=False)).refused
    assert refused is not None
    assert refused.rule == "no-row"
    assert "peer_found_blank of r0 comes again and again" in refused.evidence


def test_a_side_and_a_layer_are_found_wherever_a_node_has_them() -> None:
    """Where a name was found last is only where it is looked for first."""
    _, facts = cluster("healthy", 3, served=False)
    one = facts.nodes[0]
    turned = evolve(one, sides=one.sides[::-1], layers=one.layers[::-1])
    for node in (one, turned, one, evolve(one, sides=one.sides[1:], layers=one.layers[1:])):
        assert {name: node.side(name) for name, _ in node.sides} == dict(node.sides)
        assert [node.layer(fact.name) for fact in node.layers] == list(node.layers)
        changed = node.with_layer(LayerFact("boot", Layer.FAILED)).with_side("r2", node.side("r2").changed(size=7))
        assert (changed.layer("boot").state, changed.side("r2").volume.size) == (Layer.FAILED, 7)
        assert (len(changed.layers), len(changed.sides)) == (len(node.layers), len(node.sides))
    assert not one.has_resource("r3")
    assert one.side("r3").configured is None
    assert one.layer("none").state is Layer.UNKNOWN
