"""The node's part of `rebuild-pool`, with the real LVM and without DRBD."""

from __future__ import annotations

import shlex

import pytest

from fixtures.lab import LabSpec
from orchestrator.subjects.versions import failed_pool, places
from orchestrator.subjects.versions.take import node_shell
from tests.lab.cluster import DISK, N1, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

VERSION = places.snapshot_name("r0", 1_900_000_000)
FILL = "dd if=/dev/urandom of=/dev/pair/r0 bs=1M count=4 oflag=direct conv=fsync"
NEW_VERSION = f"lvcreate -qq -s -n {VERSION} pair/r0"
NEW_GROUP = f"""vgremove -qq -ff pair; set -e
vgcreate -qq pair {DISK} /dev/ubdc /dev/ubdd; lvcreate -qq -y -L 8M -n lvol0 pair {DISK}
lvcreate -qq -y --type thin-pool -L 500M --poolmetadatasize 8M --chunksize 128k -n r0_pool pair /dev/ubdc /dev/ubdd
lvcreate -qq -y --type thin -V 100M --thinpool r0_pool -n r0 pair; {FILL}; {NEW_VERSION}"""
DAMAGE = """set -e; table=$(dmsetup table pair-r0_pool_tmeta); vgchange -qq -an pair; dmsetup create metadata --table "$table"
dd if=/dev/urandom of=/dev/mapper/metadata bs=4k count=1 oflag=direct; dmsetup remove --retry metadata
! lvchange -qq -ay pair/r0"""
LAYOUT = "lvs -a --noheadings -o lv_name,lv_size,chunk_size,zero,devices -S 'lv_name!~_version_' pair; pvs -o pv_tags"


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with booted(tmp_path_factory.mktemp("pool") / "lab", LabSpec(nodes=1, disk=300, disks=3, flavour="full")) as made:
        yield made


def sh(lab, script):
    return lab.run(N1, script, check=True, timeout=300).stdout


def call(lab, *words, before=""):
    settings = f"mkdir -p {places.NOTES_DIR}; echo 'global{{use_lvmlockd=0}}' >{places.LVM_SETTINGS_FILE}"
    script = "\n".join((settings, node_shell(None, N1).script, failed_pool.SCRIPT, before, shlex.join(words)))
    return lab.run(N1, "sh", stdin=script, timeout=300)


def read_pool(lab):
    listed, tags = (call(lab, word, "pair").stdout for word in ("describe_group", "layout_tags"))
    return failed_pool.parse_pool(N1, "pair/r0", listed, tags)


def test_lvm_tells_what_a_failed_pool_holds(lab):
    sh(lab, f"{NEW_GROUP}; lvcreate -s -n {VERSION}_new pair/r0; lvcreate -V 8M -T pair/r0_pool -n mail")
    sh(lab, "lvcreate -s --addtag orchestrate-backup-r0 -n copy pair/r0")
    assert read_pool(lab).is_active
    assert "pair/r0 works" in call(lab, "rebuild_pool", "pair", "r0", "r0_pool").stderr
    sh(lab, DAMAGE)
    assert read_pool(lab) == failed_pool.PoolOnDisk(N1, "pair/r0", "r0_pool", False, (1_900_000_000,), ("mail",))
    sh(lab, "lvremove -ff pair/mail")
    assert not read_pool(lab).strangers


@pytest.mark.parametrize(
    "interruption",
    [
        "",
        "lvremove() { exit 9; }",
        "lvcreate() { command lvcreate -qq -y -L 8M pair /dev/ubdd; exit 9; }",
        "lvcreate() { command lvcreate -qq -y -L 8M -n r0_pool pair /dev/ubdd; exit 9; }",
        'lvcreate() { command lvcreate "$@"; exit 9; }',
    ],
    ids=["none", "before the removal", "half a spare", "half a pool", "before the volume"],
)
def test_the_pool_is_made_as_it_was_and_other_volumes_stay(lab, interruption):
    sh(lab, NEW_GROUP)
    wanted = sh(lab, LAYOUT)
    sh(lab, DAMAGE)
    if interruption:
        assert call(lab, "rebuild_pool", "pair", "r0", "r0_pool", before=interruption).returncode == 9
    found = read_pool(lab)
    assert found.is_half_rebuilt == ("lvcreate" in interruption)
    done = call(lab, "rebuild_pool", "pair", "r0", *filter(None, [found.pool]))
    assert done.returncode == 0, done.stderr
    assert sh(lab, LAYOUT) == wanted
    assert read_pool(lab) == failed_pool.PoolOnDisk(N1, "pair/r0", "r0_pool", is_active=True)
    sh(lab, "cmp -n 100M /dev/pair/r0 /dev/zero")


def test_a_pool_that_has_failed_while_it_runs_is_made_again_without_a_boot(lab):
    folder = places.version_folder("files", 1_900_000_000)
    sh(lab, f"{NEW_GROUP}; mkfs.ext4 -q -F /dev/pair/r0; lvremove -f pair/{VERSION}; {NEW_VERSION}")
    sh(lab, f"lvchange -ay -K pair/{VERSION}")
    sh(lab, f"mkdir -p {folder} && mount -o ro /dev/pair/{VERSION} {folder}")
    table = sh(lab, "dmsetup table pair-r0_pool_tmeta")
    sh(lab, f"dmsetup wipe_table --nolockfs pair-r0_pool_tmeta; ! {FILL}")
    lab.run(N1, "dmsetup load pair-r0_pool_tmeta && dmsetup resume pair-r0_pool_tmeta", stdin=table, check=True)
    assert read_pool(lab).is_broken
    done = call(lab, "rebuild_pool", "pair", "r0", "r0_pool")
    assert done.returncode == 0, done.stderr
    assert read_pool(lab).works
