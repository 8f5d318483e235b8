"""The lab's own kernel holds what the scenarios do to it."""

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import DISK_KINDS
from orchestrator.subjects.gfs2.write_cache import SCRIPT as WRITE_CACHE_SCRIPT
from tests.lab.cluster import DISK, N1, booted

KILL_WHILE_FORKING = """
$SIG{CHLD} = "IGNORE";
my @ballast = map { "x" x 400_000 } 1 .. 100;
for (1 .. 150) {
    my $child = fork // die;
    until ($child) { fork or kill "KILL", $$ }
    select undef, undef, undef, 0.01 + $_ / 5000;
    kill "KILL", $child;
}
print "survived";
"""


@pytest.mark.release_kernel
def test_a_process_that_is_killed_while_it_forks_does_not_end_the_kernel(cluster):
    assert cluster.lab.run(N1, "perl", stdin=KILL_WHILE_FORKING, timeout=300).stdout == "survived"


WRITE = """
import mmap, os, sys, threading, time
disk, block = os.open("/dev/ubdb", os.O_WRONLY | os.O_DIRECT), mmap.mmap(-1, 4096)
block.write(b"x")
def write(number):
    for _ in range(20):
        os.pwrite(disk, block, number << 22)
threads = [threading.Thread(target=write, args=(number,)) for number in range(int(sys.argv[1]))]
began = time.monotonic()
for step in (threading.Thread.start, threading.Thread.join):
    list(map(step, threads))
print((time.monotonic() - began) / 20 / len(threads) * 1e6)
"""


@pytest.mark.parametrize("of", ["the run", pytest.param("the release", marks=pytest.mark.release_kernel)])
def test_a_disk_that_writes_through_makes_each_write_wait_and_gains_from_a_queue(tmp_path, of):
    def microseconds(writers):
        return min(float(lab.run(N1, f"python3 - {writers}", stdin=WRITE, check=True).stdout) for _ in range(3))

    times = DISK_KINDS["rotating"]
    with booted(tmp_path / "lab", LabSpec(nodes=1, flavour="full", disk_kind="rotating")) as lab:
        cached = microseconds(1)
        lab.run(N1, f"{WRITE_CACHE_SCRIPT}\nturn_caches_off {DISK}", check=True)
        alone, queued = microseconds(1), microseconds(32)
    print(f"a write takes {cached:.0f} us with the cache, {alone:.0f} us without, and {queued:.0f} us in a queue")
    assert cached < times.seek_us / 2 <= queued < times.flush_us <= alone
