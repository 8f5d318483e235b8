"""Users, passwords and ACLs through take-overs, as real clients of a real Samba see them."""

from __future__ import annotations

import re
import shlex
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import anyio
import pytest

from orchestrator.config import load
from orchestrator.probes.all_probes import PROBES
from orchestrator.probes.probe import Question
from orchestrator.subjects.users.directory import read_directory, store_change
from orchestrator.subjects.users.node_calls import AccountCall
from orchestrator.subjects.users.settings import SCRIPTS, identity_arguments
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import ClusterFacts, NodeFacts
from states.model.state_enums import Node
from states.subjects.users import changes
from tests.users.pair_support import CLUSTER, add_by_hand, started_pair

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
DOCS = Path(__file__).parents[2] / "docs"
ODD = " Grüße $HOME 'a' \\n %U`x` "


@pytest.fixture
def pair(tmp_path):
    with started_pair(tmp_path) as made:
        yield made


def test_a_node_that_was_off_serves_the_same_users_passwords_and_acls(pair):
    pair.serve(pair.first)
    pair.silent = {pair.second}
    assert "was not told (no answer)" in pair.type("user add anna --group sales", "annas-first")["warnings"][0]
    pair.type("user add bob", "bobs-first")
    pair.put_file_for("bob", "bobs-first", "offer", "bob", "sales")
    pair.put_file_for("anna", "annas-first", "diary", "anna")
    pair.type("user password anna", ODD)
    pair.second.run(
        f"smbpasswd -s -r {pair.first.address} -U bob", stdin="bobs-first\nbobs-own\nbobs-own\n", check=True
    )
    before = pair.type("user list")

    pair.silent = {pair.first}
    pair.serve(pair.second)
    assert pair.type("user list") == before
    assert pair.can("anna", ODD, "get diary -")
    assert pair.can("anna", ODD, "get offer -", "sales")
    assert pair.can("bob", "bobs-own")
    assert not pair.can("bob", "bobs-own", "get diary -")
    assert not pair.can("anna", "annas-first")
    assert not pair.can("bob", "bobs-first")
    assert "Home Directories" not in pair.second.run("smbclient -L 127.0.0.1 -U bob%bobs-own", check=True).stdout
    assert pair.first.run("passwd -S bob").stdout.split()[1] == "L"
    assert not [text for text in pair.visible if "annas-first" in text or "Grüße" in text]
    assert not pair.first.run("grep -rlsE 'annas-first|bobs-own' /etc /var/log /var/lib/orchestrate /tmp /mnt").stdout


@pytest.mark.long
def test_withdrawn_rights_end_at_once_and_are_not_inherited(pair):
    pair.serve(pair.first)
    old = pair.type("user add anna --group sales", "a-secret")["uid"]
    pair.type("user add bob --group sales", "a-secret")
    pair.put_file_for("anna", "a-secret", "diary", "anna")
    pair.silent = {pair.second}
    with pair.session("anna", "a-secret") as annas, pair.session("bob", "a-secret", "sales") as bobs:
        pair.type("user remove anna --yes")
        annas.wait(120)
        assert bobs.poll() is None
        assert not pair.can("anna", "a-secret")
        pair.type("group remove sales bob --yes")
        bobs.wait(120)
    assert pair.type("user add anna", "another-one")["uid"] != old

    pair.silent = set()
    assert [one.key for one in pair.problems()] == ["accounts-behind:linux-nas02"]
    pair.serve(pair.second)
    assert not pair.problems()
    assert pair.can("anna", "another-one")
    assert not pair.can("anna", "another-one", "get diary -")
    assert pair.can("bob", "a-secret")
    assert not pair.can("bob", "a-secret", share="sales")
    pair.type("group remove sales --yes")
    assert not pair.first.run("getent group sales").stdout
    assert pair.second.run("net groupmap list").stdout == "smb-shares (S-1-22-2-60999) -> smb-shares\n"


