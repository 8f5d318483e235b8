"""Previous versions on a pair that `init` has made, in both layouts: stopped writes, full pools, and power cuts."""

from __future__ import annotations

import json
import os
import re
from contextlib import contextmanager

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.versions_support import (
    STOPPED,
    alarms,
    assert_disks_are_attached,
    assert_user_gets_both_back,
    can_write,
    describe_files,
    fill,
    listed,
    mass_rewrite,
    overwrite_and_delete_after_a_version,
    previous_versions,
    restore_and_resume,
    run_well,
    serving,
    smbclient,
    take,
    until_stopped,
)

pytestmark = [where_both_serve, pytest.mark.long, pytest.mark.timeout(3600)]
POOL = "$(dmsetup ls | grep -o '^pair-.*-tpool')"
SLOW_LVCREATE = """printf '#!/bin/sh\\n%s\\n' '{}' >/usr/local/sbin/lvcreate; chmod +x /usr/local/sbin/lvcreate"""


@pytest.fixture(params=range(int(os.environ.get("ORCHESTRATE_REWRITE_ROUNDS", "1"))))
def rewrite_round():
    """Repeats a test on the same pair."""


@pytest.fixture(scope="module")
def pair(finished):
    finished.edit("[versions]\n", '[versions]\nwhen_full = "stop-writes"\n')
    finished.apply()
    fill(finished)
    return finished


def until_whole(pair):
    until(lambda: pair.run("up", timeout=900).code == 0, "`up` succeeds")
    until(lambda: all("UpToDate/UpToDate" in said for said in pair.both("cat /proc/drbd").values()), "both are in sync")


def only_version(pair):
    """A new one. The pools are trimmed first, so that each test begins with the same room."""
    run_well(pair, "versions", "delete", "--all", "--yes")
    pair.sh(serving(pair), "fstrim -m 1M /srv/files")
    pair.both("dmesg -C; rm -f /var/lib/orchestrate/versions-lost")
    return take(pair)


def pool_status(pair, node):
    """Used and all blocks of the metadata, then the same of the data."""
    return [int(one) for one in re.findall(r"\d+(?=/)|(?<=/)\d+", pair.sh(node, f"dmsetup status {POOL}"))]


@contextmanager
def with_free_room(pair, mib):
    """Another volume takes the rest of each named node's pool."""
    for node, free in mib.items():
        *_, used, chunks = pool_status(pair, node)
        taken = (chunks - used) // 16 - free
        pool = pair.sh(node, "lvs --noheadings -o pool_lv pair/r0 2>/dev/null").strip()
        script = f"lvcreate -qq -V {taken}M -T pair/{pool} -n other; dd if=/dev/zero of=/dev/pair/other bs=1M count={taken} oflag=direct"
        assert f"{taken}+0 records out" in pair.sh(node, script)
    try:
        yield
    finally:
        for node in mib:
            pair.sh(node, "lvremove -f pair/other")


def test_no_client_changes_a_version_or_reaches_the_passwords(pair):
    node = serving(pair)
    pair.sh(CLIENT, "echo first >/mnt/letter; sync")
    take(pair)
    pair.sh(CLIENT, "echo second >/mnt/letter; sync")
    version = previous_versions(pair, node, "letter")[0]
    for command in (f"put /etc/hostname {version}/letter", f"rm {version}/letter", f"rename {version}/letter moved"):
        assert "NT_STATUS" in smbclient(pair, node, command)
    assert "NT_STATUS" in smbclient(pair, node, f"get {version}/../.orchestrate/users/accounts /dev/null")
    assert "first" in smbclient(pair, node, f"get {version}/letter -")
    assert len(run_well(pair, "versions", "list", "files/letter").splitlines()) >= 2


@in_both_layouts
def test_a_user_gets_files_back_before_and_after_a_power_cut(pair):
    at = overwrite_and_delete_after_a_version(pair)
    lost, left = (N1, N2) if "10.99.0.50/" in pair.sh(N1, "ip -o address") else (N2, N1)
    assert_user_gets_both_back(pair, left, at)
    pair.lab.power_off(lost)
    until(lambda: can_write(pair), "the client writes again")
    assert_user_gets_both_back(pair, left, at)
    pair.lab.power_on(lost)
    until_whole(pair)


def test_a_restore_whose_node_loses_power_is_named_until_it_is_complete(pair):
    def described():
        script = "find . -printf '%p %u:%g %m\\n' | sort; find . -type f | sort | xargs cat | md5sum"
        return pair.sh(serving(pair), f"cd {folder} && {{ {script}; }}")

    def is_named():
        return "restore-interrupted" in [one["code"] for one in pair.run("status", "--json").json()["alarms"]]

    folder, lost = "/srv/files/files/many", serving(pair)
    make = "for d in $(seq 30); do mkdir $d; for f in $(seq 100); do echo $d.$f >$d/$f; done; done"
    pair.sh(lost, f"mkdir {folder} && cd {folder} && {make}; chown -R nobody .; sync")
    wanted = described()
    take(pair)
    pair.sh(lost, f"rm -r {folder}; sync")
    with pair.start("versions", "restore", "files/many", "--yes") as restore:
        pair.lab.run(lost, f"until [ -e {folder}/1/1 ]; do sleep 0.02; done; sync {folder}", timeout=120, check=True)
        pair.lab.power_off(lost)
        restore.kill()
    until(lambda: can_write(pair), "the client writes again")
    assert described() != wanted, "the restore was too fast"
    pair.lab.power_on(lost)
    until_whole(pair)
    until(is_named, "the alarm")
    print(pair.run("status").out, run_well(pair, "versions", "restore", "files/many", "--yes"))
    assert (described(), is_named()) == (wanted, False)
    pair.sh(serving(pair), f"rm -r {folder}")


