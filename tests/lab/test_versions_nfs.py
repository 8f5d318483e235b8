"""In a new pair of each layout, an NFS client damages files. No report tells of that, and the last good version is kept."""

from __future__ import annotations

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.ransomware_support import assert_no_node_has_lost_its_disk, documents, incidents, office_work
from tests.lab.versions_support import alarms, listed, run_well, serving, take

pytestmark = [in_both_layouts, pytest.mark.long, pytest.mark.timeout(2400)]
WRITE = "date | dd of=/mnt/probe conv=fsync status=none && echo written"


TOP = "/srv/files/unix"


@pytest.fixture(scope="module")
def pair(finished):
    finished.apply('\n[export.unix]\nwrite = ["10.99.0.40"]\n')
    finished.lab.run(CLIENT, f"umount /mnt && mount -t nfs 10.99.0.50:{TOP} /mnt", check=True, timeout=300)
    office_work(finished, serving(finished), "documents", f"{TOP}/documents", "200")
    return finished


def open_to_all(pair, folder):
    """The client's root is nobody. Large files have to inherit this: see the hazard "No room for an ACL on GFS2"."""
    script = f"mkdir -p {TOP}/{folder} && setfacl -R -m u:nobody:rwX,d:u:nobody:rwX {TOP}/{folder}"
    pair.lab.run(serving(pair), script, check=True)


@where_both_serve
def test_the_next_version_shows_the_damage(pair):
    open_to_all(pair, "documents")
    wanted, at = documents(pair, f"{TOP}/documents"), take(pair)
    assert int(office_work(pair, CLIENT, "damage", "/mnt/documents", "replace")) == 200
    take(pair)
    until(lambda: "ransomware" in alarms(pair), "the alarm")
    assert {(one["client"], one["version"]) for one in incidents(pair)} == {(None, at)}
    assert pair.sh(CLIENT, WRITE).endswith("written\n")
    print(run_well(pair, "ransomware", "restore", "--yes"))
    assert documents(pair, f"{TOP}/documents") == wanted
    assert not incidents(pair)


def test_all_clients_are_stopped_before_the_last_good_version_would_go(pair):
    open_to_all(pair, "scans")
    office_work(pair, serving(pair), "fill", f"{TOP}/scans", "85")
    wanted, at = documents(pair, f"{TOP}/scans"), take(pair)
    pair.both("systemctl stop orchestrate-node")
    count = int(office_work(pair, CLIENT, "damage", "/mnt/scans", "overwrite"))
    print(f"{count} of {len(wanted)} files were damaged")
    assert {"ransomware", "writes-stopped"} <= alarms(pair)
    assert listed(pair) == {at: [N1, N2]}
    pair.both("exportfs -r")  # as when the NFS server starts after a take-over
    until(lambda: "(rw," not in "".join(pair.both("cat /var/lib/nfs/etab").values()), "it is closed again", 1)
    assert "Read-only" in pair.sh(CLIENT, WRITE)
    assert "--yes" in pair.run("versions", "resume").err, "it asks first, whether or not the pool has room"
    pair.sh(CLIENT, "umount -l /mnt")
    until(lambda: pair.run("ransomware", "restore", "--yes", timeout=900).code == 0, "no file is open any more")
    assert documents(pair, f"{TOP}/scans") == wanted
    pair.lab.run(CLIENT, f"mount -t nfs 10.99.0.50:{TOP} /mnt", check=True, timeout=300)
    assert pair.sh(CLIENT, WRITE).endswith("written\n")
    assert_no_node_has_lost_its_disk(pair)
