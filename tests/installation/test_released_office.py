"""What 0.4.0 stored of an office with users, versions and backups opens, and gives what it gave then."""

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from orchestrator.config import load
from orchestrator.run.journal import Journal
from orchestrator.subjects.samba.share_lines import PRIVATE_FOLDER_SCRIPT
from orchestrator.subjects.versions.places import snapshot_name
from states.subjects.backup.record import parse_record
from tests.backup.office_support import started_office
from tests.installation.kit_support import stored_files
from tests.installation.released_file_server_support import NODES
from tests.support.released_commands import typed
from tests.users.pair_support import started_pair

STORED = Path(__file__).parent / "released_office"
FILES = (
    ("bob", "files", "open.txt", "salaries"),
    ("anna", "files", "Büro/Angebot Müller.txt", "second draft"),
    ("anna", "home", "diary.txt", "diary"),
)


def released_output(command):
    return json.loads((STORED / f"outputs/{command.replace(' ', '-')}.json").read_text())


def file_of_node(node, path):
    return stored_files(STORED, node)[path].decode()


def assert_users_reach_their_files(pair):
    program = file_of_node(pair.server.name, PRIVATE_FOLDER_SCRIPT.lstrip("/"))
    pair.server.write(PRIVATE_FOLDER_SCRIPT, program, 0o755)
    assert released_output("user list").items() <= pair.type("user list").items()
    for user, share, name, text in FILES:
        read = pair.client("smbclient", user, f"{user}-word", "-c", f'get "{name}" -', share=share)
        assert text in subprocess.run(read, capture_output=True, text=True, check=True).stdout
    assert pair.can("anna", "anna-word", "get pay.txt -", "files")
    assert not pair.can("bob", "bob-word", "get pay.txt -", "files")
    assert not pair.can("bob", "bob-word", "get diary.txt -", "home")


def test_its_settings_and_its_journal_are_read(tmp_path):
    folder = shutil.copytree(STORED, tmp_path / "nas")
    assert "cluster.toml has no mistakes" in typed(folder, "check", "--offline")
    with Journal(folder / "journal.jsonl", lambda: 1799000000.0) as opened:
        assert len(opened.past) == 189


@pytest.mark.parametrize("node", NODES)
def test_a_nodes_settings_and_its_record_of_backups_are_read(node, tmp_path):
    (tmp_path / "cluster.toml").write_text(file_of_node(node, "etc/orchestrate/node/cluster.toml"))
    assert load(tmp_path / "cluster.toml").share == load(STORED / "cluster.toml").share
    record, then = parse_record(file_of_node(node, "var/lib/orchestrate/backups")), released_output("backups list")
    assert (record.backup.at, record.trial.at) == (then["last_backup"]["at"], then["last_trial"]["at"])


def test_its_versions_have_the_same_names():
    names = [snapshot_name("r0", one["at"]) for one in released_output("versions list")["versions"]]
    assert names == re.findall(r"r0_version_\S+", (STORED / "lvs.txt").read_text())


@pytest.mark.timeout(1200)  # the image may have to be built
def test_a_real_samba_serves_its_users_and_files_on_both_nodes(tmp_path):
    with started_pair(tmp_path) as pair:
        shutil.copy(STORED / "cluster.toml", pair.path)
        unpack = shlex.split("tar xz --acls --xattrs --xattrs-include=* --numeric-owner -C /mnt")
        subprocess.run(pair.first.argv(*unpack), input=(STORED / "files.tar.gz").read_bytes(), check=True)
        for node in pair.nodes:
            pair.serve(node)
            assert_users_reach_their_files(pair)


@pytest.mark.timeout(1200)
def test_its_backup_is_listed_and_rebuilds_the_pair(tmp_path):
    with started_office(tmp_path) as office:
        packed = (STORED / "repository.tar.gz").read_bytes()
        subprocess.run(office.vault.argv("tar", "-xzC", "/root/store"), input=packed, check=True)
        vault = load(office.path).backup.repository
        settings = (STORED / "cluster.toml").read_text().replace("rest:http://10.99.0.1:8000/nas", vault)
        office.path.write_text(f'{settings}restore = "2027-01-02T22:57:45Z"\n')
        office.server = office.first
        office.first.run("mount --bind /mnt /srv/files", check=True)
        assert office.type("backups list")["backups"] == released_output("backups list")["backups"]
        assert office.restore()
        office.serve(office.second)
        assert_users_reach_their_files(office)
