"""A power cut right after Samba or the NFS server has confirmed a change in a subfolder, on GFS2, ext4 and XFS.

Each change has a file system of its own, because a later flush would save it, too. Timers that flush are held back.
"""

from __future__ import annotations

from itertools import product

import pytest
from attrs import evolve

from fixtures.lab import LabSpec
from fixtures.lab.layout import GFS2_PACKAGES
from fixtures.sim.layers.service.serving import file_server_config
from fixtures.sim.layers.stage import stack_config
from orchestrator.config.mount_options import mount_options
from orchestrator.subjects.gfs2.write_cache import SCRIPT as WRITE_CACHE_SCRIPT
from orchestrator.subjects.shares.section import ShareSection
from tests.lab.cluster import N1, booted
from tests.lab.flusher_support import LabNode, install_flusher, serve_as_on_gfs2, wait_until_fast
from tests.shares.samba_support import Samba

pytestmark = [pytest.mark.long, pytest.mark.timeout(7200)]

SPEC = LabSpec(nodes=1, flavour="office", packages=GFS2_PACKAGES, disk=16384, memory=2000)
ON_QEMU = LabSpec(
    nodes=1, flavour="office", packages=GFS2_PACKAGES, disk=16384, disks=3, qemu=True, processors=1, pace=1
)
KINDS = {
    "gfs2": ("64M", "mkfs.gfs2 -q -O -p lock_nolock -J 8", "commit=3000,statfs_quantum=3000,quota_quantum=3000"),
    "ext4": ("64M", "mkfs.ext4 -q -b 4096 -E lazy_itable_init=0", "commit=3000"),
    "xfs": ("300M", "mkfs.xfs -q", "nouuid"),
}
SAFE = ShareSection(write=["anna"])
SHARES = {"safe": SAFE, "control": SAFE, "fast": evolve(SAFE, sync=False), "contents": SAFE, "timer": SAFE}
"""The flusher knows the mounts of "safe" and of NFS. Those of "control" have the same options, but it does not flush them."""
NFS_VERSIONS = {"nfs3": "3,nolock", "nfs4": "4.2"}
NAMES_LATER = ("contents", "timer")
"""Both have `sync_names = false`. Only the second one keeps its timer, and gets the time that the manual names."""
TIMER_SECONDS = 2
POSIX_ACL = "02000000 01000600ffffffff 0200040001000000 04000400ffffffff 10000400ffffffff 20000000ffffffff"
"""user::rw-, user:1:r--, group::r--, mask::r--, other::---"""
SET_POSIX_ACL = (
    f'''python3 -c "import os; os.setxattr('old', 'system.posix_acl_access', bytes.fromhex('{POSIX_ACL}'))"'''
)
SET_ACL = (
    f"case $share in nfs3) {SET_POSIX_ACL} ;; nfs4) chmod o= old ;; "
    "*) smbcacls //127.0.0.1/$share $folder/old -U anna%word --numeric --set ACL:S-1-22-1-$(id -u anna):0/0/0x1f01ff >&2 ;; esac"
)
"""It names no user, because an emulated node starts Samba's lookup too slowly for smbcacls."""
WRITE = "case $share in nfs*) echo more >>old ;; *) { echo more >&3 && setsid -f sleep 3000 >/dev/null 2>&1; } 3>>old ;; esac"
CHANGES = {  # what the client does, and what is true afterwards. `sleep` keeps the file open
    "write": (WRITE, "grep -q more old"),
    "create": ("{ setsid -f sleep 3000 >/dev/null 2>&1; } 3>new", "test -e new"),
    "mkdir": ("mkdir new", "test -d new"),
    "copy": ("cp old new", "cmp -s old new"),
    "truncate": ("truncate -s 2 old", "test $(stat -c %s old) = 2"),
    "rename": ("mv old new", "test -e new -a ! -e old"),
    "delete": ("rm old", "test ! -e old"),
    "acl": (SET_ACL, "test -z $(find old -perm -o=r)"),
    "time": ("touch -c -d @1500000000 old", "test $(stat -c %Y old) = 1500000000"),
}
NAMES = {"create", "mkdir", "rename", "delete"}
MOUNT_IMAGES = "modprobe -a loop xfs gfs2 cifs; mount -L images /media"
NO_TIMERS = "sysctl -q vm.dirty_writeback_centisecs=0 fs.xfs.xfssyncd_centisecs=300000"


