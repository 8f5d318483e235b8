"""A pair that an earlier release set up, with supervisors on the nodes, serves on through the upgrade."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fixtures.clients.crowd import SHARE
from fixtures.lab import LabSpec, notes
from fixtures.lab.system import wait_until
from tests.bench.shares import ADDRESS, PASSWORD, SMBCLIENT, USER
from tests.bench.watching import PAIRS, healthy_pair, program_of_commit
from tests.lab.cluster import N1, booted
from tests.lab.service_events import other
from tests.lab.smb_client import writing_to
from tests.lab.witness_support import WitnessedPair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

RELEASE = "ea0f659c"
RIGHTS = f"cd /srv/files/{SHARE} && stat -c '%u %g %a' old old/name && getfattr -d -m 'acl|ACL' old old/name"
DAEMONS = "systemctl show -p InvocationID smbd nfs-server ctdb dlm corosync"
NEW_CACHE_LIMIT = "grep -qx watch_locks /etc/orchestrate/limit-gfs2-cache && systemctl is-active orchestrate-gfs2-cache"
PROCESS = "systemctl show -p MainPID notes"


@pytest.fixture(autouse=True)
def has_the_release():
    if subprocess.run(["git", "cat-file", "-e", RELEASE], cwd=Path(__file__).parent, capture_output=True).returncode:
        pytest.skip(f"this checkout lacks the commit {RELEASE}")


def test_it_serves_through_a_plain_up_and_then_takes_over(tmp_path):
    old = program_of_commit(RELEASE, tmp_path / "release")
    with booted(tmp_path / "lab", LabSpec(nodes=2, disk=48, memory=400, witness=True, flavour="full")) as lab:
        pair = WitnessedPair(lab, tmp_path, on_nodes=True, witnessed=True)
        new, pair.program = pair.program, old
        notes.install(lab)
        pair.up(timeout=900)
        pair.settle()
        first, pair.program = pair.serving(), new
        process = pair.sh(first, PROCESS)
        with pair.resetting(), pair.losing_nothing("upgrade"):
            assert pair.up("--json", timeout=900).json()["steps_sent"] > 0
            pair.settle()
        assert (pair.serves(), pair.sh(first, PROCESS)) == ([first], process)
        assert pair.up("--json").json()["steps_sent"] == 0
        with pair.resetting(first):
            with pair.losing_nothing("power cut after the upgrade"):
                lab.power_off(first, with_bmc=True)
            assert pair.serves() == [other(first)]


@pytest.mark.parametrize("layout", PAIRS)
def test_a_file_server_keeps_its_daemons_and_its_user(tmp_path, layout):
    with healthy_pair(layout, RELEASE, tmp_path / "pair") as pair:
        assert "blocks available" in pair.sh(N1, f"{SMBCLIENT}/{SHARE} -c 'mkdir old; put /etc/hostname old/name; ls'")
        daemons, rights = pair.both(DAEMONS), pair.sh(pair.serving(), RIGHTS)
        assert "security.NTACL" in rights
        pair.program = (sys.executable, "-m", "orchestrator")
        with writing_to(pair.lab, ADDRESS, SHARE, f"{USER}%{PASSWORD}") as client:
            assert pair.up("--json", timeout=900).json()["steps_sent"] > 0
            assert wait_until(pair.ready, 300, 3), pair.run("status").out
        print(f"the client's longest pause: {client.longest:.1f} s")
        assert client.logins == 1
        assert pair.both(DAEMONS) == daemons
        if pair.sh(N1, "findmnt -nt gfs2"):
            assert {said.strip() for said in pair.both(NEW_CACHE_LIMIT).values()} == {"active"}
        assert pair.sh(pair.serving(), RIGHTS) == rights
        assert "blocks available" in pair.sh(N1, f"{SMBCLIENT}/{SHARE} -c 'put /etc/hostname old/name; ls'")
