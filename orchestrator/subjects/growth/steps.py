"""Changes the sizes below and above a DRBD device: the calls of `steps.sh`."""

from __future__ import annotations

from functools import partial

from orchestrator.config.sections import service_of_resource
from orchestrator.drbd.step_call import OutgoingStep, StepCall
from states.subjects.growth import steps as kinds


def _new_size(out: OutgoingStep) -> str:
    return str(out.step.arguments(kinds.NewSize).kib)


def _make_room(out: OutgoingStep) -> list[str]:
    has_data = out.config.resource[out.step.resource].data_on == out.step.node
    return ["enlarge_data_disk" if has_data else "enlarge_blank_disk", *out.device, _new_size(out)]


def _add_metadata(out: OutgoingStep) -> list[str]:
    volume = out.side.volume
    return [
        "add_metadata",
        *out.device,
        f"data {volume.room.data_kind} {volume.room.data_kib}",
        str(volume.backing_size),
    ]


def _extend_volume(out: OutgoingStep) -> list[str]:
    service = service_of_resource(out.config, out.step.resource)
    if service is None:
        raise ValueError(f"{out.step.key}: the resource has no service")
    return ["extend_volume", service[1].vg, service[1].lv, _new_size(out)]


def _grow_file_system(out: OutgoingStep) -> list[str]:
    service, minor = service_of_resource(out.config, out.step.resource), out.device[1]
    on_volume = out.side.volume.room.service_volume_kib is not None
    return [
        "grow_file_system",
        minor,
        service[1].device_to_mount(int(minor)) if service and on_volume else f"/dev/drbd{minor}",
    ]


_call = partial(StepCall, scripts=("subjects/growth/steps.sh", "subjects/disk/grow.sh"))
CALLS = {
    kinds.WIPE: _call(lambda out: ["wipe_disk", *out.device, str(out.side.volume.backing_size)]),
    kinds.MAKE_ROOM: _call(_make_room),
    kinds.ADD_METADATA: _call(_add_metadata),
    kinds.ENLARGE_DISK: _call(lambda out: ["enlarge_disk", *out.device, _new_size(out)]),
    kinds.RESIZE: _call(lambda out: ["resize", *out.device]),
    kinds.GROW_GROUP: _call(lambda out: ["grow_group", *out.device]),
    kinds.EXTEND_VOLUME: _call(_extend_volume),
    kinds.GROW_FILE_SYSTEM: _call(_grow_file_system),
}
