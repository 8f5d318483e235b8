"""The small events of a server room, in the office and in both layouts, while a client writes."""

from __future__ import annotations

import time

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab.cluster import N1, N2
from tests.lab.kinds import OFFICE_BOTH_SERVE, in_both_offices, on_pair
from tests.lab.office import ALERTS, Writer, alerts, raised_alerts, until
from tests.lab.update_support import offer_new_version
from tests.lab.versions_support import alarms, listed, run_well, serving, take

pytestmark = [in_both_offices, pytest.mark.long, pytest.mark.timeout(3600)]
ALLOW_ALL_ORIGINS = """echo 'Unattended-Upgrade::Origins-Pattern { "origin=*"; };' >/etc/apt/apt.conf.d/60lab"""
MOVE_ADDRESS_TO_BRIDGE = """
address=$(ip -o -4 address show dev vec1 | awk '{print $4}')
ip link add br1 address "$(cat /sys/class/net/vec1/address)" up type bridge forward_delay 0
printf '%s\\n' "address add $address dev br1" 'link set vec1 master br1' "address del $address dev vec1" | ip -batch -
"""
REMOVE_BRIDGE = """
address=$(ip -o -4 address show dev br1 | awk '{print $4}')
printf '%s\\n' "address add $address dev vec1" 'link del br1' | ip -batch -
"""


@pytest.fixture(scope="module")
def pair(finished):
    finished.edit('"alerts", ', "")
    finished.apply(ALERTS)
    return finished


@pytest.fixture
def writer(pair):
    """None of its writes may fail or be lost."""
    since = pair.sh(CLIENT, "date +%s").strip()
    name = f"w{since}"
    pair.lab.run(CLIENT, f"mkdir /mnt/{name} && ln -s /mnt/{name} /{name}", check=True, timeout=300)
    pair.both(": >/root/alerts")
    made = Writer(pair, f"/{name}")
    made.start()
    yield made
    made.longest_pause()
    pair.sh(CLIENT, "pkill -f /run/writer.py")
    made.assert_nothing_is_lost(serving(pair))
    assert pair.sh(CLIENT, f"journalctl -q -S @{since} -t python3 -g {name}-") == ""


def is_in_sync(pair):
    assert [pair.lab.is_on(node) for node in (N1, N2)] == [True, True]
    return all("cs:Connected" in said and "UpToDate/UpToDate" in said for said in pair.both("cat /proc/drbd").values())


def flap_cable(pair, node, seconds):
    pair.lab.cut(node, "repl")
    time.sleep(seconds)  # the length of the fault
    pair.lab.heal()


def flap_interface(pair, node, seconds):
    pair.sh(node, f"ifdown vec1; sleep {seconds}; ifup vec1")


def flap_carrier(pair, node, seconds):
    """A bridge loses its carrier with its only port."""
    said = pair.sh(node, f"ip link set vec1 nomaster; sleep {seconds}; ip link show br1; ip link set vec1 master br1")
    assert "NO-CARRIER" in said


@pytest.fixture
def bridged(pair):
    """The lab's cards always have a carrier, so each node has its replication address on a bridge."""
    for node in (N1, N2):
        pair.lab.run(node, "sh -e", stdin=MOVE_ADDRESS_TO_BRIDGE, check=True)
    yield
    for node in (N1, N2):
        pair.lab.run(node, "sh -e", stdin=REMOVE_BRIDGE, check=True)


@pytest.mark.parametrize(("seconds", "times"), [(1, 4), (4, 2)])
@pytest.mark.parametrize("flap", [flap_cable, flap_interface, flap_carrier])
def test_a_flap_fences_no_node(request, pair, writer, flap, seconds, times):
    """DRBD's connection does not outlast the longer flaps."""
    if flap is flap_carrier:
        request.getfixturevalue("bridged")
    boots = [pair.lab.boots(node) for node in (N1, N2)]
    pair.both("dmesg -C")
    for number in range(times):
        flap(pair, (N1, N2)[number % 2], seconds)
        print(f"the client waited for {writer.longest_pause():.1f} s")
        until(lambda: is_in_sync(pair), "both nodes are in sync")
    losses = int(pair.sh(N1, "dmesg | grep -c 'Connection closed'"))
    print(f"DRBD lost its connection {losses} times. Alerts: {raised_alerts(pair)}")
    assert losses or seconds == 1
    assert [pair.lab.boots(node) for node in (N1, N2)] == boots


def test_the_copies_are_equal_after_the_flaps(pair):
    run_well(pair, "verify", "r0")


def daemons(pair):
    return pair.both("systemctl show -p MainPID corosync dlm lvmlockd ctdb smbd")


def test_automatic_updates_and_a_restart_of_corosync_disturb_no_client(pair, writer):
    before, held = daemons(pair), ("samba", "corosync") if pair.both_serve else ("samba",)
    offered = {package: offer_new_version(pair, package) for package in (*held, "ipmitool")}
    writer.longest_pause()
    print(pair.both(f"{ALLOW_ALL_ORIGINS}; apt-get -qq update; NEEDRESTART_MODE=a unattended-upgrade -v | tail"))
    for package, version in offered.items():
        for said in pair.both(f"dpkg-query -W {package}").values():
            assert (version in said) == (package not in held), said
    status = pair.run("status").out
    assert all(word in status for word in (*held, "orchestrate update")), status
    if pair.both_serve:
        for unit in ("corosync", "dlm", "lvmlockd"):
            assert "Operation refused" in pair.sh(N1, f"systemctl restart {unit}")
    print(f"the client waited for {writer.longest_pause():.1f} s")
    assert (daemons(pair), raised_alerts(pair)) == (before, set())


@on_pair(OFFICE_BOTH_SERVE)
def test_a_wrong_clock_is_named_and_no_version_expires(pair):
    before = {take(pair) for _ in range(3)}
    pair.both(": >/root/alerts")
    pair.sh(N2, "date -s '+1 year'")
    try:
        print(pair.run("versions", "take"))
        until(lambda: raised_alerts(pair), "the alert")
        assert alarms(pair) - {"versions-short"} == raised_alerts(pair) == {"clock-wrong"}
        assert before <= {at for at, nodes in listed(pair).items() if nodes == [N1, N2]}
    finally:
        pair.sh(N2, "date -s '-1 year'")
    until(lambda: "clock-wrong" not in alarms(pair), "the alarm has cleared")


def test_a_link_that_stays_down_is_told_as_the_cause(pair, writer):
    pair.sh(N1, "ip link set vec1 down")
    print(f"the client waited for {writer.longest_pause():.1f} s")
    assert [pair.lab.is_on(node) for node in (N1, N2)] == [True, not pair.both_serve]
    if pair.both_serve:
        until(lambda: f"{N1} switched {N2} off" in alerts(pair), "the alert")
        for said in (alerts(pair), pair.run("status").out, pair.run("history").out):
            assert f"vec1 (10.98.0.11) was down on {N1}" in " ".join(said.split()), said
    pair.sh(N1, "ip link set vec1 up")
    pair.lab.up()
    until(lambda: is_in_sync(pair), "both nodes are in sync")
