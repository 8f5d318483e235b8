"""What the second release stored (DRBD 8.4.11: a resource of two volumes, a service, a supervisor) opens, and gives
what it gave then."""

import gzip
import hashlib
import json
import re
import shutil
import tarfile
from pathlib import Path

import pytest
import structlog

from orchestrator.cli.journal import journal
from orchestrator.config import load
from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from orchestrator.drbd.files import render_resource_file
from orchestrator.run.journal import Journal, intents_without_outcome
from orchestrator.subjects.splitbrain.archives_command import splitbrain
from orchestrator.supervisor.listeners.alerts import load_alert_state
from states.model.consent import RecoveryRecord
from states.model.facts import DrbdGeneration
from states.model.state_enums import Layer
from tests.splitbrain.released_support import typed

STORED = Path(__file__).parent / "released_volumes"
ARCHIVE = STORED / "archives/r0-linux-nas02-38130c1231"
VICTIM = {
    0: "763625609c8c8c631461b5cb86e669624a6d71f7cf00c2e51417b6a011d9fed6",
    1: "7d64240f67ac6907dd32c4a1653f3dabb207f74d2e7d36703400ebe5c3e5378d",
}
"""sha256 of its volumes before the recovery."""
NODES = ["linux-nas01", "linux-nas02"]


def sha256(path):
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def on_node(node, path):
    with tarfile.open(STORED / f"nodes/{node}.tar.gz") as kept:
        return kept.extractfile(path).read().decode()


def test_the_archive_of_both_volumes_is_whole():
    said = typed(splitbrain, "show", ARCHIVE, "--verify")
    assert re.findall(r"saved +(\d+) blocks", said) == ["10", "11"]
    assert "Every checksum is right" in said


def test_a_file_comes_out_as_it_was(tmp_path):
    typed(splitbrain, "extract", ARCHIVE, "--file", "r0/1/two.txt", "--to", tmp_path / "two")
    assert sha256(tmp_path / "two") == "e096feba74a853078d1304f9cbb2a98fb7619dd1d9d01e60f8dc2ae232cda8ba"


@pytest.mark.parametrize("volume", VICTIM)
def test_each_volume_of_the_victim_can_be_made_again(tmp_path, volume):
    image = tmp_path / "disk.img"
    image.write_bytes(gzip.decompress((STORED / f"survivor-r0-{volume}.img.gz").read_bytes()))
    typed(splitbrain, "restore", ARCHIVE / str(volume), "--to", image)
    assert sha256(image) == VICTIM[volume]


def test_the_journal_is_read_to_its_end(tmp_path):
    for name in ("cluster.toml", "journal.jsonl"):
        shutil.copy(STORED / name, tmp_path)
    assert "outcome not known" not in typed(journal, obj={"config": tmp_path / "cluster.toml"})
    with Journal(tmp_path / "journal.jsonl", lambda: 1.0) as opened:
        assert (len(opened.past), intents_without_outcome(opened.past)) == (291, ())


def test_the_alarm_that_was_sent_is_remembered():
    memory = STORED / "journal.alarms.json"
    (standing,), _ = load_alert_state(memory, 1798236500.0, structlog.get_logger())
    (stored,) = json.loads(memory.read_text())["standing"]
    assert (standing.alarm.key, standing.alarm.remedy, standing.since) == (
        "split-brain:r0",
        stored["remedy"],
        stored["since"],
    )


@pytest.mark.parametrize("node", NODES)
def test_a_nodes_record_of_the_recovery_is_read(node):
    line = on_node(node, "var/lib/orchestrate/recovered/r0")
    found = RecoveryRecord.parse("r0", line)
    assert (found.consent.victim, found.consent.identifiers_token, found.to_line()) == (
        "linux-nas02",
        "38130c1231",
        line.strip(),
    )


@pytest.mark.parametrize("node", NODES)
@pytest.mark.parametrize(("name", "volumes"), [("r0", {"0", "1"}), ("r1", {"0"})])
def test_the_definitions_that_it_wrote_need_no_change(node, name, volumes):
    config, told = load(STORED / "cluster.toml"), on_node(node, f"etc/drbd.d/{name}.res")
    found = compare_definition(
        node,
        name,
        DefinitionTexts(told, "", told, {}),
        render_resource_file(config, name, DrbdGeneration.V84),
        config.given[name],
        frozenset(volumes),
    )
    assert found.defined.state is Layer.UP, found.defined.detail
