"""Sizes below and above a DRBD device: reads the section of `look_room.sh`, and writes the calls of `steps.sh`."""

from __future__ import annotations

import re
import shlex
from functools import partial

from orchestrator.config import Config
from orchestrator.config.sections import service_of_resource
from orchestrator.drbd.step_call import OutgoingStep, StepCall
from states.abilities.growth import steps as kinds
from states.abilities.growth.facts import Room


def sized_devices_variable(config: Config, node: str) -> str:
    """What tells a look which devices to measure; "" if cluster.toml has neither a `size` nor a `data_on`."""
    words = []
    for name, section in config.resource.items() if node in config.storage_nodes else ():
        sizes, service = config.wanted_sizes(name), service_of_resource(config, name)
        for place in config.resource_placement(name, node).volumes:
            kib = sizes.of_disk(place.number)
            above = service is not None and service[1].lv and (kib or sizes.service_volume)
            volume = service[1].device_to_mount(place.minor) if service is not None and above else "-"
            if kib or above or section.data_on:
                words.append(f"{place.minor}={kib},{'yes' if section.data_on else 'no'},{volume}")
    return f"sized={shlex.quote(' '.join(('', *words, '')))}; " if words else ""


def parse_room(text: str, shown: str, minor: int) -> Room:
    """The room around one device. `shown`: the resource's settings in the kernel."""

    def number(pattern: str) -> int | None:
        found = re.search(f"^{pattern} ([0-9]+)$", text, re.MULTILINE)
        return int(found[1]) if found else None

    volume = re.search(rf"\bminor {minor};(.*?)(?=\bminor [0-9]|\Z)", shown, re.DOTALL)
    limited = volume is not None and re.search(r"^\s*size\s+[1-9]", volume[1], re.MULTILINE) is not None
    if not text:
        return Room(limited)
    below = re.search(r"^below (\S+)\|(\S+)\|([0-9]+)\|(\S*)$", text, re.MULTILINE)
    data, mounted = (re.search(rf"^{word} (\S+)", text, re.MULTILINE) for word in ("data", "mounted"))
    return Room(
        limited,
        f"{below[1]}/{below[2]}" if below else "",
        int(below[3]) // 1024 if below and not below[4] else None,
        data[1] if data else "",
        number(r"data \S+"),
        number("physical"),
        number("volume"),
        mounted[1] if mounted else "",
        number(r"mounted \S+"),
    )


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


_call = partial(StepCall, scripts=("abilities/growth/steps.sh",))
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
