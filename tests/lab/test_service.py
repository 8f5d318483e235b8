"""One node serves, on real kernels, while a client writes through the moving address: it is told of no line that is
lost.

The longest pause of each event is printed: `pytest -s`.
"""

from __future__ import annotations

import subprocess

import pytest

from fixtures.lab.notes import writing
from tests.lab.cluster import N1, N2
from tests.lab.service_events import EVENTS, happen, other, supervised
from tests.lab.service_pair import MEND_DISK
from tests.lab.service_support import pair

__all__ = ["pair"]  # fixtures

pytestmark = pytest.mark.timeout(1200)  # a busy machine takes minutes for the first copy alone

FAILED_BEFORE_AND_FAILS_OTHERWISE = """
sed -i 's|^ExecStart=|ExecStartPre=/bin/sh -c "cat /run/complaint; journalctl --sync; exit 1"\\n&|' \\
    /etc/systemd/system/notes.service
systemctl daemon-reload
echo 'Input/output error' >/run/complaint
! systemctl start notes && systemctl status notes | grep 'Input/output error' && echo 'Address already in use' >/run/complaint
"""


def nothing_lost(pair, writer, node, event):
    """The node that serves has every line that the client was promised."""
    assert pair.serves() == [node]
    assert writer.answered.keys() <= pair.written(node)
    print(f"\n{event}: the client waited for {writer.longest:.1f} s at most, {writer.refused} connections were refused")


def test_a_planned_move_and_back(pair):
    for node in (N2, N1):
        with writing(pair.lab) as writer:
            said = pair.run("move", "notes")
            assert (said.code, said.out.startswith(f"notes runs on {node}.")) == (0, True), said.err
        nothing_lost(pair, writer, node, "planned move")


@pytest.mark.long
def test_nothing_is_stopped_while_somebody_uses_the_file_system(pair):
    words = [*pair.lab.ssh_argv(N1), "cd /srv/notes; read line"]
    with writing(pair.lab) as writer, subprocess.Popen(words, stdin=subprocess.PIPE) as shell:
        pair.until(lambda: "/srv/notes" in pair.sh(N1, "ls -l /proc/[0-9]*/cwd"), "somebody is there")
        said = pair.run("move", "notes")
        shell.stdin.close()
    assert said.code == 4
    assert "uses /srv/notes" in said.err
    nothing_lost(pair, writer, N1, "refused move")
    assert writer.longest < 2


@pytest.mark.long
def test_a_service_that_cannot_start_there_is_started_where_it_was(pair):
    pair.sh(N2, FAILED_BEFORE_AND_FAILS_OTHERWISE)
    with writing(pair.lab) as writer:
        said = pair.run("move", "notes")
    assert said.code == 4
    assert f"notes runs on {N1} again." in said.err
    assert "ss -tulpn" in said.err
    assert "Input/output error" not in said.err
    nothing_lost(pair, writer, N1, "a move that failed")


@pytest.mark.long
def test_by_hand_after_a_power_cut(pair):
    with writing(pair.lab, 120) as writer:
        pair.lab.power_off(N1)
        assert pair.run("up").code == 6, "it may still be running"
        assert pair.run("fence-ack", N1, "--yes").code == 0
        pair.up("--degraded")
    nothing_lost(pair, writer, N2, "power cut, acknowledged by hand")
    pair.lab.power_on(N1)
    assert pair.serves() == [N2], "it does not start at boot"
    pair.up()
    assert pair.serves() == [N2], "it never moves back by itself"


def test_a_supervisor_keeps_it_served_through_one_fault_after_the_other(pair):
    """Each failed node comes back by itself, and is the one that takes over next."""
    with supervised(pair) as product:
        for event in (event for event in EVENTS if event.lost or event.alone):
            print(f"\n{event.name}: the client waited for {happen(product, event).seconds:.1f} s at most")
            assert pair.serves() == [pair.serving()]
            assert not pair.lab.is_on(other(pair.serving()))


def test_a_service_leaves_a_node_that_has_lost_its_disk(pair):
    """Clients do not notice the disk, and wait for the move only."""
    with writing(pair.lab) as writer:
        pair.lose_disk(N1)
        assert writer.longest < 2
        said = pair.run("move", "notes")
        assert said.code == 0, said.err
    nothing_lost(pair, writer, N2, "a disk that fails, and a move")
    pair.sh(N1, MEND_DISK)
    pair.up()
    assert pair.whole()


@pytest.mark.long
def test_a_node_that_wakes_up_while_it_is_being_switched_off_keeps_its_writes(pair):
    with supervised(pair), writing(pair.lab) as writer:
        pair.sh(N2, "sed -i 's/^my .switch/sleep 8; &/' /usr/sbin/fence_lab")
        pair.lab.hang(N1)
        pair.until(lambda: "pid" in pair.sh(N2, "echo /run/orchestrate/agent.*.p?d"), "the agent runs")
        pair.lab.resume(N1)
        pair.until(pair.whole, "the copies are the same again", 120)
    nothing_lost(pair, writer, N1, "a kernel that stands still")