@pytest.mark.long
def test_an_old_copy_of_the_servers_folder_brings_no_withdrawn_password_back(pair):
    pair.serve(pair.first)
    for name in ("anna", "bob", "carl", "emil"):
        pair.type(f"user add {name} --group sales", "former-word")
    pair.put_file_for("anna", "former-word", "diary", "anna")
    pair.first.run("tar -cf /root/old.tar -C /mnt .orchestrate", check=True)
    pair.type("user password anna", "later-word")
    pair.type("user remove bob --yes")
    pair.type("user remove carl --yes")
    pair.type("user add carl --yes", "another-one")
    pair.type("group remove sales emil --yes")
    assert pair.problems() == []

    pair.first.run("tar -xf /root/old.tar -C /mnt", check=True)
    pair.serve(pair.second)
    assert [name for name in ("anna", "bob", "carl", "emil") if pair.can(name, "former-word")] == ["emil"]
    assert not pair.can("emil", "former-word", share="sales")
    assert [one.code for one in pair.problems(repair=True)] == ["accounts-went-back"] * 2
    assert "newest-users" in str(pair.type("user add dora", "a-secret", code=3))

    repaired = pair.type("user repair --yes")
    assert repaired["locked_out"] == ["anna", "carl"]
    assert "bob was removed" in repaired["changes"]
    assert pair.problems() == []
    pair.type("user password anna", "newest-word")
    pair.serve(pair.first)
    assert pair.can("anna", "newest-word", "get diary -")
    assert [name for name in ("anna", "bob", "carl") if pair.can(name, "former-word")] == []


def test_a_hand_made_pair_keeps_passwords_sid_and_acls(pair):
    for node, names in ((pair.first, ("anna", "bob", "dora")), (pair.second, ("bob", "anna"))):
        for uid, name in enumerate(names, 1500):
            add_by_hand(node, name, uid, f"{name}-{node.name}")
    add_by_hand(pair.second, "carl", 1600, "carls")
    pair.first.run("groupadd -g 2000 sales && usermod -aG sales,sudo dora", check=True)
    pair.serve(pair.first, described=False)
    pair.put_file_for("anna", "anna-linux-nas01", "diary", "anna")
    sid = pair.first.run("net getlocalsid").stdout.split()[-1]

    pair.serve(pair.first)
    assert [one.key for one in pair.problems(repair=True)] == ["account-conflict:linux-nas02"]
    assert pair.second.run("id -Gn dora").stdout.split() == ["dora", "sales"]
    assert pair.type("user import --yes")["imported"] == ["carl"]

    pair.path.write_text(f'{CLUSTER}[samba]\nname = "RENAMED"\n')
    pair.serve(pair.second)  # with swapped numbers, by which bob would own the files of anna
    assert pair.can("dora", "dora-linux-nas01", share="sales")
    assert pair.can("carl", "carls")
    assert not any(pair.can("bob", "bob-linux-nas01", share=share) for share in ("all", "described"))
    for _ in range(4):  # two users, and their groups
        pair.second.run(shlex.join(pair.problems()[0].advice.command), check=True)
    assert not pair.problems(repair=True)
    assert pair.type("user list")["sid"] == sid
    assert pair.can("anna", "anna-linux-nas01", "get diary -")
    assert all(pair.can("bob", "bob-linux-nas01", share=share) for share in ("all", "described"))
    assert not pair.can("bob", "bob-linux-nas01", "get diary -")

    assert len(pair.type("user remove carl --yes")["warnings"]) == 1  # the account that was made by hand stays
    assert pair.type("user import --yes")["imported"] == []


@pytest.mark.long
def test_a_node_that_cannot_change_its_accounts_serves_without_the_users_concerned(pair):
    pair.serve(pair.first)
    pair.type("user add anna --group sales", "a-secret")
    pair.type("user add bob --group sales", "a-secret")
    pair.second.run("mount --bind /etc/group /etc/group", check=True)  # so the file cannot be replaced
    assert pair.type("group remove sales bob --yes")["warnings"]
    pair.serve(pair.second)
    assert pair.can("anna", "a-secret", share="sales")
    assert not pair.can("bob", "a-secret", share="sales")


def test_neither_a_second_administrator_nor_a_broken_connection_loses_an_account(pair):
    pair.type("user list", code=3)
    pair.serve(pair.first)
    nodes = pair.account_nodes
    early = anyio.run(read_directory, nodes)
    pair.type("group add quick")
    anyio.run(store_change, nodes, early, lambda seen: changes.add_group(seen.pair, seen.local, "slow"))
    cut_off = AccountCall(("write_list", anyio.run(read_directory, nodes).checksum), "format:1\n")
    assert anyio.run(nodes.run, pair.first.name, cut_off).code == 1
    assert {one["name"]: one["gid"] for one in pair.type("group list")["groups"]} == {"quick": 70000, "slow": 70001}


