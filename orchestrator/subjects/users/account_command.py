"""What the commands `user` and `group` share: the way to the nodes, and their output."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from typing import TypeVar

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_to_nodes
from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.subjects.shares.access import access_of_user, shares_naming
from orchestrator.subjects.users.directory import StoredChange
from orchestrator.subjects.users.node_calls import AccountNodes
from states.subjects.users.accounts import Accounts
from states.subjects.users.problems import account_problems

Result = TypeVar("Result")


def run_on_accounts(config: Config, what: str, work: Callable[[AccountNodes], Awaitable[Result]]) -> Result:
    """Connect, and show `what` while the work lasts."""

    async def connect_and_work() -> Result:
        async with connect_to_nodes(config, compare=False) as remote:
            return await run_with_busy_notice(what, lambda: work(AccountNodes(config, remote.transport)))

    return anyio.run(connect_and_work)


def change_warnings(stored: StoredChange) -> Iterator[str]:
    """Yield a warning for each part of the change that a node lacks."""
    if stored.without_password:
        yield (
            f"Samba on {stored.before.server} has not stored the password of {', '.join(stored.without_password)}. "
            "To set one, or to see why: orchestrate user password NAME"
        )
    for node, why in stored.before.missed.items():
        yield f"{node} was not told ({why}). It gets the change when it next starts to serve, or by: orchestrate up"
    for left in stored.left:
        yield from (f"{one.what}: {one.evidence}; {one.remedy}" for one in account_problems(left))


def report(text: str, document: Mapping[str, object], warnings: list[str], as_json: bool) -> int:
    """Print the result, and return the exit code."""
    click.echo(json.dumps({**document, "warnings": warnings}) if as_json else add_current_config_flag(text))
    for warning in () if as_json else warnings:
        click.echo(add_current_config_flag(f"warning: {warning}"), err=True)
    return 0


def exit_code_of(stored: StoredChange) -> int:
    """Return the exit code for a stored change. A change whose passwords were not all stored is reported, and still
    counts as failed."""
    return StepFailedError.code if stored.without_password else 0


def open_shares(config: Config, pair: Accounts, name: str) -> dict[str, str]:
    """Each share that the user can open, with "read", "write" or "admin"."""
    return {one.share: str(one.right) for one in access_of_user(config, name, pair.groups_of(name)) if one.right}


def inherited_shares(config: Config, entries: Sequence[str]) -> list[str]:
    """A warning for each "USER" or "@GROUP" that has the name of a removed one."""
    return [
        f"{entry} gets the files of the removed {'group' if entry.startswith('@') else 'user'} of that name, because "
        f"these shares still list it: {', '.join(shares_naming(config, entry))}"
        for entry in entries
    ]
