"""Real clients work through a move, a reboot and a power cut of the node that they use.

With `-s`, the tests print what each client has noticed.
"""

from __future__ import annotations

import os
import re
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest

from fixtures.clients.judge import noticed
from fixtures.torture.events import reboot_node
from fixtures.torture.file_server import FileServer
from fixtures.torture.owner import Owner
from fixtures.torture.pair import NODES, SHARES_IN_OFFICE, SHARES_ON_GFS2, Wishes
from fixtures.torture.rounds import keep_logs
from fixtures.torture.scene import Scene

pytestmark = [
    pytest.mark.long,
    pytest.mark.timeout(2400),
    pytest.mark.skipif(os.geteuid() != 0, reason="the clients need root to enter the lab's network"),
]
PING_PONG = """
cd /srv/files && touch player{} && until [ -e player0 ] && [ -e player1 ]; do sleep 0.2; done
timeout 12 ping_pong -rw ball 3 2>&1
"""


@pytest.fixture(scope="module", params=[SHARES_ON_GFS2, SHARES_IN_OFFICE])
def server(request, tmp_path_factory):
    folder, program = tmp_path_factory.mktemp(request.param), (sys.executable, "-m", "orchestrator")
    # Other labs may run beside this one, so a node may get no processor for seconds.
    made = FileServer(request.param, folder, program, threading.Event(), Wishes(ping_timeout=100, token=10000))
    failed_before = request.session.testsfailed
    try:
        made.build("")
        yield made
        keep_logs(made, ["a test has failed"] * (request.session.testsfailed > failed_before))
    finally:
        made.close()


def move(scene):
    words = ("move", "files") if scene.pair.one_serves else ("restart", "--rolling")
    done = scene.pair.type(*words)
    assert done.returncode == 0, done.stderr


def reboot(scene):
    reboot_node(scene, scene.first)


def power_cut(scene):
    scene.power_cut(scene.first)


@pytest.mark.parametrize("event", [move, reboot, power_cut])
def test_no_work_and_no_right_is_lost_and_nfs_notices_only_a_pause(server, event):
    owner, chance = Owner(server), Random(event.__name__)
    owner.get_ready()
    server.change_rights(chance)
    used, since = server.node_in_use(), time.time()
    event(Scene(server, owner, chance, used, *set(NODES) - {used}))
    assert server.stalled_clients() == []
    assert server.findings_of_users(since) == []
    print("", *(noticed(server.crowd.attempts, client, since) for client in server.crowd.habits_of), sep="\n")
    assert not server.one_serves or server.node_in_use() != used


@pytest.mark.parametrize("server", [SHARES_ON_GFS2], indirect=True)
def test_ping_pong_finds_the_locks_and_the_data_of_both_nodes_coherent(server):
    Owner(server).get_whole()
    with ThreadPoolExecutor() as pool:
        outputs = list(pool.map(lambda number: server.lab.run(NODES[number], PING_PONG.format(number)).stdout, (0, 1)))
    print(outputs)
    for said in outputs:
        assert "failed" not in said
        assert re.search(r"data increment = 2\s+(\d+ locks/sec\s+){3}", said), said
