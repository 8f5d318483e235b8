"""The nodes' own account and the owner's sudo, with Debian's sshd, sudo and useradd in a container."""

from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

from orchestrator.config import load, ssh_settings
from orchestrator.subjects.installation.node_facts import ExpectedInstallation, installation_facts
from orchestrator.subjects.installation.settings import settings_digest
from orchestrator.subjects.installation.steps import CALLS
from orchestrator.subjects.preparation.probe import SUDO_RULE
from orchestrator.subjects.preparation.section import PrepareSection
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import ClusterFacts, NodeFacts
from states.model.installation import admission_digest
from states.model.state_enums import Node
from states.subjects.installation.steps import ADMIT_NODES, MAKE_ACCOUNT, node_logins
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started
from tests.support.parts import keep, question_for

NODES = ("linux-nas01", "linux-nas02")
FUNCTIONS = read_scripts("node/look.sh", "subjects/installation/look.sh", *CALLS[MAKE_ACCOUNT].scripts)
NO_SYSTEMD = "unit_runs() { false; }; look_arbiters() { :; }; look_python() { :; }; on_nodes=yes"
PREPARE = """sed -i /pam_loginuid/d /etc/pam.d/sshd # it fails in a container
echo owner:word | chpasswd; rm /etc/sudoers.d/owner; rm -f /run/nologin; mkdir -p /run/sshd; ssh-keygen -A
note owner nas; ssh-keygen -q -t ed25519 -N '' -f $ON_NODE/key; /usr/sbin/sshd"""
CONFIG = """
cluster.name = "nas"
ssh.user = "owner"
node.linux-nas01 = {address = "10.99.0.11", replication_address = "10.98.0.11"}
node.linux-nas02 = {address = "10.99.0.12", replication_address = "10.98.0.12"}
resource.r0.disk = "/dev/pair/r0"
service.files = {resource = "r0", mount = "/srv/files"}
supervise.on_nodes = true
"""
LOG_IN = """read -r _ login address _ <<END
$(grep -v "^$(uname -n) " $ON_NODE/peers)
END
ssh -n -F /dev/null -i $ON_NODE/key -o UserKnownHostsFile=$ON_NODE/known_hosts -l $login $address 'sudo -n printenv SUDO_USER'"""
pytestmark = pytest.mark.timeout(1800)  # on a fresh machine it builds the image


async def find_sudo_rules(config, transport, facts):
    return list((await SUDO_RULE.look(question_for(config, transport, facts))).problems)


async def remove_sudo_rules(config, transport, facts):
    return list((await keep(SUDO_RULE, config, transport, facts)).problems)


class Pair:
    def __init__(self, machines, config):
        self.machines, self.config = machines, config

    def both(self, script, *words):
        return [one.run(f"{FUNCTIONS}\n{NO_SYSTEMD}\n{script}", *words) for one in self.machines]

    def look(self):
        def facts_of(name, said):
            found = installation_facts(OutputSections.parse(said.stdout), ExpectedInstallation(self.config, name))
            return NodeFacts(name, Node.REACHABLE, installation=found["installation"])

        return ClusterFacts(tuple(map(facts_of, NODES, self.both("look_installation"))))

    def send(self, kind):
        sender, done = SimpleNamespace(facts=self.look()), []
        for one in self.machines:
            out = SimpleNamespace(config=self.config, step=SimpleNamespace(node=one.name), sender=sender)
            done.append(one.run(f'{FUNCTIONS}\n"$@"', *CALLS[kind].argv(out)))
        return done

    def logins(self):
        """The account with which each node becomes root on the other one."""
        return {one.stdout.strip() or one.stderr for one in self.both(LOG_IN)}

    def needs_account(self):
        return {node.installation.needs_account for node in self.look().nodes}

    def has_sudo_without_password(self):
        return {not one.returncode for one in self.both("runuser -u owner -- sudo -n true")}

    def ask(self, function):
        return anyio.run(function, self.config, ContainerTransport(self.machines), self.look())

    def end_sudo_without_password(self):
        self.config = evolve(self.config, prepare=PrepareSection(sudo_without_password=False))


@pytest.fixture
def pair(tmp_path):
    (tmp_path / "cluster.toml").write_text(CONFIG)
    with started(tmp_path, NODES, flavour="office-blank") as machines:
        made = Pair(machines, load(tmp_path / "cluster.toml"))
        assert not any(one.returncode for one in made.both(PREPARE))
        yield made


