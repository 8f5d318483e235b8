"""A service's mount on this machine's kernel: whether it takes writes, who uses it, and its empty mount point."""

from __future__ import annotations

import re

import pytest

from states.model.state_enums import Layer
from tests.service.mount_script_support import node, pytestmark

__all__ = ["node", "pytestmark"]

SHUT_DOWN = "python3 -c \"import fcntl, os, struct; fcntl.ioctl(os.open('$M', 0), 0x8004587d, struct.pack('I', 2))\""
"""FS_IOC_SHUTDOWN without writing the journal, as after an error of the device."""


def test_a_look_writes_nothing_to_the_file_system(node):
    said = node.call(
        "state() { sync -f $M; stat -c '%u %x %y %z' $M; cksum <$T/disk; }\n"
        'a=$(state); see; [ "$a" = "$(state)" ] && echo same'
    )
    assert {"used", "same"} <= set(said.split())


def test_a_file_system_that_has_shut_down_is_failed_whatever_its_options_say(node):
    said = node.call(f"{SHUT_DOWN}; mounted_at $M; mount_health $M $D")
    assert said == "refuses Input/output error\n"
    assert node.layer("mount", SHUT_DOWN).state is Layer.FAILED


def test_a_full_file_system_is_up_and_says_so(node):
    assert node.layer("mount", "").room.used_percent < 10
    fact = node.layer("mount", "cat /dev/zero >$M/large 2>/dev/null")
    assert (fact.state, fact.room.used_percent) == (Layer.UP, 100)
    assert fact.room.free_kib < 1024 < fact.room.size_kib


def test_a_frozen_file_system_holds_no_look_and_hangs_after_a_minute(node):
    trial = f"/run/orchestrate.trial.drbd{node.minor}"
    said = node.call(f"fsfreeze -f $M; see; echo -100 >{trial}.since; see; fsfreeze -u $M; see")
    first, second = (int(line.split()[1]) for line in said.splitlines() if line.startswith("waits"))
    assert (first, second > 60, "used" in said) == (0, True, True)


@pytest.mark.parametrize("path", ["link/at", "/at"])
def test_a_mount_is_found_behind_a_link_or_two_slashes(node, tmp_path, path):
    (tmp_path / "link").symlink_to(tmp_path)
    assert node.layer("mount", "", where=f"{tmp_path}/{path}").state is Layer.UP
    assert node.layer("mount", "unmount_service $M", where=f"{tmp_path}/{path}").state is Layer.DOWN


@pytest.mark.parametrize("mounted", [False, True])
def test_an_empty_mount_point_takes_no_write_until_it_is_unsealed(node, tmp_path, mounted):
    (tmp_path / "at/share").mkdir(parents=True)
    assert node.layer("sealed", "", mounted=mounted).state is Layer.DOWN
    assert node.layer("sealed", "seal $M", mounted=mounted).state is Layer.UP
    tried = "for file in $M/a $M/share/a; do touch $file 2>/dev/null && echo written; done"
    assert node.call(tried, mounted=False) == ""
    assert node.call(f"mkdir $M/share; {tried}").split() == ["written"] * 2
    assert node.call(f"unseal $M; {tried}", mounted=False).split() == ["written"] * 2


def test_a_mount_point_that_cannot_be_sealed_is_a_note(node):
    fact = node.layer("sealed", "mkdir $T/ram; mount -t ramfs ram $T/ram; M=$T/ram/at; seal $M", mounted=False)
    assert (fact.state, "cannot be protected" in fact.detail, len(fact.notes)) == (Layer.UP, True, 1)


@pytest.mark.parametrize("mounted", [False, True])
def test_the_mount_of_a_gfs2_protects_the_folder_and_never_what_is_mounted_on_it(node, tmp_path, mounted):
    (tmp_path / "at").mkdir()
    (tmp_path / "link").symlink_to(tmp_path)
    start = "in_fstab() { :; }; journals() { echo 2; }; mount_gfs2() { :; }; start_mount vg lv $T/link/at noatime 0 2 8 kept"
    tried = "touch $M/a 2>/dev/null && echo written"
    assert node.call(f"{start}; {tried}", mounted=mounted) == ("written\n" if mounted else "")
    assert node.call(tried, mounted=False) == ""


