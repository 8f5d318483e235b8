"""What `orchestrate update` says when a run has ended, or will end, before the node is started again."""

import json
from unittest import mock

import pytest
from click.testing import CliRunner

from orchestrator.cli import update as command
from states.abilities.updates.plan import NodeUpdates
from states.model.state_enums import Layer
from tests.support.stack_cluster import CTDB, ONE, OTHER, facts_of, loaded, with_layer


@pytest.mark.parametrize("stopped", [(), (OTHER,)])
def test_a_node_that_was_left_stopped_is_named_although_no_update_is_left(tmp_path, monkeypatch, stopped):
    config = loaded(tmp_path, CTDB)
    facts = facts_of(config)
    for layer in config.build_layer_stack().layers[-2:]:
        facts = with_layer(facts, layer.name, Layer.DOWN, nodes=stopped)
    monkeypatch.setattr(command, "read_config", lambda _: config)
    monkeypatch.setattr(command, "connect_and_look_at_nodes", mock.AsyncMock(return_value=facts))
    found = [NodeUpdates(ONE), NodeUpdates(OTHER)]
    monkeypatch.setattr(command, "_look_on_all_nodes", mock.AsyncMock(return_value=found))
    ran = CliRunner().invoke(command.update, ["--json"], obj={}, standalone_mode=False, catch_exceptions=False)
    assert (ran.return_value, json.loads(ran.stdout)["rebooted"]) == (0, [])
    assert [OTHER in ran.stderr, "orchestrate up" in ran.stderr, bool(ran.stderr)] == [bool(stopped)] * 3


def test_ctrl_c_says_that_apt_goes_on(monkeypatch):
    monkeypatch.setattr(command, "stop_node", lambda *_: (None, None, 0))
    screen, install = mock.Mock(), mock.Mock(side_effect=KeyboardInterrupt)
    with pytest.raises(KeyboardInterrupt):
        command._update_node(None, ONE, install, (None, None, 0), None, screen, is_last=False)
    assert f"do not switch {ONE} off" in screen.show_message.call_args[0][0]


@pytest.mark.parametrize("typed_on", [ONE, OTHER])
def test_it_says_so_before_it_reboots_the_node_on_which_it_runs(monkeypatch, typed_on):
    monkeypatch.setattr("socket.gethostname", lambda: typed_on)
    monkeypatch.setattr(command, "reboot_node", mock.Mock())
    screen = mock.Mock()
    command._install_and_reboot(None, NodeUpdates(ONE, reboot_due=True), screen, [], reboot=False, quiet=False)
    assert ("ends with the reboot" in str(screen.show_message.call_args)) == (typed_on == ONE)
