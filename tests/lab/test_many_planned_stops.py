"""On the kernel of the nodes' release, the nodes of a pair as `init` makes it are stopped in turns while clients write.

ORCHESTRATE_STOPS sets their number. With `-s`, the test prints the pauses.
"""

import os

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import where_both_serve
from tests.lab.office import Writer, until

STOPS = int(os.environ.get("ORCHESTRATE_STOPS", "4"))
pytestmark = [where_both_serve, pytest.mark.release_kernel, pytest.mark.timeout(900 + 400 * STOPS)]

EXPORT = '\n[export.work]\nwrite = ["10.99.0.0/24"]\n'
MOUNTS = {
    "/second": f"-t cifs -o user={day.USER},password={day.PASSWORD},hard,nosharesock //10.99.0.51/files",
    "/nfs": "-t nfs -o vers=4.2 10.99.0.50:/srv/files/work",
}
LARGE_FILES = (
    "while sleep 2; do dd if=/dev/zero of=/second/large bs=1M count=8 conv=fsync status=none; : >/second/large; done"
)
"""A file of two fifths of the journal could make this kernel stand still: see test_gfs2_stall.py."""
READ_SMALL_FILES = "find /srv/files/files/many -type f | xargs cat"
"""The node that stays has to recover a lock for each file that both nodes have read."""
REPORT_STALLS = """
import os, time
os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(99))
while True:
    began = time.monotonic()
    time.sleep(0.2)  # how much longer this takes is what is measured
    if (late := time.monotonic() - began - 0.2) > 0.5:
        with open("/dev/kmsg", "w") as console:
            console.write(f"<2>the kernel stood still for {late:.1f} s\\n")
"""


def test_no_planned_stop_fences_a_node(own_copy):
    pair, lab = own_copy, own_copy.lab
    pair.apply(EXPORT)
    for mount, source in MOUNTS.items():
        lab.run(CLIENT, f"mount --mkdir {source} {mount}", check=True, timeout=300)
    writers = [Writer(pair, mount) for mount in ("/mnt", *MOUNTS)]
    for writer in writers:
        writer.start()
    lab.run(CLIENT, f"systemd-run sh -c '{LARGE_FILES}'", check=True)
    lab.run(N1, "mkdir /srv/files/files/many && cd /srv/files/files/many && touch $(seq 1000)", check=True, timeout=600)
    for node in (N1, N2):
        lab.run(node, "cat >/run/stalls.py && systemd-run python3 /run/stalls.py", stdin=REPORT_STALLS, check=True)
    for number in range(STOPS):
        pair.both(READ_SMALL_FILES)
        node, other = ((N1, N2), (N2, N1))[number % 2]
        day.type_and_succeed(pair, f"orchestrate down --node {node}")
        pauses = [round(writer.longest_pause(), 1) for writer in writers]
        print(f"stop {number + 1}, of {node}: the clients waited for {pauses} s", flush=True)
        assert pair.serving() == other
        day.type_and_succeed(pair, "orchestrate up")
        until(pair.is_serving, "both nodes serve", 2)
        assert [(lab.is_on(one), lab.boots(one)) for one in (N1, N2)] == [(True, 1)] * 2
        assert pair.both("journalctl -q -k -g 'asks to fence'") == {N1: "", N2: ""}
    print(pair.both("dmesg | grep 'stood still'"))
    for writer in writers:
        writer.assert_nothing_is_lost(N1)
