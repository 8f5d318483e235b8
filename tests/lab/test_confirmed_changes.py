"""A power cut right after Samba has confirmed a change, on ext4, XFS and GFS2.

Each change has a file system of its own, because a later flush would save it, too. Timers that flush are held back.
"""

from __future__ import annotations

import shlex
from itertools import product

import pytest
from attrs import evolve

from fixtures.lab import LabSpec
from fixtures.lab.layout import GFS2_PACKAGES
from fixtures.sim.layers.service.serving import file_server_config
from fixtures.sim.layers.stage import stack_config
from orchestrator.config.mount_options import mount_options
from orchestrator.config.share import ShareSection
from tests.lab.cluster import DISK, N1, booted
from tests.layers.shares.samba_support import Samba

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

KINDS = {
    "ext4": ("64M", "mkfs.ext4 -q -b 4096 -E lazy_itable_init=0", "commit=3000"),
    "xfs": ("300M", "mkfs.xfs -q", "nouuid"),
    "gfs2": ("64M", "mkfs.gfs2 -q -O -p lock_nolock -J 8", "commit=3000,statfs_quantum=3000,quota_quantum=3000"),
}
SHARES = {
    "safe": ShareSection(write=["anna"]),
    "fast": ShareSection(write=["anna"], sync=False),
    "syncalways": ShareSection(write=["anna"], sync=False, options={"sync always": "yes"}),
    "strict": ShareSection(write=["anna"]),
    "contents": ShareSection(write=["anna"]),
    "timer": ShareSection(write=["anna"]),
}
NAMES_LATER = ("contents", "timer")
"""Both have `sync_names = false`. Only the second one keeps its timer, and gets the time that the manual names."""
TIMER_SECONDS = 2
STRICT_OPTIONS = {"ext4": "sync", "xfs": "wsync", "gfs2": "defaults"}
"""What an owner adds to the mount, so that an ACL is safe at once."""
SET_ACL = "smbcacls //127.0.0.1/$share $folder/old -U anna%word --set ACL:anna:ALLOWED/0/FULL"
CHANGES = {  # what the client does, and what is true afterwards. `sleep` keeps the file open
    "write": ("{ echo more >&3 && setsid -f sleep 3000 >/dev/null 2>&1; } 3>>old", "grep -q more old"),
    "create": ("{ setsid -f sleep 3000 >/dev/null 2>&1; } 3>new", "test -e new"),
    "copy": ("cp old new", "cmp -s old new"),
    "rename": ("mv old new", "test -e new -a ! -e old"),
    "delete": ("rm old", "test ! -e old"),
    "acl": (SET_ACL, "test -z $(find old -perm -o=r)"),
}
CASES = [case for case in product(SHARES, KINDS, CHANGES) if not (case[0] in NAMES_LATER and case[1] == "xfs")]
MOUNT_IMAGES = f"modprobe -a loop xfs gfs2 cifs; mount {DISK} /media"
NO_TIMERS = "sysctl -q vm.dirty_writeback_centisecs=0 fs.xfs.xfssyncd_centisecs=300000"
LOADS = {
    "20 small files": "; ".join(f"put /etc/hosts {number}" for number in range(20)),
    "16 MiB": "put /run/large large",
}


class LabNode:
    """What `Samba` needs of a container."""

    name = N1

    def __init__(self, lab):
        self.lab = lab

    def run(self, script, *words, stdin="", check=False):
        return self.lab.run(N1, shlex.join(("sh", "-c", script, "sh", *words)), stdin=stdin, check=check, timeout=900)


def place(share, kind, change):
    return f"{share}/{kind}-{change}"


def mount(share, kind, change):
    if kind == "gfs2":
        config, name = evolve(stack_config(), share={share: evolve(SHARES[share], filesystem="opt")}), "opt"
    else:
        config, name = file_server_config(one=SHARES[share]), "files"
    options = mount_options(evolve(config, samba=evolve(config.samba, sync_names=share not in NAMES_LATER)), name)
    options += f",{KINDS[kind][2]}" * (share != "timer")
    options += f",{STRICT_OPTIONS[kind]}" * (share == "strict")
    at = place(share, kind, change)
    return f"mount --mkdir -t {kind} -o loop,{options} /media/{at} /srv/files/{at}"


def make_file_systems():
    yield f"mkfs.ext4 -q {DISK}; {MOUNT_IMAGES}; cd /media; mkdir {' '.join(SHARES)}; {NO_TIMERS}"
    for kind, (size, mkfs, _) in KINDS.items():
        yield f"truncate -s {size} {kind}; {mkfs} ./{kind}; mount -o loop {kind} /mnt; mkdir /mnt/folder"
        yield f"echo text >/mnt/folder/old; chown -R anna /mnt/folder; umount /mnt; fallocate -d {kind}"
    yield from (f"cp {case[1]} {place(*case)}; {mount(*case)}" for case in CASES)


def count_flushes():
    yield "head -c 16M /dev/urandom >/run/large; flushes() { awk '{print $16}' /sys/block/${loop#/dev/}/stat; }"
    for share, kind in dict.fromkeys(case[:2] for case in CASES):
        yield f"loop=$(findmnt -no SOURCE /srv/files/{place(share, kind, 'copy')})"
        for load, commands in LOADS.items():
            yield f"before=$(flushes); smbclient //127.0.0.1/{share} -t 200 -U anna%word -D {kind}-copy/folder -c '{commands}'"
            yield f"echo {share} {kind} {load}: $(($(flushes) - before)) flushes"


def make_changes():
    options = "user=anna,password=word,cache=none,nolease,noserverino"
    yield from (f"mount --mkdir -t cifs -o {options} //127.0.0.1/{share} /mnt/{share}" for share in SHARES)
    yield "sync"
    for share, kind, change in CASES:
        yield f"share={share} folder={kind}-{change}/folder; cd /mnt/$share/$folder; {CHANGES[change][0]}"


def list_lost_changes():
    return (f"cd /srv/files/{place(*case)}/folder; {CHANGES[case[2]][1]} || echo {place(*case)}" for case in CASES)


def test_a_power_cut_loses_nothing_that_a_safe_share_has_confirmed(tmp_path):
    with booted(tmp_path / "lab", LabSpec(nodes=1, flavour="office", packages=GFS2_PACKAGES, disk=8192)) as lab:
        samba = Samba(LabNode(lab))

        def run(*lines):
            return samba.sh("\n".join(("set -e", *lines)))

        run("mkdir -p /srv/files; systemctl start smbd")
        samba.add_user("anna")
        samba.serve(**SHARES)
        run(*make_file_systems())
        assert not run(*make_changes(), f"sleep {TIMER_SECONDS}", *list_lost_changes())
        lab.power_off(N1)
        lab.power_on(N1)
        lost = run(MOUNT_IMAGES, *(mount(*case) for case in CASES), *list_lost_changes()).split()
        print(run("systemctl start smbd", NO_TIMERS, *count_flushes()))
    print("lost:", *lost)
    assert {one for one in lost if one.startswith(("safe/", "strict/"))} == {"safe/ext4-acl", "safe/xfs-acl"}
    assert {place("fast", kind, change) for kind in KINDS for change in CHANGES} <= set(lost)
    assert not [one for one in lost if one.startswith("timer/")]
    assert {one.partition("-")[2] for one in lost if one.startswith("contents/")} == {
        "create",
        "rename",
        "delete",
        "acl",
    }
    assert not {place("syncalways", kind, "write") for kind in KINDS} & set(lost)
