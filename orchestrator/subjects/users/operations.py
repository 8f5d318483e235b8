"""What the commands `user` and `group` do. If one is interrupted, typing it again completes it."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from attrs import evolve, field, frozen

from orchestrator.config import Config
from orchestrator.errors import ConfigError, LeaseHeldError, StepFailedError
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.shares.access import shares_naming
from orchestrator.subjects.shares.section import SHARES_GROUP
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from orchestrator.subjects.users.directory import (
    Directory,
    StoredChange,
    parse_accounts,
    read_directory,
    replace_list,
    require_newest_list,
    require_on_server,
    store_change,
)
from orchestrator.subjects.users.node_calls import (
    MANY_ACCOUNTS_SECONDS,
    AccountCall,
    AccountNodes,
    as_whole_file,
    require_success,
)
from orchestrator.subjects.users.password_hash import nt_hash_of, smbpasswd_line
from orchestrator.subjects.users.user_table import NewUser
from orchestrator.text.did_you_mean import did_you_mean_hint
from states.subjects.users import changes
from states.subjects.users.accounts import NUMBERS, Accounts, Kind, RemovedAccount

UNIX_GROUPS_SID = "S-1-22-2"


class FormerNamesError(ConfigError):
    """New accounts have the names of removed ones, and shares still list these names. `entries`: as in those lists."""

    def __init__(self, entries: Sequence[str]) -> None:
        super().__init__(", ".join(entries))
        self.entries = entries


async def add_user(nodes: AccountNodes, user: NewUser, *, inherits: bool) -> StoredChange:
    """Add a user with its password, and make the groups that are missing. Unless `inherits`, raises FormerNamesError if
    a share still lists a removed account with one of the new names."""
    name = user.name

    def change(seen: Directory) -> Accounts:
        if name in seen.pair.users and seen.has_password(name):
            raise ConfigError(
                f"the user {name} exists already\n  To set its password: orchestrate user password {name}"
            )
        spelt = evolve(user, groups=spell_groups(seen.pair, user.groups))
        return _unless_former_names(nodes, seen, with_users(seen, [spelt]), inherits=inherits)

    stored = await store_change(nodes, await read_directory(nodes), change)
    groups = spell_groups(stored.after, user.groups)
    require_on_server(stored, (name, *groups))
    await _map_groups(nodes, stored, groups)
    await _store_password(nodes, stored.before, name, stored.after.users[name].number, user.password)
    return stored


async def add_users(nodes: AccountNodes, seen: Directory, users: Sequence[NewUser], now: float) -> StoredChange:
    """Add several users with one change of the list. A user who has a password already keeps it. `now`: seconds since
    the epoch."""
    stored = await store_change(nodes, seen, lambda current: with_users(current, users))
    groups = list(dict.fromkeys(group for user in users for group in user.groups))
    require_on_server(stored, (*(user.name for user in users), *groups))
    await _map_groups(nodes, stored, groups)
    hashes = {one.name: nt_hash_of(one.password) if one.password else one.password_hash for one in users}
    new = (name for name, one in hashes.items() if one and not stored.before.has_password(name))
    lines = [smbpasswd_line(name, stored.after.users[name].number, hashes[name], now) for name in new]
    return evolve(stored, without_password=await _import_passwords(nodes, stored.before, lines))


def with_users(seen: Directory, users: Sequence[NewUser]) -> Accounts:
    """The list with these users in their groups. Raises AccountRefusedError."""
    pair = seen.pair
    for user in sorted(users, key=lambda one: one.uid is None):  # a chosen number must not be given away first
        if user.name not in pair.users or user.uid not in (None, pair.users[user.name].number):
            pair = changes.add_user(pair, seen.local, user.name, user.uid)
    for user in users:
        for group in user.groups:
            pair = changes.add_members(changes.add_group(pair, seen.local, group), group, [user.name])
    return pair


def former_names_in_shares(config: Config, before: Accounts, after: Accounts) -> list[str]:
    """The entries of shares that were written for a removed user or group, and would now admit a new one."""
    removed = {(one.kind, one.name.lower()) for one in before.removed}
    kinds: tuple[tuple[Kind, str], ...] = (("user", ""), ("group", "@"))
    return [
        f"{sign}{name}"
        for kind, sign in kinds
        for name in sorted(after.numbers(kind).keys() - before.numbers(kind).keys())
        if (kind, name.lower()) in removed and shares_naming(config, f"{sign}{name}")
    ]


def _unless_former_names(nodes: AccountNodes, seen: Directory, after: Accounts, *, inherits: bool) -> Accounts:
    if not inherits and (entries := former_names_in_shares(nodes.config, seen.pair, after)):
        raise FormerNamesError(entries)
    return after


async def set_password(nodes: AccountNodes, name: str, password: str) -> None:
    """Set a user's password, and end the sessions that were opened with the old one. A disabled user stays disabled."""
    seen = await require_newest_list(nodes, await read_directory(nodes))
    (name,) = listed_names(seen.pair, "user", [name])
    await _store_password(nodes, seen, name, seen.pair.users[name].number, password)
    if name in seen.switched_off:  # Samba enables a user with a new password
        await _call_server(nodes, seen, "disable the user", AccountCall(("set_disabled", name, "[D]")))
    await _end_sessions(nodes, seen, [name])
    try:
        await store_change(nodes, seen, lambda now: _without_password(now.pair, seen, name))
    except StepFailedError as error:
        raise StepFailedError(f"the new password of {name} holds, but the list of users lacks that: {error}") from error


