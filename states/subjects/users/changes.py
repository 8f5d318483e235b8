"""Changes of the pair's list. Each function returns the new list, or raises AccountRefusedError."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from attrs import evolve

from states.model.goal import Refused
from states.model.remedy import Advice, advise_decision, orchestrate_command
from states.subjects.users.accounts import (
    FIRST_ORDINARY_NUMBER,
    NUMBERS,
    SHARED_SYSTEM_GROUPS,
    Accounts,
    Group,
    Kind,
    RemovedAccount,
    User,
)

NOBODY = 65534

Nodes = Mapping[str, Accounts]
"""The Unix accounts of each node that answers."""


class AccountRefusedError(Exception):
    """The change would give somebody the files or the rights of somebody else."""

    def __init__(self, what: str, evidence: str, advice: Advice) -> None:
        self.refused = Refused("one-number-one-account", what, evidence, advice)
        super().__init__(str(self.refused))


def add_user(pair: Accounts, nodes: Nodes, name: str, uid: int | None = None) -> Accounts:
    """A new user gets a group of the same name. A Unix account that exists keeps its numbers and its groups."""
    number = _choose_number(pair, nodes, "user", name, uid)
    home = next((local for local in nodes.values() if name in local.users), None)
    if home is None:
        if any(name in one.groups for one in (pair, *nodes.values())):
            raise AccountRefusedError(
                f"add the user {name}", "a group has that name", advise_decision("choose another")
            )
        is_free = not _holder(pair, nodes, "group", name, number) and number >= FIRST_ORDINARY_NUMBER
        pair = add_group(pair, nodes, name, number if is_free else None)
        return _with_user(pair, name, User(number, pair.groups[name].number))
    user = home.users[name]
    main = next((group for group, one in home.groups.items() if one.number == user.gid), name)
    pair = _with_user(pair, name, user)
    if pair.numbers("group").get(main) != user.gid:
        pair = _with_group(pair, nodes, main, _require_free(pair, nodes, "group", main, user.gid))
    for group in [group for group, one in home.groups.items() if name in one.members and group in pair.groups]:
        pair = add_members(pair, group, [name])
    return pair


def add_group(pair: Accounts, nodes: Nodes, name: str, gid: int | None = None) -> Accounts:
    """A group that the pair has already stays as it is."""
    if name in pair.groups and gid in (None, pair.groups[name].number):
        return pair
    return _with_group(pair, nodes, name, _choose_number(pair, nodes, "group", name, gid))


def add_members(pair: Accounts, group: str, users: Collection[str]) -> Accounts:
    """The group and the users are in the list."""
    found = pair.groups[group]
    return evolve(pair, groups={**pair.groups, group: evolve(found, members=found.members.union(users))})


def remove_members(pair: Accounts, group: str, users: Collection[str]) -> Accounts:
    """The group and the users are in the list."""
    found = pair.groups[group]
    for name in users:
        if pair.users[name].gid == found.number:
            advice = Advice("to remove the user", orchestrate_command("user", "remove", name))
            raise AccountRefusedError(f"take {name} out of {group}", f"it is the main group of {name}", advice)
    return evolve(pair, groups={**pair.groups, group: evolve(found, members=found.members.difference(users))})


def remove_group(pair: Accounts, name: str) -> Accounts:
    """Refuses the main group of a user."""
    groups = dict(remove_members(pair, name, pair.users).groups)
    gone = RemovedAccount("group", name, groups.pop(name).number)
    return evolve(pair, groups=groups, removed=(*pair.removed, gone))


def remove_user(pair: Accounts, name: str) -> Accounts:
    """Also removes the group of the same name, unless others are in it."""
    users = dict(pair.users)
    gone = RemovedAccount("user", name, users.pop(name).number)
    groups = {group: evolve(one, members=one.members - {name}) for group, one in pair.groups.items()}
    rest = evolve(pair, users=users, groups=groups, removed=(*pair.removed, gone))
    return remove_group(rest, name) if name in groups and not rest.members_of(name) else rest


def withdraw_password(pair: Accounts, name: str, set_at: str) -> Accounts:
    """Note that the password from `set_at` no longer holds, and no earlier one. "": the user had none."""
    return evolve(pair, withdrawn={**pair.withdrawn, name.lower(): set_at}) if set_at else pair


def importable_users(pair: Accounts, found: Accounts) -> list[str]:
    """The users of a node's former Samba that the pair has not removed."""
    return sorted(found.users.keys() - {one.name for one in pair.removed if one.kind == "user"})


