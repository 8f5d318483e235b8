"""The table chooses each step of a turn, and each step leads where its row says."""

import pytest
from attrs import evolve

from states.machines import rolling
from states.machines.rolling import Rolling, Turn, next_rolling_row, rolling_state
from states.model.facts import NodeFacts
from states.model.goal import RunState, Step
from states.model.state_enums import Node
from states.planning.step_safety_gate import refuse_if_rule_violated
from tests.support.stack_cluster import CTDB, ONE, facts_of, goal_of, loaded, with_side

TURNS = {
    "update": (Turn((Rolling.OLD_PACKAGES,), True), "stop_node install_updates reboot_node start_node"),
    "conversion": (
        Turn((Rolling.THICK_VOLUME, Rolling.SMALL_POOL)),
        "stop_to_convert make_thin extend_pool start_node",
    ),
    "extension": (Turn((Rolling.SMALL_POOL,), needs_stop=False), "extend_pool start_node"),
    "pool": (Turn((Rolling.FAILED_POOL,)), "stop_to_rebuild rebuild_pool start_node"),
    "reboot": (Turn(needs_reboot=True), "stop_to_reboot reboot_node start_node"),
    "restart": (Turn(), "stop_to_restart start_node"),
}


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, CTDB)


@pytest.mark.parametrize("name", TURNS)
def test_each_step_reaches_the_target_of_its_row(config, name):
    (turn, wanted), facts, taken = TURNS[name], facts_of(config), []
    while row := next_rolling_row(turn, facts.node(ONE)):
        taken.append(row.event)
        turn = turn.after(row.step)
        if row.step in (rolling.STOP_NODE, rolling.START_NODE):
            facts = with_side(facts, ONE, configured=row.step is rolling.START_NODE)
        assert rolling_state(turn, facts.node(ONE)) is row.target, row.event
    assert taken == wanted.split()


def test_the_turns_take_every_row():
    assert {event for _, events in TURNS.values() for event in events.split()} == {row.event for row in rolling.TABLE}


@pytest.mark.parametrize("name", ["update", "conversion", "pool", "reboot"])
def test_a_node_that_was_started_meanwhile_is_stopped_again(config, name):
    turn = evolve(TURNS[name][0], needs_stop=False)
    assert next_rolling_row(turn, facts_of(config).node(ONE)).step is rolling.STOP_NODE


@pytest.mark.parametrize("kind", [rolling.INSTALL_UPDATES, rolling.MAKE_THIN, rolling.REBOOT_NODE])
def test_the_gate_admits_work_only_on_a_node_that_is_seen_stopped(config, kind):
    step, running = Step.from_row(next(row for row in rolling.TABLE if row.step is kind), ONE, "r0"), facts_of(config)

    def refusal(facts):
        goal = goal_of(config)
        refused = refuse_if_rule_violated(RunState(goal, facts), goal.resources[0], step)
        return refused and refused.rule

    unseen = running.with_node(NodeFacts(ONE, Node.UNREACHABLE))
    assert {refusal(one) for one in (running, unseen, with_side(running, ONE, configured=None))} == {"stopped-for-work"}
    assert refusal(with_side(running, ONE, configured=False)) is None
