"""Real ctdb: the addresses leave a node that has lost the network of its clients, and only such a node."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from fixtures.lab.containers import NAMES
from fixtures.lab.system import run
from orchestrator.subjects.ctdb.files import EVENT_SCRIPT
from tests.ctdb.pair_support import LOG, Pair, until, with_ctdb
from tests.support import durable_client
from tests.support.containers import started

ADDRESSES = ("10.99.0.50/24", "10.99.0.51/24")
HEARING = "/run/ctdb/orchestrate.hearing.vec0"
pytestmark = pytest.mark.timeout(900)


def held(node):
    return set(re.findall(r"10\.99\.0\.5\d/\d+", node.run("ip -o addr").stdout))


def monitor(node):
    """What ctdb's last monitor event has said against this node."""
    return "".join(re.findall(r"OUTPUT: *(.*)", node.run("ctdb event status legacy monitor").stdout))


def times_unhealthy(node):
    return node.read(LOG).count("monitor event failed")


def cut_off(node):
    return node.run("cat /run/ctdb/orchestrate.cut-off.*").stdout.strip()


def wait_for_judgements(count, *nodes):
    """Until each node has told its partner so many times what it hears."""
    for node in nodes:
        seen = set()
        until(lambda: seen.add(node.run(f"cat {HEARING}").stdout) or len(seen) > count)  # noqa: B023 - called at once


@pytest.fixture
def serve(tmp_path):
    with started(tmp_path, (*NAMES, "client")) as (first, second, client):

        def start(*addresses):
            pair = Pair(tmp_path, first, second)
            first.connect_for_replication(second)
            pair.configure(
                with_ctdb(*addresses).replace('replication_address = "10.99.', 'replication_address = "10.98.')
            )
            pair.start("ctdb", "samba", "addresses")
            return pair, client

        yield start


def test_the_addresses_follow_the_network(serve):
    """One story, because ctdb takes a quarter of a minute to start. No router, so the client has to tell."""
    pair, client = serve(*ADDRESSES)
    first, second = pair.nodes
    until(lambda: len(held(first)) == len(held(second)) == 1)
    client.write("/root/client.py", Path(durable_client.__file__).read_text())
    client.run(': >/root/said; python3 /root/client.py "${1%/*}" public file >/root/said 2>&1 &', *held(first))
    client.run('smbclient -N "//${1%/*}/public" -c ls', *held(second), check=True)
    until(lambda: client.read("/root/said"))

    # like a BMC on the same port, the switch itself still answers a node that is cut off
    on_switch = ["nsenter", f"--target={first._switch_pid}", "--net", "ip", "address"]
    run([*on_switch, "add", "10.99.0.9/24", "dev", "mgmt"])
    for node in pair.nodes:
        node.run("ping -c 1 10.99.0.9", check=True)
    first.cut()
    until(lambda: held(second) == set(ADDRESSES) and not held(first))
    until(lambda: client.read("/root/said") != "open\n")
    assert client.read("/root/said") == "open\nkept\n"
    until(lambda: (cut_off(first), cut_off(second)) == ("here", "there"))
    assert "vec0 has lost the network" in pair.layer(first, "addresses").detail
    first.heal()
    until(lambda: len(held(first)) == 1)
    assert (cut_off(first), cut_off(second)) == ("", "")

    run([*on_switch, "delete", "10.99.0.9/24", "dev", "mgmt"])
    first.cut(keeps_carrier=False)
    until(lambda: held(second) == set(ADDRESSES))
    first.heal()
    until(lambda: "again" in monitor(first))
    assert int(re.search(r"in (\d+) s", monitor(first))[1]) > 20, "after a second cut it waits longer"
    until(lambda: len(held(first)) == 1)

    for keeps_carrier in (True, False):  # the switch fails
        before = [(held(node), times_unhealthy(node)) for node in pair.nodes]
        for node in pair.nodes:
            node.cut(keeps_carrier=keeps_carrier)
        wait_for_judgements(2, first, second)
        for node in pair.nodes:
            node.heal()
        until(lambda: all(node.read(HEARING).startswith("99 ") for node in pair.nodes))
        assert [(held(node), times_unhealthy(node)) for node in pair.nodes] == before


def test_a_router_tells_and_a_last_node_never_gives_up(serve):
    """Nobody answers a ping, and only one node has an address."""
    pair, router = serve(ADDRESSES[0])
    for machine in (*pair.nodes, router):
        machine.run("echo 1 | tee /proc/sys/net/ipv4/icmp_echo_ignore_all", check=True)
    for node in pair.nodes:
        node.run('ip route add default via "$1"', router.address, check=True)
    spare, holder = sorted(pair.nodes, key=lambda node: len(held(node)))
    before = times_unhealthy(holder)
    until(lambda: all(re.match(r"99 \d+ 10\.", node.run(f"cat {HEARING}").stdout) for node in pair.nodes))
    assert holder.run(f"{EVENT_SCRIPT} monitor").returncode == 0
    assert times_unhealthy(holder) == before

    holder.cut()
    until(lambda: held(spare) and not held(holder))
    router.run('smbclient -N "//${1%/*}/public" -c ls', ADDRESSES[0], check=True)
    spare.power_off()
    until(lambda: held(holder))
    assert holder.run(f"{EVENT_SCRIPT} monitor").returncode == 0


def test_the_scripts_of_ctdb_rest_until_a_connection_is_new(serve):
    pair, client = serve(ADDRESSES[0])
    spare, holder = sorted(pair.nodes, key=lambda node: len(held(node)))
    count = "read -r _ _ _ _ {} </proc/loadavg"
    monitor_all = f"""export CTDB_BASE=/etc/ctdb; {count.format("before")}
        for script in /etc/ctdb/events/legacy/*.script; do $script monitor || exit; done
        {count.format("after")}; set -- /etc/ctdb/events/legacy/*.script; echo $((after - before - $#))"""
    until(lambda: holder.run(monitor_all, check=True).stdout == "1\n")  # the ping to the partner

    address, hold = ADDRESSES[0].partition("/")[0], "import socket, signal; held = socket.{}; signal.pause()"
    holder.run('python3 -c "$1" >/dev/null 2>&1 &', hold.format("create_server(('', 2049))"))
    until(lambda: holder.run("ss -Htl sport 2049").stdout)
    client.run('python3 -c "$1" >/dev/null 2>&1 &', hold.format(f"create_connection(('{address}', 2049))"))
    until(lambda: ":2049" in spare.run('ctdb gettickles "$1"', address).stdout)
