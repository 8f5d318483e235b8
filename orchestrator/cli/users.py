"""`orchestrate user` and `orchestrate group`: the accounts of the file server."""

from __future__ import annotations

import json
import re
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TypeVar

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort, connect_to_nodes, read_config
from orchestrator.cli.passwords import password_option, read_password
from orchestrator.cli.suggesting_group import SuggestingGroup
from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.file_server.users import operations
from orchestrator.file_server.users.directory import StoredChange, read_directory
from orchestrator.file_server.users.node_calls import AccountNodes
from states.file_server.users.problems import account_problems

Result = TypeVar("Result")
Options = dict[str, Path | None]

LONGEST_NAME = 32
NUMBER = click.IntRange(1, 2**31 - 1)

json_option = click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
yes_option = click.option("--yes", is_flag=True, help="Do not ask.")


@click.group(cls=SuggestingGroup)
def user() -> None:
    """Add, list and remove the users of the shares, and set their passwords.

    A change holds on both nodes, also on one that is off now. The pair has to serve."""


@user.command("add")
@click.argument("name")
@click.option(
    "--group", "groups", metavar="GROUP", multiple=True, help="Put the user into this group. Can be repeated."
)
@click.option("--uid", type=NUMBER, metavar="NUMBER", help="The user's number, if files or NFS clients have one.")
@password_option
@json_option
@click.pass_obj
def add_user(
    obj: Options, name: str, groups: tuple[str, ...], uid: int | None, password_stdin: bool, as_json: bool
) -> int:
    """Add a user who can reach the shares, but cannot log in to a node. Groups that are missing are made."""
    config = _read_file_server_config(obj)
    _require_plain_names(name, *groups)
    password = read_password(f"New password for {name}", from_stdin=password_stdin)
    stored = _run(config, f"Adding {name}", lambda nodes: operations.add_user(nodes, name, password, groups, uid))
    number = stored.after.users[name].number
    made = "".join(f" Made the group {one}." for one in dict.fromkeys(groups) if one not in stored.before.pair.groups)
    text = f"Added the user {name} with the number {number}.{made}"
    return _report(text, {"user": name, "uid": number}, list(_warnings(stored)), as_json)


@user.command("password")
@click.argument("name")
@password_option
@json_option
@click.pass_obj
def set_password(obj: Options, name: str, password_stdin: bool, as_json: bool) -> int:
    """Set a user's password. Sessions that are open stay open."""
    config = _read_file_server_config(obj)
    password = read_password(f"New password for {name}", from_stdin=password_stdin)
    _run(config, "Setting the password", lambda nodes: operations.set_password(nodes, name, password))
    return _report(f"The new password of {name} holds from now on.", {"user": name}, [], as_json)


@user.command("remove")
@click.argument("name")
@yes_option
@json_option
@click.pass_obj
def remove_user(obj: Options, name: str, yes: bool, as_json: bool) -> int:
    """Remove a user, and end the user's sessions. The files stay, and no other user gets their number."""
    config = _read_file_server_config(obj)
    if not yes:
        confirm_or_abort(f"Remove {name}, and end this user's sessions?")
    stored = _run(config, f"Removing {name}", lambda nodes: operations.remove_user(nodes, name))
    kept = [
        f"{node} keeps the Unix account {name}, which was made by hand. To delete it, type there: userdel {name}"
        for node, names in stored.before.hand_made.items()
        if name in names
    ]
    return _report(f"Removed the user {name}. The files stay.", {"user": name}, [*_warnings(stored), *kept], as_json)


@user.command("list")
@json_option
@click.pass_obj
def list_users(obj: Options, as_json: bool) -> int:
    """List the users, with their numbers and groups. Changes nothing."""
    config = _read_file_server_config(obj)
    seen = _run(config, "Reading the users", read_directory)
    shared, users = seen.pair.shared_groups, sorted(seen.pair.users.items())
    groups = {name: [group for group, members in shared.items() if name in members] for name, _ in users}
    warnings = [
        f"{name} has no password. To set one: orchestrate user password {name}"
        for name in groups
        if not seen.has_password(name)
    ]
    if unlisted := sorted(seen.samba_users - {name.lower() for name in groups} - {"root", "nobody"}):
        warnings.append(f"Samba also knows {', '.join(unlisted)}. To have them on both nodes: orchestrate user import")
    rows = [(name, one.number, groups[name]) for name, one in users]
    table = _table("USER", "GROUPS", rows) or "It has no users. To add one: orchestrate user add NAME"
    listed = [{"name": name, "uid": one.number, "gid": one.gid, "groups": groups[name]} for name, one in users]
    document = {"server": config.server_name, "sid": seen.sid, "users": listed}
    return _report(f"The server {config.server_name} has the SID {seen.sid}.\n{table}", document, warnings, as_json)


@user.command("import")
@click.argument("names", metavar="[NAME]...", nargs=-1)
@yes_option
@json_option
@click.pass_obj
def import_users(obj: Options, names: tuple[str, ...], yes: bool, as_json: bool) -> int:
    """Take over Samba users that were made by hand on one node, with their numbers, groups and passwords."""
    config = _read_file_server_config(obj)
    found = _run(config, "Looking for users", operations.find_importable_users)
    if unknown := [name for name in names if name not in found]:
        raise ConfigError(f"{', '.join(unknown)} cannot be imported. These users can: {', '.join(found) or 'none'}")
    chosen = {name: found[name] for name in names or found}
    if not chosen:
        return _report("Nothing to do: the pair has the Samba users of both nodes.", {"imported": []}, [], as_json)
    described = ", ".join(f"{name} from {one.node}" for name, one in chosen.items())
    if not yes:
        confirm_or_abort(f"Import {described}?")
    stored = _run(config, "Importing", lambda nodes: operations.import_users(nodes, chosen))
    return _report(f"Imported {described}.", {"imported": list(chosen)}, list(_warnings(stored)), as_json)


