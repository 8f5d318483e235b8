"""The steps that bring what runs to what is wished, as calls into the far-side script `in_force.sh`."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.probes.kept import format_service_record
from orchestrator.stack.sender import StepContext
from states.model.config_drift import kernel_setting_differences
from states.model.facts import NodeFacts
from states.model.goal import Action, Step
from states.model.running_config import ADDRESS_SETTING, SERVICE_PART_KINDS, RecordsOnNode, ServiceRecord

ADJUST_TIMEOUT_SECONDS = {
    Action.ADJUST: 60.0,
    Action.LEAVE_ADDRESS: 60.0,
    Action.NOTE_GUARDS: 30.0,
    Action.RECORD_SERVICE: 30.0,
    Action.RETIRE: 600.0,
    Action.COPY_GROWTH: 60.0,
}
"""Seconds that each step may take on the node. Leftovers are several layers, and a unit may take minutes to stop."""


def adjust_step_argv(step: Step, sender: StepContext) -> list[str]:
    """The function on the node for one step, with its arguments."""
    if step.do is Action.NOTE_GUARDS:
        return [
            "keep_record",
            "unguarded",
            f"{step.resource}+{step.peer}",
            step.says and f"{step.resource} {step.peer} {step.says}",
        ]
    if step.do is Action.COPY_GROWTH:
        minors = sender.config.resource_placement(step.resource, step.node).minors
        return ["part_to_copy", step.resource, *(map(str, minors) if step.says else ())]
    if step.record is not None:
        if step.service is None:
            return ["keep_record", "started", step.resource, format_service_record(step.record)]
        stops = _service_stop_commands(step.service, sender.facts.node(step.node), step.record)
        return ["retire", step.resource, format_service_record(step.record), "\n".join(stops)]
    found = kernel_setting_differences(sender.facts.node(step.node).side(step.resource))
    if step.do is Action.LEAVE_ADDRESS:
        moved = next(one for one in found if (one.name, one.peer) == (ADDRESS_SETTING, step.peer))
        return ["leave_address", _peer_address(moved.runs), _peer_address(moved.wished), *moved.place]
    options: dict[tuple[str, ...], list[str]] = {}
    for one in (one for one in found if one.name in step.says.split()):
        options.setdefault(one.place, []).append(f"--{one.name}={one.wished}")
    return ["in_turn", "\n".join(" ".join(("set_options", *place, *given)) for place, given in options.items())]


def _peer_address(ends: str) -> str:
    """The far address of "192.0.2.1:7789 to 192.0.2.2:7789"."""
    return ends.rpartition(" ")[2].rpartition(":")[0].strip("[]")


def _service_stop_commands(service: ServiceRecord, node: NodeFacts, record: ServiceRecord) -> Iterator[str]:
    """The calls of `act_service.sh` that stop these parts. Another user of a mount among them is named before anything
    stops."""
    names = {kind: [part.name for part in service.parts if part.kind == kind] for kind in SERVICE_PART_KINDS}
    users = " ".join((next(iter(names["mount"]), "-"), *reversed(names["units"])))
    yield from (f"remove_address {name.partition('/')[0]} {users}" for name in names["address"])
    yield from [f"stop_units {users}"] if names["units"] else []
    yield from (f"unmount_service {name}" for name in names["mount"])
    yield from (f"deactivate_group {service.minor} {name}" for name in names["group"])
    before = [
        part for one in (node.kept or RecordsOnNode()).started if one.resource == record.resource for part in one.parts
    ]
    yield from (f"unseal {part.name}" for part in before if part.kind == "mount" and part not in record.parts)
