"""The calls of `look.sh` and `act.sh` for the layers of a [service.NAME]."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config.mount_options import mount_options
from orchestrator.layers.layer_driver_types import Call, ExpectedStack, LayerStep
from orchestrator.layers.node_file import record_path
from orchestrator.subjects.connections.steps import with_tickles
from states.model.distributions import full_systemd_unit_name
from states.model.step_kinds import Action

NONE = "-"
"""What the scripts get for something that a service does not have."""


def service_probe_argvs(expected: ExpectedStack) -> Iterator[Call]:
    """The calls that look at all services of a node."""
    yield ("look_serving",)
    yield "look_files", *(file.path for file in expected.files), record_path("files")
    for one in expected.moving:
        places = (word or NONE for word in (one.mount, one.address, one.interface))
        yield "look_service", one.name, str(one.minor), one.disk, *places, *one.units


def units_of_services(expected: ExpectedStack) -> list[str]:
    """The units of all services of a node."""
    return [unit for one in expected.moving for unit in one.units]


def _largest_sector_bytes(to: LayerStep, resource: str) -> int:
    sides = (side for node in to.context.facts.nodes for side in node.side(resource).each)
    return max((side.volume.sector_bytes or 512 for side in sides), default=512)


def service_step_argv(kind: str, to: LayerStep) -> Call:
    """The call that starts or stops one layer of a service. Raises KeyError if the layer has none."""
    section, forced = to.config.service[to.instance], to.step.forced
    number = to.config.minor_of(section.resource, to.step.node)
    minor, device = str(number), section.device_to_mount(number)
    units, mount = list(map(full_systemd_unit_name, section.units)), section.mount or NONE
    address = section.address.partition("/")[0]
    vetoed = not forced and not (section.address_first and units)  # only the first step may refuse
    has_streams = to.config.samba.streams and to.instance == to.config.samba_service
    features: Call = ("with_large_attributes", device) if has_streams else ()
    features += ("with_quota_feature", device) if to.config.has_quotas(to.instance) else ()
    starts: dict[str, Call] = {
        "sealed": ("seal", mount),
        "formatted": (
            *features,
            "make_file_system",
            minor,
            section.type,
            str(_largest_sector_bytes(to, section.resource)),
        ),
        "group": ("activate_group", minor, section.vg, device),
        "mount": ("mount_service", minor, mount, mount_options(to.config, to.instance), device),
        "units": ("start_units", device, mount, *units),
        "address": with_tickles(
            section,
            ("add_address", section.address, section.interface or NONE, *(() if section.address_first else units)),
        ),
    }
    stops: dict[str, Call] = {
        "group": ("deactivate_group", minor, section.vg),
        "mount": ("free_device", device) if forced else (*features, "unmount_service", mount, device),
        "units": ("force_units", *units) if forced else ("stop_units", mount, *units),
        "address": ("remove_address", address, *((mount, *units) if vetoed else (NONE,))),
    }
    return (starts if to.step.kind is Action.START_LAYER else stops)[kind]