@click.group(cls=SuggestingGroup)
def group() -> None:
    """Add, list and remove groups of users. A share names a group as "@GROUP"."""


@group.command("add")
@click.argument("name", metavar="GROUP")
@click.argument("users", metavar="[USER]...", nargs=-1)
@click.option("--gid", type=NUMBER, metavar="NUMBER", help="The group's number, if files or NFS clients have one.")
@json_option
@click.pass_obj
def add_group(obj: Options, name: str, users: tuple[str, ...], gid: int | None, as_json: bool) -> int:
    """Make GROUP if it is missing, and put users into it. They have its rights from their next login on."""
    config = _read_file_server_config(obj)
    _require_plain_names(name)
    stored = _run(config, f"Changing {name}", lambda nodes: operations.add_to_group(nodes, name, users, gid))
    return _report_group(stored, name, as_json)


@group.command("remove")
@click.argument("name", metavar="GROUP")
@click.argument("users", metavar="[USER]...", nargs=-1)
@yes_option
@json_option
@click.pass_obj
def remove_group(obj: Options, name: str, users: tuple[str, ...], yes: bool, as_json: bool) -> int:
    """Take users out of GROUP, or remove the group if you name none.

    The sessions of these users are ended, because a session keeps the rights that it had at its login."""
    config = _read_file_server_config(obj)
    if not yes:
        what = f"Take {', '.join(users)} out of {name}" if users else f"Remove the group {name} from all its users"
        confirm_or_abort(f"{what}, and end their sessions?")
    stored = _run(config, f"Changing {name}", lambda nodes: operations.remove_from_group(nodes, name, users))
    return _report_group(stored, name, as_json)


@group.command("list")
@json_option
@click.pass_obj
def list_groups(obj: Options, as_json: bool) -> int:
    """List the groups, with their numbers and members. Changes nothing."""
    pair = _run(_read_file_server_config(obj), "Reading the groups", read_directory).pair
    rows = [(name, pair.groups[name].number, members) for name, members in pair.shared_groups.items()]
    table = _table("GROUP", "MEMBERS", rows) or "The pair has no groups. To add one: orchestrate group add GROUP"
    listed = [{"name": name, "gid": gid, "members": members} for name, gid, members in rows]
    return _report(table, {"groups": listed}, [], as_json)


def _read_file_server_config(obj: Options) -> Config:
    config = read_config(obj)
    if not config.server_name:
        lacking = "no `name` in [samba]" if config.share else "no [share.NAME]"
        raise ConfigError(
            f"{config.path} has {lacking}, so each node has its own users\n"
            "  To read how they become the pair's: orchestrate explain users"
        )
    return config


def _require_plain_names(*names: str) -> None:
    for name in names:
        if wrong := re.search(r"^[^A-Za-z_]|[^A-Za-z0-9._-]", name):
            raise ConfigError(
                f"the name {name!r} cannot {'have' if wrong.start() else 'begin with'} the character {wrong[0]!r}\n"
                "  Begin with a letter from a to z, and go on with such letters, digits, '.', '-' and '_'"
            )
        if not 0 < len(name) <= LONGEST_NAME:
            raise ConfigError(f"the name {name!r} has {len(name)} characters, and Unix takes 1 to {LONGEST_NAME}")


def _run(config: Config, what: str, work: Callable[[AccountNodes], Awaitable[Result]]) -> Result:
    async def connect_and_work() -> Result:
        async with connect_to_nodes(config, compare=False) as remote:
            return await run_with_busy_notice(what, lambda: work(AccountNodes(config, remote.transport)))

    return anyio.run(connect_and_work)


def _warnings(stored: StoredChange) -> Iterator[str]:
    for node, why in stored.before.missed.items():
        yield f"{node} was not told ({why}). It gets the change when it next starts to serve, or by: orchestrate up"
    for left in stored.left:
        yield from (f"{one.what}: {one.evidence}; {one.remedy}" for one in account_problems(left))


def _report_group(stored: StoredChange, name: str, as_json: bool) -> int:
    found = stored.after.groups.get(name)
    members = stored.after.members_of(name) if found else []
    text = f"Members of {name}: {', '.join(members) or 'none'}" if found else f"Removed the group {name}."
    document = {"group": name, "gid": found.number if found else None, "members": members}
    return _report(text, document, list(_warnings(stored)), as_json)


def _report(text: str, document: Mapping[str, object], warnings: list[str], as_json: bool) -> int:
    click.echo(json.dumps({**document, "warnings": warnings}) if as_json else add_current_config_flag(text))
    for warning in () if as_json else warnings:
        click.echo(add_current_config_flag(f"warning: {warning}"), err=True)
    return 0


def _table(first: str, last: str, rows: Sequence[tuple[str, int, list[str]]]) -> str:
    """Empty without rows."""
    lines = [(first, "NUMBER", last), *((name, str(number), ", ".join(names)) for name, number, names in rows)]
    width = max(len(line[0]) for line in lines)
    return "\n".join(f"{name:{width}}  {number:>6}  {rest}".rstrip() for name, number, rest in lines if rows)
