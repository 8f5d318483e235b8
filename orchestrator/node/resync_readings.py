"""Measures running resyncs on both of their nodes. The script on the node is `look_resync.sh`."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator

import anyio

from orchestrator.drbd.proc_drbd import lines_of_minor
from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import script_output
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.state_enums import ReplicationState
from states.watch.resync_limit import ResyncEnd, ResyncLimit, ResyncReading, find_resync_limit

SCRIPT = f"{look.SCRIPT}\n{read_scripts('node/look_resync.sh')}"
READINGS, READING_SECONDS = 5, 1.0
"""How many readings one measurement takes, and the time between two."""
SETTING = re.compile(r"^\s*(resync-rate|c-plan-ahead|c-max-rate|c-min-rate)\s+([0-9]{1,12})k?;", re.MULTILINE)


def running_resyncs(facts: ClusterFacts) -> Iterator[tuple[str, int, str, str]]:
    """Resource, volume, source and target; one for each resource."""
    found: dict[str, tuple[str, int, str, str]] = {}
    for target in facts.nodes:
        for source in facts.nodes:
            for name, side in target.sides if source is not target and source.reachable and target.reachable else ():
                sending = source.side(name).towards([target.name]).each
                for volume in side.towards([source.name]).each:
                    states = {one.replication for one in sending if one.volume.number == volume.volume.number}
                    if volume.replication is ReplicationState.SYNC_TARGET and ReplicationState.SYNC_SOURCE in states:
                        found.setdefault(name, (name, volume.volume.number, source.name, target.name))
    return iter(found.values())


async def measure_resync_limits(remote: NodeScriptRunner, facts: ClusterFacts) -> tuple[ResyncLimit, ...]:
    """The limit of each resync that runs. It takes some seconds. One that ends meanwhile is left out."""
    resyncs = tuple(running_resyncs(facts))
    ends: dict[tuple[str, str], ResyncEnd] = {}

    async def measure(resource: str, volume: int, node: str, peer: str) -> None:
        place = remote.config.resource_placement(resource, node)
        device = next((one for one in place.volumes if one.number == volume), place.volumes[0])
        ports = f"sport = :{place.port} or dport = :{remote.config.resource_placement(resource, peer).port}"
        call = shlex.join(("look_resync", resource, str(device.minor), device.disk, ports))
        readings = []
        for number in range(READINGS):
            await anyio.sleep(READING_SECONDS if number else 0)
            text = await script_output(remote.transport, node, f"{SCRIPT}\n{call}")
            if (reading := parse_resync_reading(text, resource, device.number, device.minor)) is None:
                return
            readings.append(reading)
        ends[resource, node] = ResyncEnd(node, device.disk, tuple(readings))

    async with anyio.create_task_group() as group:
        for name, volume, source, target in resyncs:
            group.start_soon(measure, name, volume, source, target)
            group.start_soon(measure, name, volume, target, source)
    return tuple(
        find_resync_limit(
            name, ends[name, source], ends[name, target], is_drbd_9=facts.node(target).generation is DrbdGeneration.V9
        )
        for name, _, source, target in resyncs
        if (name, source) in ends and (name, target) in ends
    )


def parse_resync_reading(text: str, resource: str, volume: int, minor: int) -> ResyncReading | None:
    """None if the answer is not whole, or the volume is not being copied."""
    sections = OutputSections.parse(text)
    events = (sections.get(f"events {resource}") or "").splitlines()
    ours = [line for line in events if f" volume:{volume} " in line and (" minor:" in line or ":Sync" in line)]
    state = "\n".join(ours) or lines_of_minor(sections.get("proc-drbd") or "", minor) or ""
    left = re.search(r" (?:oos|out-of-sync):([0-9]{1,18})", state)
    waiting = re.search(r" (?:lo|lower-pending):([0-9]{1,18})", state)
    disk, device = (_numbers(sections.get(f"{name}-counters") or "") for name in ("disk", "device"))
    if not sections.whole or ":Sync" not in state or left is None or waiting is None or len(disk) < 10:
        return None
    queues = re.findall(r"^([0-9]{1,18}) +([0-9]{1,18}) ", sections.get("sockets") or "", re.MULTILINE)
    return ResyncReading(
        at=sections.ended,
        left=int(left[1]),
        waiting=int(waiting[1]),
        finished=disk[0] + disk[4],
        busy=disk[9] / 1000,
        client_requests=sum(device[0:5:4]),
        unsent=sum(int(unsent) for _, unsent in queues) // 1024,
        unread=sum(int(unread) for unread, _ in queues) // 1024,
        settings=_settings_of_volume(sections.get("settings") or "", volume),
    )


def _numbers(text: str) -> list[int]:
    return [int(word) for word in re.findall(r"[0-9]{1,19}", text)]


def _settings_of_volume(shown: str, volume: int) -> dict[str, int]:
    """A setting that differs between the connections of DRBD 9 is left out."""
    parts = [part for part in re.split(r"^\s*volume ", shown, flags=re.MULTILINE) if part.startswith(f"{volume} ")]
    found = set(SETTING.findall("\n".join(parts)))
    names = [name for name, _ in found]
    return {name: int(value) for name, value in found if names.count(name) == 1}
