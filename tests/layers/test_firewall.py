"""Does the firewall let the peer in: iptables-legacy as real kernels print it, nftables and firewalld in their
documented forms."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from orchestrator.firewall.parse import firewall_state_of_port, firewall_state_of_ports
from orchestrator.node import look
from states.model.state_enums import Layer
from tests.support.captures import CAPTURES

PEER, PORT = "10.98.0.11", 7789
UP, DOWN = Layer.UP, Layer.DOWN
OPEN = ("-P INPUT ACCEPT", "-P FORWARD ACCEPT", "-P OUTPUT ACCEPT")
CLOSED = ("-P INPUT DROP", "-P FORWARD DROP", "-P OUTPUT ACCEPT")
OURS = "-A INPUT -s 10.98.0.11/32 -p tcp -m tcp --dport 7789 -m comment --comment orchestrate -j ACCEPT"

IPTABLES = [
    # rules                                                                    state
    (OPEN, UP),
    (CLOSED, DOWN),
    ((*OPEN, "-A INPUT -i vec1 -p tcp -j DROP"), DOWN),
    ((*OPEN, "-A INPUT -i vec1 -p tcp -j REJECT --reject-with tcp-reset"), DOWN),
    ((*OPEN, OURS, "-A INPUT -i vec1 -p tcp -j DROP"), UP),
    ((*OPEN, "-A INPUT -i vec1 -p tcp -j DROP", OURS), DOWN),
    ((*CLOSED, OURS), UP),
    ((*CLOSED, "-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT", "-A INPUT -i lo -j ACCEPT"), DOWN),
    ((*CLOSED, "-A INPUT -p tcp -m tcp --dport 7788:7799 -j ACCEPT"), UP),
    ((*CLOSED, "-A INPUT -p tcp -m multiport --dports 22,7789 -j ACCEPT"), UP),
    ((*CLOSED, "-A INPUT -p tcp -m tcp --dport 22 -j ACCEPT"), DOWN),
    (
        (
            *OPEN,
            "-A INPUT -p udp -j DROP",
            "-A INPUT -s 192.0.2.1/32 -j DROP",
            "-A INPUT -p tcp -m tcp --dport 25 -j DROP",
        ),
        UP,
    ),
    ((*OPEN, "-A INPUT -j MYCHAIN", "-A MYCHAIN -j DROP"), DOWN),
    ((*OPEN, "-A INPUT -m conntrack --ctstate INVALID -j DROP"), UP),
    ((*OPEN, "-A INPUT -j LOG --log-prefix in"), UP),
    (("-P INPUT ",), DOWN),
    ((*OPEN, "-A INPUT -p tcp -m tcp --dport 7789:x -j DROP"), UP),
]


@pytest.mark.parametrize(("rules", "state"), IPTABLES)
def test_iptables(rules: tuple[str, ...], state: Layer) -> None:
    port = firewall_state_of_port("active iptables-legacy\n" + "\n".join(rules), PEER, PORT)
    assert port.state is state
    assert bool(port.commands) is (state is DOWN)


def test_what_we_add_is_what_we_accept() -> None:
    """The first rule our command inserts opens the port in the eyes of the same judge."""
    closed = firewall_state_of_port("active iptables-legacy\n" + "\n".join(CLOSED), PEER, PORT)
    dport = closed.commands[0]
    assert (
        dport
        == f"iptables-legacy -w 5 -I INPUT 1 -p tcp -s {PEER} --dport {PORT} -m comment --comment orchestrate -j ACCEPT"
    )
    assert firewall_state_of_port("active iptables-legacy\n" + "\n".join((CLOSED[0], OURS)), PEER, PORT).state is UP


RING = ("udp", 5405)


@pytest.mark.parametrize(
    ("rules", "state"),
    [
        (CLOSED, DOWN),
        ((*CLOSED, OURS), DOWN),
        ((*CLOSED, "-A INPUT -s 10.98.0.11/32 -j ACCEPT"), UP),
        ((*CLOSED, "-A INPUT -p tcp -m tcp --dport 5405 -j ACCEPT"), DOWN),
        ((*CLOSED, "-A INPUT -p tcp -j ACCEPT"), DOWN),
        ((*CLOSED, "-A INPUT -p udp -m udp --dport 5404:5412 -j ACCEPT"), UP),
        ((*OPEN, "-A INPUT -p tcp -j DROP"), UP),
        ((*OPEN, "-A INPUT -p udp -j DROP"), DOWN),
    ],
)
def test_a_port_is_one_of_its_protocol(rules: tuple[str, ...], state: Layer) -> None:
    assert firewall_state_of_port("active iptables-legacy\n" + "\n".join(rules), PEER, RING[1], RING[0]).state is state


def test_of_several_ports_only_the_closed_ones_are_opened() -> None:
    text = "active iptables-legacy\n" + "\n".join((*CLOSED, OURS))
    found = firewall_state_of_ports(text, (PEER,), (("tcp", PORT), RING, ("tcp", 21064)))
    assert found.state is DOWN
    ours = "-m comment --comment orchestrate -j ACCEPT"
    assert found.commands == tuple(
        f"iptables-legacy -w 5 -I INPUT 1 -p {way} {ours}"
        for way in (f"udp -s {PEER} --dport 5405", f"tcp -s {PEER} --dport 21064", f"tcp -s {PEER} --sport 21064")
    )
    assert firewall_state_of_ports(text, (PEER,), (("tcp", PORT),)).state is UP


def test_an_iptables_of_another_kind_is_not_told_to_wait() -> None:
    """That of RHEL 6 (1.4.7) ends with "unknown option -w"."""
    assert (
        firewall_state_of_port("active iptables\n-P INPUT DROP", PEER, PORT)
        .commands[0]
        .startswith(f"iptables -I INPUT 1 -p tcp -s {PEER} ")
    )


def nft(policy: str, *rules: str, table: str = "inet filter") -> str:
    """A ruleset as `nft list ruleset` prints it."""
    body = "\n".join(f"\t\t{rule}" for rule in rules)
    hook = f"\t\ttype filter hook input priority filter; policy {policy};"
    return f"active nft\ntable {table} {{\n\tchain input {{\n{hook}\n{body}\n\t}}\n}}\n"


@pytest.mark.parametrize(
    ("text", "state"),
    [
        ("active nft\n", UP),
        (nft("accept"), UP),
        (nft("drop"), DOWN),
        (nft("accept", "tcp dport 25 drop"), DOWN),
        (nft("accept", "ct state invalid drop"), UP),
        (nft("accept", "jump other"), DOWN),
        (nft("drop", f'ip saddr {PEER} tcp dport {PORT} accept comment "orchestrate"'), UP),
        (nft("drop", table="ip6 filter"), UP),
        ("active nft\ntable ip\nchain\n", UP),
    ],
)
def test_nftables(text: str, state: Layer) -> None:
    port = firewall_state_of_port(text, PEER, PORT)
    assert port.state is state
    if state is DOWN:
        assert (
            port.commands[0]
            == f"nft insert rule inet filter input ip saddr {PEER} tcp dport {PORT} accept comment orchestrate"
        )


ROUTES = """\
default via 10.99.0.1 dev vec0
10.98.0.0/24 dev vec1 proto kernel scope link src 10.98.0.12
10.99.0.0/24 dev vec0 proto kernel scope link src 10.99.0.12
"""


def firewalld(case: str) -> str:
    """A node's firewall section, with what firewalld 1.3.3 has made of a zone `internal` for vec1, but for `fresh`."""
    return f"active firewalld\n{ROUTES}active nft\n{(CAPTURES / 'firewalld' / f'{case}.txt').read_text()}"


