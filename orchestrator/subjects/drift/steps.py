"""The calls for the steps that bring what runs to what is wished. `steps.sh` is sent with every step."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.drbd.step_call import OutgoingStep, StepCall
from orchestrator.node.records import format_service_record
from states.model.facts import NodeFacts
from states.model.running_config import (
    ADDRESS_SETTING,
    SERVICE_PART_KINDS,
    TIE_BREAKER_SETTING,
    RecordsOnNode,
    Retirement,
    ServiceRecord,
)
from states.subjects.drift import steps as kinds
from states.subjects.drift.facts import kernel_setting_differences


def _adjust(out: OutgoingStep) -> list[str]:
    options: dict[tuple[str, ...], list[str]] = {}
    for one in kernel_setting_differences(out.side):
        if one.name in out.step.arguments(kinds.SettingNames).names:
            # a tie-breaker comes last, when the quorum no longer needs its vote
            options.setdefault(one.place, []).extend(
                [] if one.name == TIE_BREAKER_SETTING else [f"--{one.name}={one.wished}"]
            )
    return ["in_turn", "\n".join(" ".join(("set_options", *place, *given)) for place, given in options.items())]


def _leave_address(out: OutgoingStep) -> list[str]:
    moved = next(
        one for one in kernel_setting_differences(out.side) if (one.name, one.peer) == (ADDRESS_SETTING, out.step.peer)
    )
    return ["leave_address", _peer_address(moved.runs), _peer_address(moved.wished), *moved.place]


def _peer_address(ends: str) -> str:
    """The far address of "192.0.2.1:7789 to 192.0.2.2:7789"."""
    return ends.rpartition(" ")[2].rpartition(":")[0].strip("[]")


def _note_guards(out: OutgoingStep) -> list[str]:
    step, words = out.step, out.step.arguments(kinds.MissingGuards).words
    return [
        "keep_unguarded",
        f"{step.resource}+{step.peer}",
        words and f"{step.resource} {step.peer} {words}",
    ]


def _retire(out: OutgoingStep) -> list[str]:
    given = out.step.arguments(Retirement)
    stops = _service_stop_commands(given.stops, out.node, given.record)
    return ["retire", out.step.resource, format_service_record(given.record), "\n".join(stops)]


def _service_stop_commands(service: ServiceRecord, node: NodeFacts, record: ServiceRecord) -> Iterator[str]:
    """The calls of `subjects/service/act.sh` that stop these parts. Another user of a mount among them is named before
    anything stops."""
    names = {kind: [part.name for part in service.parts if part.kind == kind] for kind in SERVICE_PART_KINDS}
    users = " ".join((next(iter(names["mount"]), "-"), *reversed(names["units"])))
    yield from (f"remove_address {name.partition('/')[0]} {users}" for name in names["address"])
    yield from [f"stop_units {users}"] if names["units"] else []
    yield from (f"unmount_service {name}" for name in names["mount"])
    yield from (f"deactivate_group {service.minor} {name}" for name in names["group"])
    before = [
        part
        for one in (node.records or RecordsOnNode()).started
        if one.resource == record.resource
        for part in one.parts
    ]
    yield from (f"unseal {part.name}" for part in before if part.kind == "mount" and part not in record.parts)


CALLS = {
    kinds.ADJUST: StepCall(_adjust),
    kinds.LEAVE_ADDRESS: StepCall(_leave_address),
    kinds.COPY_GROWTH: StepCall(
        lambda out: [
            "part_to_copy",
            out.step.resource,
            *(minor for _, minor, _ in out.devices.values() if out.step.arguments(kinds.Parting).renews),
        ]
    ),
    kinds.RETIRE: StepCall(_retire, stops_service=True),
    kinds.NOTE_GUARDS: StepCall(_note_guards),
    kinds.RECORD_SERVICE: StepCall(
        lambda out: [
            "keep_started",
            out.step.resource,
            format_service_record(out.step.arguments(ServiceRecord)),
        ]
    ),
}
