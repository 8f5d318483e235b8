"""What is forecast for an owner's smb.conf, against a client on another machine that opens a share of the real smbd."""

from __future__ import annotations

import json
import shlex
from ipaddress import ip_interface, ip_network

import pytest
from attrs import evolve

from orchestrator.subjects.shares.section import ShareSection
from orchestrator.subjects.shares.trial import SCRIPT as TRIAL_SCRIPT
from orchestrator.subjects.shares.trial import parse_entrance
from orchestrator.subjects.shares.visit import Visit
from orchestrator.text.output_sections import OutputSections
from states.health.unserved import share_that_a_move_breaks
from states.subjects.shares.entrance import HostLists, refusal_under_ctdb
from tests.shares.samba_support import SCRIPT, Samba
from tests.support.containers import started

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
NETWORK, OWN, ADDRESS, CLIENT = "10.7.0.0/24", "10.7.0.1", "10.7.0.50", "10.7.0.9"
SHARES = {"files": ShareSection(write=["anna"])}
WITHOUT_SYSTEMD = """
unit_runs() { find_smbd; }
service() {
    if [ "$1" = start ]; then smbd; return; fi
    ! running smbd || { kill "$(cat /run/samba/smbd.pid)" && await 30 smbd_has_ended; }
}
"""


class Office(Samba):
    def __init__(self, node, client):
        super().__init__(node)
        self.client = client

    def config(self, shares):
        config = super().config(shares)
        return evolve(config, service={"files": evolve(config.service["files"], address=f"{ADDRESS}/24")})

    def act(self, script):
        return self.node.run("sh 2>&1", stdin=f"{SCRIPT}\n{WITHOUT_SYSTEMD}\n{script}", check=True)

    def stand_by(self, smb_conf):
        self.act(f"service stop smbd && remove_address {ADDRESS} -")
        self.node.write("/etc/samba/smb.conf", f"{smb_conf}\n[global]\ninclude = /etc/samba/orchestrate.conf\n")

    def take_over(self, *units):
        self.act(f"smbd && await 30 smbd_listens && add_address {ADDRESS}/24 - {shlex.join(units)}")

    def lets_client_in(self):
        return not self.client.run(f"smbclient -s /dev/null //{ADDRESS}/files -U anna%word -c ls").returncode

    def found(self, *, serves):
        return [(one.code, one.severity.value) for one in self.refusals(SHARES, serves=serves)]


@pytest.fixture(scope="module")
def office(tmp_path_factory):
    with started(tmp_path_factory.mktemp("entrance")) as (node, client):
        made = Office(node, client)
        node.run(f"ip address add {OWN}/24 dev vec0 && chmod 755 /srv/files", check=True)
        client.run(f"ip address add {CLIENT}/24 dev vec0", check=True)
        made.add_user("anna")
        made.serve(**SHARES)
        yield made


def binding(interfaces):
    return f"bind interfaces only = yes\ninterfaces = {interfaces}"


SERVED, REFUSED, UNUSUAL = "served", "refused", "only unusual clients"
SETTINGS = {
    "": SERVED,
    "interfaces = lo": SERVED,
    "bind interfaces only = yes": SERVED,
    binding("lo vec0"): SERVED,
    binding("lo, vec*"): SERVED,
    binding(f"127.0.0.0/8 {NETWORK}"): SERVED,
    binding("lo 10.7.0.0/255.255.255.0"): SERVED,
    binding(f"lo {ADDRESS}"): SERVED,
    binding("lo eth0"): REFUSED,
    binding(f"lo {OWN}"): REFUSED,
    binding(f"lo {OWN}/24"): REFUSED,
    "hosts allow = 127. 10.7.": SERVED,
    f"hosts allow = {CLIENT}\nhosts deny = ALL": SERVED,
    "hosts allow = 192.168.1.\nhosts deny = 10.8.": SERVED,
    "hosts allow = 192.168.1. 127.": UNUSUAL,
    f"hosts allow = 10. EXCEPT {NETWORK}": UNUSUAL,
    "deny hosts = 10.7.0.0/255.255.255.0": UNUSUAL,
    "hosts allow = 127.0.0.1 localhost": REFUSED,
    "hosts deny = ALL": REFUSED,
    "smb ports = 445": SERVED,
    "smb ports = 4450": UNUSUAL,
    "server max protocol = NT1\nserver min protocol = NT1": UNUSUAL,
    "server min protocol = SMB3_11\nserver signing = mandatory": SERVED,
    "server max protocol = SMB2_02\nrestrict anonymous = 2": SERVED,
    "guest account = anna": SERVED,
    "ntlm auth = disabled": REFUSED,
    "valid users = bob\ninvalid users = root\nrestrict anonymous = 2\nserver smb encrypt = required": SERVED,
}