def _without_password(pair: Accounts, before: Directory, name: str) -> Accounts:
    return changes.withdraw_password(pair, name, before.passwords.get(name.lower(), ""))


async def disable_user(nodes: AccountNodes, name: str) -> str:
    """Keep a user out, and end the user's sessions. Returns the name as the list spells it."""
    seen = await read_directory(nodes)
    (name,) = listed_names(seen.pair, "user", [name])
    if seen.has_password(name):
        await _call_server(nodes, seen, "disable the user", AccountCall(("set_disabled", name, "[D]")))
    await _end_sessions(nodes, seen, [name])
    return name


async def enable_user(nodes: AccountNodes, name: str) -> str:
    """Let a user in again with the same password. Returns the name as the list spells it."""
    seen = await require_newest_list(nodes, await read_directory(nodes))
    (name,) = listed_names(seen.pair, "user", [name])
    if name in seen.locked_out:
        raise ConfigError(f"{name} has no password that still holds\n  To set one: orchestrate user password {name}")
    await _call_server(nodes, seen, "enable the user", AccountCall(("set_disabled", name, "[]")))
    return name


async def repair_list(nodes: AccountNodes, seen: Directory, *, keeps_older: bool) -> StoredChange:
    """Repair a list of users that went back in time: bring the newer list back, or keep the older one if `keeps_older`.
    Passwords that were withdrawn meanwhile stay withdrawn with either list."""
    newer = seen.newer or seen.pair
    call = AccountCall(("withdraw_passwords_of_list",), as_whole_file(newer.render()), limit=MANY_ACCOUNTS_SECONDS)
    await _call_server(nodes, seen, "withdraw the old passwords", call)
    withdrawn = dict(sorted([*seen.pair.withdrawn.items(), *newer.withdrawn.items()]))  # the later time holds
    wanted = evolve(seen.pair if keeps_older else newer, withdrawn=withdrawn)
    if (stored := await replace_list(nodes, seen, wanted)) is None:
        raise LeaseHeldError("another command has changed the users meanwhile\n  Type the same again")
    return stored