@pytest.mark.parametrize("stop", ["unmount_service", "stop_mount"])
def test_a_busy_mount_names_its_user_in_both_layouts(node, stop):
    said = node.call(f"cd $M; sleep 60 & cd /; {stop} $M || echo failed")
    assert re.fullmatch(rf"{node.where} is still in use: process \d+ \(sleep\) uses {node.where}\nfailed\n", said)


@pytest.mark.parametrize("stop", ["unmount_service", "stop_mount"])
def test_an_umount_that_hangs_is_reported_as_that_and_not_repeated(node, stop):
    impatient = 'unmounted() { while_writing "$2" 1 umount "$1"; }; sectors_written() { echo 1; }'
    said = node.call(f"{impatient}; umount() {{ echo tried >>$T/tries; sleep 60; }}; {stop} $M || cat $T/tries")
    assert (
        said == f"umount {node.where} has not ended, and has written nothing for 1 s: something below it hangs\ntried\n"
    )


READY = "await 10 test -e $T/ready"
MAPS = (
    "import ctypes, os, time; file = os.open('$M/f', 0); ctypes.CDLL(None).mmap(None, 1, 1, 1, file, 0); "
    "os.close(file); open('$T/ready', 'w'); time.sleep(60)"
)
USERS = {
    "a shell": (f"(cd $M; touch $T/ready; exec sleep 60) & {READY}", "uses"),
    "one that ignores SIGTERM": (f"(trap '' TERM; cd $M; touch $T/ready; exec sleep 60) & {READY}", "uses"),
    "a mapped file": (f'echo x >$M/f; python3 -c "{MAPS}" & {READY}', "/at/f"),
    "a bind mount": ("mkdir $T/bound $M/in; mount --bind $M/in $T/bound", "/bound is mounted from it"),
    "a shell in a bind mount": (
        f"mkdir $T/bound; mount --bind $M $T/bound; (cd $T/bound; touch $T/ready; exec sleep 60) & {READY}",
        "uses",
    ),
    "a mount below it": ('mkdir "$M/a b"; mount -t tmpfs below "$M/a b"', "/at/a b is mounted from it or below it"),
    "a loop device": ("truncate -s 1M $M/image; losetup -f $M/image", "is a file in it"),
    "a container": (f'unshare -m sh -c "touch $T/ready; exec sleep 60" & {READY}', "a copy of the mount"),
}


@pytest.mark.parametrize("user", USERS)
def test_a_user_refuses_a_typed_stop_and_is_ended_by_a_forced_one(node, user):
    start, named = USERS[user]
    free = "python3 -c \"import os; os.open('$D', os.O_EXCL)\""
    said = node.call(f"{start}\nnobody_in $M || echo refused; free_device $D >/dev/null && await 5 {free} && echo free")
    assert named in said
    assert said.split()[-2:] == ["refused", "free"]


def test_a_forced_stop_frees_the_device_of_a_frozen_file_system(node):
    assert (
        node.call("fsfreeze -f $M; free_device $D && python3 -c \"import os; os.open('$D', os.O_EXCL)\" && echo free")
        == "free\n"
    )


def test_a_copy_that_goes_with_the_mount_is_nobody(node):
    """Each unit with PrivateTmp has one."""
    said = node.call(
        f'unshare -m --propagation slave sh -c "touch $T/ready; exec sleep 60" & unit=$!; {READY}\n'
        "nobody_in $M && free_device $D && kill -0 $unit && echo spared"
    )
    assert said == "spared\n"


def test_the_command_that_is_named_for_a_frozen_file_system_thaws_it(node):
    since = f"/run/orchestrate.trial.drbd{node.minor}.since"
    freeze = f"fsfreeze -f $M; trap 'fsfreeze -u $M' EXIT; see >/dev/null; echo -100 >{since}"
    fact = node.layer("mount", freeze)
    assert fact.state is Layer.HUNG
    assert "thawed" in node.call(f"fsfreeze -f $M; {fact.detail.rpartition(': ')[2]} && echo thawed || fsfreeze -u $M")
