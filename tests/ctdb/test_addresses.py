"""`addresses` of [samba]: mistakes in them, their place among the layers, and their state."""

from __future__ import annotations

import subprocess
from ipaddress import ip_address

import pytest

from orchestrator.errors import ConfigError
from orchestrator.layers.profiles import expected_stack
from orchestrator.names import client_addresses_by_node, our_addresses
from orchestrator.subjects.ctdb.parse import addresses_state, ctdb_state
from orchestrator.subjects.installation.hand_over import hand_over_files
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.goal import RunLedger
from states.model.state_enums import Layer
from states.model.step_kinds import Action
from states.planning.decide import decide
from tests.ctdb.pair_support import with_ctdb
from tests.support.stack_cluster import FENCED, ONE, OTHER, facts_of, goal_of, loaded, with_layer

ADDRESS = "10.99.0.50/24"
MOVING = with_ctdb(ADDRESS)
UNUSABLE = ("10.99.0.50", "files/24", "10.99.0.11/24", "10.99.0.0/24", "127.0.0.2/8", "fe80::1%eth0/64", "")


@pytest.mark.parametrize(
    ("text", "key"),
    [
        *((with_ctdb(one), "addresses") for one in UNUSABLE),
        (with_ctdb("2001:db8::50/64", "2001:DB8:0::50/48"), "addresses"),
        (MOVING.replace('"ctdb"', '"plain"'), "addresses"),
        (with_ctdb(ADDRESS, name=""), "name"),
        (f'{MOVING}serve_on = ["{ONE}"]', "serve_on"),
        (f'{MOVING}interface = "a b"', "interface"),
    ],
    ids=lambda text: text[-24:],
)
def test_a_mistake_is_named_by_its_key(tmp_path, text, key):
    with pytest.raises(ConfigError, match=rf"samba\.{key}"):
        loaded(tmp_path, text)


def test_the_name_leads_to_the_moving_addresses_and_loses_the_nodes_own(tmp_path):
    config = loaded(tmp_path, MOVING)
    assert client_addresses_by_node(config) == {node: {ip_address("10.99.0.50")} for node in (ONE, OTHER)}
    assert set(map(str, our_addresses(config))) == {"10.99.0.50", "10.99.0.11", "10.99.0.12"}


def test_a_shutdown_moves_the_addresses_first(tmp_path):
    config = loaded(tmp_path, MOVING)
    calls = hand_over_files(config, ONE)[0].content.decode().partition("stop_layers() {")[2].split()
    assert config.hands_over
    assert calls.index("stop_addresses") < calls.index("stop_samba") < calls.index("stop_ctdb")


@pytest.mark.parametrize("text", [FENCED, MOVING], ids=["plain", "ctdb"])
def test_a_failed_smbd_is_started_anew_unasked(tmp_path, text):
    config = loaded(tmp_path, text)
    facts = with_layer(facts_of(config), "samba", Layer.FAILED, nodes=(OTHER,))
    steps = decide(goal_of(config, unasked=True), facts, RunLedger()).steps
    assert [(one.kind, one.layer, one.node) for one in steps] == [(Action.START_LAYER, "samba", OTHER)]


@pytest.mark.parametrize(
    ("flags", "runstate", "held", "states"),
    [
        ("OK", "", False, (Layer.UP, Layer.UP)),
        ("UNHEALTHY", "FIRST_RECOVERY", False, (Layer.STARTING, Layer.STARTING)),
        ("UNHEALTHY", "RUNNING", False, (Layer.UP, Layer.STARTING)),
        ("DISABLED", "RUNNING", False, (Layer.UP, Layer.DOWN)),
        ("DISABLED", "RUNNING", True, (Layer.UP, Layer.FAILED)),
        ("BANNED|INACTIVE", "RUNNING", False, (Layer.STARTING, Layer.STARTING)),
    ],
)
def test_flags_that_only_keep_addresses_away_do_not_keep_smbd_from_starting(tmp_path, flags, runstate, held, states):
    expected = expected_stack(loaded(tmp_path, MOVING), ONE)
    said = OutputSections(
        {
            "services": "running ctdb\nrunning smbd",
            "ctdb": f"pnn:0 10.99.0.11       {flags} (THIS NODE)",
            "ctdb-runstate": runstate,
            "addresses-listed": f"{ADDRESS} vec0",
            "addresses-held": f"{ADDRESS} vec0" if held else "",
        }
    )
    assert (ctdb_state(said, expected)[0], addresses_state(said, expected)[0]) == states


def test_a_card_that_was_renamed_cannot_take_addresses(tmp_path):
    script = f"{read_scripts('subjects/ctdb/look.sh')}\nlost_interfaces"
    listed = f"# a comment/with a slash\n10.0.0.9/24 lo\n{ADDRESS} gone0\n"
    lost = subprocess.check_output(["bash", "-c", script], input=listed, text=True)
    said = {
        "services": "running ctdb\nrunning smbd",
        "ctdb": "pnn:0 10.99.0.11       OK (THIS NODE)",
        "addresses-held": "",
    }
    said |= {"addresses-listed": f"{ADDRESS} gone0", "addresses-lost-interfaces": lost}
    state, why = addresses_state(OutputSections(said), expected_stack(loaded(tmp_path, MOVING), ONE))
    assert (lost, state, "network card gone0" in why) == ("gone0\n", Layer.DOWN, True)
