"""`orchestrate user` and `orchestrate group`: the accounts of the file server."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import BinaryIO

import click

from orchestrator.cli.common import confirm_or_abort, read_config, wall_clock
from orchestrator.cli.passwords import password_option, read_new_password
from orchestrator.cli.suggesting_group import SuggestingGroup
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.subjects.shares.access import access_of_user, shares_naming
from orchestrator.subjects.users import operations
from orchestrator.subjects.users.account_command import (
    change_warnings,
    exit_code_of,
    inherited_shares,
    open_shares,
    report,
    run_on_accounts,
)
from orchestrator.subjects.users.directory import StoredChange, read_directory
from orchestrator.subjects.users.table_command import add_table
from orchestrator.subjects.users.user_table import MOST_BYTES, NewUser, parse_user_table
from orchestrator.subjects.users.valid_names import HIGHEST_NUMBER, HOW_TO_NAME, why_no_account_name
from orchestrator.text.columns import align_columns
from states.subjects.users.problems import REPAIR_LIST, describe_changes, refuse_parted_lists

Options = dict[str, Path | None]

NUMBER = click.IntRange(1, HIGHEST_NUMBER)

json_option = click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
yes_option = click.option("--yes", is_flag=True, help="Do not ask.")


@click.group(cls=SuggestingGroup)
def user() -> None:
    """Add, list and remove the users of the shares, and set their passwords.

    A change holds on both nodes, also on one that is off now. The pair has to serve."""


@user.command("add")
@click.argument("name", required=False)
@click.option(
    "--group", "groups", metavar="GROUP", multiple=True, help="Put the user into this group. Can be repeated."
)
@click.option("--uid", type=NUMBER, metavar="NUMBER", help="The user's number, if files or NFS clients have one.")
@click.option(
    "--from",
    "table",
    type=click.File("rb"),
    metavar="FILE",
    help="Add the users of a CSV file, all or none. Its columns: user, and if you like password, groups and uid.",
)
@password_option
@yes_option
@json_option
@click.pass_obj
def add_user(
    obj: Options,
    name: str | None,
    groups: tuple[str, ...],
    uid: int | None,
    table: BinaryIO | None,
    password_stdin: bool,
    yes: bool,
    as_json: bool,
) -> int:
    """Add a user who can reach the shares, but cannot log in to a node. Groups that are missing are made.

    It names the shares that the user can open. If a share still lists the name for a removed user, it asks first."""
    if (name is None) == (table is None) or (table is not None and (uid or password_stdin)):
        raise click.UsageError("type either a NAME, or --from FILE without --uid and --password-stdin")
    config = _read_file_server_config(obj)
    _require_plain_names(*([] if name is None else [name]), *groups)
    if table is not None:
        today = datetime.fromtimestamp(wall_clock()).astimezone().date()
        return add_table(config, parse_user_table(table.read(MOST_BYTES + 1), table.name, today), groups, yes, as_json)
    new = NewUser(name or "", read_new_password(name or "", from_stdin=password_stdin), groups, uid)
    stored = _run_with_consent(config, f"Adding {name}", partial(operations.add_user, user=new), yes)
    number, opened = stored.after.users[new.name].number, open_shares(config, stored.after, new.name)
    groups = operations.spell_groups(stored.after, groups)
    made = "".join(f" Made the group {one}." for one in groups if one not in stored.before.pair.groups)
    text = f"Added the user {name} with the number {number}.{made}\n{_describe_shares(new.name, opened)}"
    return report(text, {"user": name, "uid": number, "shares": opened}, list(change_warnings(stored)), as_json)


@user.command("shares")
@click.argument("name")
@json_option
@click.pass_obj
def list_shares(obj: Options, name: str, as_json: bool) -> int:
    """Say which shares of cluster.toml a user can open, and why. Changes nothing.

    The ACL of a file or folder can allow less than its share does."""
    config = _read_file_server_config(obj)
    seen = run_on_accounts(config, "Reading the users", read_directory)
    (name,) = operations.listed_names(seen.pair, "user", [name])
    found = access_of_user(config, name, seen.pair.groups_of(name))
    rows = [(one.share, "?" if one.right is None else str(one.right), one.because) for one in found]
    listed = [
        {"name": one.share, "right": None if one.right is None else str(one.right), "because": one.because}
        for one in found
    ]
    warnings = [f"{name} has no password, and so cannot log in"] * (name in seen.locked_out)
    warnings += [f"{name} is disabled, and so cannot log in"] * (name in seen.switched_off)
    warnings += [
        f'Samba does not find "{entry}", which the share {one.share} lists. Write "@{spelt}" into cluster.toml'
        for one in found
        for entry in one.entries
        for spelt in seen.pair.groups_of(name)
        if entry != f"@{spelt}"
        and entry.lower() == f"@{spelt.lower()}"
        and not operations.has_own_sid(seen.pair, spelt)
    ]
    return report(
        align_columns([("SHARE", "RIGHT", "BECAUSE"), *rows]), {"user": name, "shares": listed}, warnings, as_json
    )


@user.command("password")
@click.argument("name")
@password_option
@json_option
@click.pass_obj
def set_password(obj: Options, name: str, password_stdin: bool, as_json: bool) -> int:
    """Set a user's password, and end the user's sessions."""
    config = _read_file_server_config(obj)
    password = read_new_password(name, from_stdin=password_stdin)
    run_on_accounts(config, "Setting the password", lambda nodes: operations.set_password(nodes, name, password))
    return report(
        f"The new password of {name} holds from now on. Open sessions were ended.", {"user": name}, [], as_json
    )


@user.command("disable")
@click.argument("name")
@json_option
@click.pass_obj
def disable_user(obj: Options, name: str, as_json: bool) -> int:
    """Keep a user out, and end the user's sessions. The password, the groups and the files stay."""
    config = _read_file_server_config(obj)
    name = run_on_accounts(config, f"Disabling {name}", partial(operations.disable_user, name=name))
    return report(
        f"{name} can no longer log in. To undo that: orchestrate user enable {name}", {"user": name}, [], as_json
    )


