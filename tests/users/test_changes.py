"""Which numbers and names an account gets, and which input is refused before any node is asked."""

from __future__ import annotations

import pytest
from click.testing import CliRunner

from orchestrator.config import load
from orchestrator.errors import ConfigError
from orchestrator.subjects.users import account_command
from orchestrator.subjects.users import command as users
from states.subjects.users import changes
from states.subjects.users.accounts import Accounts, Group, User
from tests.users.pair_support import CLUSTER


def accounts(words):
    return Accounts.parse(words.replace(" ", "\n"))


PAIR = accounts("user:anna:70000:70000 group:anna:70000: removed-user:gone:70001 removed-user:left:1003")
NODES = {
    "a": accounts(
        "user:backup:34:34 user:owner:1000:1000 group:owner:1000: user:twin:1001:50 group:staff:50:anna,twin"
    ),
    "b": accounts("user:twin:1002:50 user:left:1003:50 group:sudo:27: group:local:70002:"),
}


def test_a_new_number_was_never_used_on_any_node():
    after = changes.add_user(PAIR, NODES, "gone")
    assert after.users["gone"] == User(70003, 70003)
    assert Accounts.parse(after.render()) == after


def test_accounts_that_exist_keep_their_numbers():
    assert changes.add_user(PAIR, NODES, "owner").users["owner"] == User(1000, 1000)
    assert changes.add_group(PAIR, NODES, "staff").groups["staff"] == Group(50, frozenset({"anna"}))


def test_a_removed_user_gets_the_old_number_if_it_is_asked_for():
    assert changes.add_user(PAIR, NODES, "gone", 70001).users["gone"].number == 70001


@pytest.mark.parametrize(
    ("add", "name", "number"),
    [
        *((changes.add_user, name, None) for name in ("Anna", "backup", "twin", "left", "staff", "Owner")),
        *((changes.add_user, "new", number) for number in (70000, 70001, 1002)),
        (changes.add_group, "sudo", None),
        (changes.add_group, "sudo", 27),
        (changes.add_group, "new", 27),
        (changes.add_group, "anna", 5000),
    ],
)
def test_what_belongs_to_another_account_is_refused_with_a_way_on(add, name, number):
    with pytest.raises(changes.AccountRefusedError) as raised:
        add(PAIR, NODES, name, number)
    assert raised.value.refused.advice.is_actionable


def test_a_user_and_a_group_never_get_one_sid():
    pair = changes.add_group(accounts("user:bob:70009:50"), NODES, "sales", 70005)
    with pytest.raises(changes.AccountRefusedError, match="the group sales"):
        changes.add_user(pair, NODES, "new", 70005)
    with pytest.raises(changes.AccountRefusedError, match="the user bob"):
        changes.add_group(pair, NODES, "new", 70009)


def test_a_main_group_goes_only_with_its_last_user():
    with pytest.raises(changes.AccountRefusedError):
        changes.remove_group(PAIR, "anna")
    assert not changes.remove_user(PAIR, "anna").groups
    shared = changes.add_members(changes.add_user(PAIR, NODES, "bob"), "anna", ["bob"])
    assert changes.remove_user(shared, "anna").members_of("anna") == ["bob"]


@pytest.mark.parametrize("line", ["format:3", "user:anna:x:1", "user:anna"])
def test_a_list_that_is_not_understood_is_not_taken_for_a_shorter_one(line):
    with pytest.raises(ValueError, match=line):
        Accounts.parse(line)


@pytest.mark.parametrize(
    ("name", "password"),
    [
        *((name, b"secret") for name in ("", "a:b", "a\nb", "-r", "1000", "jörg", "a" * 33)),
        *(("anna", password) for password in (b"\n", b"secret\nmore", b"secret\0", b"secret\xff", b"secret" * 43)),
    ],
)
def test_unfit_input_is_refused_without_showing_the_password(tmp_path, monkeypatch, name, password):
    monkeypatch.delattr(account_command, "connect_to_nodes")
    (path := tmp_path / "cluster.toml").write_text(CLUSTER)
    done = CliRunner().invoke(users.user, ["add", "--password-stdin", "--", name], password, obj={"config": path})
    assert isinstance(done.exception, ConfigError)
    assert "secret" not in f"{done.exception}{done.output}"


@pytest.mark.parametrize("name", ["A B", "%h", "-A", "A" * 16])
def test_an_unfit_server_name_is_refused(tmp_path, name):
    (path := tmp_path / "cluster.toml").write_text(f'{CLUSTER}[samba]\nname = "{name}"\n')
    with pytest.raises(ConfigError, match=r"samba\.name"):
        load(path)
