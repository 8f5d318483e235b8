"""What the page and the history say in the seconds in which one of two serving nodes fails."""

from __future__ import annotations

import pytest
from attrs import evolve

from orchestrator.supervisor.listeners.metrics import MetricsListener, SnapshotBoard
from orchestrator.web.cluster_json import cluster_list_row, cluster_page_sections
from states.history.records import Served
from states.model.facts import LayerFact
from states.model.state_enums import ConnectionState, DiskState, Layer, ReplicationState, Role
from states.watch.cluster_condition import whether_served
from tests.ctdb.facts_support import TEXT, A, B, seen
from tests.supervisor.pictures import START, snapshot
from tests.support.stack_cluster import ONE, OTHER, loaded, with_layer, with_side

SILENT = ((ONE, START - 4),)


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, TEXT)


def shown(config, facts, **changes):
    board = SnapshotBoard()
    MetricsListener(board, config).on_snapshot(snapshot(config, facts, **changes))
    return board.shown[config.cluster.name]


def just_died(config, **side):
    """The facts of the dead node are still those of its last look."""
    apart = {"connection": ConnectionState.CONNECTING, "replication": ReplicationState.OFF}
    return with_side(seen(config), OTHER, **apart, peer_role=Role.UNKNOWN, peer_disk=DiskState.UNKNOWN, **side)


def without_smbd(facts, held=()):
    facts = with_layer(facts, "samba", Layer.DOWN, nodes=(ONE,))
    return facts.with_node(facts.node(ONE).with_layer(LayerFact("addresses", Layer.FAILED, held=held)))


@pytest.mark.parametrize(("mount", "served"), [(Layer.HUNG, (Served.NO, ())), (Layer.UP, (Served.YES, (OTHER,)))])
def test_a_node_that_its_peer_has_switched_off_does_not_serve_by_its_last_look(config, mount, served):
    """Otherwise the dead node ends the outage for a moment, and the history counts two."""
    facts = with_layer(just_died(config), "mount opt", mount, nodes=(OTHER,))
    facts = facts.with_node(evolve(facts.node(OTHER), off=(ONE,)))
    assert whether_served(snapshot(config, facts))[:2] == served


def test_an_old_record_of_a_fencing_does_not_count_while_both_are_connected(config):
    facts = seen(config)
    facts = facts.with_node(evolve(facts.node(OTHER), off=(ONE,)))
    assert whether_served(snapshot(config, facts))[:2] == (Served.YES, (ONE, OTHER))


def test_the_cause_of_a_freeze_names_the_silent_node(config):
    why = whether_served(snapshot(config, just_died(config, suspended=True), silent=SILENT))[2]
    assert why == f"{ONE} stopped answering, and IO is frozen on {OTHER}."


def test_the_summary_does_not_say_that_io_is_frozen_on_the_dead_node(config):
    summary = snapshot(config, just_died(config, suspended=True)).health.serving.summary
    assert summary == f"No files are served: {ONE} has stopped answering the other node, and IO is frozen on {OTHER}."


def test_the_diagram_does_not_show_a_silent_node_as_running_and_connected(config):
    page = cluster_page_sections("nas", shown(config, just_died(config, suspended=True), silent=SILENT))
    (link,) = page["resources"][0]["links"]
    assert (link["sign"], link["state"]) == ("trying", "Connecting")
    assert [one["silent_since"] for one in page["nodes"]] == [START - 4, None]


def test_an_address_without_a_server_is_an_outage_as_in_the_history(config):
    found = shown(config, without_smbd(seen(config), (A,)))
    head, row = cluster_page_sections("nas", found)["head"], cluster_list_row("nas", found)
    assert head["trouble"] == row["trouble"] == "outage"
    assert head["served_words"].startswith(f"Clients of {A} are not served. Files are served by {OTHER}.")
    assert row["words"] == head["served_words"]


def test_a_node_that_answers_and_does_not_serve_is_no_spare(config):
    found = shown(config, without_smbd(seen(config, ((), (A, B)))))
    assert cluster_list_row("nas", found)["trouble"] == "no-spare"
