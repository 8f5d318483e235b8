"""Names the disks that a node does not use, when a file system is short of room."""

from __future__ import annotations

from orchestrator.node_call import ask_each, script_output
from orchestrator.probes.probe import Answer, Probe, Question
from orchestrator.subjects.disk.look import SCRIPT
from orchestrator.text.write_toml import toml_key, toml_value
from states.health.room import file_system_rooms
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, advise_edit
from states.model.size_format import format_size
from states.model.state_enums import Direction

UNUSED_DISK = ProblemKind("unused-disk", Severity.WARNING)


async def _ask_unused_disks(question: Question) -> Answer:
    config = question.config
    if not config.prepare.disks:
        return Answer()
    if not any(one.room.is_low for one in file_system_rooms(config.build_goal(Direction.UP), question.facts)):
        return Answer()

    async def largest_unused(node: str) -> tuple[int, str]:
        said = await script_output(question.remote.transport, node, SCRIPT, ("list_unused_disks",))
        disks = (line.partition(" ")[::2] for line in said.splitlines())
        return max(((int(kib), path) for kib, path in disks if kib.isdecimal()), default=(0, ""))

    found = await ask_each((node for node in question.reachable if node in config.prepare.disks), largest_unused)
    if len(found) < len(config.storage_nodes) or not all(kib for kib, _ in found.values()):
        return Answer()
    seen = " and ".join(f"{path} on {node} with {format_size(kib)}" for node, (kib, path) in found.items())
    lines = " and ".join(
        f"disks.{toml_key(node)} = {toml_value([*config.prepare.disks_of(node), path])}"
        for node, (_, path) in found.items()
    )
    advice = advise_edit(f"to overwrite them and use their room, write {lines} in [prepare] of cluster.toml", UP)
    return Answer([Problem(UNUSED_DISK, "prepare", "room is short, and each node has an unused disk", seen, advice)])


PROBES = (Probe("unused disks", _ask_unused_disks),)
