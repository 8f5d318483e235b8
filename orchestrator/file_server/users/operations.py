"""What the commands `user` and `group` do. If one is interrupted, typing it again completes it."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from attrs import field, frozen

from orchestrator.errors import ConfigError
from orchestrator.file_server.users.directory import (
    Directory,
    StoredChange,
    parse_accounts,
    read_directory,
    require_on_server,
    store_change,
)
from orchestrator.file_server.users.node_calls import (
    MANY_ACCOUNTS_SECONDS,
    AccountCall,
    AccountNodes,
    as_whole_file,
    require_success,
)
from orchestrator.remote_command import CommandEffect
from orchestrator.text.did_you_mean import did_you_mean_hint
from states.file_server.users import changes
from states.file_server.users.accounts import NUMBERS, Accounts, Kind


async def add_user(
    nodes: AccountNodes, name: str, password: str, groups: Sequence[str], uid: int | None
) -> StoredChange:
    """Also makes the groups that are missing."""

    def change(seen: Directory) -> Accounts:
        if name in seen.pair.users and seen.has_password(name):
            raise ConfigError(
                f"the user {name} exists already\n  To set its password: orchestrate user password {name}"
            )
        is_listed = name in seen.pair.users and uid is None
        pair = seen.pair if is_listed else changes.add_user(seen.pair, seen.local, name, uid)
        for group in groups:
            pair = changes.add_members(changes.add_group(pair, seen.local, group), group, [name])
        return pair

    stored = await store_change(nodes, await read_directory(nodes), change)
    require_on_server(stored, (name, *groups))
    await _map_groups(nodes, stored, groups)
    await _store_password(nodes, stored.before, name, stored.after.users[name].number, password)
    return stored


async def set_password(nodes: AccountNodes, name: str, password: str) -> None:
    """Sessions that are open stay open."""
    seen = await read_directory(nodes)
    _require_listed(seen.pair, "user", [name])
    await _store_password(nodes, seen, name, seen.pair.users[name].number, password)


async def remove_user(nodes: AccountNodes, name: str) -> StoredChange:
    """The password and the sessions go first, because that needs no room on a disk."""
    seen = await read_directory(nodes)
    _require_listed(seen.pair, "user", [name])
    if seen.has_password(name):
        await _call_server(nodes, seen, "delete the password", AccountCall(("forget_password", name)))
    await _end_sessions(nodes, seen, [name])
    return await store_change(
        nodes, seen, lambda now: changes.remove_user(now.pair, name) if name in now.pair.users else now.pair
    )


async def add_to_group(nodes: AccountNodes, group: str, users: Sequence[str], gid: int | None) -> StoredChange:
    """Makes the group if it is missing."""

    def change(seen: Directory) -> Accounts:
        _require_listed(seen.pair, "user", users)
        return changes.add_members(changes.add_group(seen.pair, seen.local, group, gid), group, users)

    stored = await store_change(nodes, await read_directory(nodes), change)
    require_on_server(stored, [group])
    await _map_groups(nodes, stored, [group])
    return stored


async def remove_from_group(nodes: AccountNodes, group: str, users: Sequence[str]) -> StoredChange:
    """Without `users`, removes the group itself."""

    def change(seen: Directory) -> Accounts:
        _require_listed(seen.pair, "group", [group])
        _require_listed(seen.pair, "user", users)
        return changes.remove_members(seen.pair, group, users) if users else changes.remove_group(seen.pair, group)

    stored = await store_change(nodes, await read_directory(nodes), change)
    seen = stored.before
    await _end_sessions(nodes, seen, users or seen.pair.members_of(group))
    if not users and (number := seen.pair.groups[group].number) in NUMBERS:
        await _call_server(
            nodes, seen, "take the group from Samba", AccountCall(("unmap_group", f"{seen.sid}-{number}"))
        )
    require_on_server(stored, [group])
    return stored


@frozen
class ImportableUser:
    """`accounts`: those of its node. `password_line`: as in smbpasswd(5); "" if the pair has its password already."""

    node: str
    accounts: Accounts
    password_line: str = field(repr=False)


async def find_importable_users(nodes: AccountNodes) -> dict[str, ImportableUser]:
    """The Samba users of each node that the pair lacks. If both have one, the node that serves counts."""
    seen, found = await read_directory(nodes), dict[str, ImportableUser]()
    order = sorted(nodes.config.storage_nodes, key=lambda node: node != seen.server)
    call = AccountCall(("show_importable",), effect=CommandEffect.READ)
    for node, outcome in (await nodes.run_on_each(order, call)).items():
        said = require_success(node, "list its Samba users", outcome).found
        accounts = parse_accounts(node, said["list"])
        lines = {line.partition(":")[0].lower(): line for line in said["hashes"].splitlines()}
        for name in changes.importable_users(seen.pair, accounts):
            if name not in seen.pair.users or not seen.has_password(name):
                line = "" if seen.has_password(name) else lines.get(name.lower(), "")
                found.setdefault(name, ImportableUser(node, accounts, line))
    return found


async def import_users(nodes: AccountNodes, users: dict[str, ImportableUser]) -> StoredChange:
    """With their numbers, groups and passwords."""

    def change(seen: Directory) -> Accounts:
        pair = seen.pair
        for name, one in users.items():
            pair = changes.import_user(pair, seen.local, name, one.accounts)
        return pair

    stored = await store_change(nodes, await read_directory(nodes), change)
    require_on_server(stored, users)
    if lines := [one.password_line for one in users.values() if one.password_line]:
        call = AccountCall(("import_passwords",), as_whole_file("\n".join(lines)), limit=MANY_ACCOUNTS_SECONDS)
        await _call_server(nodes, stored.before, "store the passwords", call)
    return stored


def _require_listed(pair: Accounts, kind: Kind, names: Iterable[str]) -> None:
    listed = pair.numbers(kind)
    for name in names:
        if name not in listed:
            raise ConfigError(
                f"the pair has no {kind} {name}.{did_you_mean_hint(name, listed)}\n  To see all: orchestrate {kind} list"
            )


async def _store_password(nodes: AccountNodes, seen: Directory, name: str, uid: int, password: str) -> None:
    """A new user's SID ends with its number, so that neither is ever given twice."""
    rid = (str(uid),) if uid in NUMBERS and not seen.has_password(name) else ()
    await _call_server(nodes, seen, "set the password", AccountCall(("set_password", name, *rid), f"{password}\n"))


async def _map_groups(nodes: AccountNodes, stored: StoredChange, groups: Iterable[str]) -> None:
    """Give new groups a SID of the server, so that clients find them by name. Older groups keep the SID that ACLs have."""
    for name in groups:
        number = stored.after.groups[name].number
        if number in NUMBERS and name not in stored.after.users:
            call = AccountCall(("map_group", f"{stored.before.sid}-{number}", name))
            await _call_server(nodes, stored.before, "tell Samba of the group", call)


async def _end_sessions(nodes: AccountNodes, seen: Directory, users: Collection[str]) -> None:
    if users:
        call = AccountCall(("end_sessions", *(str(seen.pair.users[name].number) for name in users)))
        await _call_server(nodes, seen, "end the sessions", call)


async def _call_server(nodes: AccountNodes, seen: Directory, what: str, call: AccountCall) -> None:
    require_success(seen.server, what, await nodes.run(seen.server, call))
