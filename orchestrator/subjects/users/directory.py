"""Reads the pair's users and groups from the node that serves, and stores changes."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from attrs import frozen

from orchestrator.errors import LeaseHeldError, RefusedError, StepFailedError
from orchestrator.node_call import output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.users.node_calls import AccountCall, AccountNodes, as_whole_file, require_success
from orchestrator.subjects.users.spread import send_list
from orchestrator.text.output_sections import OutputSections
from orchestrator.transport import CommandExited
from states.model.goal import RefusalKind, Refused
from states.model.remedy import STATUS, Advice
from states.model.usual_errors import way_on
from states.subjects.users.accounts import NUMBERS, Accounts, RemovedAccount
from states.subjects.users.changes import AccountRefusedError
from states.subjects.users.problems import REPAIR_LIST, AccountDifferences, untrusted_folder_problem

LIST_HAS_CHANGED = 75
WRITE_ATTEMPTS = 10


@frozen
class Directory:
    """What the nodes said at one moment."""

    server: str
    """The node that has the replicated disk."""
    pair: Accounts
    checksum: str
    sid: str
    passwords: Mapping[str, str]
    """By each of Samba's users in small letters: when the password was set, as `Accounts.withdrawn` has it."""
    disabled: frozenset[str]
    """Those of them whom Samba keeps out."""
    local: Mapping[str, Accounts]
    """The Unix accounts of each node that answered."""
    hand_made: Mapping[str, frozenset[str]]
    """The users among them that we did not make, and so never delete."""
    missed: Mapping[str, str]
    """Why each other node gave no answer."""
    now: int
    """Seconds since the epoch, by the server's clock."""
    newer: Accounts | None
    """The newest copy on a node, if the list on the replicated disk is older."""

    def has_password(self, user: str) -> bool:
        """True if Samba knows the user."""
        return user.lower() in self.passwords

    def _is_withdrawn(self, user: str) -> bool:
        return self.passwords[user.lower()] <= self.pair.withdrawn.get(user.lower(), "")

    @property
    def locked_out(self) -> list[str]:
        """The users of the list who need a new password."""
        return [
            name
            for name in sorted(self.pair.users)
            if not self.has_password(name) or (name.lower() in self.disabled and self._is_withdrawn(name))
        ]

    @property
    def switched_off(self) -> list[str]:
        """The users of the list who are disabled, and whose password would still hold."""
        return [
            name
            for name in sorted(self.pair.users)
            if name.lower() in self.disabled - {*map(str.lower, self.locked_out)}
        ]


async def read_directory(nodes: AccountNodes) -> Directory:
    """Raises RefusedError if no node serves, StepFailedError if the list cannot be read."""
    call = AccountCall(("show_accounts",), effect=CommandEffect.READ)
    outcomes = await nodes.run_on_each(nodes.config.storage_nodes, call)
    said = {node: OutputSections.parse(text) for node, one in outcomes.items() if (text := output_of(one)) is not None}
    missed = {node: str(one) for node, one in outcomes.items() if node not in said}
    server = next((node for node, sections in said.items() if "list" in sections.found), None)
    if server is None:
        for node, path in ((node, one.found["untrusted"]) for node, one in said.items() if "untrusted" in one.found):
            found_open = untrusted_folder_problem(node, path)
            raise RefusedError(Refused("only-root-writes", "read the users", found_open.evidence, found_open.advice))
        seen = "; ".join(f"{node}: {missed.get(node, 'the user list is not set up')}" for node in outcomes)
        answered = all(isinstance(one, CommandExited) for one in outcomes.values())
        kind = RefusalKind.RULE if answered else RefusalKind.UNREACHABLE
        advice = Advice("they lie on the replicated disk. To see how to serve it", STATUS)
        raise RefusedError(Refused("layer-needs-lower", "read the users", seen, advice, kind))
    found = said[server].found
    pair = parse_accounts(server, found["list"])
    local = {node: _local_accounts(node, sections, pair) for node, sections in said.items()}
    samba = [line.split(":") for line in found["samba"].splitlines() if line.count(":") == 2]
    copies = (parse_accounts(node, one.found["copy"]) for node, one in said.items() if "copy" in one.found)
    return Directory(
        server,
        pair,
        found["checksum"],
        found["sid"].rpartition(" ")[2],
        {name.lower(): set_at.removeprefix("LCT-") for name, _, set_at in samba},
        frozenset(name.lower() for name, flags, _ in samba if "D" in flags),
        local,
        {node: frozenset(local[node].users).difference(said[node].found["made"].split()) for node in said},
        {node: why if isinstance(outcomes[node], CommandExited) else "no answer" for node, why in missed.items()},
        int(found["now"]),
        max((one for one in copies if one.changed > pair.changed), key=lambda one: one.changed, default=None),
    )


