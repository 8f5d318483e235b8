"""Differences between the users and groups of two nodes.

Packages number their accounts in the order of their installation, so most system accounts differ, and do no harm. An
account counts only if a unit runs as it, Samba knows it, a share names it, or it owns replicated files.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from attrs import evolve

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind, advise_decision
from states.subjects.comparison.facts import Account, Comparison, NodeSetup

ACCOUNT_MISSING = ProblemKind("account-missing", Severity.WARNING)
NUMBER_DIFFERS = ProblemKind("account-number-differs", Severity.WARNING)
GROUPS_DIFFER = ProblemKind("account-groups-differ", Severity.WARNING)
UNIT_USER_DIFFERS = ProblemKind("unit-user-differs", Severity.WARNING)

FIRST_ORDINARY_NUMBER = 1000
LISTS_OF_NAMES = ("valid users", "invalid users", "admin users", "read list", "write list")
OWNS_FILES = "it owns replicated files"
Reasons = dict[str, str]
"""Why each account counts."""


def account_problems(pair: Comparison) -> Iterator[Problem]:
    """Groups come first, because the advice for a user needs them."""
    users, groups = _accounts_that_count(pair)
    for name, why in sorted(groups.items()):
        yield from _compare_account(pair, "group", name, why)
    for name, why in sorted(users.items()):
        yield from _compare_account(pair, "user", name, why)
        if all(name in one.users for one in pair.both):
            yield from _compare_memberships(pair, name, groups)
    for unit, mine in pair.model.units.items():
        if (theirs := pair.other.units.get(unit, mine)) != mine:
            said = (" ".join(f"{key}={value}" for key, value in one.items()) or "root" for one in (mine, theirs))
            advice = Advice(f"to make it as on {pair.model.node}", ("systemctl", "edit", unit), pair.other.node)
            what = f"{unit} would run with other rights there"
            yield Problem(UNIT_USER_DIFFERS, pair.other.node, what, pair.contrast(*said), advice)


def _accounts_that_count(pair: Comparison) -> tuple[Reasons, Reasons]:
    users: Reasons = {}
    groups: Reasons = {}
    for one in () if pair.has_one_identity else pair.both:
        uids, gids = {uid for uid, _ in one.owners}, {gid for _, gid in one.owners}
        users |= {name: OWNS_FILES for name, user in one.users.items() if user.number in uids}
        groups |= {name: OWNS_FILES for name, group in one.groups.items() if group.number in gids}
    for one in pair.both:
        for name, why in (*(() if pair.has_one_identity else _accounts_of_samba(one)), *_accounts_of_units(one)):
            (groups if name.startswith(("@", "+", "&")) else users)[name.lstrip("@+&")] = why
    for one in pair.both:
        for name in (name for name, why in users.items() if why is not OWNS_FILES and name in one.users):
            for group in _groups_of(one, name):
                number = one.groups[group].number
                if number >= FIRST_ORDINARY_NUMBER or number == one.users[name].primary_group:
                    groups[group] = f"{name} belongs to it"
    return users, groups


def _accounts_of_samba(setup: NodeSetup) -> Iterator[tuple[str, str]]:
    """Each name with its reason. That of a group begins with a sign, as in smb.conf."""
    for share, settings in setup.shares().items():
        listed = " ".join(settings.get(key, "") for key in LISTS_OF_NAMES)
        names = [word.replace('"', "") for word in re.findall(r'(?:"[^"]*"|[^\s,"])+', listed)]
        names += [settings.get("force user", ""), f"@{settings.get('force group', '')}"]
        if settings.get("guest ok") == "Yes":
            names.append(settings.get("guest account", "nobody"))
        yield from ((name, f"the share {share} uses it") for name in names)
    yield from ((name, "it has a password in Samba") for name in setup.logins or ())


def _accounts_of_units(setup: NodeSetup) -> Iterator[tuple[str, str]]:
    for unit, settings in setup.units.items():
        for key, value in settings.items():
            yield from ((name if key == "User" else f"@{name}", f"{unit} runs as it") for name in value.split())


def _groups_of(setup: NodeSetup, user: str) -> set[str]:
    primary = setup.users[user].primary_group
    return {name for name, group in setup.groups.items() if user in group.members or group.number == primary}


def _name_of(number: int | None, accounts: Mapping[str, Account]) -> str:
    return next((name for name, account in accounts.items() if account.number == number), "")


def _compare_account(pair: Comparison, kind: str, name: str, why: str) -> Iterator[Problem]:
    """`kind`: "user" or "group"."""
    here, there = (one.users if kind == "user" else one.groups for one in pair.both)
    mine, theirs, node = here.get(name), there.get(name), pair.other.node
    if mine is None:
        if theirs is not None and not pair.model_serves:
            yield from _compare_account(evolve(pair, model=pair.other, other=pair.model), kind, name, why)
        return
    holder = _name_of(mine.number, there)
    if theirs is None and (not mine.is_local or (why is OWNS_FILES and not holder)):
        return
    if theirs is not None and theirs.number == mine.number:
        return
    seen = f"{pair.contrast(mine.number, theirs.number if theirs else 'none')}; {why}"
    harm = f", so {holder} would get its files" if holder else ""
    words = f"give the {kind} {holder} another number on {node}, because it has {mine.number}"
    first = ManualTask(ManualTaskKind.REPAIR_NODE, words, node) if holder else None
    numbered = ("-u" if kind == "user" else "-g", str(mine.number))
    if theirs is None:
        group = _name_of(mine.primary_group, pair.model.groups)
        command = (f"{kind}add", *numbered, *(("-g", group) if group else ()), name)
        advice = Advice("to make it", command, node, first=first)
        yield Problem(ACCOUNT_MISSING, node, f"it lacks the {kind} {name}{harm}", seen, advice)
        return
    cost = f"Files of {name} on the own disks of {node} may need a chown afterwards"
    advice = Advice("to change the number", (f"{kind}mod", *numbered, name), node, cost, first)
    if not pair.model_serves:
        advice = advise_decision(f"see with `ls -ln` which number its files have, and set that one with {kind}mod")
    yield Problem(NUMBER_DIFFERS, node, f"the {kind} {name} has another number there{harm}", seen, advice)


def _compare_memberships(pair: Comparison, user: str, groups: Reasons) -> Iterator[Problem]:
    mine, theirs = (_groups_of(one, user) for one in pair.both)
    primary, other_primary = (_name_of(one.users[user].primary_group, one.groups) for one in pair.both)
    node, reason = pair.other.node, f"to make it as on {pair.model.node}"
    if primary in groups and primary != other_primary:
        seen = pair.contrast(primary, other_primary or pair.other.users[user].primary_group)
        advice = Advice(reason, ("usermod", "-g", primary, user), node)
        yield Problem(GROUPS_DIFFER, node, f"{user} has another primary group there", seen, advice)
    for group in sorted(((mine ^ theirs) & groups.keys()) - {primary, other_primary}):
        seen = pair.contrast(*("a member" if group in one else "no member" for one in (mine, theirs)))
        what = f"{user} would {'lose' if group in mine else 'get'} the rights of the group {group} there"
        advice = Advice(reason, ("gpasswd", "-a" if group in mine else "-d", user, group), node)
        yield Problem(GROUPS_DIFFER, node, what, seen, advice)
