"""Brings the pair's accounts to every node ahead of time, so that a take-over has none to make and meets no conflict."""

from __future__ import annotations

import re
import stat
from collections.abc import Collection, Iterable, Mapping

from attrs import evolve

from orchestrator.errors import StepFailedError
from orchestrator.node_call import output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from orchestrator.subjects.users.node_calls import MANY_ACCOUNTS_SECONDS, AccountCall, AccountNodes, as_whole_file
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Outcome
from states.machines.kept_part import Difference, PartState
from states.model.facts import ClusterFacts
from states.model.state_enums import Layer
from states.subjects.users.problems import AccountDifferences, Conflict, account_problems


async def _look(question: Question) -> Answer:
    nodes, facts = AccountNodes(question.config, question.remote.transport), question.facts
    names = reachable_storage_nodes(nodes, facts)
    found = await compare_accounts(nodes, names, reads_mount=can_read_mounts(facts), reads_restrictions=True)
    words = "{} gets the pair's users and groups.".format
    return Answer(
        (problem for one in found for problem in account_problems(one)),
        differences=(Difference.of(one.node, PartState.DIFFERENT, words(one.node)) for one in found if one.is_behind),
    )


async def _apply(work: PartWork) -> None:
    nodes = AccountNodes(work.config, work.site.remote.transport)
    names, reads_mount = reachable_storage_nodes(nodes, work.facts), can_read_mounts(work.facts)
    for one in await compare_accounts(nodes, names, (work.node,), reads_mount=reads_mount):
        if one.node == work.node and one.error:
            raise StepFailedError(one.error)


ACCOUNTS = KeptPart("accounts", _look, _apply)


def can_read_mounts(facts: ClusterFacts) -> bool:
    """False if a process that touches a replicated file system may hang."""
    return not any(
        any(side.suspended for _, side in node.sides) or any(one.state is Layer.HUNG for one in node.layers)
        for node in facts.nodes
    )


def reachable_storage_nodes(nodes: AccountNodes, facts: ClusterFacts) -> list[str]:
    """None if the pair has no identity of its own."""
    storage = nodes.config.storage_nodes if nodes.config.server_name else ()
    return [node.name for node in facts.nodes if node.reachable and node.name in storage]


async def compare_accounts(
    nodes: AccountNodes,
    names: Iterable[str],
    repair: Collection[str] = (),
    *,
    reads_mount: bool = False,
    reads_restrictions: bool = False,
) -> list[AccountDifferences]:
    """Compare these nodes with the list of a node that serves; empty if none does. `repair`: nodes that may be changed.
    `reads_mount`: also find out who could change the list on the replicated disk. `reads_restrictions`: also ask
    whether Samba keeps the right users out, as a repair does."""
    show = (
        "show_copy_of_list",
        *["and-restrictions"] * bool(repair or reads_restrictions),
        *["and-folder"] * reads_mount,
    )
    outcomes = await nodes.run_on_each(names, AccountCall(show, effect=CommandEffect.READ))
    copies = {
        node: OutputSections.parse(text) for node, one in outcomes.items() if (text := output_of(one)) is not None
    }
    served = [text for copy in copies.values() if "mounted" in copy.found and (text := copy.get("list"))]
    if not served:
        return []
    call = AccountCall(("compare_with_list",), as_whole_file(served[0]), CommandEffect.READ)
    found = {node: parse_differences(node, one) for node, one in (await nodes.run_on_each(copies, call)).items()}

    ahead = _nodes_ahead_of_disk(copies)

    def is_behind(node: str) -> bool:
        same_list = {copies[node].get("list")} == set(served)
        differs = bool(found[node].conflicts or found[node].pending)
        return differs or not same_list or node in ahead or "restrictions-may-change" in copies[node].found

    behind = [node for node in repair if node in copies and is_behind(node)]
    found |= {one.node: one for one in await send_list(nodes, behind, served[0])}
    return [
        evolve(
            one,
            untrusted=copies[node].get("untrusted") or "",
            open_top=_open_top(nodes, copies[node]),
            went_back=node in ahead,
            is_behind=node not in behind and is_behind(node),
        )
        for node, one in found.items()
    ]


def _nodes_ahead_of_disk(copies: Mapping[str, OutputSections]) -> set[str]:
    """Those whose copy is newer than the list on the replicated disk."""
    stored = [int(text) for copy in copies.values() if (text := copy.get("changed") or "").isdecimal()]
    dated = {node: re.search(r"^changed:(\d+)$", copy.get("list") or "", re.MULTILINE) for node, copy in copies.items()}
    return {node for node, found in dated.items() if found and stored and int(found[1]) > max(stored)}


def _open_top(nodes: AccountNodes, said: OutputSections) -> str:
    """No login has the group of the shares, and Samba hides the folder from its clients."""
    found = re.fullmatch(r"(\d+) (\d+) ([0-7]+)", said.get("top") or "")
    if found is None:
        return ""
    owner, group, mode = int(found[1]), int(found[2]), int(found[3], 8)
    others_write = mode & stat.S_IWOTH or (mode & stat.S_IWGRP and group not in (0, SHARES_GID))
    return nodes.config.samba_mount if owner or (others_write and not mode & stat.S_ISVTX) else ""


async def send_list(nodes: AccountNodes, names: Iterable[str], text: str) -> list[AccountDifferences]:
    """Have these nodes make their accounts from the list, and return what is left."""
    call = AccountCall(("receive_list",), as_whole_file(text), limit=MANY_ACCOUNTS_SECONDS)
    return [parse_differences(node, one) for node, one in (await nodes.run_on_each(names, call)).items()]


def parse_differences(node: str, outcome: Outcome) -> AccountDifferences:
    """Read the lines of `account_differences`."""
    if not isinstance(outcome, CommandExited) or outcome.code:
        return AccountDifferences(node, error=str(outcome))
    conflicts, pending, exported = [], set(), ""
    for line in sorted(decode_and_sanitize(outcome.stdout).splitlines()):
        match line.split(":"):
            case ["other-number", kind, name, number, other] if number.isdecimal() and other.isdecimal():
                conflicts.append(Conflict(kind, name, int(number), other_number=int(other)))
            case ["number-taken", kind, name, number, holder] if number.isdecimal():
                conflicts.append(Conflict(kind, name, int(number), holder=holder))
            case ["exported", *path]:
                exported = ":".join(path)
            case [change, name, *_] if change != "bar":
                pending.add(name)
    error = decode_and_sanitize(outcome.stderr).partition("\n")[0] if pending else ""
    return AccountDifferences(node, tuple(conflicts), tuple(sorted(pending)), error, exported)
