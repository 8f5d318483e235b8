"""What one node serves from DRBD today, as lines for cluster.toml: the mount, the address that moves, and the units
that use it. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from orchestrator.config import Config
from orchestrator.config.service import FILE_SYSTEMS, ServiceSection
from orchestrator.drbd.adopt.node_survey import NodeSurvey
from states.rules.other_cluster_managers import MANAGER_COMMANDS

KINDS = (*FILE_SYSTEMS, "ext3")
SHARED = {"smbd": "Samba share ", "nfs-server": "NFS export "}
"""Units that use a file system only while a client does, by Debian's names, and how a survey names what they share."""
INTRODUCTION = """\
# This runs on {node} today{by}. To have `orchestrate` start it, move it and take it over, remove the # below, then type: orchestrate plan.
# The units are then no longer started at boot: orchestrate explain services"""
FROM_MANAGER = """\
# This runs on {node} today{by}. To have `orchestrate` run it instead: orchestrate explain {page}"""


def detect_services(config: Config, surveys: Collection[NodeSurvey]) -> Iterator[tuple[str, str, ServiceSection]]:
    """Each service that was found: the node that it runs on, a name for it, and its section."""
    mounts = [
        (survey, name, *mount)
        for survey in surveys
        for name in config.resource
        if survey.name in config.storage_nodes
        for mount in _mounts_on_drbd_device(survey, config.minor_of(name, survey.name))[:1]
    ]
    own = {address for node in config.node.values() for address in (node.address, node.replication_address)}
    for survey, resource, where, vg, lv in mounts:
        moving = [address for address in survey.moving if address.partition("/")[0] not in own]
        address = moving[0] if len(moving) == len(mounts) == 1 else ""
        units = [unit.removesuffix(".service") for place, unit in survey.using if place == where]
        shared = [line for line in survey.serves if f"{line.rpartition(' ')[2]}/".startswith(f"{where}/")]
        sharing = (
            survey.here.local_unit_name(unit)
            for unit, words in SHARED.items()
            if any(line.startswith(words) for line in shared)
        )
        units += [unit for unit in sharing if unit not in units]
        name = re.sub(r"[^A-Za-z0-9_-]", "", where.rpartition("/")[2]) or resource
        yield survey.name, name[:30], ServiceSection(resource, where, address, units, vg=vg, lv=lv)


def _mounts_on_drbd_device(survey: NodeSurvey, minor: int) -> list[tuple[str, str, str]]:
    """Where this device of DRBD is mounted, or a logical volume on it: the place, the volume group and the volume."""
    groups = {split_device_mapper_name(name)[0] for below, name in survey.volumes if below == f"drbd{minor}"} - {""}
    named = [
        (device, where, *split_device_mapper_name(device.removeprefix("/dev/mapper/")))
        for device, where, kind in survey.mounts
        if kind in KINDS
    ]
    return [(where, vg, lv) for device, where, vg, lv in named if device == f"/dev/drbd{minor}" or vg in groups]


def split_device_mapper_name(name: str) -> tuple[str, str]:
    """Volume group and volume. Device mapper joins them with a dash, and doubles their own dashes."""
    found = re.match(r"((?:[\w.+]|--)+)-((?:[\w.+]|--)+)", name)
    return (found[1].replace("--", "-"), found[2].replace("--", "-")) if found else ("", "")


def suggested_service_toml(config: Config, surveys: Collection[NodeSurvey], manager: str) -> Iterator[str]:
    """The lines, as comments: what starts at boot changes with them. `manager`: the program that runs it today, "" if
    none does."""
    for node, name, section in detect_services(config, surveys):
        page = MANAGER_COMMANDS[manager].page if manager else ""
        introduction = FROM_MANAGER if page else INTRODUCTION
        yield introduction.format(node=node, page=page, by=f", under {manager}" if manager else "")
        yield f"#[service.{name}]"
        yield f'#resource = "{section.resource}"'
        if section.vg:
            yield from (f'#vg = "{section.vg}"', f'#lv = "{section.lv}"')
        yield f'#mount = "{section.mount}"'
        survey = next(one for one in surveys if one.name == node)
        for where, _, _ in _mounts_on_drbd_device(survey, config.minor_of(section.resource, node))[1:]:
            yield (
                f"# {where} is mounted from it, too. Add its mount unit to `units`: orchestrate explain 'Further "
                "mounts'"
            )
        yield (
            f'#address = "{section.address}"'
            if section.address
            else '#address = "ADDRESS/PREFIX"  # that clients use, and that can move'
        )
        yield f"#units = [{', '.join(f'{chr(34)}{unit}{chr(34)}' for unit in section.units)}]"
        yield ""
