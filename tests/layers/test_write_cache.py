"""Which disks below a GFS2 get their write cache turned off. tests/lab/test_confirmed_changes.py has real disks."""

import subprocess

import pytest
from attrs import evolve

from fixtures.sim.layers.stage import stack_config
from orchestrator.config.mount_options import needs_write_through
from orchestrator.subjects.exports.section import ExportSection
from orchestrator.subjects.gfs2.write_cache import SCRIPT
from orchestrator.subjects.shares.section import ShareSection

SYSFS = """
mkdir -p dm-1/slaves drbd0/slaves md0/slaves sda/sda2 sda/device/scsi_disk/0:0:0:0 sda/queue vdb/queue nvme0n1/queue sdc/queue sdd/queue
ln -s ../../drbd0 dm-1/slaves; ln -s ../../md0 drbd0/slaves; ln -s ../../sda/sda2 ../../vdb ../../nvme0n1 ../../sdc md0/slaves
touch sda/sda2/partition sda/device/scsi_disk/0:0:0:0/cache_type vdb/cache_type sdd/cache_type
for disk in sda vdb nvme0n1 sdd; do echo 'write back' >$disk/queue/write_cache; done
echo 'write through' >sdc/queue/write_cache
"""


def test_only_the_caching_disks_at_the_bottom_of_the_stack_are_switched(tmp_path):
    calls = 'each_caching_disk "$PWD/dm-1" name_disk; each_caching_disk "$PWD/dm-1" turn_cache_off'
    named = subprocess.check_output(["sh", "-ec", f"{SYSFS}{NVME}{SCRIPT}\n{calls}"], cwd=tmp_path, text=True)
    assert sorted(named.split()) == ["nvme0n1", "sda", "vdb"]
    switches = {one.relative_to(tmp_path).parts[0]: one.read_text() for one in tmp_path.glob("[sv]d?/**/cache_type")}
    assert switches == {"sda": "write through\n", "vdb": "write through\n", "sdd": ""}


NVME = """
nvme() {
    case $1 in
    get-feature) [ -e off ] && value=00000000 || value=0x00000001
        echo "get-feature:0x06 (Volatile Write Cache), Current value:$value" ;;
    set-feature) [ "$*" = 'set-feature /dev/nvme0n1 --feature-id=6 --namespace-id=0xffffffff --value=0' ] && touch off
        echo 'set-feature:0x06 (Volatile Write Cache), value:00000000, cdw12:00000000, save:0' ;;
    esac
}
"""
"""As nvme-cli 2.3 answers for QEMU's controller. That refuses the switch for a single namespace."""


def test_an_nvme_disk_is_named_until_its_controller_has_the_cache_off(tmp_path):
    calls = "; ".join(f'each_caching_disk "$PWD/nvme0n1" {one}' for one in ("name_disk", "turn_cache_off", "name_disk"))
    said = subprocess.check_output(["sh", "-ec", f"{SYSFS}{NVME}{SCRIPT}\n{calls}"], cwd=tmp_path, text=True)
    assert said == "nvme0n1\n"


SAFE, FAST = ShareSection(filesystem="opt"), ShareSection(filesystem="opt", sync=False)


@pytest.mark.parametrize(
    ("shares", "is_exported", "write_cache", "wanted"),
    [
        ([], False, False, True),
        ([SAFE, FAST], False, False, True),
        ([FAST], True, False, True),
        ([FAST], False, False, False),
        ([SAFE], False, True, False),
    ],
)
def test_the_cache_stays_on_only_by_the_owners_word(shares, is_exported, write_cache, wanted):
    config = stack_config()
    config = evolve(
        config,
        share={f"share{number}": one for number, one in enumerate(shares)},
        export={"export": ExportSection(filesystem="opt")} if is_exported else {},
        filesystem={"opt": evolve(config.filesystem["opt"], write_cache=write_cache)},
    )
    assert needs_write_through(config, "opt") is wanted
