"""Asks the nodes for their symptoms."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress

import anyio
from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.shares.trial import try_shares_on_nodes
from orchestrator.subjects.symptoms.addresses import find_taken_addresses
from orchestrator.subjects.symptoms.damage import lines_since_passed_check, parse_recorded_damage, record_damage
from orchestrator.subjects.symptoms.failed_step import parse_recorded_failures
from orchestrator.subjects.symptoms.kernel_lines import (
    Line,
    ask_node,
    find_breaks,
    first_withdrawal,
    last_damage_report,
    parse_kernel_lines,
)
from orchestrator.subjects.symptoms.waiting_writes import find_waiting_writes
from orchestrator.text.output_sections import OutputSections
from states.health.unserved import SHARES_UNTRIED
from states.model.facts import ClusterFacts, NodeFacts
from states.model.problem import Problem, Severity, worst_first
from states.model.state_enums import Direction, Node
from states.model.verify_record import parse_verify_record
from states.subjects.symptoms.facts import BreakCause, FileSystemErrors, NodeSymptoms, ReplicationPath
from states.subjects.symptoms.problems import HOUR_SECONDS, STUCK_RESENDS, symptom_problems

SOCKET = re.compile(r"^\d+ +\d+ +\S+:(\d+) +\[?([^\s\]]+)\]?:(\d+)(?: +timer:\(on,[^,]*,(\d+)\))?", re.MULTILINE)
"""Own port, peer's address, peer's port, resends. A peer that reads nothing has the timer `persist` instead."""
WAITER = re.compile(r"^([0-9]{1,12}) (.+)$", re.MULTILINE)
ROOM = re.compile(r" [1-9][0-9]* +[0-9]+ +([0-9]{1,18}) +[0-9]+% (/.*)$", re.MULTILINE)
LEAST_FREE_KIB = 1024
MOUNTED = re.compile(r"mounted (\S+) ([\w-]+) (.+) ([0-9]{1,18})")


@frozen
class FoundSymptoms:
    """The result of asking the nodes for their symptoms. `problems`: the worst first. `answered`: the nodes that have
    reported their symptoms. `shares_untried`: the nodes on which the trial of the shares has no result."""

    problems: tuple[Problem, ...]
    answered: frozenset[str]
    shares_untried: frozenset[str]


async def find_symptoms(
    remote: NodeScriptRunner, facts: ClusterFacts, now: float, *, notes: bool, spared: Collection[str] = ()
) -> FoundSymptoms:
    """Ask the reachable nodes for their symptoms, and return the problems. `now`: seconds since the epoch. `notes`:
    also find notices, which takes longer. `spared`: nodes whose shares are not tried."""
    names = [name for name in remote.config.storage_nodes if facts.node(name).reachable]
    seen: dict[str, NodeSymptoms] = {}
    trials: dict[str, list[Problem] | None] = {}

    async def read(node: str) -> None:
        peers = [name for name in names if name != node]
        seen[node] = await read_node_symptoms(remote, node, peers, thorough=notes)

    async def try_shares() -> None:
        tried = facts
        for name in spared:
            tried = tried.with_node(NodeFacts(name, Node.UNREACHABLE))
        trials.update(await try_shares_on_nodes(remote.config, remote.transport, tried, thorough=notes))

    async with anyio.create_task_group() as group:
        group.start_soon(try_shares)
        for name in names:
            group.start_soon(read, name)
        taken = await find_taken_addresses(remote, facts)
    await _keep_new_damage(remote, seen.values())
    busy = [(node, *volume) for node in names for volume in seen[node].busy]
    for node, waiting in await find_waiting_writes(remote, facts, busy):
        seen[node] = evolve(seen[node], waiting=(*seen[node].waiting, waiting))
    records = (one for node in facts.nodes if node.records for one in node.records.verifies)
    starts = sorted((parse_verify_record(name, text).last_started, name) for name, text in records)
    goal = remote.config.build_goal(Direction.UP)
    found = symptom_problems(goal, facts, [seen[name] for name in names], {name: now - at for at, name in starts})
    refusing = (one for result in trials.values() for one in result or ())
    return FoundSymptoms(
        worst_first(one for one in (*found, *taken, *refusing) if notes or one.severity is not Severity.NOTICE),
        frozenset(name for name in names if seen[name].has_answered),
        frozenset(
            name for name, got in trials.items() if got is None or any(one.kind is SHARES_UNTRIED for one in got)
        ),
    )


async def read_node_symptoms(
    remote: NodeScriptRunner, node: str, peers: Sequence[str], *, thorough: bool
) -> NodeSymptoms:
    """Read the symptoms of one node. Unless `thorough`, pings are sent only if DRBD has trouble with sending."""
    config = remote.config
    minors = {name: [one.minor for one in config.resource_placement(name, node).volumes] for name in config.resource}
    addresses = {config.resource_placement(name, peer).address for name in config.resource for peer in peers}
    to_peers = " or ".join(f"dst [{one}]" if ":" in one else f"dst {one}" for one in sorted(addresses))
    calls: list[tuple[str, ...]] = [("show_node_symptoms",), ("show_system_room",)]
    calls += [("show_sockets", to_peers)] if peers else []
    calls += [("show_lock_waiters",)] if config.has_gfs2 else []
    calls += [("show_if_virtual",)] if thorough else []
    calls += [("show_file_systems", name, f"drbd{minor}") for name in minors for minor in minors[name]]
    volumes = {
        f"drbd{one.minor}": (name, one.number)
        for name in minors
        for one in config.resource_placement(name, node).volumes
    }
    calls += [("show_if_busy", device) for device in volumes]
    answer = await ask_node(remote.transport, node, calls)
    lines = parse_kernel_lines(answer.get("kernel") or "")
    breaks = tuple(one for name in minors for one in find_breaks(lines, name, minors[name], answer.ended))
    paths = dict(_paths_with_addresses(config, node, peers, answer.get("sockets") or ""))
    timed_out = any(one.cause is BreakCause.SEND_TIMEOUT and one.seconds_ago < HOUR_SECONDS for one in breaks)
    pinged = {address for path, address in paths.items() if thorough or timed_out or path.resent >= STUCK_RESENDS}
    pings = await ask_node(remote.transport, node, [("try_large_packets", one) for one in sorted(pinged)])
    return NodeSymptoms(
        node,
        breaks,
        tuple(_with_lost_pings(path, address, pings) for path, address in paths.items()),
        (*_file_system_errors(answer, lines), *_withdrawals(config, node, lines)),
        tuple(parse_recorded_failures(answer.get("failures") or "")),
        answer.get("virtual") is not None,
        tuple(volume for device, volume in volumes.items() if answer.get(f"busy {device}") is not None),
        has_answered=answer.whole,
        lock_waiters=tuple((int(seconds), name) for seconds, name in WAITER.findall(answer.get("lock-waiters") or "")),
        has_lost_lock_request=answer.get("lost-lock-request") is not None,
        recorded_damage=tuple(parse_recorded_damage(answer.get("damage") or "")),
        full_mounts=find_full_mounts(answer.get("system-room") or ""),
    )


def find_full_mounts(listed: str) -> tuple[str, ...]:
    """Return the mount points without room, from what `df -Pk` has printed."""
    return tuple(dict.fromkeys(mount for free, mount in ROOM.findall(listed) if int(free) < LEAST_FREE_KIB))


def _paths_with_addresses(
    config: Config, node: str, peers: Sequence[str], listed: str
) -> Iterator[tuple[ReplicationPath, str]]:
    sockets = SOCKET.findall(listed)
    for name in config.resource:
        for peer in peers:
            here, there = config.resource_placement(name, node), config.resource_placement(name, peer)
            resends = [
                int(resent or 0)
                for own_port, address, port, resent in sockets
                if address == there.address and (int(own_port) == here.port or int(port) == there.port)
            ]
            if resends:
                yield ReplicationPath(name, peer, max(resends)), there.address


def _with_lost_pings(path: ReplicationPath, address: str, pings: OutputSections) -> ReplicationPath:
    lost = re.search(rf"^lost {re.escape(address)} (\S+) ([0-9]+)$", "\n".join(pings.found), re.MULTILINE)
    return path if lost is None else evolve(path, interface=lost[1], lost_bytes=int(lost[2]))


def _file_system_errors(answer: OutputSections, lines: Sequence[Line]) -> Iterator[FileSystemErrors]:
    for resource, device, path, count in (one.groups() for one in map(MOUNTED.fullmatch, answer.found) if one):
        counted = f"errors since its last check: {count}" if int(count) else ""
        logged = last_damage_report(lines_since_passed_check(lines, resource), device)
        if said := "; ".join(filter(None, (counted, logged))):
            yield FileSystemErrors(resource, path, said, needs_repair=bool(counted))


def _withdrawals(config: Config, node: str, lines: Sequence[Line]) -> Iterator[FileSystemErrors]:
    for name, one in config.filesystem.items():
        if why := first_withdrawal(lines_since_passed_check(lines, one.resource), f"{config.cluster.name}:{name}"):
            yield FileSystemErrors(one.resource, one.mount, f"GFS2 on {node} has withdrawn: {why}")


async def _keep_new_damage(remote: NodeScriptRunner, seen: Collection[NodeSymptoms]) -> None:
    """Record damage on each node, unless the file system itself counts it, or `fsck` could not end that record."""
    config = remote.config
    checkable = {one.resource for one in config.above_drbd.values() if one.mount}
    met = (one for node in seen for one in node.file_systems if one.resource in checkable and not one.needs_repair)
    for found in {one.resource: one for one in met}.values():
        lacking = [one.node for one in seen if found.resource not in {kept.resource for kept in one.recorded_damage}]
        with suppress(StepFailedError):  # the alarm stands all the same, and the next question tries again
            await record_damage(remote.transport, lacking, found)