def import_user(pair: Accounts, nodes: Nodes, name: str, found: Accounts) -> Accounts:
    """Add a user of a node's former Samba, with the groups that it has there."""
    pair = add_user(pair, nodes, name, found.users[name].number)
    for group, one in found.groups.items():
        if name in one.members and RemovedAccount("group", group, one.number) not in pair.removed:
            pair = add_members(add_group(pair, nodes, group), group, [name])
    return pair


def _with_user(pair: Accounts, name: str, user: User) -> Accounts:
    return evolve(pair, users={**pair.users, name: user})


def _with_group(pair: Accounts, nodes: Nodes, name: str, number: int) -> Accounts:
    members = next((local.groups[name].members for local in nodes.values() if name in local.groups), frozenset())
    return evolve(pair, groups={**pair.groups, name: Group(number, members.intersection(pair.users))})


def _choose_number(pair: Accounts, nodes: Nodes, kind: Kind, name: str, wanted: int | None) -> int:
    what = f"add the {kind} {name}"
    names = (one for accounts in (pair, *nodes.values()) for one in accounts.numbers(kind))
    if twin := next((one for one in names if one != name and one.lower() == name.lower()), ""):
        raise AccountRefusedError(what, f"SMB cannot tell it from {twin}", advise_decision("choose another name"))
    if wanted is not None and (holder := _holder_of_sid(pair, kind, name, wanted)):
        advice = advise_decision(f"choose a free number, such as {_next_number(pair, nodes)}", "users")
        raise AccountRefusedError(what, f"with the number {wanted}, Samba cannot tell it from {holder}", advice)
    if wanted is not None and kind == "user":
        return _require_free(pair, nodes, kind, name, wanted)
    node, number = next(
        ((node, local.numbers(kind)[name]) for node, local in nodes.items() if name in local.numbers(kind)), ("", None)
    )
    if number is None:
        return _next_number(pair, nodes) if wanted is None else _require_free(pair, nodes, kind, name, wanted)
    is_shared = kind == "group" and name in SHARED_SYSTEM_GROUPS
    if (number < FIRST_ORDINARY_NUMBER or number == NOBODY) and not is_shared:
        raise AccountRefusedError(what, f"it is a system {kind} of {node}", advise_decision("choose another name"))
    if wanted is None and RemovedAccount(kind, name, number) in pair.removed and not is_shared:
        seen = f"{node} still has the removed {kind} of that name, whose files the new one would get"
        raise AccountRefusedError(what, seen, Advice("to delete it", (f"{kind}del", name), node))
    return _require_free(pair, nodes, kind, name, number if wanted is None else wanted)


def _holder_of_sid(pair: Accounts, kind: Kind, name: str, number: int) -> str:
    """SIDs end with the pair's own numbers, for users and groups alike. A user's own group has no SID of that form."""
    other: Kind = "group" if kind == "user" else "user"
    holder = next((one for one, taken in pair.numbers(other).items() if taken == number), name)
    group = holder if kind == "user" else name
    return f"the {other} {holder}" if holder != name and number in NUMBERS and group not in pair.users else ""


def _require_free(pair: Accounts, nodes: Nodes, kind: Kind, name: str, number: int) -> int:
    what = f"give the {kind} {name} the number {number}"
    if holder := _holder(pair, nodes, kind, name, number):
        words = f"choose a free number, such as {_next_number(pair, nodes)}, or renumber one of the accounts"
        raise AccountRefusedError(what, f"it is the number of {holder}", advise_decision(words, "users"))
    for place, accounts in (("the pair", pair), *nodes.items()):
        if (other := accounts.numbers(kind).get(name, number)) != number:
            advice = advise_decision(f"choose another name, or give {name} one number everywhere", "users")
            raise AccountRefusedError(what, f"{name} has the number {other} on {place}", advice)
    return number


def _holder(pair: Accounts, nodes: Nodes, kind: Kind, name: str, number: int) -> str:
    """Who else has or had the number, in words; "" if it is free."""
    holders = [
        f"the {kind} {other} on {place}"
        for place, accounts in (("the pair", pair), *nodes.items())
        for other, taken in accounts.numbers(kind).items()
        if taken == number and other != name
    ]
    former = (one for one in pair.removed if (one.kind, one.number) == (kind, number) and one.name != name)
    return next(iter(holders + [f"the removed {kind} {one.name}" for one in former]), "")


def _next_number(pair: Accounts, nodes: Nodes) -> int:
    taken = {one.number for one in pair.removed}
    for accounts in (pair, *nodes.values()):
        taken.update(accounts.numbers("user").values(), accounts.numbers("group").values())
    for number in NUMBERS:
        if number not in taken:
            return number
    seen = f"all from {NUMBERS[0]} to {NUMBERS[-1]} were given"
    raise AccountRefusedError("choose a number", seen, advise_decision("name one with --uid or --gid"))