@pytest.mark.usefixtures("rewrite_round")
def test_a_mass_rewrite_is_stopped_and_a_supervisor_raises_the_alarm(pair):
    wanted, at = describe_files(pair), only_version(pair)
    log = f"journalctl -u orchestrate-node --since @{at}"
    with mass_rewrite(pair, "in-place"):
        until_stopped(pair)
        until(lambda: "writes-stopped" in "".join(pair.both(log).values()), "the alarm")
    assert describe_files(pair) != wanted
    restore_and_resume(pair, at, wanted)
    assert_disks_are_attached(pair)


@in_both_layouts
@pytest.mark.usefixtures("rewrite_round")
def test_a_mass_rewrite_is_stopped_without_a_supervisor_also_after_a_power_cut(pair):
    wanted, at = describe_files(pair), only_version(pair)
    pair.both("systemctl stop orchestrate-node")
    with mass_rewrite(pair, "in-place"):
        until_stopped(pair)
        assert_disks_are_attached(pair)
        assert "writes-stopped" in alarms(pair)
        pair.both("systemctl start orchestrate-node")
        until(lambda: "writes-stopped" in "".join(pair.both("journalctl -I -u orchestrate-node").values()), "the alarm")
        until(pair.idle, "the supervisors are at rest")
        lost = serving(pair)
        left = N2 if lost == N1 else N1
        boots = pair.lab.boots(left)
        pair.lab.power_off(lost)
        until(lambda: "large-0" in smbclient(pair, left, "ls data/large-0*"), "the other node serves")
        assert not can_write(pair)
        pair.lab.power_on(lost)
        until_whole(pair)
        assert pair.sh(lost, f"cat {STOPPED}").startswith("# ")
        assert pair.lab.boots(left) == boots
    assert listed(pair) == {at: [N1, N2]}
    assert describe_files(pair) != wanted
    restore_and_resume(pair, at, wanted)
    assert_disks_are_attached(pair)


@pytest.mark.usefixtures("rewrite_round")
def test_the_fuller_pool_of_the_other_node_stops_a_mass_rewrite_that_renames(pair):
    wanted, at = describe_files(pair), only_version(pair)
    other = N1 if "10.99.0.50/" in pair.sh(N2, "ip -o address") else N2
    with with_free_room(pair, {other: 170}):
        with mass_rewrite(pair, "renames"):
            until_stopped(pair)
        assert all(said.startswith(f"# {other}") for said in pair.both(f"cat {STOPPED}").values())
        assert listed(pair) == {at: [N1, N2]}
        restore_and_resume(pair, at, wanted)
    assert_disks_are_attached(pair)


@pytest.mark.usefixtures("rewrite_round")
def test_a_mass_rewrite_is_stopped_during_a_resync_that_ends_in_the_nearly_full_pool(pair):
    wanted, at = describe_files(pair), only_version(pair)
    target = N1 if "10.99.0.50/" in pair.sh(N2, "ip -o address") else N2
    pair.lab.run(target, "drbdadm invalidate r0 && drbdadm pause-sync r0", check=True)
    assert "ds:Inconsistent/" in pair.sh(target, "cat /proc/drbd")
    with mass_rewrite(pair, "in-place"):
        until_stopped(pair)
        pair.sh(target, "drbdadm resume-sync r0")
        until(lambda: "ds:UpToDate/UpToDate" in pair.sh(target, "cat /proc/drbd"), "the end of the resync")
    assert_disks_are_attached(pair)
    assert "writes-stopped" in alarms(pair)
    assert listed(pair) == {at: [N1, N2]}
    restore_and_resume(pair, at, wanted)


@pytest.mark.usefixtures("rewrite_round")
def test_a_mass_rewrite_is_stopped_by_the_metadata(pair):
    wanted, at = describe_files(pair), only_version(pair)
    used, blocks, *_ = pool_status(pair, N1)
    numbers = f"$(seq 10000 {10000 + int(blocks * 0.785) - used})"  # each empty volume takes a block
    pair.sh(N1, f'pool={POOL}; for id in {numbers}; do dmsetup message $pool 0 "create_thin $id"; done', 900)
    assert can_write(pair)
    with mass_rewrite(pair, "in-place"):
        until_stopped(pair)
    used, blocks, used_chunks, chunks = pool_status(pair, N1)
    assert (used > 0.79 * blocks, chunks - used_chunks > 96 * 16) == (True, True)
    assert listed(pair) == {at: [N1, N2]}
    pair.sh(N1, f'pool={POOL}; for id in {numbers}; do dmsetup message $pool 0 "delete $id"; done', 900)
    restore_and_resume(pair, at, wanted)
    assert_disks_are_attached(pair)


