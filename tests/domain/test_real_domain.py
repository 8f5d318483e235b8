"""Two containers join the domain of a real Samba controller, by the calls that nodes get."""

from __future__ import annotations

import json
import os
import shlex
from unittest import mock

import anyio
import pytest
from click.testing import CliRunner

from fixtures.domain_controller import PASSWORD, REALM, WORKGROUP, DomainController, smbclient_with_ticket
from fixtures.lab.containers import NAMES
from fixtures.lab.layout import GFS2_PACKAGES
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.remote_command import RUN_STDIN_SCRIPT
from orchestrator.subjects.domain import command
from orchestrator.subjects.domain.membership import JoinRequest, domain_findings, find_joining_node, join_domain
from orchestrator.subjects.domain.node_calls import DomainNodes
from orchestrator.subjects.domain.settings import start_domain_argv
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.subjects.shares.section import SHARES_GROUP
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from orchestrator.subjects.users.settings import SCRIPTS, identity_arguments
from orchestrator.text.read_shell_scripts import read_scripts
from tests.ctdb.pair_support import FUNCTIONS, Pair, until, with_ctdb
from tests.domain.domain_support import SERVICE, SHARE, TEAM
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started
from tests.support.stack_cluster import facts_of, loaded

pytestmark = pytest.mark.timeout(1800)  # the image may have to be built

ADMINISTRATOR = JoinRequest("Administrator", PASSWORD)
PREPARE = f"groupadd -g {SHARES_GID} {SHARES_GROUP}; install -d -m 2770 -g {SHARES_GID} /srv/files/team"
INCLUDE = "[global]\ninclude = /etc/samba/orchestrate.conf\n"
IN_PLACE_OF_SYSTEMD = """
service() {
    case $* in
    'start smbd') smbd && await 60 smbd_listens ;;
    'start winbind') winbindd && await 60 wbinfo -p ;;
    stop*) kill "$(cat "/run/samba/$(daemon_of "$2").pid")" && await 60 has_ended "$2" ;;
    esac
}
daemon_of() { [ "$1" = winbind ] && echo winbindd || echo "$1"; }
unit_runs() { pgrep -r R,S,D -x "$(daemon_of "$1")" >/dev/null; }
"""


def call(node, *words):
    script = "\n".join(
        (*FUNCTIONS, read_scripts(*SCRIPTS, "subjects/domain/act.sh"), IN_PLACE_OF_SYSTEMD, shlex.join(words))
    )
    node.run(RUN_STDIN_SCRIPT, stdin=script, check=True)


def join(nodes, request):
    return anyio.run(join_domain, nodes, anyio.run(find_joining_node, nodes), request)


def refusal(nodes):
    with pytest.raises(RefusedError) as refused:
        join(nodes, ADMINISTRATOR)
    return refused.value.refused.rule


def codes(nodes):
    return [one.code for one in anyio.run(domain_findings, nodes)]


class Service:
    def __init__(self, folder, *nodes):
        self.folder, self.transport, self.server = folder, ContainerTransport(nodes), None
        self.config = loaded(folder, SERVICE)
        for node in nodes:
            node.write("/etc/samba/orchestrate.conf", render_samba_conf(self.config))
            node.run(f"{PREPARE}; cat >>/etc/samba/smb.conf", stdin=INCLUDE, check=True)

    def nodes(self, text=SERVICE):
        serving = {name: name == self.server.name for name in NAMES}
        return DomainNodes(loaded(self.folder, text), self.transport, serving)

    def type_join(self, password, *options):
        """Containers have no DRBD, so the look is left out, and `up` is only the step of the layer."""
        serving = self.nodes().serving
        with (
            mock.patch("orchestrator.cli.common.make_transport", return_value=self.transport),
            mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.folder)),
            mock.patch.multiple(
                command,
                read_config=lambda _: loaded(self.folder, f"{SERVICE}[share.open]\n"),
                connect_and_look_at_nodes=mock.AsyncMock(return_value=facts_of(self.config)),
                serving_by_node=lambda *_: serving,
                run_to_goal=lambda *_, waits: call(self.server, *start_domain_argv(self.config)),
            ),
        ):
            return CliRunner().invoke(
                command.join, ["--password-stdin", "--json", *options], password, obj={"log": None}
            )

    def take_over(self, node):
        if self.server is not None:
            self.server.power_off()
            self.server.power_on()
        self.server = node
        call(node, "start_users", *identity_arguments(self.config))
        call(node, *start_domain_argv(self.config))
        for unit in self.config.service["files"].units:
            call(node, "service", "start", unit)
        node.run("ip address add 10.99.0.50/24 dev vec0", check=True)


