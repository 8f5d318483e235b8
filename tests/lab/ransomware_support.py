"""An office with documents, in which bob's machine damages files while anna works on."""

from __future__ import annotations

import json
import shlex
import time
from pathlib import Path

from fixtures.clients import office_files
from fixtures.lab.layout import CLIENT
from orchestrator.subjects.versions.paths import format_time
from tests.lab.cluster import N1, N2
from tests.lab.office import until
from tests.lab.versions_support import alarms, run_well, serving, take
from tests.lab.working_day_support import type_and_succeed

PROGRAM = Path(office_files.__file__).read_text()
DOCUMENTS = "/srv/files/files/documents"
OF_A_FULL_POOL = {"versions-short", "marked-version-at-risk"}
HOLD = """
import fcntl, signal, sys
file = open(sys.argv[1], "r+")
fcntl.lockf(file, fcntl.LOCK_EX)
signal.pause()
"""


def office_work(pair, machine, *words):
    """What a function of `office_files` prints."""
    return pair.lab.run(machine, shlex.join(("python3", "-", *words)), stdin=PROGRAM, check=True, timeout=1500).stdout


def fill_to(pair, percent):
    office_work(pair, serving(pair), "fill", "/srv/files/files/scans", str(percent))


def add_bob(pair):
    type_and_succeed(pair, "echo his-word | orchestrate user add --password-stdin bob")


def mount_as_bob(pair, address="10.99.0.50"):
    """His own connection, as from another machine. Returns whether he was let in."""
    options = "user=bob,password=his-word,iocharset=utf8,nosharesock"
    script = f"umount -l /bob 2>/dev/null; mount --mkdir -t cifs -o {options} //{address}/files /bob && echo mounted"
    return "mounted" in pair.sh(CLIENT, script)


def documents(pair, folder=DOCUMENTS):
    return json.loads(office_work(pair, serving(pair), "describe", folder))


def incidents(pair):
    return pair.run("ransomware", "--json").json()["incidents"]


def assert_each_file_is_whole(pair, before):
    """It is the old one, or all of the new one. Neither kind of damage makes a file shorter."""
    sizes = {name: one[-1][-1] for name, one in documents(pair).items() if one[-1]}
    wanted = {name: before[name.removesuffix(".locked")][-1][-1] + 256 * name.endswith(".locked") for name in sizes}
    assert {name: size for name, size in sizes.items() if size != wanted[name]} == {}


def attack_and_restore(pair, how, *, then=lambda: None):
    """Returns the number of files that bob could damage. `then` runs while he is locked out."""
    wanted, version = documents(pair), take(pair)
    assert mount_as_bob(pair)
    began = time.time()
    count = int(office_work(pair, CLIENT, "damage", "/bob/documents", how))
    print(f"{how}: {count} of {sum(bool(one[-1]) for one in wanted.values())} files, {time.time() - began:.0f} s")
    pair.lab.run(CLIENT, f"echo {how} >/mnt/newer-work && sync", check=True)
    (incident,) = incidents(pair)
    assert (incident["client"]["user"], incident["client"]["address"]) == ("bob", "10.99.0.40")
    assert incident["version"] == version
    status = pair.run("status", "--json")
    (alarm,) = (one for one in status.json()["alarms"] if one["code"] == "ransomware")
    assert (status.code, "bob at" in alarm["evidence"], "10.99.0.40" in alarm["evidence"]) == (10, True, True), alarm
    until(lambda: incidents(pair)[0]["is_locked_out"], "the lock-out holds on both nodes")
    assert_each_file_is_whole(pair, wanted)
    assert not mount_as_bob(pair)
    then()
    print(run_well(pair, "ransomware", "restore", "--yes"))
    assert documents(pair) == wanted
    assert pair.sh(CLIENT, "cat /mnt/newer-work") == f"{how}\n"
    assert not mount_as_bob(pair)
    run_well(pair, "ransomware", "end")
    assert mount_as_bob(pair)
    assert "ransomware" not in alarms(pair)
    return count


def assert_no_node_has_lost_its_disk(pair):
    assert [pair.sh(node, "grep -c ds:UpToDate/UpToDate /proc/drbd") for node in (N1, N2)] == ["1\n", "1\n"]


def mapped_mib(pair):
    """What the volume takes of the first node's pool."""
    return int(pair.sh(N1, "dmsetup status pair-r0 | cut -d ' ' -f 4")) >> 11


def assert_open_file_is_named_and_not_restored(pair):
    """anna then goes on holding budget.xlsx, in the client's unit `hold`."""
    pair.lab.run(CLIENT, "echo first >/mnt/budget.xlsx", check=True)
    at = take(pair)
    mount = "mount --mkdir -t cifs -o user=anna,password=her-word,nolease,nosharesock //10.99.0.50/files /held"
    pair.lab.run(CLIENT, f"{mount} && echo second >/held/budget.xlsx && cat >/run/hold.py", stdin=HOLD, check=True)
    pair.lab.run(CLIENT, "systemd-run --collect --unit hold python3 /run/hold.py /held/budget.xlsx", check=True)
    until(lambda: "locked" in run_well(pair, "clients", "files/budget.xlsx"), "the lock is listed")
    said = pair.run("versions", "restore", "files/budget.xlsx", "--at", format_time(at), "--yes")
    assert (said.code, "anna at 10.99.0.40 has it open" in said.out) == (4, True), said