def test_versions_give_way_to_a_program_on_the_node_even_while_they_are_read(pair):
    only_version(pair)
    node = serving(pair)
    pair.both("systemd-run --collect --unit reader sh -c 'cd /run/orchestrate-versions/*/@GMT* && exec sleep 3000'")
    rewrite = "for file in /srv/files/files/data/large-*; do dd if=/dev/zero of=$file bs=1M count=8 conv=notrunc status=none; done"
    assert not pair.sh(node, f"{rewrite}; sync -f /srv/files", 900)
    assert all("Diskless" not in said for said in pair.both("cat /proc/drbd").values())
    until(lambda: {"versions-lost", "writes-stopped"} <= alarms(pair), "both alarms")
    assert not listed(pair)
    pair.both("systemctl stop reader")
    run_well(pair, "versions", "resume")
    until(lambda: "_version_" not in "".join(pair.both("lvs").values()), "LVM has forgotten them")
    until(lambda: can_write(pair), "the client writes again")


def test_nothing_stays_frozen_or_suspended_if_a_take_is_killed(pair):
    before = listed(pair)
    dies = "dmsetup suspend --nolockfs pair-r0; kill -s KILL $PPID $$"
    pair.sh(N2, SLOW_LVCREATE.format(dies))
    try:
        said = pair.run("versions", "take", "--json", timeout=900)
    finally:
        pair.sh(N2, "rm /usr/local/sbin/lvcreate")
    until(lambda: can_write(pair), "the client writes again")
    taken = json.loads(said.out).get("version") if said.code == 0 else None
    assert listed(pair) == before | ({taken["at"]: [N1]} if taken else {})


@pytest.mark.parametrize(
    ("fault", "logged"), [("exit 64", "0 logical volume(s)"), ("kill -9 $PPID $$", "KILL")], ids=["error", "killed"]
)
def test_a_pool_whose_check_fails_only_during_the_boot_comes_back_by_itself(pair, fault, logged):
    fails_at_boot = f'grep -q lvm-activate /proc/self/cgroup && {fault}; exec /usr/sbin/thin_check "$@"'
    pair.sh(N2, f"printf '#!/bin/sh\\n%s\\n' '{fails_at_boot}' >/root/check; chmod +x /root/check")
    pair.sh(N2, """echo 'global { thin_check_executable = "/root/check" }' >>/etc/lvm/lvmlocal.conf; sync""")
    pair.lab.power_off(N2)
    until(lambda: can_write(pair), "the client writes again")
    pair.lab.power_on(N2)
    until(lambda: "ds:UpToDate/UpToDate" in pair.sh(N1, "cat /proc/drbd"), "both are in sync")
    pair.sh(N2, "sed -i '$d' /etc/lvm/lvmlocal.conf")
    assert logged in pair.sh(N2, "journalctl -b -u lvm-activate-pair")
    until_whole(pair)


def has_lost_a_disk(pair):
    """Both nodes are asked, because GFS2 can crash the kernel of one at once."""
    return any("ds:Diskless/" in pair.lab.run(node, "cat /proc/drbd").stdout for node in (N1, N2))


def advised(pair):
    return (pair.run("status", "--json").json()["advice"] or {}).get("argv") or []


@in_both_layouts
def test_the_way_back_from_pools_that_ran_full_without_their_guards(pair):
    wanted = describe_files(pair)
    only_version(pair)
    node = serving(pair)
    with with_free_room(pair, {N1: 120, N2: 120}):
        pair.both("systemctl stop orchestrate-versions; echo 5 >/sys/module/dm_thin_pool/parameters/no_space_timeout")
        pair.sh(node, "systemd-run --collect dd if=/dev/zero of=/srv/files/files/filler bs=1M count=130 oflag=direct")
        until(lambda: has_lost_a_disk(pair), "the disk is lost")
        until(lambda: "thin-pool-full" in alarms(pair), "the pool is named")
        status = pair.run("status", "--json").json()
        assert status["advice"]["argv"][0] == "lvextend", status["advice"]
        assert "is served" not in json.dumps(status["alarms"])
        pair.lab.up()  # GFS2 can crash a kernel that has lost both disks, and that node is then fenced
    pair.both("systemctl start orchestrate-versions")
    run_well(pair, "versions", "resume", "--yes")
    flags = pair.both("cat /sys/fs/gfs2/*/withdraw")  # each mounted version has one, too
    if withdrawn := [node for node, said in flags.items() if "1" in said.split()]:
        for node in withdrawn:
            until(lambda node=node: advised(pair)[-3:] == ["fence", node, "--yes"], "status advises the reboot")
            run_well(pair, "fence", node, "--yes")
            pair.lab.power_on(node)
    else:
        run_well(pair, "down")
    until_whole(pair)
    pair.sh(serving(pair), "rm -f /srv/files/files/filler")
    assert describe_files(pair) == wanted
    until(lambda: can_write(pair), "the client writes again")
