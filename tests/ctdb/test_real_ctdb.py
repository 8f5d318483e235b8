"""A pair that has served with plain Samba changes to ctdb, and its addresses move."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from fixtures.lab.containers import NAMES
from orchestrator.subjects.ctdb.files import EVENT_SCRIPT
from states.model.state_enums import Layer
from tests.ctdb.pair_support import LOG, PLAIN, Pair, StepError, until, with_ctdb
from tests.support import durable_client
from tests.support.containers import started

ADDRESSES = ("10.99.0.50/24", "10.99.0.51/24")
pytestmark = pytest.mark.timeout(600)


def held(node):
    return set(re.findall(r"10\.99\.0\.5\d/\d+", node.run("ip -o addr").stdout))


def sid_of(node, user):
    return re.search(r"User SID:\s+(\S+)", node.run('pdbedit -v "$1"', user, check=True).stdout)[1]


def leads(node):
    return node.run('[ "$(ctdb leader)" = "$(ctdb pnn)" ]').returncode == 0


def add_user(node, user):
    node.run('smbpasswd -s -a "$1"', user, stdin=f"{user}-secret\n" * 2, check=True)


@pytest.fixture
def machines(tmp_path):
    with started(tmp_path, (*NAMES, "client")) as (first, second, client):
        yield Pair(tmp_path, first, second), client


def test_users_and_open_files_stay(machines):
    """One story, because ctdb takes a quarter of a minute to start."""
    pair, client = machines
    change_from_plain_samba(pair, client)
    stop_each_node_under_an_open_file(pair, client)
    let_smbd_hang(pair)


def change_from_plain_samba(pair, client):
    first, second = pair.nodes
    pair.configure(PLAIN)
    pair.start("samba")
    for node, users in ((first, ["carl"]), (second, ["anna", "bob"])):
        node.run("for user in anna bob carl; do useradd $user; done", check=True)
        for user in users:
            add_user(node, user)
    before = sid_of(second, "bob")
    pair.configure(with_ctdb(*ADDRESSES))
    assert pair.layer(first, "samba").state is Layer.FAILED
    pair.start("ctdb")
    assert [pair.layer(first, name).state for name in ("ctdb", "samba", "addresses")] == [Layer.UP, *[Layer.DOWN] * 2]
    pair.start("samba", "addresses")
    until(lambda: len(held(first)) == len(held(second)) == 1)
    for node in pair.nodes:
        assert {pair.layer(node, name).state for name in ("ctdb", "samba", "addresses")} == {Layer.UP}
        assert sid_of(node, "bob") == before
        (address,) = held(node)
        for user in ("anna", "carl"):
            said = client.run('rpcclient -U "$1%$1-secret" "${2%/*}" -c getusername', user, address, check=True)
            assert user in said.stdout
    assert len({sid_of(first, user) for user in ("anna", "bob", "carl")}) == 3


def stop_each_node_under_an_open_file(pair, client):
    first, second = pair.nodes
    client.write("/root/client.py", Path(durable_client.__file__).read_text())
    client.run(': >/root/said; python3 /root/client.py "${1%/*}" public file >/root/said 2>&1 &', *held(first))
    until(lambda: client.read("/root/said"))
    pair.stop("addresses", "samba", "ctdb", on=first)
    until(lambda: client.read("/root/said") != "open\n")
    assert client.read("/root/said") == "open\nkept\n"
    pair.start("ctdb", on=first)
    deaf = "cp /bin/sleep /root/smbd; /root/smbd 60 & echo $! >/run/samba/smbd.pid; until grep -q smbd /proc/$!/comm; do :; done"
    assert first.run(f"{deaf}; {EVENT_SCRIPT} monitor; code=$?; kill $!; wait; exit $code").returncode == 1
    assert (held(first), held(second)) == (set(), set(ADDRESSES))
    pair.start("samba", "addresses", on=first)
    pair.stop("addresses", on=second)
    assert pair.layer(second, "addresses").state is Layer.DOWN
    until(lambda: client.read("/root/said") != "open\nkept\n")
    assert client.read("/root/said") == "open\nkept\nkept\n"
    pair.start("addresses", on=second)


def let_smbd_hang(pair):
    first, second = pair.nodes
    first.run('kill -STOP "$(cat /run/samba/smbd.pid)"', check=True)
    assert pair.layer(first, "samba").state is Layer.FAILED
    until(lambda: held(second) == set(ADDRESSES))
    assert pair.layer(first, "ctdb").state is Layer.UP
    pair.start("samba", "addresses", on=first)
    assert pair.layer(first, "samba").state is Layer.UP
    until(lambda: len(held(first)) == 1)


@pytest.mark.long
def test_addresses_and_name_change_while_ctdb_runs(machines):
    pair, _ = machines
    first, second = pair.nodes
    pair.configure(with_ctdb())
    pair.start("ctdb", "samba")
    first.run("useradd anna", check=True)
    add_user(first, "anna")
    before = sid_of(first, "anna")
    pair.configure(with_ctdb("192.0.2.50/24"))
    with pytest.raises(StepError, match="no interface"):
        pair.start("addresses")
    for addresses in (ADDRESSES, ("10.99.0.50/25", "10.99.0.52/24")):
        pair.configure(with_ctdb(*addresses))
        assert pair.layer(first, "addresses").state is not Layer.UP
        pair.start("addresses")
        until(lambda wished=addresses: (*sorted([*held(first), *held(second)]),) == wished)
    pair.configure(with_ctdb(name="OTHER"))
    first.run("net getlocalsid", check=True)  # makes a SID for the new name
    assert pair.layer(first, "ctdb").state is Layer.FAILED
    pair.start("ctdb")
    assert (pair.layer(first, "ctdb").state, held(first), held(second)) == (Layer.UP, set(), set())
    assert sid_of(first, "anna") == before


@pytest.mark.long
def test_a_waiting_client_of_a_dead_node_is_told(machines):
    pair, client = machines
    pair.configure(with_ctdb(ADDRESSES[0]))
    pair.start("ctdb", "samba", "addresses")
    client.write("/root/client.py", Path(durable_client.__file__).read_text())
    client.run(': >/root/said; python3 /root/client.py "${1%/*}" public file >/root/said 2>&1 &', ADDRESSES[0])
    until(lambda: client.read("/root/said"))
    survivor, victim = sorted(pair.nodes, key=lambda node: len(held(node)))
    victim.power_off()
    until(lambda: "lost" in client.read("/root/said"))
    client.run('smbclient -N "//${1%/*}/public" -c "get file /root/file"', *held(survivor), check=True)
    assert client.read("/root/file") == "open"


@pytest.mark.long
def test_a_waiting_client_is_told_after_a_blackout_also_if_the_first_try_is_lost(machines):
    pair, client = machines
    pair.configure(with_ctdb(ADDRESSES[0]))
    pair.start("ctdb", "samba", "addresses")
    client.write("/root/client.py", Path(durable_client.__file__).read_text())
    client.run(': >/root/said; python3 /root/client.py "${1%/*}" public file >/root/said 2>&1 &', ADDRESSES[0])
    holder = next(filter(held, pair.nodes))
    until(lambda: client.address in holder.run("cat /var/lib/orchestrate/ctdb-connections").stdout)
    for node in sorted(pair.nodes, key=lambda node: node is holder):
        node.power_off()
    for node in pair.nodes:
        node.power_on()
    client.run('ip route add blackhole "${1%/*}"', ADDRESSES[0], check=True)
    pair.start("ctdb", "samba", "addresses")
    until(lambda: holder.run("cat /run/ctdb/orchestrate.forgotten.until").stdout)
    assert "lost" not in client.read("/root/said")
    client.run('ip route del blackhole "${1%/*}"', ADDRESSES[0], check=True)
    until(lambda: "lost" in client.read("/root/said"))
    holder.write("/run/ctdb/orchestrate.forgotten.until", "1\n")
    until(lambda: holder.run("test -e /run/ctdb/orchestrate.forgotten").returncode)


def start_and_find_leader(pair):
    pair.configure(with_ctdb(*ADDRESSES))
    pair.start("ctdb", "samba", "addresses")
    return int(pair.nodes[0].run("ctdb leader", check=True).stdout)


@pytest.mark.long
def test_a_leader_gives_up_its_lead_before_it_stops(machines):
    """Otherwise the other node's clients wait for its records until the election, many seconds later."""
    pair, _ = machines
    number = start_and_find_leader(pair)
    leader = pair.nodes[number]
    pair.stop("addresses", "samba", "ctdb", on=leader)
    before_stop, stopped, _ = leader.read(LOG).partition("Stopping node")
    assert stopped
    assert re.findall(r"leader=(\d+)", before_stop)[-1] == str(1 - number)


