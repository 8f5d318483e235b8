"""A pair of 0.5 in which both serve gets the flusher by one `up`, while a client writes and a user is locked out."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from tests.bench.watching import program_of_commit
from tests.lab import working_day_support as day
from tests.lab.cluster import DISK, N1, Cluster, booted, write_ssh_config
from tests.lab.office import until
from tests.lab.ransomware_support import DOCUMENTS, add_bob, documents, incidents, mount_as_bob, office_work
from tests.lab.smb_client import writing_to
from tests.lab.versions_support import run_well, take

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
RELEASE = "d55a415b"
INIT = (
    f"echo lab | orchestrate init --both-serve --disk {DISK} --address 10.99.0.50 --address 10.99.0.51 "
    "--bmc 10.99.0.1:6231 --bmc 10.99.0.1:6232 --bmc-user admin --password-stdin 10.99.0.11 10.99.0.12"
)
DAEMONS = "systemctl show -p InvocationID smbd ctdb dlm corosync"


def is_mounted_sync(pair):
    return {"sync" in said.split(",") for said in pair.both("findmnt -no OPTIONS /srv/files").values()}


def test_one_up_brings_the_gain_and_keeps_the_incident_and_the_audit_log(tmp_path, monkeypatch):
    if subprocess.run(["git", "cat-file", "-e", RELEASE], cwd=Path(__file__).parent, capture_output=True).returncode:
        pytest.skip(f"this checkout lacks the commit {RELEASE}")
    old = program_of_commit(RELEASE, tmp_path / "release")
    with booted(tmp_path / "lab", LabSpec(flavour="full", memory=1000, disk=1200, client=True)) as lab:
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
        pair = Cluster(lab, tmp_path, at=tmp_path / "cluster.toml")
        write_ssh_config(lab, tmp_path, "10.99.0.11", "10.99.0.12")
        new, pair.program = pair.program, old
        day.type_and_succeed(pair, INIT)
        day.start_pair(pair)
        add_bob(pair)
        office_work(pair, N1, "documents", DOCUMENTS, "60")
        wanted = documents(pair)
        take(pair)
        assert mount_as_bob(pair)
        office_work(pair, CLIENT, "damage", "/bob/documents", "overwrite")
        until(lambda: incidents(pair), "bob is locked out")
        events, daemons = pair.run("audit", "--user", "bob", "--json").json()["events"], pair.both(DAEMONS)
        assert (is_mounted_sync(pair), len(events) >= 20) == ({True}, True)

        pair.program = new
        with writing_to(lab, "10.99.0.50", "files", f"{day.USER}%{day.PASSWORD}") as client:
            print(run_well(pair, "up"))
            until(lambda: is_mounted_sync(pair) == {False}, "the mounts lose `sync`")
        print(f"the client's longest pause: {client.longest:.1f} s")
        assert (client.logins, pair.both(DAEMONS)) == (1, daemons)
        assert len(set(pair.both("drbdsetup show r0 | grep shared-secret").values()) - {""}) == 1
        day.assert_few_flushes(pair, per_small_file=25, per_mib=5)
        assert "NT_STATUS" in pair.sh(N1, "smbclient -L 10.99.0.50 -U % 2>&1")
        assert (incidents(pair)[0]["is_locked_out"], mount_as_bob(pair)) == (True, False)
        assert pair.run("audit", "--user", "bob", "--json").json()["events"] == events
        run_well(pair, "ransomware", "restore", "--yes")
        run_well(pair, "ransomware", "end")
        assert (documents(pair), mount_as_bob(pair)) == (wanted, True)