def place(share, kind, change):
    return f"{share}/{kind}-{change}"


def mount(share, kind, change):
    section = SHARES.get(share, SAFE)
    if kind == "gfs2":
        config, name = evolve(stack_config(), share={share: evolve(section, filesystem="opt")}), "opt"
    else:
        config, name = file_server_config(one=section), "files"
    options = mount_options(evolve(config, samba=evolve(config.samba, sync_names=share not in NAMES_LATER)), name)
    options += f",{KINDS[kind][2]}" * (share != "timer") + ",async" * ((share, kind) == ("control", "gfs2"))
    at = place(share, kind, change)
    return f"mount --mkdir -t {kind} -o loop,{options} /media/{at} /srv/files/{at}"


def make_file_systems(disk, cases):
    yield f"mkfs.ext4 -q -L images {disk}; udevadm settle; {MOUNT_IMAGES}; {NO_TIMERS}"
    yield f"cd /media; mkdir {' '.join((*SHARES, *NFS_VERSIONS))}"
    for kind, (size, mkfs, _) in KINDS.items():
        yield f"truncate -s {size} {kind}; {mkfs} ./{kind}; mount -o loop {kind} /mnt; mkdir /mnt/folder"
        yield f"seq 3000 >/mnt/folder/old; chown -R anna /mnt/folder; umount /mnt; fallocate -d {kind}"
    yield from (f"cp {case[1]} {place(*case)}; {mount(*case)}" for case in cases)


def mount_clients(cases):
    options = "user=anna,password=word,cache=none,nolease,noserverino"
    for share in {case[0] for case in cases} - set(NFS_VERSIONS):
        yield f"mount --mkdir -t cifs -o {options} //127.0.0.1/{share} /mnt/{share}"
    yield "systemctl start nfs-server"
    for number, case in enumerate(cases, 1):
        if version := NFS_VERSIONS.get(case[0]):
            source = f"127.0.0.1:/srv/files/{place(*case)}"
            yield f"exportfs -o rw,no_root_squash,fsid={number} {source}"
            yield f"mount --mkdir -t nfs -o vers={version} {source} /mnt/{place(*case)}"


def make_changes(cases):
    yield "sync"
    for share, kind, change in cases:
        yield f"share={share} folder={kind}-{change}/folder; cd /mnt/$share/$folder; {CHANGES[change][0]}"


def list_lost_changes(cases):
    return (f"cd /srv/files/{place(*case)}/folder; {CHANGES[case[2]][1]} || echo {place(*case)}" for case in cases)


def lost_at_power_cut(lab, disk, cases, last_change="true"):
    samba = Samba(LabNode(lab))

    def run(*lines):
        return samba.sh("\n".join(("set -e", *lines)))

    run("mkdir -p /srv/files; systemctl start smbd")
    samba.add_user("anna")
    serve_as_on_gfs2(samba, SHARES)
    run(*make_file_systems(disk, cases))
    known = [(case[1], f"/srv/files/{place(*case)}") for case in cases if case[0] in ("safe", *NFS_VERSIONS)]
    on_gfs2 = [path for kind, path in known if kind == "gfs2"]
    install_flusher(samba, SHARES, gfs2_mounts=on_gfs2, dirsync_mounts=[path for kind, path in known if kind != "gfs2"])
    wait_until_fast(samba, on_gfs2, 600)
    assert not run(*mount_clients(cases), *make_changes(cases), f"sleep {TIMER_SECONDS}", *list_lost_changes(cases))
    run(last_change)
    lab.power_off(N1)
    lab.power_on(N1)
    lost = run(MOUNT_IMAGES, *(mount(*case) for case in cases), *list_lost_changes(cases)).split()
    print("lost:", *lost)
    return {tuple(one.replace("/", "-").split("-")) for one in lost}


