"""What `orchestrate update` says about a node that the owner has stopped."""

import json
from unittest import mock

import pytest
from click.testing import CliRunner

from orchestrator.subjects.updates import command
from states.model.state_enums import Layer
from states.subjects.updates.plan import NodeUpdates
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
    monkeypatch.setattr(command, "_find", mock.AsyncMock(return_value=found))
    ran = CliRunner().invoke(command.update, ["--json"], obj={}, standalone_mode=False, catch_exceptions=False)
    assert (ran.return_value, json.loads(ran.stdout)["rebooted"]) == (0, [])
    assert [OTHER in ran.stderr, "orchestrate up" in ran.stderr, bool(ran.stderr)] == [bool(stopped)] * 3
