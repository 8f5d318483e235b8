"""The layers of a [service.NAME] as calls into the far-side script `act_service.sh`, and what a look at them asks
for."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.config import Config
from orchestrator.config.service import ServiceSection, full_systemd_unit_name
from orchestrator.probes.service import HUNG_SECONDS, WATCH_SCRIPT, ExpectedService
from orchestrator.probes.stack import ExpectedFile, ExpectedStack
from orchestrator.stack.files import render_fence_files
from states.model.goal import Action, Step
from states.model.profiles import NEARLY_FULL_PERCENT, LayerStack

if TYPE_CHECKING:
    from orchestrator.stack.sender import StepContext

SCRIPT = "\n".join(Path(__file__).with_name(name).read_text("utf-8") for name in ("act_mount.sh", "act_service.sh"))
NONE = "-"
"""What the scripts get for something that a service does not have."""


def expected_service_stack(config: Config, node: str, stack: LayerStack) -> ExpectedStack:
    """What a look at one node is compared with."""
    layers = tuple(placed.name for placed in stack.layers if node in placed.nodes)
    files = tuple(
        ExpectedFile(file.path, file.text, file.secret, file.ours, file.earlier) for file in render_fence_files(config)
    )
    moving = tuple(
        _expected_service(config, node, name, section)
        for name, section in config.service.items()
        if node in config.storage_nodes
    )
    watched = tuple(unit.removesuffix(".service") for one in moving for unit in one.units if unit.endswith(".service"))
    return ExpectedStack(layers, watched, (), files, (), config.cluster.name, moving=moving)


def _expected_service(config: Config, node: str, name: str, section: ServiceSection) -> ExpectedService:
    minor = config.minor_of(section.resource, node)
    return ExpectedService(
        name,
        minor,
        config.backing_disk_of(section.resource, node),
        section.mount,
        section.address.partition("/")[0],
        section.interface,
        tuple(map(full_systemd_unit_name, section.units)),
        section.vg,
        section.device_to_mount(minor) if section.lv else "",
        writes="ro" not in section.options.split(","),
        node=node,
        address_first=section.address_first,
    )


def service_look_calls(expected: ExpectedStack) -> str:
    """As `orchestrator.stack.steps.look_calls`."""
    calls = [
        ("look_serving",),
        ("look_files", *(file.path for file in expected.files)),
        *(
            (
                "look_service",
                one.name,
                str(one.minor),
                one.disk,
                *(word or NONE for word in (one.mount, one.address, one.interface)),
                *one.units,
            )
            for one in expected.moving
        ),
    ]
    above = " ".join(f"{shlex.join(call)};" for call in calls)
    units = [unit for one in expected.moving for unit in one.units]
    patterns = (unit.replace("\\", r"\\") for unit in units)  # a pattern for the node's shell, as `*` is
    at_boot = " ".join(f"/etc/systemd/system/*.wants/{pattern}" for pattern in patterns)
    return f"above() {{ {above} }}; more_units='{at_boot}'; {shlex.join(('other_starters', *units))}; "


def service_watch_script(config: Config) -> str:
    """A script whose output changes when a mount or an address of a service does."""
    calls = (
        (
            "service_sign",
            one.mount or NONE,
            one.address.partition("/")[0] or NONE,
            one.interface or NONE,
            str(NEARLY_FULL_PERCENT),
            str(HUNG_SECONDS),
        )
        for one in config.service.values()
    )
    return "\n".join((WATCH_SCRIPT, *map(shlex.join, calls)))


def service_step_argv(step: Step, sender: StepContext) -> list[str]:
    """The function on the node for one step, with its arguments. Raises KeyError for an unknown layer."""
    kind, _, name = step.layer.partition(" ")
    if kind == "files":
        return [
            "write_files",
            *(word for file in render_fence_files(sender.config) for word in (file.path, file.mode, file.text)),
        ]
    section = sender.config.service[name]
    number = sender.config.minor_of(section.resource, step.node)
    minor, device = str(number), section.device_to_mount(number)
    units, mount = list(map(full_systemd_unit_name, section.units)), section.mount or NONE
    address = section.address.partition("/")[0]
    vetoed = not step.forced and not (section.address_first and units)  # only the first step may refuse
    calls: dict[tuple[Action, str], list[str]] = {
        (Action.START_LAYER, "sealed"): ["seal", mount],
        (Action.START_LAYER, "formatted"): ["make_file_system", minor, section.type],
        (Action.START_LAYER, "group"): ["activate_group", minor, section.vg, device],
        (Action.START_LAYER, "mount"): ["mount_service", minor, mount, section.options or "defaults", device],
        (Action.START_LAYER, "units"): ["start_units", device, mount, *units],
        (Action.START_LAYER, "address"): [
            "add_address",
            section.address,
            section.interface or NONE,
            *(() if section.address_first else units),
        ],
        (Action.STOP_LAYER, "group"): ["deactivate_group", minor, section.vg],
        (Action.STOP_LAYER, "mount"): ["free_device", device] if step.forced else ["unmount_service", mount],
        (Action.STOP_LAYER, "units"): ["force_units", *units] if step.forced else ["stop_units", mount, *units],
        (Action.STOP_LAYER, "address"): ["remove_address", address, *((mount, *units) if vetoed else (NONE,))],
    }
    return calls[(step.do, kind)]
