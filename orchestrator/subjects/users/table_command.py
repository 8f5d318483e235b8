"""`orchestrate user add --from FILE`."""

from __future__ import annotations

import secrets
from collections.abc import Sequence

import click
from attrs import evolve

from orchestrator.cli.common import confirm_or_abort, wall_clock
from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.users import operations
from orchestrator.subjects.users.account_command import (
    change_warnings,
    exit_code_of,
    inherited_shares,
    open_shares,
    report,
    run_on_accounts,
)
from orchestrator.subjects.users.directory import read_directory, refusing
from orchestrator.subjects.users.user_table import NewUser, UserTable
from orchestrator.subjects.users.valid_names import SHORTEST_PASSWORD, why_no_new_password
from orchestrator.text.columns import align_columns
from states.subjects.users.accounts import Accounts

DISTINCT_LETTERS = "abcdefghkmnpqrstuvwxyz23456789"
"""None can be taken for another one."""
MAY_BE_STORED = """\
These passwords may be stored already, and are shown only now. Keep them, and
type the same again. Each one holds unless that command shows a new one:"""


def add_table(config: Config, table: UserTable, groups: tuple[str, ...], yes: bool, as_json: bool) -> int:
    """Add the users of a table, and return the exit code. `groups`: each user is also put into these."""
    seen = run_on_accounts(config, "Reading the users", read_directory)
    users = _in_spelling_of_list(seen.pair, [evolve(one, groups=(*one.groups, *groups)) for one in table.users])
    planned = refusing(operations.with_users, seen, users)
    new = [one.name for one in users if not seen.has_password(one.name)]
    if weak := [one.name for one in users if one.name in new and one.password and why_no_new_password(one.password)]:
        raise ConfigError(
            f"no user was added, because these have a password of fewer than {SHORTEST_PASSWORD} characters: "
            f"{', '.join(weak)}\n  Write longer ones, or empty those cells to get random ones"
        )
    made = {one.name: _make_password() for one in users if one.name in new and not (one.password or one.password_hash)}
    warnings = list(table.warnings)
    warnings += inherited_shares(config, operations.former_names_in_shares(config, seen.pair, planned))
    if not yes:
        for line in (_planned_users(config, planned, users, new), *(f"warning: {one}" for one in warnings)):
            click.echo(line, err=True)
        confirm_or_abort(f"Add {len(new)} users{f', and make passwords for {len(made)} of them' if made else ''}?")
    users = [evolve(one, password=made.get(one.name, one.password)) for one in users]
    try:
        stored = run_on_accounts(
            config, "Adding the users", lambda nodes: operations.add_users(nodes, seen, users, wall_clock())
        )
    except BaseException:  # also Ctrl-C. The node may have stored the passwords, and a repetition would keep them
        if made:
            click.echo("\n".join((MAY_BE_STORED, *(f"{name}\t{word}" for name, word in made.items()))), err=True)
        raise
    former, new = len(users) - len(new), [name for name in new if name not in stored.without_password]
    made = {name: made[name] for name in new if name in made and not stored.before.has_password(name)}
    lines = [f"Added {len(new)} users."]
    lines += [f"{former} were there already, and keep their passwords."] * bool(former)
    if made:
        lines += ["These passwords are shown only now:", *(f"{name}\t{word}" for name, word in made.items())]
    listed = [
        {"name": one.name, "uid": stored.after.users[one.name].number, "added": one.name in new}
        | {"password": made.get(one.name), "shares": open_shares(config, stored.after, one.name)}
        for one in users
    ]
    report("\n".join(lines), {"users": listed}, [*(warnings if yes else ()), *change_warnings(stored)], as_json)
    return exit_code_of(stored)


def _in_spelling_of_list(pair: Accounts, users: Sequence[NewUser]) -> list[NewUser]:
    """Return the users with their names and groups spelled as in the pair's list. SMB ignores case, so "Sales" and
    "sales" are one group. The first spelling holds."""
    names, groups = ({one.lower(): one for one in listed} for listed in (pair.users, pair.groups))
    return [
        evolve(
            one,
            name=names.get(one.name.lower(), one.name),
            groups=tuple(groups.setdefault(group.lower(), group) for group in one.groups),
        )
        for one in users
    ]


def _planned_users(config: Config, planned: Accounts, users: Sequence[NewUser], new: Sequence[str]) -> str:
    rows = [("USER", "", "GROUPS", "SHARES")]
    for one in users:
        shares = ", ".join(f"{name} ({right})" for name, right in open_shares(config, planned, one.name).items())
        rows.append((one.name, "new" if one.name in new else "exists", ", ".join(dict.fromkeys(one.groups)), shares))
    return align_columns(rows)


def _make_password() -> str:
    return "-".join("".join(secrets.choice(DISTINCT_LETTERS) for _ in range(5)) for _ in range(3))
