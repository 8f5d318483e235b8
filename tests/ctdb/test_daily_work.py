"""`move`, `drill` and the forecast where both nodes serve, while something else is amiss."""

from __future__ import annotations

import pytest
from attrs import evolve

from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.errors import RefusedError
from orchestrator.render.addresses import addresses_to_json
from orchestrator.subjects.drill.command import _refuse_if_changed
from states.health.take_over_readiness import take_over_readiness
from states.model.address_move import NO_MOVE, AddressMove
from states.model.goal import RefusalKind, Refused, RunLedger
from states.model.installation import Installation, Rehearsal
from states.model.state_enums import ConnectionState, Layer
from states.planning.decide import decide
from states.planning.plan import build_plan
from states.rules.supervisor_limits import TAKEN_DOWN
from states.subjects.drill.plan import DrillPlan, plan_drill
from tests.ctdb.facts_support import TEXT, A, B, seen
from tests.support.stack_cluster import ONE, OTHER, away, goal_of, loaded, off, with_layer, with_side

MOVED = AddressMove(ONE, (A,))


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, TEXT)


def changed(facts, name, **fields):
    return facts.with_node(evolve(facts.node(name), **fields))


def with_addresses(facts, name, **fields):
    node = facts.node(name)
    return facts.with_node(node.with_layer(evolve(node.layer("addresses"), **fields)))


def forecaster(config, facts):
    return evolve(build_forecaster(config, facts), goal=goal_of(config, hand_over=False))


def refusal(config, facts, emptied):
    answer = decide(goal_of(config, empties=emptied), facts, RunLedger())
    assert isinstance(answer, Refused), answer
    return answer


@pytest.mark.parametrize("node", [ONE, OTHER])
@pytest.mark.parametrize(("mark", "command"), [("new memory", "maintenance off {}"), (TAKEN_DOWN, "up")])
def test_a_drill_crashes_nothing_while_a_node_is_in_maintenance(config, node, mark, command):
    answer = plan_drill(forecaster(config, changed(seen(config), node, maintenance=mark)), "", "elsewhere")
    assert isinstance(answer, Refused), answer
    assert str(answer.advice).endswith(f"orchestrate {command.format(node)}")


def test_a_drill_that_is_to_begin_again_keeps_its_node():
    agreed = DrillPlan(OTHER, ONE, "boot", (), 16.0)
    with pytest.raises(RefusedError, match=f"orchestrate drill --node {OTHER}"):
        _refuse_if_changed(agreed, evolve(agreed, boot_id="later"), "", OTHER)


@pytest.mark.parametrize("wishes", [{}, {"unasked": True}, {"empties": ""}], ids=["up", "supervisor", "move --back"])
def test_a_move_ends_when_its_node_has_left_cluster_toml(config, wishes):
    facts = seen(config, ((), (A, B)), (NO_MOVE, AddressMove("former-name", (A,))))
    plan = build_plan(goal_of(config, hand_over=False, **wishes), facts)
    assert [(item.step.event, item.node) for item in plan.items] == [("forget_move", OTHER)]
    assert addresses_to_json(config, facts)["moved_from"] is None


def test_move_back_does_not_succeed_if_no_node_answers(config):
    facts = away(away(seen(config, ((), (A, B)), (MOVED, MOVED))), ONE)
    assert refusal(config, facts, "").kind is RefusalKind.UNREACHABLE


def test_a_move_does_not_succeed_if_the_addresses_of_its_node_were_not_seen(config):
    facts = with_layer(seen(config), "addresses", Layer.UNKNOWN, nodes=(ONE,))
    assert ONE in refusal(config, facts, ONE).evidence


@pytest.mark.parametrize("lose", [away, off])
@pytest.mark.parametrize("emptied", ["", ONE, OTHER])
def test_a_move_asks_for_the_lost_node_because_going_on_without_it_would_not_help(config, lose, emptied):
    facts = with_side(
        lose(seen(config, ((), (A, B)), (MOVED, MOVED)), ONE), OTHER, connection=ConnectionState.CONNECTING
    )
    advice = str(refusal(config, facts, emptied).advice)
    assert advice.startswith(f"switch {ONE} on")
    assert advice.endswith("orchestrate status")


def test_no_address_moves_to_a_node_that_is_cut_off_and_has_not_given_up_yet(config):
    facts = with_addresses(seen(config), ONE, cut_off=(OTHER,))
    assert refusal(config, facts, ONE).evidence == f"{OTHER} has lost the network of its clients"


@pytest.mark.parametrize("has_given_up", [False, True])
def test_a_node_that_is_cut_off_is_not_promised_to_serve(config, has_given_up):
    facts = with_addresses(seen(config, ((A, B), ())), ONE, cut_off=(OTHER,))
    facts = changed(facts, OTHER, installation=Installation(supervisor_runs=True, rehearsal=Rehearsal(5, True)))
    if has_given_up:
        facts = with_addresses(facts, OTHER, state=Layer.STARTING, cut_off=(OTHER,))
    assert forecaster(config, facts).node_dies(ONE).sentence == (
        f"If {ONE} dies now, nothing is served until you act: {OTHER} has lost the network of its clients."
    )
    assert forecaster(config, facts).node_dies(OTHER).serving == (ONE,)


def test_the_reason_of_a_node_that_is_cut_off_is_a_whole_sentence(config):
    readiness = take_over_readiness(goal_of(config), with_addresses(seen(config), ONE, cut_off=(OTHER,)), None)
    assert readiness.summary == f"{OTHER} cannot take over now, because it has lost the network of its clients."
