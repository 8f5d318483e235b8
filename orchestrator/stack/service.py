"""The layers of a [service.NAME] as calls into the far-side script `act_service.sh`, and what a look at them asks for."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.config import Config
from orchestrator.config.service import ServiceSection, unit_name
from orchestrator.probes.service import ExpectedService
from orchestrator.probes.stack import ExpectedFile, ExpectedStack
from orchestrator.stack.files import fence_files
from states.goal import Do, Step
from states.stacks import Stack

if TYPE_CHECKING:
    from orchestrator.stack.sender import Sender

SCRIPT = Path(__file__).with_name("act_service.sh").read_text("utf-8")
NONE = "-"
"""What the scripts get for something that a service does not have."""


def expected(config: Config, node: str, stack: Stack) -> ExpectedStack:
    """What a look at one node is compared with."""
    layers = tuple(placed.name for placed in stack.layers if node in placed.nodes)
    files = tuple(ExpectedFile(file.path, file.text, file.secret, file.ours, file.earlier) for file in fence_files(config))
    moving = tuple(_expected(config, node, name, section) for name, section in config.service.items() if node in config.storage)
    watched = tuple(unit.removesuffix(".service") for one in moving for unit in one.units if unit.endswith(".service"))
    return ExpectedStack(layers, watched, (), files, (), config.cluster.name, moving=moving)


def _expected(config: Config, node: str, name: str, section: ServiceSection) -> ExpectedService:
    minor = config.minor_of(section.resource, node)
    return ExpectedService(name, minor, config.disk_of(section.resource, node), section.mount, section.address.partition("/")[0],
                           section.interface, tuple(map(unit_name, section.units)), section.vg, section.device(minor) if section.lv else "",
                           writes="ro" not in section.options.split(","))


def look_calls(expected: ExpectedStack) -> str:
    """As `orchestrator.stack.steps.look_calls`."""
    calls = [("look_serving",), ("look_files", *(file.path for file in expected.files)),
             *(("look_service", one.name, str(one.minor), one.disk, *(word or NONE for word in (one.mount, one.address, one.interface)),
                *one.units) for one in expected.moving)]
    above = " ".join(f"{shlex.join(call)};" for call in calls)
    units = [unit.replace("\\", r"\\") for one in expected.moving for unit in one.units]  # a pattern for the node's shell, as `*` is
    at_boot = " ".join(f"/etc/systemd/system/*.wants/{unit}" for unit in units)
    return f"above() {{ {above} }}; more_units='{at_boot}'; "


def words(step: Step, sender: Sender) -> list[str]:
    """The function on the node for one step, with its arguments. Raises KeyError for an unknown layer."""
    kind, _, name = step.layer.partition(" ")
    if kind == "files":
        return ["write_files", *(word for file in fence_files(sender.config) for word in (file.path, file.mode, file.text))]
    section = sender.config.service[name]
    number = sender.config.minor_of(section.resource, step.node)
    minor, device = str(number), section.device(number)
    units, mount = list(map(unit_name, section.units)), section.mount or NONE
    calls: dict[tuple[Do, str], list[str]] = {
        (Do.START_LAYER, "formatted"): ["make_file_system", minor, section.type],
        (Do.START_LAYER, "group"): ["activate_group", minor, section.vg, device],
        (Do.START_LAYER, "mount"): ["mount_service", minor, mount, section.options or "defaults", device],
        (Do.START_LAYER, "units"): ["start_units", device, mount, *units],
        (Do.START_LAYER, "address"): ["add_address", section.address, section.interface or NONE, *units],
        (Do.STOP_LAYER, "group"): ["deactivate_group", minor, section.vg],
        (Do.STOP_LAYER, "mount"): ["unmount_service", mount],
        (Do.STOP_LAYER, "units"): ["stop_units", mount, *units],
        (Do.STOP_LAYER, "address"): ["remove_address", section.address.partition("/")[0], mount],
    }
    return calls[(step.do, kind)]
