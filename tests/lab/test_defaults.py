"""A pair of 0.5 whose cluster.toml leaves everything to the defaults serves as before, and gets DRBD's secret."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest

from fixtures.lab import LabSpec
from tests.bench.watching import program_of_commit
from tests.lab.cluster import N1, N2, Cluster, booted
from tests.lab.smb_client import writing_to

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
RELEASE = "d55a415b"
PLACE = 'resource = "r0"\nmount = "/srv/files"\n'
SHARE = '[share.files]\nguests = "write"\n'
ONE_SERVES = f'[service.files]\n{PLACE}address = "10.99.0.50/24"\n{SHARE}'
BOTH_SERVE = f"[filesystem.files]\n{PLACE}journal = 8\n{SHARE}"
SERVED = (
    "testparm -s --section-name=files 2>/dev/null | grep -E 'path =|admin users'; systemctl show -p InvocationID smbd"
)


def in_kernels(pair, option):
    return [re.findall(rf'{option}\s+"?([\w-]+)', said) for said in pair.both("drbdsetup show r0").values()]


@pytest.mark.parametrize(
    ("sections", "address", "lines"),
    [
        (BOTH_SERVE, "10.99.0.11", ['clustering = "ctdb"', 'path = "."', 'admins = ["@admins"]']),
        (ONE_SERVES, "10.99.0.50", ['fencing = "resource-and-stonith"', 'admins = ["@admins"]']),
    ],
    ids=["both-serve", "one-serves"],
)
def test_up_serves_the_same_folders_with_the_same_daemons(tmp_path, sections, address, lines):
    if subprocess.run(["git", "cat-file", "-e", RELEASE], cwd=Path(__file__).parent, capture_output=True).returncode:
        pytest.skip(f"this checkout lacks the commit {RELEASE}")
    with booted(tmp_path / "lab", LabSpec(flavour="full", memory=600)) as lab:
        pair = Cluster(lab, tmp_path)
        new, pair.program = pair.program, program_of_commit(RELEASE, tmp_path / "release")
        pair.at = pair.config()
        pair.at.write_text(pair.at.read_text().partition("[filesystem.")[0] + sections)
        pair.up(timeout=600)
        served, fencing = pair.both(SERVED), in_kernels(pair, "fencing")
        assert in_kernels(pair, "shared-secret") == [[], []]

        pair.program = new
        with writing_to(lab, address, "files") as client:
            said = pair.up()
        print(said.out, said.err)
        assert all(line in " ".join(said.err.split()) for line in lines)
        assert (pair.both(SERVED), in_kernels(pair, "fencing")) == (served, fencing)
        assert client.logins <= 2, "a reload of the shares makes a guest without a name connect again, once"
        (secret,), (other,) = in_kernels(pair, "shared-secret")
        assert secret == other not in said.out + said.err + (tmp_path / "one.jsonl").read_text()

        for words in (("down", "--node", N2), ("up",), ("verify", "r0")):
            said = pair.run(*words)
            assert said.code == 0, said
        assert (in_kernels(pair, "shared-secret"), lab.boots(N1), lab.boots(N2)) == ([[secret], [secret]], 1, 1)
