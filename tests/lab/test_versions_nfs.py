"""A new pair in which both serve gets versions from `init`, and its guard stops an NFS client."""

from __future__ import annotations

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT, parse_size
from tests.lab.cluster import DISK, N1, N2, Cluster, booted, write_ssh_config
from tests.lab.office import until
from tests.lab.task_pages import type_here
from tests.lab.versions_support import listed, run_well, take

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]
INIT = (
    f"echo lab | orchestrate init 10.99.0.11 10.99.0.12 --both-serve --disk {DISK} --address 10.99.0.50 --address 10.99.0.51"
    " --bmc 10.99.0.1:6231 --bmc 10.99.0.1:6232 --bmc-user admin --password-stdin"
)
WRITE = "date | dd of=/mnt/probe conv=fsync status=none && echo written"


def test_an_nfs_client_is_stopped_and_goes_on(tmp_path, monkeypatch):
    spec = LabSpec(flavour="full", disk=parse_size("1G"), memory=700, client=True)
    with booted(tmp_path / "lab", spec) as lab:
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
        pair = Cluster(lab, tmp_path, at=tmp_path / "cluster.toml")
        write_ssh_config(lab, tmp_path, "10.99.0.11", "10.99.0.12")
        said = type_here(pair, INIT)
        assert said.code == 0, said
        pair.at.write_text(f'{pair.at.read_text()}\n[export.unix]\nwrite = ["10.99.0.40"]\n')
        run_well(pair, "up")
        lab.run(CLIENT, "mount -t nfs 10.99.0.50:/srv/files/unix /mnt", check=True, timeout=300)
        assert pair.sh(CLIENT, WRITE).endswith("written\n")
        at = take(pair)
        pair.both(f"echo {N1} >/run/orchestrate/versions/stop-wanted")
        until(lambda: "Read-only" in pair.sh(CLIENT, WRITE), "the client is refused", pause_seconds=1)
        pair.both("exportfs -r")  # as when the NFS server starts after a take-over
        until(lambda: "(rw," not in "".join(pair.both("cat /var/lib/nfs/etab").values()), "it is closed again", 1)
        assert "Read-only" in pair.sh(CLIENT, WRITE)
        run_well(pair, "versions", "resume")
        assert pair.sh(CLIENT, WRITE).endswith("written\n")
        assert listed(pair)[at] == [N1, N2]