@user.command("enable")
@click.argument("name")
@json_option
@click.pass_obj
def enable_user(obj: Options, name: str, as_json: bool) -> int:
    """Let a disabled user in again, with the same password."""
    config = _read_file_server_config(obj)
    name = run_on_accounts(config, f"Enabling {name}", partial(operations.enable_user, name=name))
    return report(f"{name} can log in again.", {"user": name}, [], as_json)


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
    stored = run_on_accounts(config, f"Removing {name}", partial(operations.remove_user, name=name))
    (name,) = stored.before.pair.users.keys() - stored.after.users.keys() or {name}
    kept = [
        f"{node} keeps the Unix account {name}, which was made by hand. To delete it, type there: userdel {name}"
        for node, names in stored.before.hand_made.items()
        if name in names
    ]
    warnings = [*change_warnings(stored), *kept, *_still_listed(config, name)]
    return report(f"Removed the user {name}. The files stay.", {"user": name}, warnings, as_json)


@user.command("list")
@json_option
@click.pass_obj
def list_users(obj: Options, as_json: bool) -> int:
    """List the users, with their numbers and groups. Changes nothing."""
    config = _read_file_server_config(obj)
    seen = run_on_accounts(config, "Reading the users", read_directory)
    shared, users = seen.pair.shared_groups, sorted(seen.pair.users.items())
    groups = {name: [group for group, members in shared.items() if name in members] for name, _ in users}
    warnings = [
        f"{name} has no password, and so is locked out. To set one: orchestrate user password {name}"
        for name in seen.locked_out
    ]
    if seen.newer is not None:
        warnings.append(f"this list went back in time, and the nodes use a newer one; {REPAIR_LIST}")
    if unlisted := sorted(seen.passwords.keys() - {name.lower() for name in groups} - {"root", "nobody"}):
        warnings.append(f"Samba also knows {', '.join(unlisted)}. To have them on both nodes: orchestrate user import")
    disabled = seen.switched_off
    rows = [(name + " (disabled)" * (name in disabled), one.number, groups[name]) for name, one in users]
    table = _table("USER", "GROUPS", rows) or "It has no users. To add one: orchestrate user add NAME"
    listed = [{"name": name, "uid": one.number, "gid": one.gid, "groups": groups[name]} for name, one in users]
    document = {"server": config.server_name, "sid": seen.sid, "users": listed, "disabled": disabled}
    return report(f"The server {config.server_name} has the SID {seen.sid}.\n{table}", document, warnings, as_json)


