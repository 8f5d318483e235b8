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
    "while sleep 2; do dd if=/dev/zero of=/second/large bs=1M count=20 conv=fsync status=none; : >/second/large; done"
)
"""Freeing a large file takes much of GFS2's journal at once."""


def test_no_planned_stop_fences_a_node(own_copy):
    pair, lab = own_copy, own_copy.lab
    pair.apply(EXPORT)
    for mount, source in MOUNTS.items():
        lab.run(CLIENT, f"mount --mkdir {source} {mount}", check=True, timeout=300)
    writers = [Writer(pair, mount) for mount in ("/mnt", *MOUNTS)]
    for writer in writers:
        writer.start()
    lab.run(CLIENT, f"systemd-run sh -c '{LARGE_FILES}'", check=True)
    for number in range(STOPS):
        node, other = ((N1, N2), (N2, N1))[number % 2]
        day.type_and_succeed(pair, f"orchestrate down --node {node}")
        pauses = [round(writer.longest_pause(), 1) for writer in writers]
        print(f"stop {number + 1}, of {node}: the clients waited for {pauses} s", flush=True)
        assert pair.serving() == other
        day.type_and_succeed(pair, "orchestrate up")
        until(pair.is_serving, "both nodes serve", 2)
        assert [(lab.is_on(one), lab.boots(one)) for one in (N1, N2)] == [(True, 1)] * 2
        assert pair.both("journalctl -q -k -g 'asks to fence'") == {N1: "", N2: ""}
    for writer in writers:
        writer.assert_nothing_is_lost(N1)
