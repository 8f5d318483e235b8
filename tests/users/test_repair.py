"""`user repair` after a split brain in which each side has changed its own list."""

from functools import partial
from unittest.mock import AsyncMock, Mock

import anyio
import pytest
from attrs import evolve
from click.testing import CliRunner

from orchestrator.errors import RefusedError
from orchestrator.subjects.users import command as users
from orchestrator.subjects.users import operations
from states.subjects.users import changes
from states.subjects.users.accounts import Accounts

COMMON = changes.add_user(Accounts(), {}, "anna")
VICTIMS = changes.add_user(COMMON, {}, "vera")


def repair(monkeypatch, on_disk, on_node, *words):
    """Whether the command has got as far as to change something, and its error."""
    ran = Mock(return_value=Mock(pair=on_disk, newer=on_node, locked_out=[]))
    monkeypatch.setattr(users, "_read_file_server_config", Mock())
    monkeypatch.setattr(users, "run_on_accounts", ran)
    monkeypatch.setattr(users, "change_warnings", lambda _: [])
    error = CliRunner().invoke(users.user, ["repair", "--yes", *words], obj={}).exception
    return any(call.args[1] == "Repairing" for call in ran.call_args_list), error


@pytest.mark.parametrize(
    "survivors",
    [changes.add_user(COMMON, {}, "sam"), changes.remove_user(COMMON, "anna"), changes.add_group(COMMON, {}, "sales")],
    ids=["vera would get the files of sam", "anna would come back", "a number would be free again"],
)
def test_the_victims_list_does_not_replace_changes_of_the_survivor(monkeypatch, survivors):
    has_changed, error = repair(monkeypatch, survivors, VICTIMS)
    assert not has_changed
    assert isinstance(error, RefusedError)
    assert "orchestrate user repair --keep-older" in str(error)
    assert repair(monkeypatch, survivors, VICTIMS, "--keep-older") == (True, None)


def test_a_list_that_has_only_gone_on_comes_back(monkeypatch):
    later = changes.add_user(changes.remove_user(VICTIMS, "anna"), {}, "anna")
    for older in (COMMON, VICTIMS, changes.remove_user(VICTIMS, "anna")):
        assert repair(monkeypatch, older, later) == (True, None)


@pytest.mark.parametrize("keeps_older", [True, False])
def test_the_withdrawn_passwords_of_both_lists_stay_withdrawn(monkeypatch, keeps_older):
    seen = Mock(
        pair=evolve(COMMON, withdrawn={"anna": "6B000002", "bob": "6B000001", "carl": "6B000001"}),
        newer=evolve(COMMON, withdrawn={"anna": "6B000001", "bob": "6B000003"}),
    )
    monkeypatch.setattr(operations, "_call_server", AsyncMock())
    monkeypatch.setattr(operations, "replace_list", replaced := AsyncMock())
    anyio.run(partial(operations.repair_list, Mock(), seen, keeps_older=keeps_older))
    assert replaced.call_args.args[2].withdrawn == {"anna": "6B000002", "bob": "6B000003", "carl": "6B000001"}