async def remove_user(nodes: AccountNodes, name: str) -> StoredChange:
    """Remove a user. The password and the sessions go first, because that needs no room on a disk."""
    seen = await read_directory(nodes)
    (name,) = listed_names(seen.pair, "user", [name])
    if seen.has_password(name):
        await _call_server(nodes, seen, "delete the password", AccountCall(("forget_password", name)))
    await _end_sessions(nodes, seen, [name])

    def change(now: Directory) -> Accounts:
        pair = _without_password(now.pair, seen, name)
        return changes.remove_user(pair, name) if name in pair.users else pair

    try:
        return await store_change(nodes, seen, change)
    except StepFailedError as error:
        raise StepFailedError(f"{name} is locked out, but still listed: {error}") from error


async def add_to_group(
    nodes: AccountNodes, group: str, users: Sequence[str], gid: int | None, *, inherits: bool
) -> StoredChange:
    """Add users to a group, and make the group if it is missing. Unless `inherits`, raises FormerNamesError if a share
    still lists a removed group of that name."""

    def change(seen: Directory) -> Accounts:
        members = listed_names(seen.pair, "user", users)
        (spelt,) = spell_groups(seen.pair, [group])
        after = changes.add_members(changes.add_group(seen.pair, seen.local, spelt, gid), spelt, members)
        return _unless_former_names(nodes, seen, after, inherits=inherits)

    stored = await store_change(nodes, await read_directory(nodes), change)
    groups = spell_groups(stored.after, [group])
    require_on_server(stored, groups)
    await _map_groups(nodes, stored, groups)
    return stored


async def remove_from_group(nodes: AccountNodes, group: str, users: Sequence[str]) -> StoredChange:
    """Remove users from a group, and end their sessions. Without `users`, removes the group itself."""

    first = await read_directory(nodes)
    if gone := removed_group(first.pair, group):
        return await _complete_removal(nodes, first, gone, listed_names(first.pair, "user", users))
    (group,), users = listed_names(first.pair, "group", [group]), listed_names(first.pair, "user", users)

    def change(seen: Directory) -> Accounts:
        listed_names(seen.pair, "group", [group])  # another command may have been quicker
        members = listed_names(seen.pair, "user", users)
        return changes.remove_members(seen.pair, group, members) if users else changes.remove_group(seen.pair, group)

    stored = await store_change(nodes, first, change)
    seen = stored.before
    await _end_sessions(nodes, seen, users or seen.pair.members_of(group))
    if not users:
        await _unmap_group(nodes, seen, seen.pair.groups[group].number)
    require_on_server(stored, [group])
    return stored


def removed_group(pair: Accounts, name: str) -> RemovedAccount | None:
    """Return the last removed group of that name; None if there is none, or if the list has such a group now."""
    if name.lower() in map(str.lower, pair.groups):
        return None
    same = [one for one in pair.removed if one.kind == "group" and one.name.lower() == name.lower()]
    return same[-1] if same else None


async def _complete_removal(
    nodes: AccountNodes, seen: Directory, group: RemovedAccount, users: Sequence[str]
) -> StoredChange:
    """Complete an interrupted removal of a group. The list is written first, so the nodes and Samba may still have the
    group. The list no longer has the group's members."""
    stored = await store_change(nodes, seen, lambda now: now.pair)
    await _end_sessions(nodes, seen, users)
    await _unmap_group(nodes, seen, group.number)
    require_on_server(stored, [group.name])
    return stored


async def _unmap_group(nodes: AccountNodes, seen: Directory, gid: int) -> None:
    if gid in NUMBERS:
        await _call_server(nodes, seen, "take the group from Samba", AccountCall(("unmap_group", f"{seen.sid}-{gid}")))


@frozen
class ImportableUser:
    """A Samba user of one node that the pair can import. `accounts`: the accounts of that node. `password_line`: as in
    smbpasswd(5); "" if the pair has the user's password already."""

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
    """Import users of the nodes into the pair's list, with their numbers, groups and passwords."""

    def change(seen: Directory) -> Accounts:
        pair = seen.pair
        for name, one in users.items():
            pair = changes.import_user(pair, seen.local, name, one.accounts)
        return pair

    stored = await store_change(nodes, await read_directory(nodes), change)
    require_on_server(stored, users)
    lines = [one.password_line for one in users.values() if one.password_line]
    return evolve(stored, without_password=await _import_passwords(nodes, stored.before, lines))


