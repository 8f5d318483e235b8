"""Asks the nodes for their thin pools, and for the reports of their guards."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable

from attrs import frozen

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.subjects.ransomware.records import STANDING_FILE
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.files import volume_of_disk, volume_of_mapper_name
from orchestrator.subjects.versions.validate import versioned_resource
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Outcome, Transport
from states.subjects.ransomware.incident import MassChange, RansomwareIncident
from states.subjects.versions.problems import CutOffFile, GuardReport, NamedPool
from states.subjects.versions.room import PoolUse, parse_pool_status

SCRIPT = f"report_file={places.REPORT_FILE}\n{read_scripts('subjects/versions/look.sh')}"
POOL_LINE = re.compile(r"^pool (\S+) \d+ (\d+) thin-pool (.*)$", re.MULTILINE)


@frozen
class NodeAnswer:
    """One node's answer about its thin pools. `report`: None if no guard runs. `pools`: those that the guard does not
    look after."""

    report: GuardReport | None
    pools: tuple[NamedPool, ...]


def possibly_thin_disks(config: Config, node: str) -> list[str]:
    """Return the node's backing disks that may be thin volumes, judged by their names."""
    disks = config.backing_disks_on_node(node)
    return [disk for disk in disks if volume_of_disk(disk) or disk.startswith(("/dev/disk/by-id/dm-", "/dev/dm-"))]


async def read_reports(config: Config, transport: Transport, nodes: Iterable[str]) -> dict[str, NodeAnswer]:
    """Ask the storage nodes for their pools and their guards' reports. Nodes that do not answer are left out."""
    resource = versioned_resource(config)

    async def ask(node: str) -> NodeAnswer | None:
        guarded = config.backing_disk_of(resource, node) if resource else ""
        others = [disk for disk in possibly_thin_disks(config, node) if disk != guarded]
        said = output_of(await _call_builtins(transport, node, "show_report")) if guarded and not others else ""
        if said == "":
            said = output_of(await call_node(transport, node, SCRIPT, ("show_pools", guarded, *others)))
        return None if said is None else parse_answer(node, said)

    answers = await ask_each((node for node in nodes if node in config.storage_nodes), ask)
    return {node: answer for node, answer in answers.items() if answer is not None}


async def _call_builtins(transport: Transport, node: str, *call: str) -> Outcome:
    return await transport.run(builtin_command(node, f'{SCRIPT}\n"$@"', call, CommandEffect.READ, 20))


async def read_urgent_reports(transport: Transport, nodes: Iterable[str]) -> dict[str, GuardReport | None]:
    """Return the report of each node that has stopped writes or knows of ransomware, and None for one that has not.
    Nodes that do not tell are left out. It starts no process, so it can be asked often."""
    call = "show_report_if_any", str(places.STOPPED_FILE), str(STANDING_FILE)
    said = await ask_each(nodes, lambda node: _call_builtins(transport, node, *call))
    found: dict[str, GuardReport | None] = {}
    for node, text in ((node, output_of(outcome)) for node, outcome in said.items()):
        if text == "calm\n":
            found[node] = None
        elif text and (answer := parse_answer(node, text)) and answer.report:
            found[node] = answer.report
    return found


async def read_room_readings(transport: Transport, node: str) -> list[list[int]]:
    """Return the rows of READINGS_FILE; none if the node does not answer."""
    said = output_of(await _call_builtins(transport, node, "show_lines", str(places.READINGS_FILE))) or ""
    return [list(map(int, row)) for row in re.findall(r"^(\d+) (\d+) (\d+) (\d+)$", said, re.MULTILINE)]


def parse_answer(node: str, said: str) -> NodeAnswer | None:
    """Parse a node's answer about its pools; None if it cannot be read."""
    try:
        found = re.search(r"^report (.*)$", said, re.MULTILINE)
        report = _parse_report(node, found[1]) if found else None
        pools = {
            name: NamedPool(node, volume_of_mapper_name(name), parse_pool_status(int(sectors), status))
            for name, sectors, status in POOL_LINE.findall(said)
        }
    except (ValueError, KeyError, TypeError, AttributeError):
        return None
    guarded = report.pool.name if report is not None and report.pool is not None else ""
    return NodeAnswer(report, tuple(one for one in pools.values() if one.name != guarded))


def _parse_report(node: str, text: str) -> GuardReport:
    found = json.loads(text)
    volume = found["volume"]
    return GuardReport(
        node,
        NamedPool(node, volume_of_mapper_name(volume["pool_device"]), PoolUse(**volume["use"])) if volume else None,
        volume["size_bytes"] if volume else 0,
        volume["mapped_bytes"] if volume else 0,
        tuple(found["versions"]),
        **{key: found[key] for key in ("last", "stopped_by", "lost_at", "take_failure", "own_failure")},
        activation_failure=found.get("activation_failure", ""),
        is_inactive=found.get("is_inactive", False),
        audit_failure=found.get("audit_failure", ""),
        incidents=tuple(map(RansomwareIncident.from_json, found.get("incidents", ()))),
        gave_way=tuple((at, when) for at, when in found.get("gave_way", ())),
        writable_bytes=found.get("writable_bytes"),
        locked_out=frozenset(found.get("locked_out", ())),
        marked={at: MassChange(*change) for at, change in found.get("marked", ())},
        hidden=found.get("hidden", ""),
        cut_off=tuple(CutOffFile(*one) for one in found.get("cut_off", ())),
        cut=tuple(found.get("cut", {}).items()),
    )
