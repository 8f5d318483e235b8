"""The lock-out for ransomware does no harm, and holds under bad conditions. In both layouts, as `init` makes them."""

from __future__ import annotations

import shlex
from pathlib import Path

import pytest

from fixtures.clients import real_formats
from fixtures.lab.layout import CLIENT
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.ransomware_support import (
    DOCUMENTS,
    add_bob,
    attack_and_restore,
    documents,
    incidents,
    mount_as_bob,
    office_work,
)
from tests.lab.versions_support import can_write, run_well, serving, take

pytestmark = [where_both_serve, pytest.mark.long, pytest.mark.timeout(3600)]
RECORDS = "/var/lib/orchestrate/ransomware"
GUESTS = '\n[share.open]\npath = "open"\nguests = "write"\n'
WRITE_ON = """
import itertools, time
with open("/guest/log", "wb", buffering=0) as file:
    for _ in itertools.count():
        file.write(b"line\\n")
        time.sleep(0.2)
"""


@pytest.fixture(scope="module")
def pair(finished):
    finished.apply(GUESTS)
    add_bob(finished)
    office_work(finished, serving(finished), "documents", DOCUMENTS, "300")
    return finished


def damage(pair, first, count):
    return int(office_work(pair, CLIENT, "damage", "/bob/documents", "overwrite", str(first), str(count)))


def restore_and_end(pair, wanted):
    run_well(pair, "ransomware", "restore", "--yes")
    assert documents(pair) == wanted
    run_well(pair, "ransomware", "end")


@pytest.mark.parametrize("how", ["save", "overwrite", "replace", "beginning"])
def test_saves_end_and_a_guest_writes_on(pair, how):
    mount = "mountpoint -q /guest || mount --mkdir -t cifs -o guest,cache=none,nosharesock //10.99.0.50/open /guest"
    pair.lab.run(CLIENT, f"{mount} && cat >/run/write-on.py", stdin=WRITE_ON, check=True)
    pair.lab.run(CLIENT, "systemd-run --collect --unit guest python3 /run/write-on.py", check=True)
    assert attack_and_restore(pair, how) <= 200
    pair.lab.run(CLIENT, "systemctl is-active guest && systemctl stop guest", check=True)


def test_saving_real_formats_again_locks_nobody_out_and_marks_the_version(pair):
    def save(machine, top, edition):
        command = shlex.join(("python3", "-", f"{top}/formats", "100", str(edition)))
        pair.lab.run(machine, command, stdin=Path(real_formats.__file__).read_text(), check=True, timeout=1500)

    save(serving(pair), "/srv/files/files", 0)
    pair.sh(serving(pair), "chgrp -R 60999 /srv/files/files/formats; chmod -R g+w /srv/files/files/formats")
    at = take(pair)
    save(CLIENT, "/mnt", 1)
    assert at in pair.run("versions", "list", "--json").json()["marked"]
    take(pair)
    assert (incidents(pair), can_write(pair)) == ([], True)
    pair.sh(serving(pair), "rm -r /srv/files/files/formats")


@in_both_layouts
def test_the_lock_out_holds_with_full_system_disks(pair):
    wanted = documents(pair)
    take(pair)
    assert mount_as_bob(pair)
    has_ctdb = "ctdb" in pair.at.read_text()  # it ends on a full disk, so there only our own folder is full
    own_folder = f"mkdir -p {RECORDS} && mount -t tmpfs -o size=4k full {RECORDS} && cat /dev/zero >{RECORDS}/filler"
    pair.both(own_folder if has_ctdb else "cat /dev/zero >/var/filler; sync")
    try:
        assert damage(pair, 0, 300) <= 200
        until(lambda: incidents(pair)[0]["is_locked_out"], "the lock-out holds")
        assert not mount_as_bob(pair)
    finally:
        pair.both(f"umount {RECORDS}" if has_ctdb else "rm /var/filler")
    restore_and_end(pair, wanted)


def test_names_with_a_line_break_are_recorded_and_judged(pair):
    make = f'mkdir -m 777 {DOCUMENTS}/A; for n in $(seq 30); do seq 999 >"{DOCUMENTS}/A/line\nbreak $n.txt"; done'
    pair.lab.run(serving(pair), f"{make}; chmod 666 {DOCUMENTS}/A/*", check=True)
    wanted = documents(pair)
    take(pair)
    assert mount_as_bob(pair)
    damage(pair, 0, 30)
    until(lambda: incidents(pair), "the alarm")
    restore_and_end(pair, wanted)
    recorded = {one["path"] for one in pair.run("audit", "files/documents/A", "--json").json()["events"]}
    assert (len(recorded) >= 20, all("line\nbreak" in path for path in recorded)) == (True, True), recorded
    pair.sh(serving(pair), f"rm -r {DOCUMENTS}/A")


def test_each_incident_is_decided_by_itself(pair):
    wanted = documents(pair)
    take(pair)
    assert mount_as_bob(pair)
    damage(pair, 0, 30)
    office_work(pair, CLIENT, "damage", "/mnt/documents", "overwrite", "100", "30")
    until(lambda: [one["is_locked_out"] for one in incidents(pair)].count(True) >= 2, "both are locked out")
    assert pair.run("ransomware", "false-alarm", "--yes").code == 2
    run_well(pair, "ransomware", "restore", "anna", "--yes")
    assert 20 <= sum(one != wanted[name] for name, one in documents(pair).items()) <= 30
    run_well(pair, "ransomware", "end", "anna")
    assert not mount_as_bob(pair)
    until(lambda: can_write(pair), "anna writes again")
    restore_and_end(pair, wanted)


@in_both_layouts
def test_the_nodes_count_together_and_a_power_cut_loses_no_file(pair):
    wanted, lost = documents(pair), N1 if "10.99.0.50/" in pair.sh(N1, "ip -o address") else N2
    take(pair)
    assert mount_as_bob(pair)
    assert damage(pair, 0, 15) == 15
    other = ({N1, N2} - {lost}).pop()
    heard = "grep -o '\"bob\"' /run/orchestrate/ransomware-inbox/observed.read | wc -l"
    until(lambda: int(pair.sh(other, heard).split()[-1]) >= 15, "the other node has heard of it")
    pair.lab.power_off(lost)
    until(lambda: can_write(pair), "anna writes again")
    assert mount_as_bob(pair)
    assert damage(pair, 15, 10) >= 5
    until(lambda: incidents(pair), "the alarm")
    pair.lab.power_on(lost)
    until(lambda: pair.run("up", timeout=900).code == 0, "`up` succeeds")
    restore_and_end(pair, wanted)
