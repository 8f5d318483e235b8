"""What keeps a node from having the pair's users and groups."""

from __future__ import annotations

from attrs import frozen

from states.model.goal import Refused
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_decision, advise_repair, orchestrate_command
from states.subjects.users.accounts import Accounts, RemovedAccount

ACCOUNT_CONFLICT = ProblemKind("account-conflict", Severity.WARNING, is_private=True)
ACCOUNTS_BEHIND = ProblemKind("accounts-behind", Severity.WARNING, is_private=True)
ACCOUNTS_EXPORTED = ProblemKind("accounts-exported", Severity.WARNING)
ACCOUNTS_UNTRUSTED = ProblemKind("accounts-untrusted", Severity.WARNING)
ACCOUNTS_WENT_BACK = ProblemKind("accounts-went-back", Severity.WARNING)
MOUNT_TOP_OPEN = ProblemKind("mount-top-open", Severity.NOTICE)
SHOWN = 4
REPAIR_LIST = Advice("to see the difference, and bring the newer list back", orchestrate_command("user", "repair"))


@frozen
class Conflict:
    """An account of the pair that a node cannot have. There, its name has `other_number`, or `holder` has its number."""

    kind: str
    name: str
    number: int
    other_number: int | None = None
    holder: str = ""

    def __str__(self) -> str:
        if self.holder:
            return f"the {self.kind} {self.holder} has {self.number}, which is the number of {self.name}"
        return f"the {self.kind} {self.name} has {self.other_number} instead of {self.number}"


@frozen
class AccountDifferences:
    """The differences between one node's accounts and the pair's list. `pending`: accounts that only have to be made,
    changed or deleted there. `error`: what the node's tools said when they tried. `exported`: an NFS export through
    which clients reach the list. `untrusted`: a path of the server's own that others than root can change. `open_top`:
    a mount in whose top others than root can rename the server's folder. `went_back`: the list on the replicated disk
    is older than the node's copy. `is_behind`: the node should get the list again."""

    node: str
    conflicts: tuple[Conflict, ...] = ()
    pending: tuple[str, ...] = ()
    error: str = ""
    exported: str = ""
    untrusted: str = ""
    open_top: str = ""
    went_back: bool = False
    is_behind: bool = False


def account_problems(found: AccountDifferences) -> list[Problem]:
    """Return the problems for a node's differences, at most one of each kind."""
    problems = []
    if found.conflicts:
        what = f"{found.node} has accounts with wrong numbers, so some users are kept out while it serves"
        seen = _shorten([str(one) for one in found.conflicts])
        problems.append(Problem(ACCOUNT_CONFLICT, found.node, what, seen, _advise_renumbering(found)))
    if found.went_back:
        what = f"the pair's users and passwords went back in time, so {found.node} keeps its newer list of users"
        seen = "the list on the replicated disk is older, as after the restore of a backup, or a split brain"
        problems.append(Problem(ACCOUNTS_WENT_BACK, found.node, what, seen, REPAIR_LIST))
    elif found.pending or found.error:
        what = f"the accounts of {found.node} differ from the pair's users and groups"
        seen = ": ".join(filter(None, (_shorten(list(found.pending)), found.error)))
        problems.append(Problem(ACCOUNTS_BEHIND, found.node, what, seen, Advice("to make them equal", UP)))
    if found.exported:
        what = f"root on an NFS client of {found.node} can read and change the pair's own data, such as its users"
        advice = advise_decision("on both nodes, give that export root_squash, or export a folder below the mount")
        problems.append(Problem(ACCOUNTS_EXPORTED, found.node, what, f"{found.exported} lets root in", advice))
    if found.untrusted:
        problems.append(untrusted_folder_problem(found.node, found.untrusted))
    if found.open_top:
        what = "a login on the node could replace the folder that has the pair's users and passwords"
        advice = advise_repair(
            found.node, f"give {found.open_top} to root, and let only root write there, or `chmod +t` it"
        )
        problems.append(Problem(MOUNT_TOP_OPEN, found.node, what, f"others may write to {found.open_top}", advice))
    return problems


def describe_changes(older: Accounts, newer: Accounts) -> list[str]:
    """What has happened between two lists, a sentence for each account."""
    lines = [f"{name} was removed" for name in older.users if name not in newer.users]
    for name, user in newer.users.items():
        if older.users.get(name) != user:
            lines.append(f"{name} was added")
            continue
        if older.groups_of(name) != newer.groups_of(name):
            lines.append(f"the groups of {name} became {', '.join(newer.groups_of(name))}")
        if older.withdrawn.get(name.lower()) != newer.withdrawn.get(name.lower()):
            lines.append(f"{name} got a new password")
    return sorted(lines)


def refuse_parted_lists(older: Accounts, newer: Accounts) -> Refused | None:
    """Return a refusal if the newer list lacks accounts or removals of the older one. A list never forgets either. So
    each list was changed on its own then, and both may have given away the same numbers."""
    lacking = {f"the removal of {one.name}" for one in older.removed if one not in newer.removed}
    for kind in ("user", "group"):
        known = newer.numbers(kind)
        lacking.update(
            name
            for name, number in older.numbers(kind).items()
            if known.get(name) != number and RemovedAccount(kind, name, number) not in newer.removed
        )
    if not lacking:
        return None
    seen = f"both lists were changed, as in a split brain. The newer one lacks: {_shorten(sorted(lacking))}"
    advice = Advice(
        "to keep the list on the replicated disk, and see which changes you have to repeat",
        orchestrate_command("user", "repair", "--keep-older"),
    )
    return Refused("one-number-one-account", "bring the newer list of users back", seen, advice)


def untrusted_folder_problem(node: str, path: str) -> Problem:
    """Return the problem that others than root can change the folder with the pair's users. The nodes go on with their
    own copies of the list."""
    what = "the pair's users and passwords may have been changed by somebody else"
    advice = advise_decision("check that folder, and give it back to root", "security")
    return Problem(ACCOUNTS_UNTRUSTED, node, what, f"other users than root can change {path} on {node}", advice)


def _advise_renumbering(found: AccountDifferences) -> Advice:
    first = next((one for one in found.conflicts if not one.holder), None)
    if first is None:
        holder = found.conflicts[0]
        return advise_decision(f"give the {holder.kind} {holder.holder} on {found.node} another number", "users")
    command = (f"{first.kind}mod", "-o", f"-{first.kind[0]}", str(first.number), first.name)
    cost = f"Files of {first.name} on the node's own disks may keep the old number"
    return Advice(f"if it is the same {first.kind}", command, found.node, cost)


def _shorten(items: list[str]) -> str:
    return "; ".join(items[:SHOWN]) + (f"; and {len(items) - SHOWN} more" if len(items) > SHOWN else "")