def test_a_supervisor_supplies_the_standby_and_tells_of_a_taken_number(pair):
    pair.serve(pair.first)
    pair.silent = {pair.second}
    uid = pair.type("user add anna --group sales", "a-secret")["uid"]
    pair.silent = set()
    pair.second.run(f"useradd -N -u {uid} printer", check=True)
    probe = next(one for one in PROBES if one.name == "accounts")
    remote = SimpleNamespace(config=pair.account_nodes.config, transport=pair)

    def alarms(maintenance=""):
        facts = ClusterFacts(
            tuple(NodeFacts(node.name, Node.REACHABLE, maintenance=maintenance) for node in pair.nodes)
        )
        answer = anyio.run(probe.ask, Question(remote, facts, 0.0, may_repair=True))
        return [one.key for one in probe.alarm.select(answer.problems)]

    assert "accounts-behind:linux-nas02" in alarms("new disk")
    assert not pair.second.run("getent group sales").stdout
    assert alarms() == ["account-conflict:linux-nas02"]
    pair.second.run("usermod -u 1700 printer", check=True)
    assert alarms() == []
    assert pair.second.run("id anna").stdout == pair.first.run("id anna").stdout


def test_the_owners_share_of_the_whole_mount_does_not_reach_the_passwords(pair):
    share = "[whole]\npath = /srv/files/\nguest ok = yes\nread only = no\nforce user = root\nveto files = /own/\n"
    pair.first.run("touch /mnt/own /mnt/plain; cat >>/etc/samba/smb.conf", stdin=share, check=True)
    pair.serve(pair.first)
    assert pair.can("guest", "none", "get plain -", "whole")
    for hidden in ("own", ".orchestrate/samba/private/passdb.tdb", ".ORCHESTRATE/users/accounts"):
        assert not pair.can("guest", "none", f"get {hidden} -", "whole")
    assert not pair.can("guest", "none", "rename .orchestrate other", "whole")

    pair.first.write("/var/lib/nfs/etab", "/srv/files\t10.99.0.0/24(rw,no_root_squash)\n")
    pair.second.write("/var/lib/nfs/etab", "/srv/files\t*(rw,root_squash)\n/srv/files/all\t*(rw,no_root_squash)\n")
    assert [one.key for one in pair.problems()] == ["accounts-exported:linux-nas01"]


def test_root_applies_no_list_that_somebody_else_could_have_written(pair):
    folder = "/srv/files/.orchestrate"
    forge = f"echo user:intruder:70500:70500 >>{folder}/users/accounts; echo group:intruder:70500: >>{folder}/users/accounts"
    start = partial(pair.first.run, f'{read_scripts(*SCRIPTS)}\nstart_users "$@"', *identity_arguments(load(pair.path)))
    pair.first.run("mount --bind /mnt /srv/files", check=True)
    for planted in (f"install -d -o nobody {folder}", f"mkdir /root/elsewhere; ln -s /root/elsewhere {folder}"):
        pair.first.run(planted, check=True)
        refused = start()
        assert (refused.returncode, f"can change {folder}." in refused.stdout) == (1, True), refused
        assert pair.first.run(f"ls -A {folder}/; rm -r {folder}", check=True).stdout == ""
    pair.first.run("umount /srv/files", check=True)

    pair.serve(pair.first)
    pair.type("user add anna", "a-secret")
    assert pair.problems() == []
    pair.first.run(f"cp {folder}/users/accounts /root/list; chmod -R a+rwX /srv/files; {forge}", check=True)
    assert [one.code for one in pair.problems(repair=True)] == ["accounts-untrusted", "mount-top-open"]
    assert "only-root-writes" in str(pair.type("user add bob", "a-secret", code=3))
    pair.first.run(f"cp /root/list {folder}/list; {forge}", check=True)
    pair.serve(pair.second)
    assert pair.can("anna", "a-secret")
    assert [node.run("id intruder").returncode for node in pair.nodes] == [1, 1]

    repair = re.search(r"```sh\n(for part .*?)```", (DOCS / "guide/security.md").read_text(), re.DOTALL)[1]
    pair.second.run(f"cd {folder} && cp list users/accounts && chmod +t .. && {repair}", check=True)
    assert pair.problems() == []
    pair.type("user add bob", "a-secret")


@pytest.mark.long
def test_a_removal_that_cannot_write_the_list_says_that_the_user_is_locked_out(pair):
    pair.serve(pair.first)
    pair.type("user add Bob", "a-secret")
    pair.first.run('list=$(find /srv/files/.orchestrate -name accounts); mount --bind "$list" "$list"', check=True)
    pair.type("user remove bob --yes", code=4)
    assert "Bob is locked out, but still listed" in "".join(pair.visible[-2:])
    assert not pair.can("Bob", "a-secret")
