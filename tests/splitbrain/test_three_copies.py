"""A split brain of three copies as DRBD 9.2.18 showed it: the first node wrote alone, the second one as Primary beside
the third."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.rules import step_violation
from orchestrator.drbd.backing_disk import parse_backing_disk_facts
from orchestrator.errors import RefusedError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.steps import step_shell_command
from orchestrator.subjects.splitbrain.assess import assess_chosen_pair, assess_resources
from orchestrator.subjects.splitbrain.victim_saver import build_save_request
from states.model.generation_identifiers import Identifiers
from states.model.goal import RunLedger, Step
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, Direction, DiskState, ReplicationState, Role
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.plan import build_plan
from states.subjects.splitbrain.assessment import build_consent
from states.subjects.splitbrain.pair_choice import goal_narrowed_to_node_pair
from states.subjects.splitbrain.steps import DISCARD, FORGET, RECORD_ARCHIVE, RECORD_CONSENT, SAVE
from tests.states.three_copies_planning_support import ONE, THREE, TWO, seen, unseen, words, written


@pytest.fixture
def config(tmp_path):
    return written(tmp_path)


@pytest.fixture
def facts(config):
    return seen(config, "15-split-brain")


def agreed(config, facts, victim, survivor):
    goal = config.build_goal(Direction.UP)
    link = next(one for one in config.wanted_resource_state("r0").node_pair_links if {*one.nodes} == {victim, survivor})
    return evolve(
        goal, consents=(build_consent(goal_narrowed_to_node_pair(goal, link), facts, "r0", victim, "a test"),)
    )


def test_a_primary_stands_for_the_node_that_gets_its_writes(config, facts):
    goal = config.build_goal(Direction.UP)
    (found,) = assess_resources(goal, facts, ("r0",), frozenset())
    assert [(choice.victim, choice.refusal) for choice in found.choices] == [(ONE, None), (TWO, None)]
    assert (found.third, found.twin) == (THREE, TWO)
    with pytest.raises(RefusedError, match=f"between {ONE} and {TWO}"):
        assess_chosen_pair(goal, facts, ("r0",), frozenset(), THREE, None)


@pytest.mark.parametrize(("victim", "survivor"), [(ONE, THREE), (THREE, ONE)])
def test_nothing_is_agreed_behind_the_back_of_a_primary(config, facts, victim, survivor):
    assert words(decide(agreed(config, facts, victim, survivor), facts, RunLedger())) == "primary-first"


@pytest.mark.parametrize("off", [False, True])
@pytest.mark.parametrize(("victim", "survivor"), [(ONE, TWO), (TWO, ONE)])
def test_only_the_victim_is_saved_and_discarded(config, facts, victim, survivor, off):
    facts = unseen(facts, THREE) if off else facts
    goal = agreed(config, facts, victim, survivor)
    steps = [item.step for item in build_plan(goal, facts).items if item.step]
    steps = steps[: [step.kind for step in steps].index(FORGET)]
    assert THREE not in {name for step in steps for name in (step.node, step.peer)}
    assert {step.kind for step in steps if step.node == survivor} <= {
        RECORD_CONSENT,
        RECORD_ARCHIVE,
        Action.CONNECT,
    }
    save, discard = (step for step in steps if step.kind in (SAVE, DISCARD))
    assert (save.kind, save.node, discard.node) == (SAVE, victim, victim)
    assert f"with_peers :{survivor} discard " in step_shell_command(discard, StepContext(config, facts, ""), "op")
    request = build_save_request(config, facts, goal.consents[0])
    assert request.third
    assert request.survivor_identifiers == str(facts.node(survivor).side("r0").towards((victim,)).identifiers)


def test_a_consent_is_not_for_another_link(config, facts):
    step = Step(DISCARD, ONE, "r0", peer=THREE)
    assert (
        step_violation(facts, step, config.wanted_resource_state("r0"), agreed(config, facts, ONE, TWO)).rule
        == "no-discard-without-consent"
    )


def gi(current, bitmap, history):
    return f"{current:016X}:{bitmap:016X}:{history:016X}:{0:016X}:1:1:0:0:0:0:0:0:0:0:0:1"


def test_a_disk_that_is_down_has_identifiers_for_each_peer():
    side = ResourceOnNode(TWO).changed(
        **parse_backing_disk_facts(f"gi {gi(32, 0, 0)}\nfor {ONE} {gi(32, 16, 0)}\nfor {THREE} {gi(32, 0, 0)}\n")
    )
    assert [side.towards((peer,)).identifiers.bitmap for peer in (ONE, THREE)] == [16, 0]


def apart(facts, node, peer, connection, *numbers):
    """The node's connection to this peer is not up, and has these identifiers."""
    side = facts.node(node).side("r0")
    cut = {
        "connection": connection,
        "replication": ReplicationState.OFF,
        "peer_role": Role.UNKNOWN,
        "peer_disk": DiskState.UNKNOWN,
        "identifiers": Identifiers.parse(gi(*numbers)),
        "out_of_sync": 4 if numbers[1] else 0,
    }
    return facts.with_node(facts.node(node).with_side("r0", side.changed_towards(peer, **cut)))


def test_a_node_with_the_data_of_the_victim_meets_the_victim_first(config):
    facts = seen(config, "01-healthy")
    kept, lost, common = facts.node(ONE).side("r0").identifiers.current, 32, 16
    for node, peer, *numbers in (
        (ONE, THREE, kept, common, lost),
        (TWO, THREE, kept, lost, common),
        (THREE, ONE, lost, common, 0),
        (THREE, TWO, lost, 0, 0),
    ):
        facts = apart(facts, node, peer, ConnectionState.STAND_ALONE, *numbers)
    assert words(decide(config.build_goal(Direction.UP), facts, RunLedger())) == [
        "connect:nas03 nas02",
        "connect:nas02 nas03",
    ]


@pytest.mark.parametrize(("bitmap", "then"), [(16, "peer_found"), (0, ["promote nas01"])])
def test_the_target_of_a_coming_resync_is_not_promoted(config, bitmap, then):
    facts = seen(config, "01-healthy")
    for node in facts.nodes:
        calm = evolve(node.side("r0").identifiers, flags=Identifiers.parse(gi(32, 0, 0)).flags)
        side = node.side("r0").changed(role=Role.SECONDARY)
        for one in side.connections:
            side = side.changed_towards(one.peer, peer_role=Role.SECONDARY, identifiers=calm)
        facts = facts.with_node(node.with_side("r0", side))
    facts = apart(facts, ONE, THREE, ConnectionState.CONNECTING, calm.current, 0, 16)
    facts = apart(facts, THREE, ONE, ConnectionState.CONNECTING, calm.current, bitmap, 0)
    assert words(decide(config.build_goal(Direction.UP), facts, RunLedger())) == then