async def require_newest_list(nodes: AccountNodes, seen: Directory) -> Directory:
    """Raises RefusedError if the list went back in time, because a change would make it count as the newest."""
    if seen.newer is not None:  # another command may have changed it between the answers of the two nodes
        seen = await read_directory(nodes)
    if seen.newer is not None:
        evidence = "the list of users on the replicated disk is older than the copy on a node"
        raise RefusedError(Refused("newest-users", "change the users", evidence, REPAIR_LIST))
    return seen


def parse_accounts(node: str, text: str) -> Accounts:
    """Raises StepFailedError."""
    try:
        return Accounts.parse(text)
    except ValueError as error:
        raise StepFailedError(f"the accounts on {node} cannot be read: {error}") from error


def _local_accounts(node: str, sections: OutputSections, pair: Accounts) -> Accounts:
    """Without those that the node deletes as soon as it gets the list."""
    found, made = parse_accounts(node, sections.found["local"]), sections.found["made"].split()
    listed = pair.numbers("user")
    users = {name: one for name, one in found.users.items() if name not in made or listed.get(name) == one.number}
    groups = {
        name: one
        for name, one in found.groups.items()
        if one.number not in NUMBERS or RemovedAccount("group", name, one.number) not in pair.removed
    }
    return Accounts(users, groups)


@frozen
class StoredChange:
    """`left`: what each node that answered still lacks. `without_password`: users whose password Samba has not stored."""

    before: Directory
    after: Accounts
    left: list[AccountDifferences]
    without_password: tuple[str, ...] = ()


def refusing(change: Callable[..., Accounts], *arguments: object) -> Accounts:
    """The changed list. Raises RefusedError if the change is not allowed."""
    try:
        return change(*arguments)
    except AccountRefusedError as error:
        raise RefusedError(error.refused) from error


async def store_change(nodes: AccountNodes, seen: Directory, change: Callable[[Directory], Accounts]) -> StoredChange:
    """Write the changed list, and bring it to the nodes. If another command was quicker, `change` is asked again."""
    for _ in range(WRITE_ATTEMPTS):
        seen = await require_newest_list(nodes, seen)
        if stored := await replace_list(nodes, seen, refusing(change, seen)):
            return stored
        seen = await read_directory(nodes)
    raise LeaseHeldError("other commands keep changing the users\n  When they have ended, type the same again")


async def replace_list(nodes: AccountNodes, seen: Directory, wanted: Accounts) -> StoredChange | None:
    """Make it the newest list, on the replicated disk and on the nodes. None if another command was quicker."""
    after = wanted.dated(seen.now, (seen.newer or seen.pair).changed)
    outcome = await nodes.run(seen.server, AccountCall(("write_list", seen.checksum), as_whole_file(after.render())))
    if isinstance(outcome, CommandExited) and outcome.code == LIST_HAS_CHANGED:
        return None
    require_success(seen.server, "write the list of users", outcome)
    return StoredChange(seen, after, await send_list(nodes, seen.local, after.render()))


def require_on_server(stored: StoredChange, names: Iterable[str]) -> None:
    """Raises StepFailedError unless the node that serves has these accounts as the list says."""
    left = next(one for one in stored.left if one.node == stored.before.server)
    lacking = sorted({*left.pending, *(one.name for one in left.conflicts)}.intersection(names))
    if lacking or (left.error and not left.pending):
        cause = left.error or "; ".join(map(str, left.conflicts))
        raise StepFailedError(
            f"{left.node} could not change its Unix accounts: {cause}\n  "
            f"On {left.node}, {way_on(cause, 'repair what `pwck -r` and `grpck -r` report')}. Then type the same again"
        )
