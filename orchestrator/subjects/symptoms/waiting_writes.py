"""Measures whether the writes to a resource complete, and for which disk they wait."""

from __future__ import annotations

from collections import Counter

import anyio

from orchestrator.drbd.events2 import parse_events2_line
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.symptoms.kernel_lines import ask_node, lines_of_last, parse_kernel_lines
from states.model.facts import ClusterFacts
from states.subjects.symptoms.facts import STALL_SECONDS, WaitingWrites

QUOTED_SECONDS = 300.0
POLLS = 4 * STALL_SECONDS


async def find_waiting_writes(
    remote: NodeScriptRunner, facts: ClusterFacts, busy: list[tuple[str, str, int]]
) -> list[tuple[str, WaitingWrites]]:
    """Return the waiting writes of the first volume that stands still, each with its node. `busy`: node, resource and
    number of each volume that has had writes under way."""
    found: list[tuple[str, WaitingWrites]] = []

    async def measure(node: str, resource: str, device: str, disk: str) -> None:
        answer = await ask_node(remote.transport, node, [("show_if_writes_wait", str(POLLS), device)])
        if (log := answer.get("waits")) is not None:
            found.append((node, WaitingWrites(resource, disk, _last_lines(log, answer.ended))))

    async def ask_drbd(node: str, resource: str, number: int, disk: str) -> None:
        answer = await ask_node(remote.transport, node, [("show_drbd_requests", str(STALL_SECONDS), resource)])
        if waits_for_own_disk(answer.get("before") or "", answer.get("after") or "", number):
            found.append((node, WaitingWrites(resource, disk, _last_lines(answer.get("kernel") or "", answer.ended))))

    for writer, name, number in busy:
        if any(not one.disk for _, one in found) or facts.node(writer).side(name).suspended:
            continue
        device = f"drbd{remote.config.resource_placement(name, writer).volume_by_number(number).minor}"
        first = await ask_node(remote.transport, writer, [("show_if_writes_wait", "1", device)])
        if first.get("waits") is None:  # asking DRBD always takes STALL_SECONDS, and a plugin has little time
            continue
        async with anyio.create_task_group() as group:
            for node in (one for one in remote.config.storage_nodes if facts.node(one).reachable):
                volume = remote.config.resource_placement(name, node).volume_by_number(number)
                group.start_soon(measure, node, name, volume.disk, volume.disk)
                group.start_soon(ask_drbd, node, name, number, volume.disk)
                if node == writer:
                    group.start_soon(measure, node, name, device, "")
    return found


def _last_lines(log: str, now: float) -> str:
    return "; ".join(lines_of_last(QUOTED_SECONDS, [*parse_kernel_lines(log), (now, "")]))


def waits_for_own_disk(before: str, after: str, volume: int) -> bool:
    """Whether DRBD has requests open at its own disk, and none has ended between two outputs of `drbdsetup events2
    --statistics`.

    A write that waits for room in the activity log counts as open, too, and that room may depend on the peer. So a node
    that waits for its peer, and owes it no answer, is not blamed."""
    first, last = _counters(before, volume), _counters(after, volume)
    stands_still = all(first[name] == last[name] for name in ("read", "written"))
    is_open = bool(first["lower-pending"] and last["lower-pending"])
    return is_open and stands_still and (bool(last["unacked"]) or not last["pending"])


def _counters(text: str, volume: int) -> Counter[str]:
    """Return the counters of the volume's device, and the sums of the counters of its peers."""
    found = Counter[str]()
    for event in filter(None, map(parse_events2_line, text.splitlines())):
        if event.get("volume") == str(volume):
            found.update({name: int(value) for name, value in event.words if value.isdecimal()})
    return found
