"""What the third release stored (DRBD 8.4.11: a service, supervisors on the nodes, a witness) opens, and gives what it
gave then."""

import json
import shutil
import tarfile
from pathlib import Path

import pytest
import structlog

from orchestrator.config import load
from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from orchestrator.drbd.files import render_resource_file
from orchestrator.node.records import format_drill_record, format_service_record, parse_node_records
from orchestrator.run.history import parse_history
from orchestrator.run.journal import Journal
from orchestrator.subjects.witness.driver import witness_facts
from orchestrator.supervisor.listeners.alerts import load_alert_state
from states.model.facts import DrbdGeneration
from states.model.state_enums import Layer
from states.model.verify_record import parse_verify_record
from tests.installation.kit_support import stored_files
from tests.installation.reworded_support import with_plain_names, without_words_on_loss
from tests.support.released_commands import LATER, typed

STORED = Path(__file__).parent / "released"
NODES = ["linux-nas01", "linux-nas02"]
ROUND = "a9189944441c4b4ea3e500d23116a70b"


def on_node(node, path):
    return stored_files(STORED, node)[path].decode()


@pytest.fixture
def folder(tmp_path):
    return shutil.copytree(STORED, tmp_path / "nas")


def test_its_cluster_toml_has_no_mistakes(folder):
    assert "cluster.toml has no mistakes" in typed(folder, "check", "--offline")


def test_the_journal_is_read_to_its_end(folder):
    with Journal(folder / "journal.jsonl", lambda: LATER) as opened:
        assert len(opened.past) == 827
    assert typed(folder, "journal", "-n", "1000").count("outcome not known") == 2


def test_the_history_tells_the_same(folder):
    said = typed(folder, "history", "--offline", "--json", "--since", "2026-12-27", "--until", "2026-12-27 08:58")
    said = said.replace("at least ", "")  # two of its outages border on a time that no supervisor has watched
    assert json.loads(without_words_on_loss(said)) == with_plain_names(
        json.loads((STORED / "history.json").read_text())
    )


def test_the_alarms_that_were_sent_are_remembered():
    memory = STORED / "journal.alarms.json"
    with structlog.testing.capture_logs() as complaints:
        standing, _ = load_alert_state(memory, LATER, structlog.get_logger())
    assert [one.since for one in standing] == [one["since"] for one in json.loads(memory.read_text())["standing"]]
    assert complaints == []


@pytest.mark.parametrize("node", NODES)
def test_a_nodes_records_are_read(node):
    drill, started, verified, history = (
        on_node(node, f"var/lib/orchestrate/{name}")
        for name in ("drill/last", "started/r0", "verified/r0", "history/nas.history")
    )
    found = parse_node_records(f"drill {drill}started r0\n{started}")
    assert format_drill_record(found.drill) == "1798361023 passed linux-nas02 linux-nas01 65.8"
    assert [format_service_record(one).strip() for one in found.started] == [started.strip()]
    last = parse_verify_record("r0", verified).last
    assert (last.at, last.blocks) == (1798360984.801, 0)
    assert len(parse_history(history.encode())) == len(history.split("\n")) - history.split("\n").count("") > 0


@pytest.mark.parametrize("node", NODES)
def test_a_nodes_round_is_the_one_that_the_witness_has_open(node):
    said = {name: on_node(node, f"run/orchestrate/{name}").strip() for name in ("round", "witness", "guard")}
    found = witness_facts(said | {"guard-runs": ""}, load(STORED / "cluster.toml"), node)
    assert (found.round, found.guard is None) == (ROUND, False)
    with tarfile.open(STORED / "nodes/witness.tar.gz") as kept:
        assert any(name.endswith(f"{ROUND}.open") for name in kept.getnames())


@pytest.mark.parametrize("node", NODES)
def test_the_file_of_a_nodes_supervisor_loads(node, tmp_path):
    (tmp_path / "cluster.toml").write_text(on_node(node, "etc/orchestrate/node/cluster.toml"))
    assert load(tmp_path / "cluster.toml").service == load(STORED / "cluster.toml").service


@pytest.mark.parametrize("node", NODES)
def test_the_definition_that_it_wrote_needs_no_change(node):
    config, told = load(STORED / "cluster.toml"), on_node(node, "etc/drbd.d/r0.res")
    wanted = render_resource_file(config, "r0", DrbdGeneration.V84)
    found = compare_definition(
        node, "r0", DefinitionTexts(told, "", told, {}), wanted, config.given["r0"], frozenset("0")
    )
    assert found.defined.state is Layer.UP, found.defined.detail
