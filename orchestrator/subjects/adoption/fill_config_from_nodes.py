"""Fills in the keys that cluster.toml leaves out, from DRBD's definitions on the nodes. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

from attrs import evolve

from orchestrator.config import Config, ResourceSection
from orchestrator.config.resource_on_node import ResourcePlacement, VolumePlacement
from orchestrator.drbd.definitions.parse_dump import DefinedHost, DefinedResource, is_same_host_name
from orchestrator.errors import ConfigError
from orchestrator.subjects.adoption.node_survey import NodeSurvey

SETTINGS = {
    "protocol": "protocol",
    "verify_alg": "verify-alg",
    "after_sb_0pri": "after-sb-0pri",
    "after_sb_1pri": "after-sb-1pri",
    "after_sb_2pri": "after-sb-2pri",
}
"""Keys of [resource.NAME] and the connection settings that they stand for."""


def complete_config_from_surveys(config: Config, surveys: Collection[NodeSurvey]) -> Config:
    """Return `config` with its missing keys filled in from the nodes' definitions. Raises ConfigError if no node
    defines a resource, or if a definition lacks a storage node."""
    defined = definitions_by_resource(surveys)
    names = config.resources_without_disk_keys or tuple(defined)
    sections, found = dict(config.resource), dict(config.found)
    for name in names:
        one = defined.get(name)
        if one is None:
            raise ConfigError(_undefined_resource_message(config, name, surveys, defined))
        hosts = hosts_by_node_name(one, surveys, config.node_names)
        missing = [node for node in config.storage_nodes if node not in hosts]
        if missing:
            raise ConfigError(
                f"{config.path}: {name} is defined for {' and '.join(host.name for host in one.hosts)}, not for "
                f"{' and '.join(missing)}. Node names are what `uname -n` prints there"
            )
        section = config.resource.get(name, ResourceSection(primaries=0))
        sections[name] = _fill_resource_section(section, one, config.given.get(name, frozenset()))
        found[name] = {
            node: _with_own_disks(volumes_and_address_of(hosts[node]), name, node, surveys)
            for node in config.node_names
            if node in hosts
        }
    return evolve(config, resource=sections, found=found)


def _with_own_disks(place: ResourcePlacement, name: str, node: str, surveys: Iterable[NodeSurvey]) -> ResourcePlacement:
    """Return `place` with the disks that the node's own file names. The file of its peer may still have their old
    names."""
    disks = {
        int(volume.number): volume.disk
        for survey in surveys
        if survey.name == node
        for one in survey.defined
        if one.name == name
        for host in one.hosts
        if host_matches_surveyed_node(host, survey)
        for volume in host.volumes
    }
    return evolve(place, volumes=tuple(evolve(one, disk=disks.get(one.number, one.disk)) for one in place.volumes))


def definitions_by_resource(surveys: Iterable[NodeSurvey]) -> dict[str, DefinedResource]:
    """Every resource that a node defines; the first node that has a section for itself counts."""
    found: dict[str, DefinedResource] = {}
    for survey in surveys:
        for one in survey.defined:
            if one.name not in found or (found[one.name].ignored and not one.ignored):
                found[one.name] = one
    return found


def host_matches_surveyed_node(host: DefinedHost, survey: NodeSurvey) -> bool:
    """Whether a host of a definition is the surveyed node, by its name or by one of its addresses."""
    return is_same_host_name(host.name, survey.name) or _split_address_and_port(host.address)[0] in survey.addresses


def peer_hosts_of(survey: NodeSurvey) -> list[str]:
    """Return the nodes that share a resource with the surveyed node, as host names or addresses for ssh."""
    hosts = [
        host
        for one in survey.defined
        if not (one.ignored or one.stacked)
        for host in one.hosts
        if not host_matches_surveyed_node(host, survey)
    ]
    return sorted(
        {_split_address_and_port(host.address)[0] if host.name == host.address else host.name for host in hosts}
    )


def hosts_by_node_name(
    defined: DefinedResource, surveys: Iterable[NodeSurvey], nodes: Collection[str]
) -> dict[str, DefinedHost]:
    """Return the hosts of a definition by node name. A `floating` host has only an address, and stands for the node
    that has this address."""
    found = {node: host for host in defined.hosts for node in nodes if is_same_host_name(host.name, node)}
    rest = [host for host in defined.hosts if host not in found.values()]
    for survey in surveys:
        for host in rest:
            if survey.name in nodes and survey.name not in found and host_matches_surveyed_node(host, survey):
                found[survey.name] = host
    left, unnamed = [node for node in nodes if node not in found], [host for host in rest if host not in found.values()]
    if len(left) == 1 == len(unnamed) and unnamed[0].name == unnamed[0].address:
        found[left[0]] = unnamed[0]  # the node that did not answer
    return found


def volumes_and_address_of(host: DefinedHost) -> ResourcePlacement:
    """Where a node has a resource, as its definition says."""
    address, port = _split_address_and_port(host.address)
    volumes = tuple(
        VolumePlacement(int(one.number), int(one.minor or 0), one.disk, one.metadata) for one in host.volumes
    )
    return ResourcePlacement(tuple(sorted(volumes, key=lambda one: one.number)), address, port, host.node_id)


def _split_address_and_port(text: str) -> tuple[str, int]:
    """Split `10.0.0.1:7789` or `[fd00::1]:7789` into address and port."""
    address, _, port = text.rpartition(":")
    return address.strip("[]"), int(port) if port.isdecimal() else 0


def _fill_resource_section(
    section: ResourceSection, defined: DefinedResource, given: frozenset[str]
) -> ResourceSection:
    """Fill in the keys that cluster.toml does not name from DRBD's definition. A definition does not say how many
    Primaries are wanted, so `primaries` becomes 0: as many as there are."""
    told: dict[str, Any] = {
        key: defined.options[("net", name)]
        for key, name in SETTINGS.items()
        if key not in given and ("net", name) in defined.options
    }
    if "primaries" not in given:
        told["primaries"] = 0
    if "quorum" not in given:
        told["quorum"] = "off" if defined.options.get(("options", "quorum"), "off") == "off" else "majority"
    if "on_no_quorum" not in given:
        told["on_no_quorum"] = defined.options.get(("options", "on-no-quorum"), "suspend-io")
    if "manage_firewall" not in given:
        told["manage_firewall"] = False
    return evolve(section, **told)


def _undefined_resource_message(
    config: Config, name: str, surveys: Collection[NodeSurvey], defined: Collection[str]
) -> str:
    unread = next((survey for survey in surveys if survey.unreadable), None)
    if unread is not None and not defined:
        words = " ".join(unread.unreadable.split())
        return (
            f"drbdadm on {unread.name} cannot read its files: {words}\n  Correct them until `drbdadm dump` works there"
        )
    there = f"The nodes define: {', '.join(sorted(defined))}" if defined else "The nodes define no resource"
    return (
        f"{config.path}: resource.{name} has no `disk`, and no node defines {name}. {there}\n"
        f"  To use one of these, write [resource.ITS-NAME]. To make a new resource, write its `disk`"
    )