def test_a_user_of_the_domain_keeps_an_own_file_through_a_take_over(tmp_path):
    """One story, because a new domain takes long to make."""
    with started(tmp_path, (*NAMES, "dc", "client"), flavour="office") as (first, second, machine, client):
        controller, pair = DomainController(machine), Service(tmp_path, first, second)
        controller.provision()
        controller.log_in(client, "anna", "bob", "carl")
        pair.take_over(first)
        join_after_some_mistakes(pair, controller, second)
        assert codes(pair.nodes()) == []
        smbclient_with_ticket(client, "anna", TEAM, "put /etc/os-release own")
        first.run("chmod 600 /srv/files/team/own && wbinfo -c", check=True)
        assert "ACCESS_DENIED" in smbclient_with_ticket(client, "carl", TEAM, "ls")
        for node in (first, second):
            if node is second:
                controller.set_silent(True)
                pair.take_over(node)
            assert "ID=debian" in smbclient_with_ticket(client, "anna", TEAM, "get own -", node.address)
            assert "DENIED opening" in smbclient_with_ticket(client, "bob", TEAM, "get own -", node.address)
        controller.set_silent(False)
        change_things_after_the_join(pair, controller)
        assert not [one for one in pair.transport.exchanged if PASSWORD[:10] in repr(one)]


def join_after_some_mistakes(pair, controller, standby):
    pair.server.run(controller.use_dns_script, check=True)
    standby.run("rm -f /etc/resolv.conf", check=True)
    assert refusal(pair.nodes()) == "no-domain-controller"
    standby.run(controller.use_dns_script, check=True)
    assert codes(pair.nodes()) == ["not-joined"]
    assert isinstance(pair.type_join("wrong", "--yes").exception, StepFailedError)
    controller.machine.run("samba-tool computer add FILES", check=True)
    assert refusal(pair.nodes()) == "computer-account-exists"
    joined = json.loads(pair.type_join(PASSWORD, "--reuse-account", "--yes").stdout)
    (warning,) = joined["warnings"]
    assert (joined["workgroup"], "can open these shares: open. " in warning) == (WORKGROUP, True)


def change_things_after_the_join(pair, controller):
    assert refusal(pair.nodes(SERVICE + 'ids = "2000000-2999999"\n')) == "domain-ids-differ"
    moved = pair.nodes(SERVICE.replace(".50/", ".60/"))
    assert codes(moved) == ["domain-name-wrong"]
    assert (join(moved, None), codes(moved)) == ([], [])
    controller.machine.run("samba-tool computer delete FILES", check=True)
    assert codes(moved) == ["not-joined"]


@pytest.mark.long
def test_with_ctdb_one_join_holds_for_both_nodes(tmp_path):
    with started(tmp_path, (*NAMES, "dc", "client"), flavour="office", packages=GFS2_PACKAGES) as machines:
        *both, machine, client = machines
        controller, pair = DomainController(machine), Pair(tmp_path, *both)
        controller.provision()
        controller.log_in(client, "anna")
        pair.configure(with_ctdb("10.99.0.50/24", "10.99.0.51/24") + SHARE)
        for node in both:
            node.run(f"{PREPARE}; {controller.use_dns_script}", check=True)
        pair.start("ctdb", "users", "domain", "samba")
        nodes = DomainNodes(pair.config, ContainerTransport(both), dict.fromkeys(NAMES, True))
        assert join(nodes, ADMINISTRATOR) == []
        for node in both:
            call(node, *start_domain_argv(pair.config))
        pair.start("addresses")
        assert codes(nodes) == []
        assert len(client.run(f"getent hosts files.{REALM}").stdout.splitlines()) == 2
        smbclient_with_ticket(client, "anna", TEAM, "put /etc/os-release own", both[0].address)
        assert "ID=debian" in smbclient_with_ticket(client, "anna", TEAM, "get own -", both[1].address)
        controller.set_silent(True)
        both[0].power_off()
        for address in pair.config.samba_addresses:
            until(lambda at=address: "ID=debian" in smbclient_with_ticket(client, "anna", TEAM, "get own -", at))
