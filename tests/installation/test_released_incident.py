"""What 0.5.0 stored of an office after ransomware opens, and gives what it gave then."""

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import anyio
import pytest

from orchestrator.config import load
from orchestrator.node.job_record import parse_jobs
from orchestrator.subjects.audit import command, log, on_node, search
from orchestrator.subjects.ransomware import records
from orchestrator.subjects.versions.places import snapshot_name
from orchestrator.text.output_sections import OutputSections
from states.subjects.ransomware.incident import kept_versions
from tests.installation.kit_support import stored_files
from tests.installation.released_file_server_support import NODES
from tests.support.released_commands import typed
from tests.users.pair_support import started_pair

STORED = Path(__file__).parent / "released_incident"


def released_output(name):
    return json.loads((STORED / f"outputs/{name}.json").read_text())


@pytest.fixture(scope="module")
def roots(tmp_path_factory):
    """A folder for each node, with its files."""
    folder = tmp_path_factory.mktemp("nodes")
    for node in NODES:
        for name, data in stored_files(STORED, node).items():
            (path := folder / node / name).parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(data)
    return folder


def test_its_settings_are_read(roots, tmp_path):
    assert "cluster.toml has no mistakes" in typed(shutil.copytree(STORED, tmp_path / "nas"), "check", "--offline")
    for node in NODES:
        assert load(roots / node / "etc/orchestrate/node/cluster.toml").share == load(STORED / "cluster.toml").share


def test_its_audit_log_has_the_same_events(roots, monkeypatch):
    async def run_on_node(_transport, node, _what, _word, **request):
        monkeypatch.setattr(log, "LOG_DIR", roots / node / "var/log/orchestrate-audit")
        return json.loads(json.dumps(on_node.search(**request)))

    monkeypatch.setattr(search, "run_on_node", run_on_node)
    found = anyio.run(search.search_logs, None, NODES, log.Search(who="anna"), 100)
    config = load(STORED / "cluster.toml")
    assert [command._event_to_json(config, *one) for one in found.events] == released_output("audit")["events"]


@pytest.mark.parametrize("node", NODES)
def test_its_incident_still_stands_and_keeps_the_version(node, roots, monkeypatch):
    monkeypatch.setattr(records, "INCIDENTS_DIR", roots / node / records.INCIDENTS_DIR.relative_to("/"))
    (incident,), (then,) = records.read_incidents(), released_output("ransomware")["incidents"]
    assert (incident.client.user, incident.client.address, incident.count) == ("bob", "10.99.0.40", then["count"])
    assert incident.is_undecided
    assert kept_versions([incident], [then["version"]]) == set(released_output("versions-list")["kept"])
    assert [snapshot_name("r0", then["version"])] == re.findall(r"r0_version_\S+", (STORED / "lvs.txt").read_text())


def test_its_jobs_have_ended(roots):
    files = sorted((roots / NODES[0] / "var/lib/orchestrate/jobs").glob("*.job"))
    said = "".join(f"\n==job {one.name}\n{one.read_text()}" for one in files)
    found = parse_jobs(OutputSections.parse(f"{said}\n==end 1\n"), "boot", 1.0)
    assert [(one.number, one.job) for one in found] == [(3, None), (5, None)]


@pytest.mark.timeout(1200)  # the image may have to be built
def test_a_real_samba_serves_its_users_and_files(tmp_path):
    with started_pair(tmp_path) as pair:
        shutil.copy(STORED / "cluster.toml", pair.path)
        unpack = shlex.split("tar xz --acls --xattrs --xattrs-include=* --numeric-owner -C /mnt")
        subprocess.run(pair.first.argv(*unpack), input=(STORED / "files.tar.gz").read_bytes(), check=True)
        pair.serve(pair.first)
        assert released_output("user-list").items() <= pair.type("user list").items()
        for user in ("anna", "carl"):
            assert pair.can(user, f"{user}-word", "get final.txt -", "files")