@user.command("import")
@click.argument("names", metavar="[NAME]...", nargs=-1)
@yes_option
@json_option
@click.pass_obj
def import_users(obj: Options, names: tuple[str, ...], yes: bool, as_json: bool) -> int:
    """Take over Samba users that were made by hand on one node, with their numbers, groups and passwords."""
    config = _read_file_server_config(obj)
    found = run_on_accounts(config, "Looking for users", operations.find_importable_users)
    if unknown := [name for name in names if name not in found]:
        raise ConfigError(f"{', '.join(unknown)} cannot be imported. These users can: {', '.join(found) or 'none'}")
    chosen = {name: found[name] for name in names or found}
    if not chosen:
        return report("Nothing to do: the pair has the Samba users of both nodes.", {"imported": []}, [], as_json)
    described = ", ".join(f"{name} from {one.node}" for name, one in chosen.items())
    if not yes:
        confirm_or_abort(f"Import {described}?")
    stored = run_on_accounts(config, "Importing", lambda nodes: operations.import_users(nodes, chosen))
    report(f"Imported {described}.", {"imported": list(chosen)}, list(change_warnings(stored)), as_json)
    return exit_code_of(stored)


@user.command("repair")
@click.option("--keep-older", is_flag=True, help="Keep the older list, and so undo the later changes.")
@yes_option
@json_option
@click.pass_obj
def repair_users(obj: Options, keep_older: bool, yes: bool, as_json: bool) -> int:
    """Bring the newer list of users back, after an old one was restored over it.

    Passwords that were withdrawn meanwhile stay withdrawn. It names the users who need a new one."""
    config = _read_file_server_config(obj)
    seen = run_on_accounts(config, "Reading the users", read_directory)
    if seen.newer is None:
        nothing = "Nothing to do: no node has a newer list of users."
        return report(nothing, {"changes": [], "locked_out": seen.locked_out}, [], as_json)
    if not keep_older and (refused := refuse_parted_lists(seen.pair, seen.newer)):
        raise RefusedError(refused)
    changes = describe_changes(seen.pair, seen.newer)
    click.echo("\n  ".join(("Since the list on the replicated disk:", *(changes or ["no user changed"]))), err=True)
    if not yes:
        confirm_or_abort("Undo these changes?" if keep_older else "Keep these changes?")
    stored = run_on_accounts(config, "Repairing", partial(operations.repair_list, seen=seen, keeps_older=keep_older))
    locked_out = run_on_accounts(config, "Reading the users", read_directory).locked_out
    lines = [f"The {'older' if keep_older else 'newer'} list of users holds."]
    if config.samba_service:
        lines.append("smbd may still have the replaced files open. To restart it: orchestrate restart --rolling")
    lines += [f"{name} needs a new password: orchestrate user password {name}" for name in locked_out]
    document = {"changes": changes, "locked_out": locked_out}
    return report("\n".join(lines), document, list(change_warnings(stored)), as_json)


@click.group(cls=SuggestingGroup)
def group() -> None:
    """Add, list and remove groups of users. A share names a group as "@GROUP"."""