async def _import_passwords(nodes: AccountNodes, seen: Directory, lines: Sequence[str]) -> tuple[str, ...]:
    """Store the password hashes of smbpasswd lines in Samba. Returns the users whom Samba has skipped."""
    if not lines:
        return ()
    call = AccountCall(("import_passwords",), as_whole_file("\n".join(lines)), limit=MANY_ACCOUNTS_SECONDS)
    said = require_success(seen.server, "store the passwords", await nodes.run(seen.server, call))
    known = {line.partition(":")[0].lower() for line in said.found["samba"].splitlines()}
    return tuple(name for line in lines if (name := line.partition(":")[0]).lower() not in known)


def spell_groups(pair: Accounts, names: Iterable[str]) -> tuple[str, ...]:
    """Each group once, as the list spells it, because SMB ignores case. A new group keeps its first spelling."""
    spelt = {one.lower(): one for one in pair.groups}
    return tuple(dict.fromkeys(one if one in pair.groups else spelt.setdefault(one.lower(), one) for one in names))


def listed_names(pair: Accounts, kind: Kind, names: Sequence[str]) -> list[str]:
    """These names as the list spells them, because SMB ignores case. Raises ConfigError."""
    listed = pair.numbers(kind)
    spelt = {one.lower(): one for one in listed}
    for name in names:
        if name.lower() not in spelt:
            raise ConfigError(
                f"the pair has no {kind} {name}.{did_you_mean_hint(name, listed)}\n  To see all: orchestrate {kind} list"
            )
    return [name if name in listed else spelt[name.lower()] for name in names]


async def _store_password(nodes: AccountNodes, seen: Directory, name: str, uid: int, password: str) -> None:
    """Set a user's password in Samba. A new user's SID ends with its uid, so that neither is ever given twice."""
    rid = (str(uid),) if uid in NUMBERS and not seen.has_password(name) else ()
    await _call_server(nodes, seen, "set the password", AccountCall(("set_password", name, *rid), f"{password}\n"))


def has_own_sid(pair: Accounts, group: str) -> bool:
    """Whether the group gets a SID of the server. Samba finds such a group in any spelling, and any other group only as
    Unix spells it."""
    return group not in pair.users and pair.groups[group].number in NUMBERS


async def _map_groups(nodes: AccountNodes, stored: StoredChange, groups: Iterable[str]) -> None:
    """Give new groups a SID of the server, so that clients find them by name. Older groups keep the SID that ACLs have.

    The shares' group is mapped to the SID that it has anyway. Samba remembers only the SIDs of mapped groups, and would
    search for this one five times at each new file."""
    numbers = {name: stored.after.groups[name].number for name in groups if has_own_sid(stored.after, name)}
    words = [word for name, gid in numbers.items() for word in (f"{stored.before.sid}-{gid}", str(gid), name)]
    if any(share.is_managed for share in nodes.config.share.values()):
        words += f"{UNIX_GROUPS_SID}-{SHARES_GID}", str(SHARES_GID), SHARES_GROUP
    if words:
        call = AccountCall(("map_groups", *words), limit=MANY_ACCOUNTS_SECONDS)
        await _call_server(nodes, stored.before, "tell Samba of the group", call)


async def _end_sessions(nodes: AccountNodes, seen: Directory, users: Collection[str]) -> None:
    if users:
        call = AccountCall(("end_sessions", *(str(seen.pair.users[name].number) for name in users)))
        await _call_server(nodes, seen, "end the sessions", call)


async def _call_server(nodes: AccountNodes, seen: Directory, what: str, call: AccountCall) -> None:
    require_success(seen.server, what, await nodes.run(seen.server, call))
