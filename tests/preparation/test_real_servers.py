"""`init` on servers that have more than the lab's: tunnels, bonds, IPv6, sshd on another port, the same host name."""

import subprocess

import anyio
import pytest

from orchestrator.cli import discover
from orchestrator.errors import ConfigError
from orchestrator.subjects.adoption.generate_config import SshDestination
from orchestrator.subjects.preparation.hardware import parse_hardware
from orchestrator.subjects.preparation.look import SCRIPT
from orchestrator.subjects.preparation.new_config import remarks_on, render_new_pair
from orchestrator.text.output_sections import OutputSections
from tests.preparation.init_support import BOTH, at_terminal, loaded
from tests.preparation.servers_support import PRINTED, TYPED

OFFICE = "2: eno1    inet 192.0.2.1{n}/24 scope global eno1\n"
IPV6 = "2: eno1    inet6 2001:db8::1{n}/64 scope global\n"
CABLE = "3: eno2    inet 203.0.113.1{n}/24 scope global eno2\n"
THIRD = "4: {card}    inet 198.51.100.1{{n}}/24 scope global {card}\n"


def servers_with(text):
    """Each section of `text` replaces the usual one."""
    return tuple(
        parse_hardware(f"linux-nas0{n}", OutputSections.parse(f"{PRINTED}\n{text}".format(n=n))) for n in (1, 2)
    )


