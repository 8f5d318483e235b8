"""A split brain on 15 TB, with files of 1 TB and files at the end of the disk. Run with -s to see its figures."""

from __future__ import annotations

import errno
import os
import sys
import time

import pytest

from fixtures.lab import LabSpec
from orchestrator.config import load
from orchestrator.drbd.files import render_resource_file
from orchestrator.subjects.splitbrain.archive import Archive
from states.model.facts import DrbdGeneration
from tests.lab.cluster import DISK, N1, N2, Cluster, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
MIB, TIB = 1 << 20, 1 << 40
KINDS = {
    "ext4": (
        "drbd",
        "mkfs.ext4 -q -T largefile4 -O sparse_super2 -J size=64 -E nodiscard,lazy_journal_init",
        "noinit_itable,no_prefetch_block_bitmaps",
    ),
    "xfs": ("office", "mkfs.xfs -q -K -l size=64m -d agcount=32", "rw"),
    "gfs2": ("full", "mkfs.gfs2 -q -O -K -p lock_nolock -J 8 -r 2048", "rw"),
}
PUT = 'put() { printf %s "$3" | dd of="$1" bs=1M seek="$2" conv=notrunc status=none; }; cd /mnt'
BEFORE = """mkdir $(seq 100); mv $(stat -c '%i %n' [0-9]* | sort -n | tail -n 1 | cut -d' ' -f2) last
put last/old 0 old; truncate -s 1T huge; put huge 0 head; put huge 900000 shared; sync"""
ON_VICTIM = """put last/old 0 victim; put last/new 0 precious; sync; put huge 0 HEAD; put huge 1048575 tail
truncate -s 1T last/image; put last/image 4900 middle; filefrag -e -b1024 last/new"""
ON_SURVIVOR = "put last/theirs 0 theirs; put huge 500000 theirs; sync"
MEASURED = """import atexit, runpy, sys
atexit.register(lambda: print([one.split()[1] for one in open("/proc/self/status") if "VmHWM" in one][0], file=sys.stderr))
runpy.run_module("orchestrator", run_name="__main__")"""


def must(pair, node, script):
    said = pair.sh(node, f"set -e\n{script}\necho ended well", timeout=1200)
    assert said.endswith("ended well\n"), said
    return said


@pytest.fixture(params=KINDS)
def split(request, tmp_path):
    """The survivor has the file system mounted. The first copy is skipped by hand, because it takes days."""
    flavour, mkfs, options = KINDS[request.param]
    with booted(tmp_path / "lab", LabSpec(flavour=flavour, disk=15 << 20, memory=1800)) as lab:
        pair = Cluster(
            lab, tmp_path, at=lab.config_path.with_name("size.toml"), program=(sys.executable, "-c", MEASURED)
        )
        nodes = lab.config_path.read_text().partition("[resource.r0]")[0]
        pair.at.write_text(f'{nodes}[resource.r0]\nminor = 1\ndisk = "{DISK}"\nprimaries = 1\nping_timeout = 100\n')
        file = render_resource_file(load(pair.at), "r0", DrbdGeneration.V84)
        pair.both(f"cat >/etc/drbd.d/r0.res <<'END'\n{file}\nEND\ndrbdadm create-md r0 </dev/null; drbdadm up r0")
        pair.until(lambda: "Inconsistent/Inconsistent" in pair.proc(N1), "the nodes connect", 300)
        must(pair, N1, "drbdsetup new-current-uuid --clear-bitmap 1")
        pair.until(lambda: "UpToDate/UpToDate" in pair.proc(N2), "the first copy is skipped", 300)
        mount = f"mount -o noatime,{options} /dev/drbd1 /mnt; {PUT}"
        must(pair, N1, f"drbdadm primary r0; {mkfs} /dev/drbd1; {mount}\n{BEFORE}\ncd /; umount /mnt")
        pair.both("drbdadm disconnect r0")
        must(pair, N1, f"{mount}\n{ON_SURVIVOR}")
        said = must(pair, N2, f"drbdadm primary r0; {mount}\n{ON_VICTIM}\ncd /; umount /mnt; drbdadm secondary r0")
        unit = 1 if "inline" in said else 1024  # filefrag counts bytes for data in an inode, as on GFS2
        place = int(said.split("   0:")[1].split(":")[1].split("..")[0]) * unit
        print(f"\n{request.param}: last/new lies at {place / TIB:.1f} of 15 TiB")
        yield pair, place
        for node in (N1, N2):
            lab.power_off(node)