def assert_only_the_control_loses(lost, kinds, names=NAMES):
    unflushed_by_linux = set(product(["nfs3"], kinds, ["acl"]))  # nfsd3_proc_setacl in fs/nfsd/nfs3acl.c
    assert {case for case in lost if case[0] in ("safe", *NFS_VERSIONS)} <= unflushed_by_linux
    assert {("control", "gfs2", change) for change in names} | {("control", kind, "acl") for kind in kinds} <= lost


def test_a_power_cut_loses_nothing_that_a_safe_share_has_confirmed(tmp_path):
    every = product((*SHARES, *NFS_VERSIONS), KINDS, CHANGES)
    cases = [case for case in every if not (case[0] in NAMES_LATER and case[1] == "xfs")]
    with booted(tmp_path / "lab", SPEC) as lab:
        lost = lost_at_power_cut(lab, SPEC.devices()[0], cases)
    assert_only_the_control_loses(lost, KINDS)
    assert set(product(["fast"], KINDS, CHANGES)) <= lost
    assert not {case for case in lost if case[0] == "timer"}
    assert NAMES <= {case[2] for case in lost if case[0] == "contents"} <= {*NAMES, "acl", "time"}


GFS2_ON_LVM = """
vgcreate -q {name} {disk}; lvcreate -qy -L 100M -n files {name}; mkfs.gfs2 -q -O -p lock_nolock -J 8 /dev/{name}/files
mount --mkdir -t gfs2 -o noatime,{timers} /dev/{name}/files /srv/{name}; seq 3000 >/srv/{name}/old
"""
WRITE_CONTENTS = """
exportfs -o rw,no_root_squash,fsid={fsid} 127.0.0.1:/srv/{name}; mount --mkdir -t nfs -o vers=4.2 127.0.0.1:/srv/{name} /mnt/{name}
for one in $(seq 10); do cp /mnt/{name}/old /mnt/{name}/copy$one; done
echo overwritten | dd of=/srv/{name}/old conv=notrunc,fdatasync status=none
"""
LIST_LOST_CONTENTS = """
vgchange -qq -ay {name}; mount -t gfs2 /dev/{name}/files /srv/{name}; cd /srv/{name}
grep -q overwritten old || echo old
for one in $(seq 10); do seq 3000 | cmp -s - copy$one || echo copy$one; done
"""


@pytest.mark.long_run
def test_the_same_holds_on_disks_that_lose_their_cache(tmp_path):
    """A loop device is a cache that cannot be turned off. So contents on GFS2 are tried on disks of their own: one with
    its cache off, as `up` leaves it, and one as the control."""
    kinds, (images, *disks) = ("gfs2", "ext4"), ON_QEMU.devices()
    every = product(("safe", "control", "nfs4"), kinds, CHANGES)
    cases = [case for case in every if case[1:] not in product(["gfs2"], ("write", "copy"))]
    groups = dict(zip(("through", "cached"), disks, strict=True))
    with booted(tmp_path / "lab", ON_QEMU) as lab:
        node = Samba(LabNode(lab))
        for name, disk in groups.items():
            node.sh("set -e" + GFS2_ON_LVM.format(name=name, disk=disk, timers=KINDS["gfs2"][2]))
        assert not node.sh(f"{WRITE_CACHE_SCRIPT}\nturn_caches_off /dev/through/files")
        assert len(node.sh(f"{WRITE_CACHE_SCRIPT}\nlist_caching_disks /dev/cached/files").split()) == 1
        writes = "".join(WRITE_CONTENTS.format(name=name, fsid=fsid) for fsid, name in enumerate(groups, 1000))
        lost = lost_at_power_cut(lab, images, cases, writes)
        lost_contents = {name: node.sh("set -e" + LIST_LOST_CONTENTS.format(name=name)).split() for name in groups}
    print("lost contents:", lost_contents)
    assert_only_the_control_loses(lost, kinds, NAMES - {"create"})  # with this kernel, the control keeps a new file
    assert not lost_contents["through"]
    assert "old" in lost_contents["cached"]
