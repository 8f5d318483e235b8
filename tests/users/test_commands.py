"""The commands `user` and `group`, on a node that is only a list and a few sets."""

from __future__ import annotations

import json
from datetime import date

import anyio
import pytest
from click.testing import CliRunner

from orchestrator.config import load
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.subjects.users import command as users
from orchestrator.subjects.users import table_command as add_user_table
from orchestrator.subjects.users.node_calls import AccountNodes
from orchestrator.subjects.users.user_table import parse_user_table
from orchestrator.transport import CommandExited
from states.subjects.users.accounts import Accounts
from tests.users.pair_support import CLUSTER

SID = "S-1-5-21-1-2-3"


class Office:
    """`fails`: a function of users.sh that fails once. `unstored`: users whom `pdbedit -i` skips, with exit code 0."""

    def __init__(self, path):
        self.path = path
        self.stored = self.applied = Accounts().render()
        self.flags, self.mapped, self.ended = {}, set(), []
        self.fails, self.unstored = "", ()

    def answer(self, function, words, text):
        match function:
            case "write_list":
                self.stored = text
            case "receive_list":
                self.applied = text
            case "set_password":
                self.flags[words[0]] = "U"
            case "import_passwords":
                names = (line.partition(":")[0] for line in text.splitlines())
                self.flags |= {name: "U" for name in names if name not in self.unstored}
            case "map_groups":
                self.mapped.update(words[::3])
            case "unmap_group":
                self.mapped.discard(words[0])
            case "end_sessions":
                self.ended += words
        samba = "".join(f"{name}:[{flags}]:LCT-00000001\n" for name, flags in self.flags.items())
        shown = f"==local\n==made\n==checksum\n1\n==list\n{self.stored}==now\n5\n==sid\n{SID}\n==samba\n{samba}"
        return {"show_accounts": shown, "import_passwords": f"==samba\n{samba}"}.get(function, "")

    async def run(self, node, call):
        if call.words[0] == self.fails:
            self.fails = ""
            return CommandExited(1, b"", b"broken")
        said = self.answer(call.words[0], call.words[1:], (call.stdin or "").removesuffix("end\n"))
        return CommandExited(0, said.encode(), b"")

    def add_table(self, text, code=0):
        (table := self.path.with_name("users.csv")).write_text(text)
        return self.type(f"user add --from {table} --yes", code)

    def type(self, line, code=0):
        command, *words = line.split()
        done = CliRunner().invoke(
            getattr(users, command),
            [*words, "--json"],
            "a-secret",
            obj={"config": self.path},
            catch_exceptions=False,
            standalone_mode=False,
        )
        assert done.return_value == code
        return json.loads(done.stdout)


@pytest.fixture
def office(tmp_path, monkeypatch):
    made = Office(tmp_path / "cluster.toml")
    made.path.write_text(CLUSTER)
    monkeypatch.setattr(AccountNodes, "run", made.run)
    for module in (users, add_user_table):
        monkeypatch.setattr(
            module, "run_on_accounts", lambda config, _, work: anyio.run(work, AccountNodes(config, None))
        )
    made.type("user add anna --group sales --password-stdin")
    assert len(made.mapped) == 2
    return made


def test_a_group_is_found_in_any_spelling(office):
    office.type("user add bob --group Sales --group board --group BOARD --password-stdin")
    assert office.type("group add Board Anna")["group"] == "board"
    groups = {one["name"]: one["members"] for one in office.type("group list")["groups"]}
    assert groups == {"board": ["anna", "bob"], "sales": ["anna", "bob"]}


@pytest.mark.parametrize("function", ["end_sessions", "unmap_group"])
def test_the_removal_of_a_group_can_be_typed_again(office, function):
    before, office.fails = office.applied, function
    with pytest.raises(StepFailedError):
        office.type("group remove sales --yes")
    office.applied, office.ended = before, []
    (warning,) = office.type("group remove Sales --yes")["warnings"]
    assert "orchestrate group remove sales USER" in warning
    assert office.mapped == {"S-1-22-2-60999"}
    assert office.applied == office.stored
    assert not office.type("group remove sales anna --yes")["warnings"]
    assert office.ended == ["70000"]
    with pytest.raises(ConfigError, match="no group other"):
        office.type("group remove other --yes")


def test_a_password_that_samba_has_not_stored_is_not_handed_out(office):
    office.unstored = ("Carl",)
    said = office.add_table("user\nbob\nCarl\n", code=4)
    assert [(one["added"], bool(one["password"])) for one in said["users"]] == [(True, True), (False, False)]
    assert "Carl" in said["warnings"][0]
    office.unstored = ()
    said = office.add_table("user\nbob\nCarl\n")
    assert [bool(one["password"]) for one in said["users"]] == [False, True]


def test_a_skipped_line_of_a_table_is_named(office):
    said = office.add_table("user,groups\n#N/A,sales\nbob,sales\n# the end\n")
    assert said["warnings"] == ["line 2 is skipped, because it begins with #"]


@pytest.mark.parametrize(
    ("option", "right"),
    [
        ('"invalid users" = "bob, Anna"', "none"),
        ('"Invalid Users" = \'"a b" +sales\'', "none"),
        ('"invalid users" = "sales @board annabel"', "write"),
        ('available = "No"', "none"),
        ('available = "yes"', "write"),
    ],
)
def test_an_option_that_keeps_a_user_out_counts(office, option, right):
    office.path.write_text(f"{CLUSTER}options = {{{option}}}\n")
    assert office.type("user shares anna")["shares"][0]["right"] == right


def test_user_shares_warns_of_a_disabled_user_and_of_a_spelling_that_samba_does_not_find(office):
    office.type("group add old anna --gid 2000")
    office.path.write_text(f'{CLUSTER}write = ["@Sales", "@Old"]\n')
    (warning,) = office.type("user shares anna")["warnings"]
    assert '"@old"' in warning
    office.flags["anna"] = "DU"
    assert "cannot log in" in office.type("user shares anna")["warnings"][0]


@pytest.mark.parametrize("error", [KeyboardInterrupt(), StepFailedError("the connection broke")])
def test_random_passwords_are_shown_if_an_interruption_leaves_them_stored(office, monkeypatch, capsys, error):
    def interrupt(config, what, work):
        done = anyio.run(work, AccountNodes(config, None))
        if "bob" in office.flags:
            raise error
        return done

    monkeypatch.setattr(add_user_table, "run_on_accounts", interrupt)
    monkeypatch.setattr(add_user_table, "_make_password", lambda: "random")
    table = parse_user_table(b"user,password\nanna,\nbob,\ncarl,his-own-word\n", "users.csv", date(2027, 1, 1))
    with pytest.raises(type(error)):
        add_user_table.add_table(load(office.path), table, (), yes=True, as_json=True)
    said = capsys.readouterr()
    assert (said.out, [line for line in said.err.splitlines() if "\t" in line]) == ("", ["bob\trandom"])
