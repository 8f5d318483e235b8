"""Both nodes lose their power right after a change was confirmed. Each node's own disks have to have it.

The disks lose what was not flushed. The lab copies them as such a power cut would leave them, and the client reads the
copies, so that no resync can bring what a disk has lost. After a version, the first write to a chunk gives that chunk a
new place, which the pool at first has only in its memory.
"""

import os
import subprocess
import sys
from itertools import count, islice

import pytest

from fixtures.lab import disks
from fixtures.lab.layout import CLIENT
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.finished import copy_of
from tests.lab.growing_office_support import typed, write_key
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.lab.pool_support import HOW_TO_MOUNT

pytestmark = [in_both_layouts, pytest.mark.long, pytest.mark.timeout(3600)]
CUTS = int(os.environ.get("ORCHESTRATE_POOL_CUTS", "10"))
CHANGES = ("overwrite", "append", "overwrite", "rename")
PLACES, PLACE_BYTES, FILE_MIB = 8, 72 << 10, 32
NUMBERS = count()
BY_SMB = f"""
import sys, smbclient
from concurrent.futures import ThreadPoolExecutor
change, number, share = sys.argv[1], int(sys.argv[2]), "//10.99.0.50/files"
smbclient.register_session("10.99.0.50", "{day.USER}", "{day.PASSWORD}")
text = f"cut{{number}}x\\n".encode()
if change == "rename":
    smbclient.rename(f"{{share}}/spare{{number}}", f"{{share}}/cut{{number}}x")
else:
    file = smbclient.open_file(f"{{share}}/file", "r+b", buffering=0)
    start = file.seek(0, 2) if change == "append" else number * {PLACES * PLACE_BYTES}
    with ThreadPoolExecutor({PLACES}) as threads:  # as Windows does
        list(threads.map(lambda at: file.fd.write(text, start + at * {PLACE_BYTES}), range({PLACES})))
print("confirmed", flush=True)
sys.stdin.read()
"""
BY_NFS = f"""
import os, sys
number, file = int(sys.argv[2]), os.open(sys.argv[1], os.O_WRONLY)
for at in range({PLACES}):
    os.pwrite(file, f"cut{{number}}x\\n".encode(), (number * {PLACES} + at) * {PLACE_BYTES})
os.fsync(file)
"""
UNFLUSHED = f"""
import mmap, os, sys
number, file, page = int(sys.argv[2]), os.open(sys.argv[1], os.O_WRONLY | os.O_DIRECT), mmap.mmap(-1, 4096)
page.write(f"cut{{number}}x\\n".encode())
for at in range({PLACES}):
    os.pwrite(file, page, (number * {PLACES} + at) * {PLACE_BYTES})
"""
READ_COPY = """set -e
devices=$(for copy in /copies/{node}-*; do losetup -f --show "$copy"; done | paste -sd ,)
lvm="--devices $devices --config global/use_lvmlockd=0"
trap 'cd /; umount -q /seen || :; udevadm settle; vgchange -qq $lvm -an pair; losetup -D' EXIT
lvchange -qq $lvm -ay pair/r0
mount --mkdir {how} /dev/pair/r0 /seen
cd /seen/files
{{ [ -e {word} ] && echo {places}; }} || grep -ac {word} {file} || :
"""


@pytest.fixture(scope="module")
def pair(kind, tmp_path_factory):
    with copy_of(kind, tmp_path_factory.mktemp(kind.name), "volatile") as made:
        (made.folder / "copies").mkdir()
        made.lab.run(CLIENT, f"mount --mkdir -t hostfs -o hostfs={made.folder}/copies none /copies", check=True)
        spares = (f"put {day.local_file(made, 1)} spare{number}" for number in range(60))
        day.smbclient(made, made.anna, [f"put {day.local_file(made, FILE_MIB << 10)} file", *spares])
        yield made


def copy_disks(pair):
    found = {f"{node}-{one}": pair.lab.layout.node(node) / f"disk{one}.img" for node in (N1, N2) for one in (1, 3)}
    disks.copy_as_after_power_cut(list(found.values()), [pair.folder / "copies" / name for name in found])


def nodes_without(pair, word, file="file"):
    def has_it(node):
        script = READ_COPY.format(node=node, how=HOW_TO_MOUNT[pair.layout], word=word, file=file, places=PLACES)
        return int(pair.lab.run(CLIENT, script, check=True, timeout=300).stdout) == PLACES

    lost = [node for node in (N1, N2) if not has_it(node)]
    for copy in (pair.folder / "copies").iterdir():
        copy.unlink()
    return lost


def nodes_that_lose(pair, change):
    number = next(NUMBERS)
    argv = [*pair.lab.network.enter(), sys.executable, "-c", BY_SMB, change, str(number)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdout.readline() == "confirmed\n"
        copy_disks(pair)
        client.kill()
    print(f"{change}: lost on {(lost := nodes_without(pair, f'cut{number}x'))}", flush=True)
    return lost


def wait_for_flusher(pair):
    until(lambda: ",sync" not in "".join(pair.both("findmnt -no OPTIONS /srv/files").values()), "the flusher works")


def assert_nothing_is_lost(pair):
    day.take_version(pair)
    wait_for_flusher(pair)
    assert not [node for number in range(CUTS) for node in nodes_that_lose(pair, CHANGES[number % len(CHANGES)])]
    word = f"spare{next(NUMBERS)}"
    pair.sh(pair.serving(), f"rm /srv/files/files/{word}; sync")
    typed(pair, f"orchestrate versions restore files/{word} --yes")
    copy_disks(pair)
    assert not nodes_without(pair, word)


def test_each_pool_has_each_confirmed_change(pair):
    assert_nothing_is_lost(pair)


def test_a_write_that_nobody_flushes_is_lost(pair):
    """The control. It goes straight to the disks, to a chunk that a version shares."""

    def is_lost(number):
        pair.lab.run(pair.serving(), f"python3 - /srv/files/files/file {number}", stdin=UNFLUSHED, check=True)
        copy_disks(pair)
        print(f"unflushed: lost on {(lost := nodes_without(pair, f'cut{number}x'))}", flush=True)
        return lost

    day.take_version(pair)
    assert any(is_lost(next(NUMBERS)) for _ in range(6))


def test_each_pool_has_what_nfs_has_confirmed(pair):
    pair.apply('\n[export.plans]\nwrite = ["10.99.0.0/24"]\n')
    pair.lab.run(CLIENT, "mount --mkdir -t nfs -o vers=4.2 10.99.0.50:/srv/files/plans /nfs", check=True, timeout=300)
    pair.lab.run(CLIENT, f"dd if=/dev/urandom of=/nfs/file bs=1M count={FILE_MIB} conv=fsync", check=True, timeout=300)
    day.take_version(pair)
    for number in islice(NUMBERS, 3):
        pair.lab.run(CLIENT, f"python3 - /nfs/file {number}", stdin=BY_NFS, check=True)
        copy_disks(pair)
        assert not nodes_without(pair, f"cut{number}x", "../plans/file")
    pair.lab.run(CLIENT, "umount /nfs", check=True)


def test_each_cache_has_each_confirmed_change(pair):
    write_key(pair, "cache", '"/dev/ubdd"')
    typed(pair, "orchestrate up")
    assert all("writecache" in said for said in pair.both("dmsetup table --target writecache").values())
    assert_nothing_is_lost(pair)