@pytest.mark.long
def test_a_leader_that_hangs_is_started_again(machines):
    pair, client = machines
    leader = pair.nodes[start_and_find_leader(pair)]
    signal = 'kill -s "$1" "$(cat /run/ctdb/ctdbd.pid)"'
    leader.run(signal, "STOP", check=True)
    assert pair.layer(leader, "ctdb").state is Layer.STARTING
    leader.run(signal, "CONT", check=True)
    until(lambda: {pair.layer(node, "addresses").state for node in pair.nodes} == {Layer.UP})
    leader.run("sed -i 's/^[0-9]*/1/' /run/orchestrate/ctdb-silent", check=True)
    leader.run(signal, "STOP", check=True)
    assert pair.layer(leader, "ctdb").state is Layer.STARTING, "it has worked since the old note"
    until(lambda: pair.layer(leader, "ctdb").state is Layer.FAILED)
    pair.start("ctdb", "samba", "addresses", on=leader)
    until(lambda: [len(held(node)) for node in pair.nodes] == [1, 1])
    for address in ADDRESSES:
        client.run('smbclient -N "//${1%/*}/public" -c ls', address, check=True)


@pytest.mark.long
def test_the_first_election_after_the_death_of_the_leader_succeeds(machines):
    pair, _ = machines
    number = start_and_find_leader(pair)
    survivor = pair.nodes[1 - number]
    until(lambda: [len(held(node)) for node in pair.nodes] == [1, 1])
    before = len(survivor.read(LOG))
    pair.nodes[number].power_off()
    until(lambda: held(survivor) == set(ADDRESSES))
    assert re.findall("dead count reached|Start election", survivor.read(LOG)[before:]) == [
        "dead count reached",
        "Start election",
    ]


@pytest.mark.long
def test_a_fence_starts_the_election_and_the_cluster_lock_decides_it(machines):
    pair, _ = machines
    pair.configure(with_ctdb(ADDRESSES[0]))
    pair.start("ctdb", "samba", "addresses")
    survivor, leader = sorted(pair.nodes, key=leads)

    def logged_since(before):
        return survivor.read(LOG).removeprefix(before)

    before = survivor.read(LOG)
    survivor.run(f"{EVENT_SCRIPT} fenced", check=True)
    until(lambda: "Received leader broadcast" in logged_since(before))
    assert "Attempting to take cluster lock" in logged_since(before)
    assert (leads(survivor), leads(leader)) == (False, True)

    before = survivor.read(LOG)
    leader.power_off()
    survivor.run(f"{EVENT_SCRIPT} fenced", check=True)
    until(lambda: "Took cluster lock" in logged_since(before) and held(survivor))
    assert "Leader broadcast timeout" not in logged_since(before)
