"""Builds the configuration of a cluster from the surveys of its nodes, and renders a minimal cluster.toml for it.
Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping

from attrs import evolve, frozen

from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection, SshSection
from orchestrator.errors import ConfigError
from orchestrator.subjects.adoption.fill_config_from_nodes import (
    complete_config_from_surveys,
    definitions_by_resource,
    host_matches_surveyed_node,
    hosts_by_node_name,
)
from orchestrator.subjects.adoption.node_survey import NodeSurvey
from orchestrator.subjects.service.section import FILE_SYSTEMS, ServiceSection
from orchestrator.text.write_toml import toml_key, toml_value
from states.rules.other_cluster_managers import MANAGER_COMMANDS


@frozen
class SshDestination:
    """A node as it is typed for ssh: USER@HOST:PORT. `user` is "" and `port` is 0 if they were not typed."""

    host: str
    user: str = ""
    port: int = 0

    @classmethod
    def parse(cls, text: str) -> SshDestination:
        """Split what was typed. An IPv6 address with a port has brackets."""
        user, _, rest = text.rpartition("@")
        found = re.fullmatch(r"\[(.+)\](?::(\d+))?|([^:]+):(\d+)|(.+)", rest)
        assert found is not None  # noqa: S101 - the last branch takes anything that is not empty
        return cls(found[1] or found[3] or found[5], user, int(found[2] or found[4] or 0))


def ssh_only_config(nodes: Mapping[str, SshDestination]) -> Config:
    """Return a configuration that only says how to reach these nodes by ssh, and has no resource yet. The keys of
    `nodes` become the node names."""
    user = next((one.user for one in nodes.values() if one.user), "")
    given = {name: frozenset({"port"}) if one.port else frozenset[str]() for name, one in nodes.items()}
    return Config(
        ClusterSection("-".join(nodes)),
        resource={},
        ssh=SshSection(user=user) if user else SshSection(),
        node={
            name: NodeSection(one.host, port=one.port) if one.port else NodeSection(one.host)
            for name, one in nodes.items()
        },
        ssh_given={"": frozenset({"user"} if user else ()), **given},
    )


def node_names_from_surveys(
    typed: Mapping[str, SshDestination], surveys: Mapping[str, NodeSurvey], silent: Collection[str] = ()
) -> dict[str, str]:
    """Return the host name of each typed node. The name of a node that did not answer comes from the other nodes'
    definitions, or is left out. If these have only its address (`floating`) and the node is in `silent`, it keeps the
    typed host as its name."""
    found = {text: survey.name for text, survey in surveys.items()}
    hosts = {
        "" if host.name == host.address else host.name
        for one in definitions_by_resource(surveys.values()).values()
        for host in one.hosts
        if not any(host_matches_surveyed_node(host, survey) for survey in surveys.values())
    }
    unseen = [text for text in typed if text not in found]
    for text in unseen:
        host = typed[text].host
        alike = [name for name in hosts - {*found.values()} if host in (name, name.partition(".")[0])]
        found |= {text: alike[0]} if len(alike) == 1 else {}
    left, unnamed = hosts - {*found.values()}, [text for text in unseen if text not in found]
    if len(left) == len(unnamed) == 1 and (left != {""} or unnamed[0] in silent):
        found[unnamed[0]] = left.pop() or typed[unnamed[0]].host
    return {text: found[text] for text in typed if text in found}


def config_from_surveys(
    nodes: Mapping[str, SshDestination], surveys: Collection[NodeSurvey]
) -> tuple[Config, tuple[str, ...]]:
    """Return the configuration of these nodes, with every resource that all storage nodes have, and the reasons why the
    other resources are left out."""
    config = ssh_only_config(nodes)
    hosts = [host for one in definitions_by_resource(surveys).values() for host in one.hosts]
    have_disks = {host.name for host in hosts if any(volume.disk not in ("", "none") for volume in host.volumes)}
    diskless = {host.name for host in hosts} - have_disks
    config = evolve(
        config, node={name: evolve(node, storage=name not in diskless) for name, node in config.node.items()}
    )
    if len(config.storage_nodes) < 2:
        raise ConfigError(
            f"DRBD on {' and '.join(config.quorum_only_nodes)} has no disk. Type two nodes that have the data"
        )
    named = next(
        (survey.cluster for survey in surveys if re.fullmatch(r"[\w.-]+", survey.cluster)), config.cluster.name
    )
    resources, left = {}, []
    for name, one in definitions_by_resource(surveys).items():
        missing = [
            node for node in config.storage_nodes if node not in hosts_by_node_name(one, surveys, config.storage_nodes)
        ]
        if one.stacked or any(
            host.name in definitions_by_resource(surveys) and host.name not in config.node for host in one.hosts
        ):
            left.append(
                f"{name} is left out: it is stacked on another resource, and stacked resources are not supported"
            )
        elif missing:
            left.append(f"{name} is left out: it is not defined for {' and '.join(missing)}")
        else:
            resources[name] = ResourceSection()
    config = evolve(config, cluster=ClusterSection(named), resource=resources)
    return (complete_config_from_surveys(config, surveys) if resources else config), tuple(left)


def render_minimal_toml(
    config: Config, primaries: Mapping[str, int], command: str, cluster_keys: Iterable[str] = ()
) -> str:
    """Render a cluster.toml with only the keys that cannot be read from the nodes. `primaries`: the number of Primaries
    of each resource that no other program manages. `cluster_keys`: further lines of [cluster]."""
    lines = [
        f"# Written by `{command}`.",
        "# Everything else is read from DRBD's own configuration on the nodes, which stays as it is.",
        "# All keys: orchestrate explain configuration",
        "",
        "[cluster]",
        f"name = {toml_value(config.cluster.name)}",
        *cluster_keys,
        "",
    ]
    if "user" in config.ssh_given.get("", ()):
        lines += ["[ssh]", f"user = {toml_value(config.ssh.user)}", ""]
    for name, node in config.node.items():
        lines += [
            f"[node.{toml_key(name)}]",
            f"address = {toml_value(node.address)}",
            *([f"replication_address = {toml_value(node.replication_address)}"] if node.replication_address else ()),
            *([f"port = {node.port}"] if "port" in config.ssh_given.get(name, ()) else ()),
            *([] if node.storage else ["storage = false  # it has no disk, and only votes"]),
            "",
        ]
    for name in config.resource:
        places = {
            f"{volume.disk}"
            for node in config.storage_nodes
            for volume in config.resource_placement(name, node).volumes
        }
        lines.append(
            f"[resource.{toml_key(name)}]  # /dev/drbd{config.minor_of(name, config.storage_nodes[0])} on "
            f"{', '.join(sorted(places))}"
        )
        if name in primaries:
            lines.append(f"primaries = {primaries[name]}")
        lines.append("")
    return "\n".join(lines)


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