def cards_of(tmp_path, *files):
    """What a server prints that has these files in /sys/class/net."""
    for name, _, content in (one.partition("=") for one in files):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(f"{content}\n")
    script = f"{SCRIPT}\nlook_cards {tmp_path}\nexit 0"
    return subprocess.run(["sh"], input=script, capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize(
    ("card", "files"),
    [
        ("tun0", ["tun0/speed=10000", "tun0/tun_flags=0x1001", "tun0/type=65534"]),
        ("zt0", ["zt0/speed=10000", "zt0/tun_flags=0x1002", "zt0/type=1"]),
        ("wg0", ["wg0/type=65534"]),
    ],
)
def test_the_copy_avoids_a_tunnel(ask, tmp_path, card, files):
    cards = cards_of(tmp_path, "eno1/speed=10000", "eno1/type=1", "eno2/speed=1000", "eno2/type=1", *files)
    third = THIRD.format(card=card)
    assert str(ask(servers=servers_with(f"==addresses\n{OFFICE}{CABLE}{third}{cards}")).replication) == "203.0.113.0/24"
    without_cable = servers_with(f"==addresses\n{OFFICE}{third}{cards}")
    with pytest.raises(ConfigError, match=r"--replication 192\.0\.2\.0/24"):
        ask(servers=without_cable)
    assert str(ask(servers=without_cable, replication="198.51.100.0/24").replication) == "198.51.100.0/24"


def test_a_bond_of_other_cards_takes_the_copy(ask, tmp_path):
    cards = cards_of(tmp_path, "eno2/speed=1000", "bond1/speed=2000", "bond1/type=1")
    servers = servers_with(f"==addresses\n{OFFICE}{CABLE}{THIRD.format(card='bond1')}{cards}")
    assert str(ask(servers=servers).replication) == "198.51.100.0/24"


@pytest.mark.parametrize(
    ("addresses", "clients"),
    [(OFFICE + IPV6.replace("eno1", "eno2"), "192.0.2.50"), (OFFICE + IPV6, "2001:db8::50")],
)
def test_the_copy_goes_over_ipv4(ask, tmp_path, monkeypatch, addresses, clients):
    monkeypatch.setattr("orchestrator.cli.init_new_pair._confirm_shared_network", lambda _: None)
    pair = ask(servers=servers_with(f"==addresses\n{addresses}"), address=(clients,))
    assert loaded(tmp_path, render_new_pair(pair)).node["linux-nas01"].replication_address == "192.0.2.11"
    assert "shares the clients' network" in next(remarks_on(pair))


@pytest.mark.parametrize(
    "options", [{"replication": "2001:db8::/64"}, {"servers": servers_with(f"==addresses\n{IPV6}")}]
)
def test_a_copy_over_ipv6_is_refused_before_the_first_question(ask, options):
    with pytest.raises(ConfigError, match="the copy needs an IPv4 network"):
        ask(disk=(), **options)


@pytest.mark.parametrize(
    ("ports", "typed", "endpoint"),
    [
        ([2222], SshDestination("nas.example.org", port=2222), ("nas.example.org", 2222)),
        ([2222], SshDestination("nas.example.org"), ("nas.example.org", 2222)),
        ([2222], SshDestination("192.0.2.11"), ("192.0.2.11", 2222)),
        ([2222], SshDestination("203.0.113.11", port=2222), ("203.0.113.11", 2222)),
        ([2222, 22], SshDestination("nas.example.org", port=2222), ("192.0.2.11", 22)),
        ([22], SshDestination("127.0.0.1", port=10022), ("192.0.2.11", 22)),
        ([], SshDestination("alias"), ("192.0.2.11", 22)),
    ],
)
def test_the_servers_log_in_to_each_other_where_sshd_listens(ask, tmp_path, ports, typed, endpoint):
    listens = "".join(f"listenaddress [::]:{port}\nlistenaddress 0.0.0.0:{port}\n" for port in ports)
    pair = ask(servers=servers_with(f"==sshd\n{listens}"), typed=TYPED | {"linux-nas01": typed})
    assert loaded(tmp_path, render_new_pair(pair)).ssh_endpoint_on_nodes("linux-nas01") == endpoint
    assert ("nas.example.org" in "".join(remarks_on(pair))) == (endpoint[0] == "nas.example.org")


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        ({"bmc": ("192.0.2.50", "192.0.2.22")}, "address for the clients"),
        ({"witness": "nas@192.0.2.50"}, "address for the clients"),
        (BOTH | {"bmc": ("192.0.2.21", "192.0.2.51")}, "address for the clients"),
        ({"address": ("192.0.2.21",), "witness": "none"}, "belongs to the BMC of linux-nas01"),
        ({"bmc": ("192.0.2.21", "192.0.2.21:623")}, "two different"),
        ({"bmc": ("one@192.0.2.21", "two@192.0.2.21")}, "two different"),
        ({"bmc": ("192.0.2.21;", "192.0.2.22")}, "no IP address or host name"),
        ({"bmc": ("192.0.2.21", "192.0.222")}, "no IP address or host name"),
        ({"bmc": ("192.0.2.21", "192.0.2.22.")}, "no IP address or host name"),
        ({"bmc": ("192.0.2.21", "192.0.2.22:")}, "no IP address or host name"),
        ({"bmc": ("192.0.2.21", "192.0.2.22:66230")}, "no port"),
        ({"witness": "nas@192.0.2.1.1"}, "no IP address or host name"),
    ],
)
def test_an_address_that_cannot_fence_is_refused(ask, options, cause):
    with pytest.raises(ConfigError, match=cause):
        ask(**options)


@pytest.mark.parametrize(
    "bmcs",
    [("192.0.2.1:6231", "192.0.2.1:6232"), ("idrac_1", "iLO-2.example.org."), ("2001:db8::21", "[2001:db8::22]:623")],
)
def test_bmcs_may_have_names_ports_and_ipv6(ask, bmcs):
    assert len(ask(bmc=bmcs).protection.bmcs) == 2


def test_a_person_who_names_the_servers_as_bmcs_is_asked_again(monkeypatch):
    pair = at_terminal(monkeypatch, ["192.0.2.11 192.0.2.12", "192.0.2.21 192.0.2.22", "admin"], bmc_user=None)
    assert pair.protection.bmcs["linux-nas01"].host == "192.0.2.21"


def test_two_servers_with_the_same_host_name_get_advice():
    with pytest.raises(ConfigError, match=r"(?s)both have the host name debian.*hostnamectl"):
        discover._require_usable_nodes(TYPED, dict.fromkeys(TYPED, "debian"), None)


@pytest.mark.parametrize("node", ["owner@", ""])
def test_a_node_without_a_host_is_named(node):
    with pytest.raises(ConfigError, match="has no host"):
        anyio.run(discover.discover_cluster, (node,))