@pytest.mark.parametrize(("case", "zone"), [("fresh", "public"), ("rule-in-default-zone", "internal")])
def test_firewalld_is_told_to_open_the_zone_of_the_replication_interface(case: str, zone: str) -> None:
    """An open port of another zone is none, and only what is `--permanent` outlives a reload."""
    closed = firewall_state_of_port(firewalld(case), PEER, PORT)
    assert closed.state is DOWN
    assert f"zone {zone}, interface vec1" in closed.detail
    rule = f"'rule family=ipv4 source address={PEER} port port={PORT} protocol=tcp accept'"
    assert closed.commands == (
        f"firewall-cmd --zone={zone} --add-rich-rule={rule}",
        f"firewall-cmd --permanent --zone={zone} --add-rich-rule={rule}",
    )


def test_firewalld_lets_in_what_its_zone_does() -> None:
    assert firewall_state_of_port(firewalld("rule-in-its-zone"), PEER, PORT).state is UP
    assert firewall_state_of_port(firewalld("rule-in-its-zone"), PEER, *reversed(RING)).state is DOWN
    assert firewall_state_of_port(firewalld("rule-in-its-zone"), "10.98.0.13", PORT).state is DOWN
    assert firewall_state_of_port(firewalld("source-trusted"), PEER, *reversed(RING)).state is UP, (
        "a whole network is in zone trusted"
    )
    assert firewall_state_of_port(firewalld("source-trusted"), "10.99.0.11", PORT).state is DOWN


