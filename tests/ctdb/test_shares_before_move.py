"""Clients are not sent to a node on which their share does not open."""

from unittest import mock

import anyio
import pytest

from orchestrator.errors import RefusedError
from orchestrator.subjects.up_down import clients_get_in, move_command
from orchestrator.subjects.up_down.down import why_stop_ends_serving
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.restart import node_stopper
from states.health.unserved import refusing_share_problem
from states.model.address_move import NO_MOVE, AddressMove
from states.model.state_enums import Layer
from tests.ctdb.facts_support import TEXT, B, seen
from tests.support.jobs import invocation_of
from tests.support.stack_cluster import ONE, OTHER, loaded, with_layer


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, TEXT)


def refuse_on(monkeypatch, *nodes):
    found = [refusing_share_problem("files", node, "NT_STATUS_BAD_NETWORK_NAME", "", serves=True) for node in nodes]
    monkeypatch.setattr(clients_get_in, "_try_shares", mock.AsyncMock(return_value=found))


def test_an_update_or_a_restart_leaves_the_node_running_on_which_alone_a_share_opens(config, monkeypatch):
    refuse_on(monkeypatch, OTHER)
    with pytest.raises(RefusedError, match=f"refuses every client on {OTHER}"):
        anyio.run(node_stopper(invocation_of(config)).stop, ONE, seen(config))


@pytest.mark.parametrize(("emptied", "moved"), [(ONE, NO_MOVE), ("", AddressMove(OTHER, (B,)))], ids=["from", "back"])
def test_no_address_moves_to_such_a_share(config, monkeypatch, emptied, moved):
    refuse_on(monkeypatch, OTHER)
    facts = seen(config, moved=(moved, moved))
    monkeypatch.setattr(Invocation, "look", mock.AsyncMock(return_value=facts))
    monkeypatch.setenv("XDG_STATE_HOME", str(config.path.parent))
    with pytest.raises(RefusedError, match=f"refuses every client on {OTHER}"):
        move_command.move_addresses({"log": None}, config, emptied, as_json=False, quiet=True)


@pytest.mark.parametrize(
    ("refusing", "without_samba", "why"),
    [
        ((), (), ""),
        ((ONE,), (), ""),
        ((ONE, OTHER), (), ""),
        ((OTHER,), (ONE,), ""),
        ((), (ONE, OTHER), ""),
        ((OTHER,), (), f"the share files refuses every client on {OTHER}"),
        ((), (OTHER,), f"Samba on {OTHER} is down: as an example"),
    ],
)
def test_down_warns_only_if_clients_are_worse_off_afterwards(config, monkeypatch, refusing, without_samba, why):
    refuse_on(monkeypatch, *refusing)
    facts = with_layer(seen(config), "samba", Layer.DOWN, nodes=without_samba)
    assert anyio.run(why_stop_ends_serving, invocation_of(config), facts, ONE) == why


def test_down_warns_if_the_other_node_gets_no_locks_and_also_if_this_one_gets_none(config, monkeypatch):
    refuse_on(monkeypatch)
    facts = with_layer(seen(config), "dlm", Layer.HUNG, nodes=(OTHER,))
    assert OTHER in anyio.run(why_stop_ends_serving, invocation_of(config), facts, ONE)
    assert ONE in anyio.run(
        why_stop_ends_serving, invocation_of(config), with_layer(facts, "samba", Layer.DOWN, nodes=(ONE,)), OTHER
    )
