"""`move` where both nodes serve: its plans, and the real ctdb."""

from __future__ import annotations

from pathlib import Path

import click
import pytest
from attrs import evolve

from fixtures.lab.containers import NAMES
from orchestrator.errors import ConfigError
from orchestrator.render.addresses import address_lines, addresses_to_json
from orchestrator.subjects.up_down.move_command import move
from states.machines.addresses import TABLE, TAKE_ADDRESSES, placement, recorded_move
from states.model.address_move import NO_MOVE, AddressMove
from states.model.goal import GoalReached, RunLedger, Step
from states.model.layer_names import plain_name
from states.model.state_enums import Layer
from states.planning.decide import decide
from states.planning.expected_effects import facts_after_step
from states.rules.stack_layers import find_layer_step_violation
from tests.ctdb.facts_support import TEXT, A, B, planned, seen
from tests.ctdb.pair_support import Pair, until
from tests.support import durable_client
from tests.support.containers import started
from tests.support.stack_cluster import FENCED, ONE, OTHER, SERVICE, away, goal_of, loaded, with_layer

MOVED = AddressMove(ONE, (A,))


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, TEXT)


def test_a_node_is_emptied_after_both_have_the_record_and_gets_back_what_it_had(config):
    steps, facts = planned(config, seen(config), empties=ONE)
    assert steps == [("record_move", ONE), ("record_move", OTHER), ("take_over", OTHER)]
    assert addresses_to_json(config, facts) == {"addresses": {A: OTHER, B: OTHER}, "moved_from": ONE}
    assert list(address_lines(config, facts))[-1].endswith("orchestrate move --back")
    steps, facts = planned(config, facts, empties="")
    assert steps == [("take_back", ONE), ("forget_move", ONE), ("forget_move", OTHER)]
    assert addresses_to_json(config, facts) == {"addresses": {A: ONE, B: OTHER}, "moved_from": None}


def test_an_address_that_no_node_has_is_named(config):
    one_is_lost = seen(config, ((A,), ()))
    assert list(address_lines(config, one_is_lost)) == [f"{ONE} has {A}. No node has {B}."]
    assert list(address_lines(config, seen(config, ((), ())))) == [f"No node has {A} or {B}."]
    assert list(address_lines(config, away(one_is_lost))) == [f"{ONE} has {A}. It is not known which node has {B}."]


def test_emptying_the_other_node_does_not_make_the_addresses_its_own(config):
    _, facts = planned(config, seen(config, ((), (A, B)), (MOVED, MOVED)), empties=OTHER)
    assert recorded_move(facts) == AddressMove(OTHER, (B,))
    assert set(facts.node(ONE).layer("addresses").held) == {A, B}


@pytest.mark.parametrize(("taker", "emptied"), [(ONE, ""), (ONE, OTHER), (OTHER, ONE)])
def test_an_older_look_at_the_other_node_does_not_repeat_the_step(config, taker, emptied):
    record = AddressMove(emptied or ONE, (A,))
    facts = seen(config, ((A,), (A,)), (record, record))
    facts = facts.with_node(evolve(facts.node(taker), seen_at=facts.node(taker).seen_at + 1))
    assert not [event for event, _ in planned(config, facts, empties=emptied)[0] if event.startswith("take")]


def test_a_move_repairs_nothing(config):
    steps, _ = planned(config, with_layer(seen(config), "samba", Layer.DOWN, nodes=(ONE,)), empties=ONE)
    assert {event for event, _ in steps} == {"record_move", "take_over"}


@pytest.mark.parametrize("unasked", [False, True], ids=["up", "supervisor"])
@pytest.mark.parametrize(
    ("held", "moved", "steps"),
    [
        (((), (A, B)), (MOVED, MOVED), []),
        (((A, B), ()), (MOVED, MOVED), [("take_over", OTHER)]),
        (((A, B), ()), (MOVED, NO_MOVE), [("record_move", OTHER), ("take_over", OTHER)]),
        (((), (A, B)), (NO_MOVE, MOVED), [("forget_move", OTHER)]),
    ],
    ids=["at rest", "the partner is back", "the partner was replaced", "the emptied node was replaced"],
)
def test_the_choice_is_kept(config, unasked, held, moved, steps):
    assert planned(config, seen(config, held, moved), unasked=unasked)[0] == steps


def test_a_supervisor_moves_nothing_to_a_node_in_maintenance(config):
    facts = seen(config, ((A, B), ()), (MOVED, MOVED))
    facts = facts.with_node(evolve(facts.node(OTHER), maintenance="new memory"))
    assert planned(config, facts, unasked=True)[0] == []


@pytest.mark.parametrize("layer", ["mount opt", "ctdb", "samba", "addresses"])
def test_nothing_is_changed_if_the_other_node_cannot_serve(config, layer):
    facts = with_layer(seen(config), layer, Layer.FAILED, nodes=(OTHER,))
    refused = decide(goal_of(config, empties=ONE), facts, RunLedger())
    assert (refused.rule, f"{plain_name(layer, OTHER)} has a fault" in refused.evidence) == (
        "addresses-to-a-server",
        True,
    )
    step = Step.from_row(next(row for row in TABLE if row.step is TAKE_ADDRESSES), OTHER, "", "addresses", args=MOVED)
    assert find_layer_step_violation(facts, step, goal_of(config)).rule == "addresses-to-a-server"


