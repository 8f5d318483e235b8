"""The pages about routine work, typed at a pair that was made by hand; and each job when it is disturbed."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import tarfile
import time
from contextlib import contextmanager

import pytest

from fixtures.lab import LabSpec
from tests.lab.cluster import N1, N2, Cluster, booted, write_ssh_config
from tests.lab.task_pages import commands_of, toml_of, type_here, type_well

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

BY_HAND = """exec 2>&1; set -e
vgcreate -s 1M vg0 /dev/ubdb; lvcreate -L 64M -n r0 vg0; mkdir -p /srv/data; modprobe drbd
sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf
echo 'resource r0 {
  device /dev/drbd0; disk /dev/vg0/r0; meta-disk internal;
  disk { c-plan-ahead 0; resync-rate 100M; }
  net { ping-timeout 100; }
  on linux-nas01 { address 10.98.0.11:7788; }
  on linux-nas02 { address 10.98.0.12:7788; }
}' >/etc/drbd.d/r0.res
drbdadm create-md --force r0; drbdadm up r0; sync; echo made"""
FILLED = """exec 2>&1; set -e
drbdadm wait-connect r0; drbdadm new-current-uuid --clear-bitmap r0; drbdadm primary r0
mkfs.ext4 -q -E nodiscard /dev/drbd0; mount /dev/drbd0 /srv/data; cd /srv/data
for i in 1 2 3; do head -c 1M /dev/urandom >f$i; done; sha256sum f? >SUMS; sync; echo made"""
LEFT = "dmsetup ls | grep -v '^vg0-r0\\s'; losetup -a; grep /run/orchestrate /proc/mounts; ls /run/orchestrate/backup-notes/r0 2>/dev/null"
WRITES = "timeout -k 1 60 sh -c 'date >/srv/data/probe' && echo written"
HOLDS = ("backup", "r0", "--", "sh", "-c", ": >/run/began; until [ -e /run/go ]; do sleep 0.2; done; sha256sum -c SUMS")


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    folder = tmp_path_factory.mktemp("routine")
    with booted(folder / "lab", LabSpec(nodes=2, disk=160)) as lab:
        pair = Cluster(lab, folder, at=folder / "cluster.toml")
        assert all(said.endswith("made\n") for said in pair.both(BY_HAND).values())
        assert pair.sh(N1, FILLED).endswith("made\n")
        write_ssh_config(lab, folder, "fs1", "fs2")
        type_well(pair, "orchestrate init fs1 fs2")
        yield pair


@pytest.fixture
def pair(made, monkeypatch):
    monkeypatch.setenv("HOME", str(made.folder))
    monkeypatch.setenv("XDG_STATE_HOME", str(made.folder))
    made.both("rm -f /run/began /run/go /usr/local/sbin/lvcreate /usr/local/bin/lvcreate")
    written = made.at.read_text()
    yield made
    made.at.write_text(written)


@contextmanager
def running(pair, *words):
    with pair.start(*words) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


def until_there(pair, node, path):
    pair.until(lambda: "yes" in pair.sh(node, f"[ -e {path} ] && echo yes"), f"{path} on {node}", 300)


def until_nothing_is_left(pair):
    pair.until(lambda: not "".join(pair.both(LEFT).values()), "the nodes have tidied up", 300)


def findings(pair):
    return [f"{one['what']} {one}" for one in pair.run("check", "--json").json()]


def test_the_page_about_backups(pair):
    pair.sh(N1, "echo only in memory >/srv/data/fresh")
    for line in (one for one in commands_of("backup-reference.md") if one.startswith("orchestrate backup r0")):
        type_well(pair, line.replace(" -- ", " --freeze 120 -- "))  # the machine may be busy
        assert not "".join(pair.both(LEFT).values())
    with tarfile.open(pair.folder / "r0.tar.gz") as archive:
        assert archive.extractfile("./fresh").read() == b"only in memory\n"
    assert pair.sh(N2, "cd /var/backups/r0 && sha256sum -c SUMS").count("OK") == 3
    failed = pair.run("backup", "r0", "--freeze", "120", "--", "touch", "$(id) --json")
    assert (failed.code, failed.out, "'$(id) --json': Read-only" in failed.err) == (4, "", True), failed
    assert pair.run("backup", "r0", "--freeze", "120", "--node", N1, "--", "uname", "-n").out == f"{N1}\n"
    assert "backup-needs-room" in pair.run("backup", "r0", "--size", "1T", "--", "true").err


def holding(*options):
    return (*HOLDS[:2], "--freeze", "120", *options, *HOLDS[2:])


def test_a_backup_that_is_killed_is_removed_by_the_node(pair):
    with running(pair, *holding()):
        until_there(pair, N2, "/run/began")
        assert pair.run("backup", "r0", "--", "true").code == 75
        assert not any("snapshot" in one for one in findings(pair))
    until_nothing_is_left(pair)


def test_a_backup_that_stands_still_is_ended_by_the_node(pair):
    """Its connection stays open, as when a cable is pulled."""
    with running(pair, *holding()) as process:
        until_there(pair, N2, "/run/began")
        process.send_signal(signal.SIGSTOP)
        until_nothing_is_left(pair)
        process.send_signal(signal.SIGCONT)
        assert process.wait(300) == 4


def test_the_primary_thaws_by_itself_and_such_a_snapshot_is_not_used(pair):
    waits = ': >/run/began; until [ -e /run/go ]; do sleep 0.2; done; exec /usr/sbin/lvcreate "$@"'
    pair.sh(N2, f"printf '#!/bin/sh\\n%s\\n' '{waits}' >/usr/local/sbin/lvcreate; chmod +x /usr/local/sbin/lvcreate")
    with running(pair, "backup", "r0", "--freeze", "15", "--", "echo", "ran") as process:
        until_there(pair, N2, "/run/began")
        assert pair.sh(N1, WRITES) == "written\n"
        pair.sh(N2, ": >/run/go")
        out, err = process.communicate(timeout=300)
    assert (process.returncode, out, "not consistent" in err) == (4, "", True), err
    until_nothing_is_left(pair)


def test_a_snapshot_that_runs_full_fails_the_backup_and_harms_no_copy(pair):
    with running(pair, *holding("--size", "2M")) as process:
        until_there(pair, N2, "/run/began")
        pair.sh(N1, "dd if=/dev/urandom of=/srv/data/large bs=1M count=8 conv=fsync; rm /srv/data/large")
        pair.sh(N2, ": >/run/go")
        _, err = process.communicate(timeout=300)
    assert (process.returncode, "ran full" in err) == (4, True), err
    assert not "".join(pair.both(LEFT).values())
    assert pair.state()["state"] == "Primary"


def test_a_snapshot_that_a_power_cut_has_left_is_found_and_removed(pair):
    with running(pair, *holding()):
        until_there(pair, N2, "/run/began")
        pair.lab.power_off(N2)
    pair.lab.power_on(N2)
    pair.sh(N2, "vgchange -ay vg0")
    pair.until(lambda: pair.run("up").code == 0, "the standby is back", 300)
    assert any("has left its snapshot" in one for one in findings(pair))
    type_well(pair, "orchestrate backup r0 --remove")
    assert not "".join(pair.both(LEFT).values())


def test_the_page_about_slow_resyncs(pair):
    check, faster = commands_of("slow-resync.md")
    pair.sh(N2, "drbdadm disk-options --resync-rate=200K r0; drbdadm invalidate r0")
    pair.until(lambda: "limited by resync-rate" in type_here(pair, check).out, "the setting is named", 200)
    pair.sh(N2, "dmsetup suspend --nolockfs --noflush vg0-r0")
    try:
        pair.until(lambda: f"waits for /dev/vg0/r0 on {N2}" in type_here(pair, check).out, "the disk is named", 200)
    finally:
        pair.sh(N2, "dmsetup resume vg0-r0")
    assert pair.sh(N2, faster) == ""
    pair.until(lambda: pair.state()["state"] == "Primary", "the resync ends", 200)


@contextmanager
def supervising(pair, name):
    """A supervisor with a journal of its own. Yields a function that tells whether its log has an event."""
    log = pair.folder / f"{name}.log"
    env = {**os.environ, "XDG_STATE_HOME": str(pair.folder / name)}
    argv = [*pair.program, "-c", str(pair.at), "supervise", "--standby"]

    def has(event, **more):
        lines = (json.loads(line) for line in log.read_text().splitlines(keepends=True) if line.endswith("}\n"))
        return any(one["event"] == event and more.items() <= one.items() for one in lines)

    with log.open("w") as file, subprocess.Popen(argv, env=env, stdout=file, stderr=file) as process:
        try:
            yield has
        finally:
            process.kill()


def test_the_page_about_verifies(pair):
    apply, verify, repair = commands_of("storage#Comparing the copies regularly")
    (added,) = toml_of("storage#Comparing the copies regularly")
    hours = "-".join(time.strftime("%H:%M", time.localtime(time.time() + 3600 * later)) for later in (-1, 2))
    added = added.removeprefix("[resource.r0]\n").replace("01:00-04:00", hours)
    pair.at.write_text(f'{pair.at.read_text()}{added}listen = ""\n')
    assert any("verify-alg is not set" in one for one in findings(pair))
    assert "--apply-config" in type_here(pair, apply).err  # the resource file was written by hand
    type_well(pair, f"{apply} --apply-config")
    pair.sh(N2, "yes | dd of=/dev/vg0/r0 bs=4096 seek=15000 count=2 iflag=fullblock oflag=direct conv=notrunc")
    pair.sh(N2, "drbdadm disk-options --resync-rate=100K r0")
    with supervising(pair, "first") as has:
        pair.until(lambda: has("verify_started"), "the first verify starts", 300)
    with supervising(pair, "second") as has:
        pair.sh(N2, "drbdadm disk-options --resync-rate=100M r0")
        pair.until(lambda: has("alarm_raised", alarm="blocks-differ"), "the next supervisor reads the result", 300)
        assert type_here(pair, verify).code == 10
        type_well(pair, repair)
        pair.until(lambda: has("alarm_cleared", alarm="blocks-differ"), "a verify of another machine counts", 400)
        assert not has("verify_started")
    pair.sh(N2, "drbdadm disk-options --resync-rate=500K r0; drbdadm verify r0")
    pair.until(lambda: re.search(r"verified: *[1-9]\d\.", pair.sh(N2, "cat /proc/drbd")) is not None, "a tenth", 200)
    pair.sh(N2, "drbdadm disconnect r0; drbdadm connect r0")
    pair.until(lambda: pair.state()["state"] == "Primary", "they connect again", 200)
    pair.lab.run(N2, "drbdadm disk-options --resync-rate=100M r0", check=True)
    assert "Comparing again from the first block" in type_well(pair, verify).err


def test_the_page_about_kernels(pair):
    check, restart = commands_of("kernel-upgrade.md")
    pair.sh(N1, "umount /srv/data")
    pair.sh(N2, ": >/boot/vmlinuz-$(uname -r); : >/boot/vmlinuz-99.1.0; sync")
    said = type_here(pair, check)
    assert (said.code, f"the kernel that {N2} boots next has no DRBD" in said.out) == (3, True), said
    before = pair.both("cat /proc/sys/kernel/random/boot_id")
    said = type_here(pair, restart)
    assert (said.code, "boots-with-drbd" in said.err, "rebooting" in said.err.lower()) == (3, True, False), said
    pair.sh(N2, "rm /boot/vmlinuz-99.1.0; sync")
    type_well(pair, check)
    type_well(pair, restart)
    assert not set(before.values()) & set(pair.both("cat /proc/sys/kernel/random/boot_id").values())