@group.command("add")
@click.argument("name", metavar="GROUP")
@click.argument("users", metavar="[USER]...", nargs=-1)
@click.option("--gid", type=NUMBER, metavar="NUMBER", help="The group's number, if files or NFS clients have one.")
@yes_option
@json_option
@click.pass_obj
def add_group(obj: Options, name: str, users: tuple[str, ...], gid: int | None, yes: bool, as_json: bool) -> int:
    """Make GROUP if it is missing, and put users into it. They have its rights from their next login on."""
    config = _read_file_server_config(obj)
    _require_plain_names(name)
    work = partial(operations.add_to_group, group=name, users=users, gid=gid)
    stored = _run_with_consent(config, f"Changing {name}", work, yes)
    return _report_group(config, stored, operations.spell_groups(stored.after, [name])[0], as_json)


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
    stored = run_on_accounts(config, f"Changing {name}", lambda nodes: operations.remove_from_group(nodes, name, users))
    if gone := operations.removed_group(stored.before.pair, name):
        warning = (
            f"an earlier command has removed {gone.name}. If it was interrupted, members who are still connected keep "
            f"the group's rights. To end their sessions: orchestrate group remove {gone.name} USER..."
        )
        return _report_group(config, stored, gone.name, as_json, [] if users else [warning])
    return _report_group(config, stored, operations.listed_names(stored.before.pair, "group", [name])[0], as_json)


@group.command("list")
@json_option
@click.pass_obj
def list_groups(obj: Options, as_json: bool) -> int:
    """List the groups, with their numbers and members. Changes nothing."""
    pair = run_on_accounts(_read_file_server_config(obj), "Reading the groups", read_directory).pair
    rows = [(name, pair.groups[name].number, members) for name, members in pair.shared_groups.items()]
    table = _table("GROUP", "MEMBERS", rows) or "The pair has no groups. To add one: orchestrate group add GROUP"
    listed = [{"name": name, "gid": gid, "members": members} for name, gid, members in rows]
    return report(table, {"groups": listed}, [], as_json)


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
    for why in filter(None, map(why_no_account_name, names)):
        raise ConfigError(f"{why}\n  {HOW_TO_NAME}")


def _describe_shares(name: str, opened: Mapping[str, str]) -> str:
    if not opened:
        return f"No list of a share admits {name}. To see why: orchestrate user shares {name}"
    parts = (
        f"{words} {', '.join(shares)}"
        for right, words in (("admin", "administer"), ("write", "write to"), ("read", "read"))
        if (shares := [share for share, has in opened.items() if has == right])
    )
    return f"{name} may {' and '.join(parts)}."


def _still_listed(config: Config, entry: str) -> list[str]:
    shares = ", ".join(shares_naming(config, entry))
    return [f"these shares still list {entry}, and would admit a new one of that name: {shares}"] * bool(shares)


def _run_with_consent(
    config: Config, what: str, work: Callable[..., Awaitable[StoredChange]], yes: bool
) -> StoredChange:
    """Run a change of the accounts, and ask first if a new name would inherit the shares of a removed one. `work` takes
    the nodes and `inherits`."""
    try:
        return run_on_accounts(config, what, partial(work, inherits=yes))
    except operations.FormerNamesError as error:
        confirm_or_abort(f"{'. '.join(inherited_shares(config, error.entries))}. Go on?")
        return run_on_accounts(config, what, partial(work, inherits=True))


def _report_group(config: Config, stored: StoredChange, name: str, as_json: bool, more: Sequence[str] = ()) -> int:
    found = stored.after.groups.get(name)
    members = stored.after.members_of(name) if found else []
    text = f"Members of {name}: {', '.join(members) or 'none'}" if found else f"Removed the group {name}."
    document = {"group": name, "gid": found.number if found else None, "members": members}
    if found and (shares := shares_naming(config, f"@{name}")):
        text += f"\nThese shares list the group: {', '.join(shares)}"
    warnings = [*change_warnings(stored), *([] if found else _still_listed(config, f"@{name}")), *more]
    return report(text, document, warnings, as_json)


def _table(first: str, last: str, rows: Sequence[tuple[str, int, list[str]]]) -> str:
    """Format users or groups as a table; "" if there are no rows."""
    lines = [(first, "NUMBER", last), *((name, str(number), ", ".join(names)) for name, number, names in rows)]
    width = max(len(line[0]) for line in lines)
    return "\n".join(f"{name:{width}}  {number:>6}  {rest}".rstrip() for name, number, rest in lines if rows)