@pytest.mark.parametrize(
    "rule",
    [
        "tcp dport 7000-7800 accept",
        "tcp dport { 22, 7789 } accept",
        f"ip saddr {{ {PEER}, 10.0.0.1 }} tcp dport 7789 accept",
        f"ip saddr {PEER} accept",
        "tcp dport 7789 ct state { new, untracked } accept",
    ],
)
def test_firewalld_s_other_ways_to_say_it(rule: str) -> None:
    text = firewalld("fresh").replace("\t\ttcp dport 22 accept\n", f"\t\t{rule}\n")
    assert text != firewalld("fresh")
    assert firewall_state_of_port(text, PEER, PORT).state is UP
    assert firewall_state_of_port(text.replace(f"{rule}\n", f"ip saddr @friends {rule}\n"), PEER, PORT).state is DOWN, (
        "who is in a set is not seen"
    )


OLD = """\
-P INPUT ACCEPT
-N INPUT_ZONES
-N IN_internal
-N IN_public
-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -j INPUT_ZONES
-A INPUT -m conntrack --ctstate INVALID -j DROP
-A INPUT -j REJECT --reject-with icmp-host-prohibited
-A INPUT_ZONES -i vec1 -g IN_internal
-A INPUT_ZONES -g IN_public
-A IN_internal -j IN_internal_allow
-A IN_internal -p icmp -j ACCEPT
-A IN_public -j IN_public_allow
-A IN_public_allow -p tcp -m tcp --dport 22 -m conntrack --ctstate NEW -j ACCEPT
-A IN_ZONE_allow -s 10.98.0.11/32 -p tcp -m tcp --dport 7789 -m conntrack --ctstate NEW,UNTRACKED -j ACCEPT
"""
"""As firewalld 0.6 of RHEL 7 writes it; put together by hand."""


@pytest.mark.parametrize(("zone", "state"), [("internal", UP), ("public", DOWN)])
def test_firewalld_over_iptables(zone: str, state: Layer) -> None:
    port = firewall_state_of_port(
        f"active firewalld\n{ROUTES}active iptables\n{OLD.replace('ZONE_allow', f'{zone}_allow')}", PEER, PORT
    )
    assert port.state is state
    assert all(command.startswith("firewall-cmd ") and "--zone=internal" in command for command in port.commands)


@pytest.mark.parametrize("runs", [True, False])
def test_firewalld_is_noticed_while_it_runs(tmp_path: Path, runs: bool) -> None:
    """systemd knows its processes; the folder of a service that has ended may stay, and is empty then."""
    folder = tmp_path / "system.slice/firewalld.service"
    folder.mkdir(parents=True)
    (folder / "cgroup.procs").write_text("712\n" if runs else "")
    script = (
        f"{look.SCRIPT.replace('/sys/fs/cgroup', str(tmp_path))}\nip() {{ echo '10.98.0.0/24 dev vec1'; }}\n"
        "version=none look_node"
    )
    said = subprocess.run(["/bin/sh", "-c", script], capture_output=True, text=True, check=True).stdout
    assert ("active firewalld\n10.98.0.0/24 dev vec1\n" in said) is runs


def test_nobody_else_writes_into_firewalld_s_table() -> None:
    """It may be left behind where firewalld was stopped; and beside it there may be rules of others."""
    left = firewalld("fresh").split("active nft", 1)[1]
    assert firewall_state_of_port("active nft" + left, PEER, PORT).commands == ()
    beside = firewall_state_of_port(
        firewalld("rule-in-its-zone") + nft("drop").removeprefix("active nft\n"), PEER, PORT
    )
    assert beside.commands[0].startswith("nft insert rule inet filter input ")


def test_the_others_open_udp_in_their_own_words() -> None:
    (rule,) = firewall_state_of_port(nft("drop"), PEER, *reversed(RING)).commands
    assert rule == f"nft insert rule inet filter input ip saddr {PEER} udp dport 5405 accept comment orchestrate"
    assert (
        firewall_state_of_port(
            nft("drop", f'ip saddr {PEER} udp dport 5405 accept comment "orchestrate"'), PEER, *reversed(RING)
        ).state
        is UP
    )
    assert all(
        "protocol=udp" in command
        for command in firewall_state_of_port(firewalld("fresh"), PEER, *reversed(RING)).commands
    )


def test_nothing_filters() -> None:
    assert firewall_state_of_port("", PEER, PORT).state is UP
