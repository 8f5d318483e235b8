"""A pair of 0.5 gets the flusher and the nodes' own account by one `up`, while a client writes."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from tests.bench.watching import program_of_commit
from tests.lab import working_day_support as day
from tests.lab.cluster import DISK, N1, N2, Cluster, booted, write_ssh_config
from tests.lab.office import until
from tests.lab.ransomware_support import DOCUMENTS, add_bob, documents, incidents, mount_as_bob, office_work
from tests.lab.smb_client import writing_to
from tests.lab.tutorial_support import blank_office, type_as_user, type_line, until_status_says
from tests.lab.versions_support import run_well, take

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
RELEASE = "d55a415b"
BMCS = "--bmc 10.99.0.1:6231 --bmc 10.99.0.1:6232 --bmc-user admin --password-stdin"
INIT = (
    f"echo lab | orchestrate init --both-serve --disk {DISK} --address 10.99.0.50 --address 10.99.0.51 "
    f"{BMCS} 10.99.0.11 10.99.0.12"
)
DAEMONS = "systemctl show -p InvocationID smbd ctdb dlm corosync"


def is_mounted_sync(pair):
    return {"sync" in said.split(",") for said in pair.both("findmnt -no OPTIONS /srv/files").values()}


@pytest.fixture(autouse=True)
def has_the_release():
    if subprocess.run(["git", "cat-file", "-e", RELEASE], cwd=Path(__file__).parent, capture_output=True).returncode:
        pytest.skip(f"this checkout lacks the commit {RELEASE}")


def test_one_up_brings_the_gain_and_keeps_the_incident_and_the_audit_log(tmp_path, monkeypatch):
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
        assert "NT_STATUS" in pair.sh(N1, "smbclient -L 10.99.0.50 -U % 2>&1")
        assert (incidents(pair)[0]["is_locked_out"], mount_as_bob(pair)) == (True, False)
        assert pair.run("audit", "--user", "bob", "--json").json()["events"] == events
        run_well(pair, "ransomware", "restore", "--yes")
        run_well(pair, "ransomware", "end")
        assert (documents(pair), mount_as_bob(pair)) == (wanted, True)
        day.assert_few_flushes(pair, per_small_file=30, per_mib=5)  # with `sync`, 42 and 14


def test_the_nodes_get_their_own_account_and_one_step_ends_the_owners_rule(tmp_path):
    def asks_for_password():
        return {bool(type_as_user(pair.lab, node, "sudo -n true").code) for node in (N1, N2)}

    old = program_of_commit(RELEASE, tmp_path / "release")
    with blank_office(tmp_path, "64M") as pair:
        new, pair.program = pair.program, old
        init = (
            f"echo lab | orchestrate init --disk {DISK} --address 10.99.0.50 {BMCS} owner@10.99.0.11 owner@10.99.0.12"
        )
        for line in (init, "orchestrate up"):
            typed = type_line(pair, "", line, {})
            assert typed.code == 0, typed.out
        day.type_and_succeed(pair, f"echo {day.PASSWORD} | orchestrate user add --password-stdin {day.USER}")
        pair.program = new
        with writing_to(pair.lab, "10.99.0.50", "files", f"{day.USER}%{day.PASSWORD}") as client:
            assert "sudo_without_password = false" in " ".join(day.type_and_succeed(pair, "orchestrate up").split())
            assert asks_for_password() == {False}
            pair.at.write_text(pair.at.read_text().replace("password = true", "password = false"))
            assert "sudo" not in day.type_and_succeed(pair, "orchestrate up").replace("sudo mount", "")
        print(f"the client's longest pause: {client.longest:.1f} s")
        assert (asks_for_password(), client.logins) == ({True}, 1)
        until_status_says(pair, f"{N2} serves after")
        pair.lab.power_off(N1)
        until_status_says(pair, f"files runs on {N2}")