@pytest.mark.parametrize(("emptied", "moved"), [(ONE, NO_MOVE), ("", AddressMove(OTHER, (B,)))], ids=["from", "back"])
@pytest.mark.parametrize(("layer", "state"), [("dlm", Layer.HUNG), ("dlm", Layer.FAILED), ("corosync", Layer.DOWN)])
def test_no_address_moves_to_a_node_that_gets_no_locks(config, layer, state, emptied, moved):
    facts = with_layer(seen(config, moved=(moved, moved)), layer, state, nodes=(OTHER,))
    refused = decide(goal_of(config, empties=emptied), facts, RunLedger())
    assert (refused.rule, plain_name(layer, OTHER) in refused.evidence) == ("addresses-to-a-server", True)


@pytest.mark.parametrize(("layer", "node"), [("corosync", OTHER), ("lvmlockd", OTHER), ("dlm", ONE)])
def test_a_fault_that_does_not_hurt_the_moved_clients_prevents_no_move(config, layer, node):
    """A corosync that is Failed only runs with older files."""
    facts = with_layer(seen(config), layer, Layer.FAILED, nodes=(node,))
    assert ("take_over", OTHER) in planned(config, facts, empties=ONE)[0]


def test_nothing_is_changed_while_a_node_is_away(config):
    assert decide(goal_of(config, empties=ONE), away(seen(config)), RunLedger()).rule == "unknown-is-not-down"


@pytest.mark.parametrize(
    ("event", "node", "held", "moved", "wished"),
    [
        ("record_move", OTHER, ((A,), (B,)), NO_MOVE, MOVED),
        ("take_over", OTHER, ((A,), (B,)), MOVED, MOVED),
        ("take_back", ONE, ((), (A, B)), MOVED, NO_MOVE),
        ("forget_move", ONE, ((A,), (B,)), MOVED, NO_MOVE),
    ],
)
def test_a_step_reaches_the_target_of_its_row(config, event, node, held, moved, wished):
    row, facts = next(one for one in TABLE if one.event == event), seen(config, held, (moved, moved))
    state, about = placement(facts, node, wished)
    after = facts_after_step(facts, Step.from_row(row, node, "", "addresses", args=about), None)
    assert (state, placement(after, node, wished)[0]) == (row.source, row.target)


@pytest.mark.parametrize(
    ("text", "words", "said"),
    [
        (TEXT, (), f"orchestrate move --from {ONE}"),
        (TEXT, ("public", "--back"), "both nodes serve"),
        (TEXT, ("--from", ONE, "--back"), "only one of"),
        (TEXT, ("--from", "nas"), "nas"),
        (FENCED, ("--from", ONE), "down --node"),
        (SERVICE, ("--from", ONE), "orchestrate move files"),
        (SERVICE, ("files", "--back"), "--back is for addresses"),
    ],
    ids=lambda one: one[-20:] if isinstance(one, str) else " ".join(one),
)
def test_a_wrong_call_says_what_to_type(tmp_path, text, words, said):
    options = {"config": loaded(tmp_path, text).path}
    with pytest.raises((click.UsageError, ConfigError), match=said):
        move.main(list(words), obj=options, standalone_mode=False)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_an_emptied_node_stays_empty_until_its_partner_fails(tmp_path):
    with started(tmp_path, (*NAMES, "client")) as (first, second, client):
        pair = Pair(tmp_path, first, second)

        def held():
            return [set(pair.layer(node, "addresses").held) for node in pair.nodes]

        def restart(node):
            pair.stop("addresses", "samba", "ctdb", on=node)
            assert {A, B} in held()
            pair.start("ctdb", "samba", "addresses", on=node)

        pair.configure(TEXT)
        pair.start("ctdb", "samba", "addresses")
        until(lambda: all(held()))
        before = held()
        client.write("/root/client.py", Path(durable_client.__file__).read_text())
        client.run(': >/root/said; python3 /root/client.py "$1" public file >/root/said 2>&1 &', *before[0])
        until(lambda: client.read("/root/said"))
        assert pair.reach(empties=first.name) == GoalReached()
        until(lambda: client.read("/root/said") != "open\n")
        assert (held(), client.read("/root/said")) == ([set(), {A, B}], "open\nkept\n")
        restart(first)
        first.run("ctdb ipreallocate", check=True)
        assert held() == [set(), {A, B}]
        restart(second)
        assert isinstance(pair.reach(unasked=True), GoalReached)
        assert held() == [set(), {A, B}]
        assert pair.reach(empties="") == GoalReached()
        assert held() == before
        restart(first)
        until(lambda: all(held()))
        pair.reach(empties=first.name)
        second.power_off()
        until(lambda: set(pair.layer(first, "addresses").held) == {A, B})
