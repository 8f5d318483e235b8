"""Cuts the power while thin pools work on discards. Only a pool that passes them down to its disk fails its check."""

from __future__ import annotations

import os
import re
import subprocess
from collections import Counter

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import GFS2_PACKAGES
from orchestrator.subjects.disk.thin_pool import CHECK_OPTIONS
from tests.lab.cluster import N1, booted
from tests.lab.task_pages import DOCS

pytestmark = [pytest.mark.long, pytest.mark.timeout(7200)]

SPECS = {
    "uml": LabSpec(nodes=1, disk=4096, flavour="full", disk_kind="rotating"),
    "qemu": LabSpec(nodes=1, flavour="office", packages=GFS2_PACKAGES, disk=16384, qemu=True, processors=1, pace=1),
}
CUTS = int(os.environ.get("ORCHESTRATE_POOL_CUTS", "12"))
PART_MIB = 12
"""Each cut falls into the trim of another part of the volumes. Their first part is never trimmed."""
PASSING, KEEPING = ("passing", "passing_shared"), ("keeping", "keeping_shared")
VOLUMES = (*PASSING, *KEEPING)
DISCARD = """
import fcntl, os, random, struct, sys, threading, time
BLKDISCARD, CHUNK = 0x1277, 64 << 10
def discard(volume, chunk, count):
    fcntl.ioctl(volume, BLKDISCARD, struct.pack("QQ", chunk * CHUNK, count * CHUNK))
"""
THIN_OUT = f"""{DISCARD}
version = os.open(sys.argv[1], os.O_RDWR)
for chunk in range(0, os.lseek(version, 0, os.SEEK_END) // CHUNK, 2):
    discard(version, chunk, 1)
os.fsync(version)
"""
"""Afterwards the version has only every second chunk of its volume, as an older version has only some."""
TRIM_BESIDE_FLUSHES = f"""{DISCARD}
THREADS, begin, end = 3, *((int(mib) << 20) // CHUNK for mib in sys.argv[1:3])
volumes, begun = [os.open(f"/dev/pair/{{name}}", os.O_RDWR) for name in sys.argv[3:]], threading.Semaphore(0)
def flush(volume):
    while True:
        os.fsync(volume)
        time.sleep(random.uniform(0, 0.02))
def trim(volume, first):
    for number, chunk in enumerate(range(begin + 2 * first, end, 2 * THREADS)):
        discard(volume, chunk, 2)
        time.sleep(random.uniform(0, 0.02))
        if (number, first) == (3, 0):
            os.fsync(volume)
            begun.release()
for first in range(THREADS):
    for volume in volumes:
        threading.Thread(target=flush, args=(volume,)).start()
        threading.Thread(target=trim, args=(volume, first)).start()
for volume in volumes:
    begun.acquire()
print("trimming", flush=True)
"""
"""Without the random pauses, the threads keep in step, and no flush falls into a discard."""
CHECKSUMS = f"""lvchange -qq -ay -K pair/passing_shared_version pair/keeping_shared_version && cd /dev/pair &&
md5sum *_version && for name in {" ".join(VOLUMES)}; do head -c {PART_MIB}M $name | md5sum; done"""


def sh(lab, script, stdin=None):
    return lab.run(N1, script, stdin=stdin, check=True, timeout=900).stdout


def attach_disk(lab, spec):
    """Return the disk for the pools. One of User-Mode Linux takes no discard as large as a chunk, so a file on it stands in."""
    (disk,) = spec.devices()
    if spec.qemu:
        return disk
    mount = f"blkid {disk} >/dev/null || mkfs.ext4 -q -E nodiscard,lazy_journal_init {disk}; mount -o noinit_itable {disk} /mnt"
    return sh(lab, f"{mount} && truncate -s 3G /mnt/disk && losetup --find --show /mnt/disk").strip()