@pytest.mark.parametrize(("settings", "result"), SETTINGS.items())
def test_the_forecast_and_the_verdict_agree_with_a_client(office, settings, result):
    office.stand_by(f"[global]\n{settings}")
    is_move_refused = share_that_a_move_breaks(office.refusals(SHARES, serves=False), office.node.name) is not None
    office.take_over("smbd.service")
    is_outage = ("share-refuses", "critical") in office.found(serves=True)
    assert (office.lets_client_in(), is_move_refused, is_outage) == (
        result == SERVED,
        result != SERVED,
        result == REFUSED,
    )


@pytest.mark.parametrize("line", ["guest account = nfsnobody", "server role = active directory domain controller"])
def test_an_smbd_that_would_not_start_is_forecast(office, line):
    office.stand_by(f"[global]\n{line}")
    assert office.found(serves=False) == [("share-refuses", "warning")]
    assert office.node.run("timeout 60 smbd -F --no-process-group").returncode not in (0, 124)


def visited(office, shares):
    (call,) = Visit(office.config(shares), office.node.name, with_shares=True, with_exports=False).calls
    said = office.node.run("sh", stdin=f"{TRIAL_SCRIPT}\n{shlex.join(call)}", check=True).stdout
    return json.loads(OutputSections.parse(said).get("visit"))["smb"]


@pytest.mark.parametrize("settings", ["", "restrict anonymous = 2\nserver signing = mandatory"])
def test_the_real_smbd_is_asked_for_each_share_and_only_on_the_node_with_the_address(office, settings):
    shares = {**SHARES, "for all": ShareSection(), "unknown": ShareSection()}
    office.stand_by(f"[global]\n{settings}\n[for all]\npath = /tmp\nguest ok = yes")
    assert visited(office, shares) == {}
    office.take_over()
    denied, unknown = "C0000022", "C00000CC"
    assert visited(office, shares) == {ADDRESS: [denied, "open", unknown]}


@pytest.mark.parametrize(
    ("fault", "seen"),
    [
        ("smbd -s /dev/null", "NT_STATUS_BAD_NETWORK_NAME"),
        ("smbd -p 4450", "nothing listens at port 445"),
        ("smbd --option='max smbd processes=1'", "smbd closes the connection"),
    ],
    ids=["without the share", "at another port", "full"],
)
def test_a_fault_that_only_the_real_smbd_has_is_an_outage(office, fault, seen):
    office.stand_by("[global]")
    office.act(f"add_address {ADDRESS}/24 - && {fault} && await 30 sh -c 'ss -Hltn | grep -q :445'")
    (problem,) = office.refusals(SHARES)
    assert (office.lets_client_in(), problem.severity.value, seen in problem.evidence) == (False, "critical", True)


def test_a_share_that_is_hidden_only_at_the_clients_address_is_an_outage(office):
    office.node.write(f"/etc/samba/{ADDRESS}.conf", "[files]\navailable = no\n")
    office.stand_by("[global]\ninclude = /etc/samba/%i.conf")
    office.take_over()
    assert (office.lets_client_in(), office.found(serves=True)) == (False, [("share-refuses", "critical")])


def test_an_smbd_that_was_started_before_the_address_is_named_until_it_is_restarted(office):
    office.stand_by(f"[global]\n{binding('lo vec0')}")
    office.take_over()
    (problem,) = office.refusals(SHARES)
    assert (office.lets_client_in(), problem.advice.command) == (False, ("systemctl", "restart", "smbd"))
    office.act("service stop smbd && service start smbd && await 30 smbd_listens")
    assert (office.lets_client_in(), office.found(serves=True)) == (True, [])


@pytest.mark.parametrize(("settings", "is_bound"), [("", False), (binding("lo vec0"), True)])
def test_an_smbd_that_runs_on_misses_the_addresses_that_come_later(office, settings, is_bound):
    """As under ctdb."""

    def refusal():
        call = "show_entrance /run/other-trial /etc/samba/smb.conf"
        said = OutputSections.parse(office.node.run("sh", stdin=f"{TRIAL_SCRIPT}\n{call}", check=True).stdout)
        found = refusal_under_ctdb(parse_entrance("nas", said), [ip_interface(f"{ADDRESS}/24")])
        return found and found.is_now

    office.stand_by(f"[global]\n{settings}")
    office.act("smbd && await 30 smbd_listens")
    assert refusal() is (False if is_bound else None)
    office.act(f"add_address {ADDRESS}/24 -")
    assert (refusal(), office.lets_client_in()) == (is_bound or None, not is_bound)


@pytest.mark.parametrize(
    ("allow", "deny", "admits"),
    [
        (".example.org", "ALL", True),
        ("", "pc7 @lab", True),
        ("ALL EXCEPT pc7", "", True),
        ("", "ALL EXCEPT pc7", True),
        ("", "ALL EXCEPT 10.7.0.200", True),
        ("", "10.7.0.0/25 10.7.0.128/25", False),
        ("2001:db8::/32", "", False),
    ],
)
def test_a_name_in_a_list_may_be_that_of_a_client(allow, deny, admits):
    assert HostLists(allow.split(), deny.split()).admit_some_of(ip_network(NETWORK)) is admits