def measured(pair, *words, code=0):
    began = time.monotonic()
    said = pair.run(*map(str, words), timeout=1800)
    assert said.code == code, said.out + said.err
    peak = int(said.err.split()[-1]) / 1024
    print(
        f"{' '.join(word for word in words if isinstance(word, str))}: {time.monotonic() - began:.0f} s, {peak:.0f} MiB"
    )
    assert peak <= 300
    return said


def pieces_of(path, size):
    """Offset and bytes of all that is no hole."""
    with path.open("rb", buffering=0) as file:
        at = 0
        while True:
            try:
                at = file.seek(at, os.SEEK_DATA)
            except OSError as error:
                if error.errno != errno.ENXIO:
                    raise
                return
            if at >= size:
                return
            piece = os.pread(file.fileno(), min(file.seek(at, os.SEEK_HOLE), at + MIB, size) - at, at)
            yield at, piece
            at += len(piece)


def copy_of_disk(pair, node):
    """Without DRBD's metadata."""
    size, copy = int(pair.sh(N1, "blockdev --getsize64 /dev/drbd1")), pair.folder / f"{node}.img"
    with copy.open("wb") as file:
        file.truncate(size)
        for at, piece in pieces_of(pair.lab.layout.node(node) / "disk1.img", size):
            if piece.strip(b"\0"):
                os.pwrite(file.fileno(), piece, at)
    return copy


def words_in(path):
    assert path.stat().st_size == TIB
    return {at // MIB: piece.rstrip(b"\0").decode() for at, piece in pieces_of(path, TIB)}


def test_it_is_listed_saved_and_restored(split, tmp_path):
    torn, place = split
    recover = ("recover-splitbrain", "r0", "--archive", tmp_path / "archives")
    (plan,) = measured(torn, *recover, "--plan", "--json", code=10).json()
    assert not plan["files"]["unmapped"]
    listed = {one["path"] for one in plan["files"]["changes"] if one["kind"] == "f"}
    assert listed == {"huge", "last/old", "last/new", "last/image", "last/theirs"}

    full = measured(torn, *recover[:2], "--archive", "/proc", "--victim", N2, code=3)
    assert "Nothing was stopped" in full.err
    assert "ds:UpToDate" in torn.proc(N2)

    base, lost = copy_of_disk(torn, N1), copy_of_disk(torn, N2)
    measured(torn, *recover, "--victim", N2)
    assert "cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate" in torn.proc(N1)
    (archive,) = (path for path in (tmp_path / "archives").iterdir() if path.is_dir())
    taken, named = sum(path.stat().st_size for path in archive.rglob("*")), plan["room"]["needed_bytes"][N2]
    changed = sum(side["changed_kib"] for side in plan["sides"]) * 1024
    print(f"changed: {changed >> 10} KiB, room named by --plan: {named >> 10} KiB, archive: {taken >> 10} KiB")
    assert taken <= named <= 2 * changed + 20 * MIB

    measured(torn, "splitbrain", "show", archive, "--verify")
    measured(torn, "splitbrain", "extract", archive, "--all", "--to", tmp_path / "out")
    out = tmp_path / "out/r0"
    assert [(out / "last" / name).read_text() for name in ("old", "new")] == ["victim", "precious"]
    assert words_in(out / "huge") == {0: "HEAD", 900000: "shared", 1048575: "tail"}
    assert words_in(out / "last/image") == {4900: "middle"}

    measured(torn, "splitbrain", "restore", archive, "--to", base, "--trust-copy")
    for one, other in ((base, lost), (lost, base)):
        with other.open("rb") as file:
            pieces = pieces_of(one, Archive.open(archive).manifest.size)
            assert not [at for at, piece in pieces if os.pread(file.fileno(), len(piece), at) != piece]
    base.unlink()
    lost.unlink()
    assert place > 13 * TIB, "the file system has not put the files at the end"