def make_pools(lab, disk):
    """Each one is changed while it is active, as the guard does that."""
    mib = PART_MIB * (CUTS + 1)
    lines = ["set -e", f"vgcreate -qq pair {disk}", f"head -c {mib}M /dev/urandom >/root/data", "cat >/run/thin-out.py"]
    for name in VOLUMES:
        pool = f"-L {mib + 16}M --poolmetadatasize 4M --chunksize 64k -T pair/{name}_pool"
        lines.append(f"lvcreate -qq -y {pool} -V {mib}M -n {name}")
        lines.append(f"dd if=/root/data of=/dev/pair/{name} bs=4M oflag=direct conv=fsync")
        if name in KEEPING:
            lines.append(f"lvchange -qq --discards nopassdown pair/{name}_pool")
        if name.endswith("_shared"):
            lines.append(f"lvcreate -qq -s -K -n {name}_version pair/{name}")
            lines.append(f"python3 /run/thin-out.py /dev/pair/{name}_version")
    sh(lab, "\n".join((*lines, "rm /root/data", "sync")), THIN_OUT)


def mapped_mib(lab):
    """Of the volumes that are active."""
    said = sh(lab, "udevadm settle; vgchange -qq -ay pair; dmsetup status --target thin")
    found = re.findall(r"^pair-(\w+): \d+ \d+ thin (\d+)", said, re.MULTILINE)
    return {name: int(sectors) / 2048 for name, sectors in found if name in VOLUMES}


def cut_during_a_trim(lab, part):
    trim = f"python3 - {part * PART_MIB} {(part + 1) * PART_MIB} {' '.join(VOLUMES)}"
    argv = [*lab.ssh_argv(N1), lab.root_command(N1, trim)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as typed:
        try:
            typed.stdin.write(TRIM_BESIDE_FLUSHES)
            typed.stdin.close()
            assert typed.stdout.readline() == "trimming\n"
            lab.power_off(N1)
        finally:
            typed.kill()
    lab.power_on(N1)


def bring_back(lab, name):
    """As the guard does, or else by the manual. Returns which of the two was needed."""
    metadata = f"pair/{name}_pool_tmeta"
    said = sh(lab, f"lvchange -qq -y -ay {metadata}; thin_check /dev/{metadata} 2>&1; lvchange -qq -an {metadata}")
    print(name, said[-400:], flush=True)
    if lab.run(N1, f"lvchange -ay pair/{name} --config 'global{{{CHECK_OPTIONS}}}'", timeout=900).returncode == 0:
        assert "data space map contains leaks" in said
        return "freed by the guard"
    assert "Bad reference count for data block" in said
    section = (DOCS / "guide/versions.md").read_text().partition("# Repairing a pool\n")[2].partition("\n#")[0]
    (repair,) = re.findall(r"^    (.+)$", section, re.MULTILINE)
    sh(lab, repair.replace("r0_pool", f"{name}_pool"))
    return "repaired by the manual"


@pytest.mark.parametrize("spec", [SPECS["uml"], pytest.param(SPECS["qemu"], marks=pytest.mark.long_run)], ids=SPECS)
def test_only_a_pool_that_passes_discards_down_fails_its_check(tmp_path, spec):
    failures, within_trim = Counter(), Counter()
    with booted(tmp_path / "lab", spec) as lab:
        print(sh(lab, "uname -r; thin_check -V; lvmconfig --typeconfig full global/thin_check_options"), flush=True)
        make_pools(lab, attach_disk(lab, spec))
        assert sh(lab, "dmsetup status --target thin-pool").count(" discard_passdown") == len(PASSING)
        wanted, before = sh(lab, CHECKSUMS), mapped_mib(lab)
        for part in range(1, CUTS + 1):
            cut_during_a_trim(lab, part)
            attach_disk(lab, spec)
            after = mapped_mib(lab)
            if failed := [name for name in VOLUMES if name not in after]:
                failures.update((name, bring_back(lab, name)) for name in failed)
                after = mapped_mib(lab)
            within_trim.update(name for name in VOLUMES if 0 < before[name] - after[name] < PART_MIB)
            before = after
            print(f"after {part} cuts: {failures}; within the trim: {within_trim}", flush=True)
        assert sh(lab, CHECKSUMS) == wanted
    assert all(within_trim[name] for name in KEEPING)
    assert failures
    assert {name for name, _ in failures} <= set(PASSING)
