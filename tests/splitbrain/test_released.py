"""What an earlier release stored (0.1.0, on DRBD 8.4.11) opens, and gives what it gave then."""

import gzip
import hashlib
import json
import shutil
import tarfile
import tomllib
from pathlib import Path

import pytest

from orchestrator.cli.journal import journal
from orchestrator.config import load
from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from orchestrator.drbd.files import render_resource_file
from orchestrator.run.journal import (
    Journal,
    JournalError,
    intents_without_outcome,
    last_known_identifiers,
    read_records,
)
from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.archives_command import splitbrain
from orchestrator.subjects.splitbrain.manifest import DamagedArchiveError
from orchestrator.subjects.splitbrain.report import archive_folder_name, unreported_recovery
from states.model.consent import RecoveryRecord
from states.model.facts import DrbdGeneration
from states.model.state_enums import Layer
from tests.splitbrain.released_support import typed

STORED = Path(__file__).parent / "released"
ARCHIVE = STORED / "archives/r0-linux-nas02-cfe0d2b3b1"
VICTIM = "b56a15fc40bd14e0e2b15d64a13ba220cc9327c6043fb1d651d1eb26b3b71767"
"""sha256 of its disk before the recovery."""


def test_the_archive_is_whole():
    said = typed(splitbrain, "show", ARCHIVE, "--verify")
    assert "22 blocks (88 KiB) in 6 runs" in said
    assert "Every checksum is right" in said
    assert json.loads(typed(splitbrain, "show", ARCHIVE, "--json"))["victim"]["node"] == "linux-nas02"


def test_its_files_come_out_as_they_were(tmp_path):
    typed(splitbrain, "extract", ARCHIVE, "--file", "common/f1.txt", "--to", tmp_path / "f1")
    assert (tmp_path / "f1").read_text() == "nas02 wrote this after the split\n"
    typed(splitbrain, "extract", ARCHIVE, "--file", "common/f3.txt", "--to", tmp_path / "f3")
    typed(splitbrain, "extract", ARCHIVE, "--all", "--to", tmp_path / "all")
    for there in (tmp_path / "f3", tmp_path / "all/r0/common/f3.txt"):
        assert there.stat().st_mode & 0o777 == 0o600
    sums = {
        path.name: hashlib.sha256(path.read_bytes()).hexdigest()[:8]
        for path in (tmp_path / "all").rglob("*")
        if path.is_file()
    }
    assert sums == {"f1.txt": "2a84b05a", "f2.txt": "3524df70", "f3.txt": "ab141282", "only nas02 ä.txt": "5fdb0990"}


def test_the_victims_disk_can_be_made_again(tmp_path):
    image = tmp_path / "disk.img"
    with gzip.open(STORED / "survivor-r0.img.gz") as packed, image.open("wb") as file:
        shutil.copyfileobj(packed, file)
    for words in ("now holds r0 as linux-nas02 had it", "held r0 as linux-nas02 had it already"):
        assert words in typed(splitbrain, "restore", ARCHIVE, "--to", image)
        with image.open("rb") as file:
            assert hashlib.file_digest(file, "sha256").hexdigest() == VICTIM


@pytest.fixture
def copied(tmp_path):
    """The journal's folder, to be written to."""
    shutil.copytree(STORED, tmp_path / "stored")
    return tmp_path / "stored"


def test_the_journal_is_read_to_its_end(copied):
    assert tomllib.loads((copied / "cluster.toml").read_text())["cluster"]["journal"] == "journal.jsonl"
    said = typed(journal, obj={"config": copied / "cluster.toml"})
    assert "agreed r0: linux-nas02 loses its changes (token cfe0d2b3b1)" in said
    assert "outcome not known" not in said
    with Journal(copied / "journal.jsonl", lambda: 1.0) as opened:
        assert intents_without_outcome(opened.past) == ()
        assert {(resource, node) for resource, node, _ in last_known_identifiers(opened.past)} == {
            (resource, node) for resource in ("r0", "r1") for node in ("linux-nas01", "linux-nas02")
        }
        opened.write({"kind": "assessed", "resource": "r0", "token": "abc", "split": False})
    assert list(read_records(copied / "journal.jsonl"))[-1]["resource"] == "r0"


def test_the_report_that_is_missing_can_be_written(copied):
    """That release wrote none for r0, because r1 was still split."""
    records = tuple(read_records(copied / "journal.jsonl"))
    consent = unreported_recovery(records, "r0", copied / "archives")
    assert consent is not None
    assert archive_folder_name(consent) == ARCHIVE.name
    assert unreported_recovery(records, "r1", copied / "archives") is None, "it has one"


def on_node(node, path):
    """A file that the release left on a node."""
    with tarfile.open(STORED / f"nodes/{node}.tar.gz") as kept:
        return kept.extractfile(f"./{path}").read().decode()


@pytest.mark.parametrize("node", ["linux-nas01", "linux-nas02"])
def test_a_nodes_record_of_a_recovery_is_read(node):
    lines = {name: on_node(node, f"var/lib/orchestrate/recovered/{name}") for name in ("r0", "r1")}
    found = {name: RecoveryRecord.parse(name, line) for name, line in lines.items()}
    assert (found["r0"].consent.victim, found["r0"].consent.identifiers_token) == ("linux-nas02", "cfe0d2b3b1")
    assert found["r0"].saved == "vm:archives/r0-linux-nas02-cfe0d2b3b1"
    assert (found["r1"].consent.by, found["r1"].saved) == ("zero-change", "")
    for name, record in found.items():
        assert record.to_line() == lines[name].strip(), name


@pytest.mark.parametrize("node", ["linux-nas01", "linux-nas02"])
def test_cluster_toml_means_what_it_meant(node):
    """The definitions that release wrote on the nodes need no change."""
    config = load(STORED / "cluster.toml")
    for name in ("r0", "r1"):
        told = on_node(node, f"etc/drbd.d/{name}.res")
        wanted, given = render_resource_file(config, name, DrbdGeneration.V84), config.given[name]
        found = compare_definition(node, name, DefinitionTexts(told, "", told, {}), wanted, given)
        assert found.defined.state is Layer.UP, (name, found.defined.detail)


# -- what a newer release stored is refused, and not changed -----------------------------------------------------------


def test_a_journal_of_a_newer_release_is_refused(copied):
    path = copied / "journal.jsonl"
    for last in (b'v2 604b0ea3 {"kind":"run"}\n', b'v2 604b0ea3 {"ki'):
        before = path.read_bytes() + last
        path.write_bytes(before)
        with pytest.raises(JournalError, match=r"line \d+ has format 2, and this version knows 1"):
            Journal(path, lambda: 1.0)
        assert path.read_bytes() == before


def test_an_archive_of_a_newer_release_is_refused(copied):
    manifest = copied / "archives" / ARCHIVE.name / "manifest.json"
    manifest.write_text(manifest.read_text().replace('"format": 1', '"format": 3'))
    with pytest.raises(DamagedArchiveError, match="its format is 3, this program knows 1"):
        Archive.open(manifest.parent)