def test_the_nodes_leave_the_owners_login_which_then_loses_its_rule(pair):
    pair.both("echo 'admin ALL=(root) NOPASSWD: ALL' >$SUDO_RULES; allow_sudo owner")
    pair.send(ADMIT_NODES)
    pair.end_sudo_without_password()
    assert (pair.logins(), pair.needs_account()) == ({"owner"}, {True})
    assert "once all nodes answer" in pair.ask(remove_sudo_rules)[0].remedy

    assert [one.stdout + one.stderr for one in pair.send(MAKE_ACCOUNT)] == ["", ""]
    assert (pair.logins(), pair.needs_account()) == ({"owner"}, {False})
    pair.send(ADMIT_NODES)
    assert "linux-nas01 and linux-nas02" in pair.ask(find_sudo_rules)[0].what
    assert (pair.ask(remove_sudo_rules), pair.ask(find_sudo_rules)) == ([], [])
    assert (pair.logins(), pair.has_sudo_without_password()) == ({"orchestrate-node"}, {False})
    left = pair.both("cat $SUDO_RULES ~owner/.ssh/authorized_keys")
    assert {one.stdout for one in left} == {"admin ALL=(root) NOPASSWD: ALL\n"}

    owners, pair.config = pair.config, evolve(pair.config, ssh=evolve(pair.config.ssh, user="watcher"))
    assert {node.installation.admits for node in pair.look().nodes} == {admission_digest(node_logins(pair.look()))}
    assert settings_digest(pair.config) == settings_digest(owners)

    pair.both("rm $ACCOUNT_SUDO_RULE")
    assert pair.needs_account() == {True}
    removed = pair.both("withdraw_keys && remove_account && ! id $NODE_ACCOUNT && [ ! -e $ACCOUNT_HOME ]")
    assert [one.returncode for one in removed] == [0, 0]


def test_if_sshd_keeps_the_account_out_a_running_pair_keeps_the_owners_login(pair):
    def allow(users):
        restart = "kill $(cat /run/sshd.pid); while [ -e /run/sshd.pid ]; do sleep 0.1; done; /usr/sbin/sshd"
        pair.both(f'echo "AllowUsers $1" >/etc/ssh/sshd_config.d/allow.conf; {restart}', users)

    allow("owner")
    assert all(one.returncode and "AllowUsers" in one.stdout for one in pair.send(MAKE_ACCOUNT))
    pair.both("allow_sudo owner")
    assert [one.returncode for one in (*pair.send(MAKE_ACCOUNT), *pair.send(ADMIT_NODES))] == [0] * 4
    assert (pair.logins(), pair.needs_account()) == ({"owner"}, {False})

    pair.end_sudo_without_password()
    assert pair.needs_account() == {True}
    assert all(one.returncode for one in pair.send(MAKE_ACCOUNT))
    assert (pair.logins(), len(pair.ask(remove_sudo_rules))) == ({"owner"}, 1)
    allow("owner orchestrate-node")
    pair.send(MAKE_ACCOUNT)
    pair.send(ADMIT_NODES)
    assert pair.logins() == {"orchestrate-node"}


def test_another_account_of_that_name_gets_no_sudo(pair):
    pair.both("useradd -m orchestrate-node")
    assert all("belongs to another account" in one.stdout for one in pair.send(MAKE_ACCOUNT))
    assert all(one.returncode for one in pair.both("remove_account; ! id $NODE_ACCOUNT || [ -e $ACCOUNT_SUDO_RULE ]"))


def test_a_command_on_a_node_logs_in_where_that_nodes_key_is(tmp_path, monkeypatch):
    (tmp_path / "cluster.toml").write_text(CONFIG)
    (tmp_path / "peers").write_text("linux-nas01 owner 10.99.0.11 22\nlinux-nas02 orchestrate-node 10.99.0.12 22\n")
    config = load(tmp_path / "cluster.toml")
    monkeypatch.setattr(ssh_settings, "NODE_FOLDER", tmp_path)
    assert [one.user for one in ssh_settings.node_targets(config)] == ["owner", "owner"]
    monkeypatch.setattr(ssh_settings, "NODE_CONFIG", config.path)
    assert [one.user for one in ssh_settings.node_targets(config)] == ["owner", "orchestrate-node"]
