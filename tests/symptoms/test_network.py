"""The real scripts on this machine's kernel, in network namespaces: two nodes and a third machine on one switch."""

import os
import shutil
import subprocess
import sys
import time
from contextlib import contextmanager
from functools import partial

import anyio
import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import service_config
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.symptoms.addresses import find_other_owner
from orchestrator.subjects.symptoms.read import read_node_symptoms
from orchestrator.transport import CommandExited
from states.subjects.symptoms.problems import STUCK_RESENDS
from tests.service.scripts_support import run

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or not all(map(shutil.which, ("ip", "ping", "ss"))), reason="it needs root, ip, ss and ping"
)
NODES = ONE, OTHER = "linux-nas01", "linux-nas02"
ADDRESS, THIRD_MAC = "192.0.2.50", "02:00:00:00:00:03"


class Switch:
    """Also the transport to its machines."""

    def enter(self, host):
        return "ip", "netns", "exec", self.name(host)

    def name(self, host):
        return f"symptoms-{os.getpid()}-{host}"

    def ip(self, host, words):
        return run("ip", "-n", self.name(host), *words.split())

    async def run(self, command):
        done = await anyio.run_process((*self.enter(command.host), *command.argv))
        return CommandExited(done.returncode, done.stdout, done.stderr)

    def other_owner(self):
        return anyio.run(find_other_owner, self, ADDRESS, ONE, NODES)


@pytest.fixture
def switch():
    made, hosts = Switch(), (*NODES, "third")
    try:
        run("ip", "netns", "add", made.name("switch"))
        made.ip("switch", "link add br0 up type bridge")
        for at, host in enumerate(hosts, 1):
            run("ip", "netns", "add", made.name(host))
            made.ip("switch", f"link add v{at} up master br0 type veth peer name eth0 netns {made.name(host)}")
            made.ip(host, f"link set eth0 address 02:00:00:00:00:0{at} up")
            made.ip(host, "link set lo up")
            made.ip(host, f"addr add 192.0.2.{at}/24 dev eth0")
        for at in (2, 3):
            run(*made.enter(ONE), "ping", "-c", "1", "-w", "20", f"192.0.2.{at}")
        yield made
    finally:
        for host in ("switch", *hosts):
            subprocess.run(["ip", "netns", "del", made.name(host)], capture_output=True)


@pytest.mark.parametrize(
    ("owners", "found"), [((), ""), ((ONE,), ""), ((OTHER,), ""), (("third",), THIRD_MAC), ((ONE, "third"), THIRD_MAC)]
)
def test_only_a_machine_that_is_no_node_has_taken_the_address(switch, owners, found):
    for host in owners:
        switch.ip(host, f"addr add {ADDRESS}/24 dev eth0")
    assert switch.other_owner() == found
    assert switch.ip(ONE, f"neigh show {ADDRESS}") == ""


def test_a_router_that_answers_for_everybody_has_not_taken_it(switch):
    switch.ip("switch", "link set v2 nomaster")
    for address in (ADDRESS, "192.0.2.2"):
        switch.ip("third", f"addr add {address}/24 dev eth0")
    assert switch.other_owner() == ""


@contextmanager
def python_on(switch, host, code):
    """Runs the code, and keeps its sockets open."""
    argv = (*switch.enter(host), sys.executable, "-uc", f"import socket, sys; {code}; print(); sys.stdin.read()")
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline()
        yield


@pytest.mark.parametrize(("mtu", "lost"), [(1500, 0), (1200, 1500)])
def test_a_port_with_a_small_mtu_is_told_from_a_peer_that_reads_nothing(switch, mtu, lost):
    config = service_config()
    nodes = {name: evolve(config.node[name], replication_address=f"192.0.2.{at}") for at, name in enumerate(NODES, 1)}
    remote = NodeScriptRunner(evolve(config, node=nodes), switch, time.monotonic)
    place = ("192.0.2.2", config.resource["r0"].port)
    switch.ip("switch", f"link set v2 mtu {mtu}")
    switch.ip(ONE, "link set eth0 gso_max_segs 1")  # a bridge passes packets of any size that are still to be cut
    with (
        python_on(switch, OTHER, f"s = socket.create_server({place})"),
        python_on(switch, ONE, f"s = socket.create_connection({place}); s.setblocking(False); s.send(bytes(1 << 22))"),
    ):
        read, deadline = partial(read_node_symptoms, remote, ONE, [OTHER], thorough=True), time.monotonic() + 60
        while (path := anyio.run(read).paths[0]).resent < STUCK_RESENDS and lost:
            assert time.monotonic() < deadline, path
    assert (path.lost_bytes, path.resent >= STUCK_RESENDS) == (lost, bool(lost))
