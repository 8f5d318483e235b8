"""Finds Time Machine shares that promise more room than their volume has, for `check`. With a size set, Samba reports
that size to a Mac, and never asks the disk."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.node_call import call_node, output_of
from orchestrator.subjects.shares.section import ShareSection
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_edit
from states.model.size_format import format_size

TIME_MACHINE_TOO_LARGE = ProblemKind("time-machine-too-large", Severity.WARNING)
KIB_IN_UNIT = {"M": 1 << 10, "G": 1 << 20, "T": 1 << 30}
SHOW_ACCOUNTS = 'show_accounts() { [ ! -r "$1" ] || grep -E "^(user|group):" "$1"; }'


async def time_machine_findings(config: Config, transport: Transport, facts: ClusterFacts, node: str) -> list[Problem]:
    """Return a finding for each volume that the Macs can fill. `node`: the node that serves the shares."""
    shares = [one for one in config.share.values() if one.time_machine]
    accounts = ""
    if any(one.private for one in shares):
        outcome = await call_node(transport, node, SHOW_ACCOUNTS, ("show_accounts", RECORD_PATHS["ACCOUNTS_FILE"]))
        accounts = output_of(outcome) or ""
    rooms = {name: facts.node(node).layer(f"mount {name}").room for name in map(_mount_of, shares)}
    return list(oversized_shares(config, accounts, {name: room.size_kib for name, room in rooms.items() if room}))


def oversized_shares(config: Config, accounts: str, volume_kib: dict[str, int]) -> Iterator[Problem]:
    """`accounts`: the pair's list of users and groups. `volume_kib`: by the name of each mount."""
    for mount, size in volume_kib.items():
        shares = {name: one for name, one in config.share.items() if one.time_machine and _mount_of(one) == mount}
        users = {name: count_writers(one, accounts) if one.private else 1 for name, one in shares.items()}
        promised = sum(
            users[name] * int(one.time_machine[:-1]) * KIB_IN_UNIT[one.time_machine[-1]] for name, one in shares.items()
        )
        if promised > size:
            parts = (
                f'time_machine = "{one.time_machine}" in [share.{name}]'
                + f", for {users[name]} users" * (users[name] > 1)
                for name, one in shares.items()
            )
            yield Problem(
                TIME_MACHINE_TOO_LARGE,
                mount,
                f"Macs can fill the file system: they are offered {format_size(promised)}, and it has {format_size(size)}",
                "; ".join(parts),
                advise_edit("lower `time_machine`, or name fewer users in `write`"),
            )


def count_writers(share: ShareSection, accounts: str) -> int:
    """Return how many users may write, and at least 1. A name that the pair's list lacks, as one of a domain, counts as
    one user."""
    rows = [line.lower().split(":") for line in accounts.splitlines() if line.count(":") == 3]
    main_groups = {name: gid for kind, name, _, gid in rows if kind == "user"}
    members = {
        f"@{name}": {*filter(None, listed.split(",")), *(user for user, main in main_groups.items() if main == gid)}
        for kind, name, gid, listed in rows
        if kind == "group"
    }
    members["*"] = set(main_groups)
    names = share.write if share.read or share.write or share.guests else ["*"]
    return max(len({user for name in names for user in members.get(name.lower(), {name.lower()})}), 1)


def _mount_of(share: ShareSection) -> str:
    return share.service or share.filesystem
