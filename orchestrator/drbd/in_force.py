"""The steps that bring what runs to what is wished, as calls into the far-side script `in_force.sh`."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.probes.kept import record_text
from orchestrator.stack.sender import Sender
from states.goal import Do, Step
from states.in_force import ADDRESS, Started
from states.running import differences

LIMITS = {Do.ADJUST: 60.0, Do.LEAVE_ADDRESS: 60.0, Do.NOTE_GUARDS: 30.0, Do.RECORD_SERVICE: 30.0, Do.RETIRE: 600.0}
"""Seconds that each step may take on the node. Leftovers are several layers, and a unit may take minutes to stop."""


def words(step: Step, sender: Sender) -> list[str]:
    """The function on the node for one step, with its arguments."""
    if step.do is Do.NOTE_GUARDS:
        return ["keep_record", "unguarded", f"{step.resource}+{step.peer}", step.says and f"{step.resource} {step.peer} {step.says}"]
    if step.record is not None:
        if step.service is None:
            return ["keep_record", "started", step.resource, record_text(step.record)]
        return ["retire", step.resource, record_text(step.record), "\n".join(_stops(step.service, step.record))]
    found = differences(sender.facts.node(step.node).side(step.resource))
    if step.do is Do.LEAVE_ADDRESS:
        moved = next(one for one in found if (one.name, one.peer) == (ADDRESS, step.peer))
        return ["leave_address", _peer_address(moved.runs), _peer_address(moved.wished), *moved.place]
    options: dict[tuple[str, ...], list[str]] = {}
    for one in (one for one in found if one.name in step.says.split()):
        options.setdefault(one.place, []).append(f"--{one.name}={one.wished}")
    return ["in_turn", "\n".join(" ".join(("set_options", *place, *given)) for place, given in options.items())]


def _peer_address(ends: str) -> str:
    """The far address of "192.0.2.1:7789 to 192.0.2.2:7789"."""
    return ends.rpartition(" ")[2].rpartition(":")[0].strip("[]")


def _stops(service: Started, record: Started) -> Iterator[str]:
    """The calls of `act_service.sh` that stop these parts. A person in the mount is named before anything stops."""
    mount = next((part.name for part in service.parts if part.kind == "mount"), "-")
    for part in service.parts:
        yield {
            "address": f"remove_address {part.name.partition('/')[0]} {mount}", "units": f"stop_units {mount} {part.name}",
            "mount": f"unmount_service {part.name}", "group": f"deactivate_group {service.minor} {part.name}",
        }[part.kind]
