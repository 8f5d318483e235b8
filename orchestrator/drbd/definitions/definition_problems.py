"""Finds what in a node's definition of a resource prevents a step: the rule, what was seen, and what to type.
Pure."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import frozen

from orchestrator.drbd.definitions.parse_dump import DefinedHost, DefinedResource, DefinedVolume
from orchestrator.drbd.definitions.parse_syntax import parse_drbd_config
from orchestrator.text.config_syntax_helpers import FENCE_PATH


@frozen
class DefinitionObstacle:
    """A problem in a definition that prevents a step. `rule`: cannot-describe and same-device refuse every step,
    keep-definition refuses to write a file."""

    rule: str
    seen: str
    remedy: str
    lacks_address: bool = False


def resource_file_path(name: str) -> str:
    """The path of a definition that `orchestrate` writes."""
    return f"/etc/drbd.d/{name}.res"


def unreadable_config_obstacle(node: str, words: str) -> DefinitionObstacle:
    """Return the obstacle for a node whose drbdadm cannot read its files. No drbdadm command works then, for any
    resource."""
    said = " ".join(line.strip() for line in words.splitlines())
    if "not found on this host" in said:
        return DefinitionObstacle(
            "keep-definition",
            f"{node} lacks an address that DRBD's configuration gives it: {said}",
            f"on {node}, bring up the network interface that has this address",
            lacks_address=True,
        )
    moved = ". DRBD 9 has `fencing` in the section `net`, and 8.4 in `disk`" if "'fencing'" in said else ""
    return DefinitionObstacle(
        "keep-definition",
        f"drbdadm on {node} cannot read its files: {said}",
        f"on {node}, correct DRBD's files until `drbdadm dump` works{moved}",
    )


def missing_definition_obstacle(node: str, name: str) -> DefinitionObstacle:
    """Return the obstacle for a node that lacks the definition of a resource that others defined. A new definition
    would lack what cluster.toml does not know, such as the secret."""
    return DefinitionObstacle(
        "keep-definition",
        f"no definition of {name} was found on {node}",
        f"copy the definition that DRBD runs with: on {node}, {resource_file_path(name)} has to define {name}, and no "
        "other file",
    )


def unsupported_layout_obstacle(
    node: str, mine: DefinedResource, ours: DefinedResource | None, where: str, *, written: bool
) -> DefinitionObstacle | None:
    """Return an obstacle if the definition has a layout that cluster.toml cannot describe. `ours`: None if only the
    definition itself is judged. `written`: `orchestrate` wrote the definition from cluster.toml."""
    names = [host.name for host in mine.without_tie_breakers.hosts]
    if len(names) > 2 and not mine.stacked and not written and (many := _several_copies_obstacle(mine, ours)):
        return many
    votes = _tie_breaker_obstacle(node, mine, None if written else ours, where)
    if votes is not None:
        return votes
    what = _describe_unsupported_layout(mine.without_tie_breakers, ours if ours is None else ours.without_tie_breakers)
    if not what:
        return None
    remedy = f"use drbdadm for {mine.name} and take [resource.{mine.name}] out of cluster.toml; nothing was changed"
    return DefinitionObstacle(
        "cannot-describe", f"{mine.name} {what} ({where} on {node}), which orchestrate cannot handle", remedy
    )


def _several_copies_obstacle(mine: DefinedResource, ours: DefinedResource | None) -> DefinitionObstacle | None:
    """Return an obstacle if others have defined more than two copies in a way that `orchestrate` could not have."""
    names = [host.name for host in mine.without_tie_breakers.hosts]
    seen = f"{mine.name} has {len(names)} nodes: {', '.join(names)}"
    protocol = mine.options.get(("net", "protocol"), "C")
    if len(mine.hosts) > 3 or any(len(host.volumes) > 1 for host in mine.hosts) or protocol != "C":
        return DefinitionObstacle(
            "cannot-describe",
            seen,
            "change it with drbdadm: of more than two copies, `orchestrate` changes only three with one volume and "
            "protocol C",
        )
    if ours is None or {(one.name, one.node_id) for one in mine.hosts} == {
        (one.name, one.node_id) for one in ours.hosts
    }:
        return None
    return DefinitionObstacle(
        "cannot-describe",
        seen,
        f"write a [node.NAME] for each of them into cluster.toml, and take `disk` out of [resource.{mine.name}]",
    )


def _tie_breaker_obstacle(
    node: str, mine: DefinedResource, ours: DefinedResource | None, where: str
) -> DefinitionObstacle | None:
    """Return an obstacle if the definition has several tie-breakers, or one that cluster.toml lacks. `ours` is None for
    a file of `orchestrate`, because that file follows cluster.toml."""
    unknown = [name for name in mine.tie_breaker_names if ours is not None and name not in ours.tie_breaker_names]
    if len(mine.tie_breaker_names) > 1:
        return DefinitionObstacle(
            "cannot-describe",
            f"{mine.name} has {len(mine.tie_breaker_names)} nodes without a disk ({where} on {node})",
            "one node that only votes is enough: remove the others there",
        )
    if unknown:
        return DefinitionObstacle(
            "cannot-describe",
            f"{mine.name} also has {unknown[0]}, which has no disk and only votes ({where} on {node})",
            f"write [node.{unknown[0]}] into cluster.toml, with its `address` and storage = false",
        )
    return None


def _describe_unsupported_layout(mine: DefinedResource, ours: DefinedResource | None) -> str:
    names = tuple(host.name for host in mine.hosts)
    if mine.stacked:
        return "is stacked on another resource"
    if ours is not None and set(names) != {host.name for host in ours.hosts}:
        return (
            f"is defined for {' and '.join(names) or 'no node'}, not for "
            f"{' and '.join(host.name for host in ours.hosts)}"
        )
    if ours is not None and mine.ignored:
        return "has no section for the host name that this machine has now"
    if not names:
        return "is defined for no node"
    for host in mine.hosts:
        if not host.volumes or any(volume.disk in ("", "none") for volume in host.volumes):
            return f"has no disk on {host.name}"
    numbers = [tuple(volume.number for volume in host.volumes) for host in mine.hosts]
    if len(set(numbers)) > 1:
        return f"has other volumes on each node: {' and '.join(', '.join(one) for one in numbers)}"
    if ours is not None and "0" not in numbers[0] and any(volume.number == "0" for volume in ours.hosts[0].volumes):
        return f"has no volume 0 but volume {', '.join(numbers[0])}"
    handler = mine.options.get(("handlers", "fence-peer"), "")
    if ours is not None and ("handlers", "fence-peer") in ours.options and handler and FENCE_PATH not in handler:
        return f"is fenced by another program, {handler}"
    return ""


def volume_mismatch_obstacle(
    node: str, mine: DefinedResource, numbers: frozenset[str], where: str
) -> DefinitionObstacle | None:
    """Return an obstacle if the definition has other volumes than cluster.toml. `numbers`: the volumes in
    cluster.toml."""
    there = {volume.number: volume for volume in mine.hosts[0].volumes}
    if there.keys() == numbers:
        return None
    lacking = [
        f"[resource.{mine.name}.volume.{number}]: {', '.join(_toml_lines_for_volume(mine, number).values())}"
        for number in there.keys() - numbers
    ]
    surplus = [f"[resource.{mine.name}.volume.{number}]" for number in numbers - there.keys()]
    remedy = [f"write into cluster.toml, below {text}" for text in sorted(lacking)]
    remedy += [f"take {' and '.join(sorted(surplus))} out of cluster.toml"] if surplus else []
    volumes = ", ".join(f"{number} on {volume.disk}" for number, volume in there.items())
    seen = f"{mine.name} has {len(there)} volume{'s' if len(there) > 1 else ''}: {volumes} ({where} on {node})"
    seen += f", and cluster.toml has only {', '.join(sorted(numbers))}" if lacking else ""
    return DefinitionObstacle("same-device", seen, "; ".join(remedy))


def _toml_lines_for_volume(mine: DefinedResource, number: str) -> dict[str, str]:
    """Return the lines of cluster.toml that say where a volume is, by key."""
    volumes = {host.name: volume for host in mine.hosts for volume in host.volumes if volume.number == number}
    one = next(iter(volumes.values()))
    found = {"minor": f"minor = {one.minor}"}
    if len({volume.disk for volume in volumes.values()}) == 1:
        found["disk"] = f'disk = "{one.disk}"'
    else:
        found |= {f"disks.{name}": f'disks.{name} = "{volume.disk}"' for name, volume in volumes.items()}
    return found if one.metadata == "internal" else {**found, "meta_disk": f'meta_disk = "{one.metadata}"'}


def device_mismatch_obstacle(
    node: str, mine: DefinedResource, ours: DefinedResource, where: str, links: Mapping[str, str], *, as_found: bool
) -> DefinitionObstacle | None:
    """Return an obstacle if the definition names another device, disk or address than cluster.toml. The definition
    counts as right, because DRBD runs with it."""
    others = volume_mismatch_obstacle(node, mine, frozenset(volume.number for volume in ours.hosts[0].volumes), where)
    if others is not None:
        return others
    theirs, top = {host.name: host for host in mine.hosts}, f"[resource.{mine.name}]"
    below: dict[str, dict[str, str]] = {top: {}}
    seen: list[str] = []
    nodes = []
    for ours_there in ours.hosts:
        host = theirs[ours_there.name]
        for has, want in zip(host.volumes, ours_there.volumes, strict=True):
            differs = _volume_differences(has, want, links)
            if as_found and host.name != node:  # DRBD reads only its own node's disk from this file
                differs.pop("disk", None)
            seen += differs.values()
            section = below.setdefault(top if has.number == "0" else f"[resource.{mine.name}.volume.{has.number}]", {})
            section |= {
                key: text
                for key, text in _toml_lines_for_volume(mine, has.number).items()
                if key in differs or (key == f"disks.{host.name}" and "disk" in differs)
            }
            if "meta_disk" in differs:
                section["meta_disk"] = f'meta_disk = "{has.metadata}"'
        known = ours_there.address if ours_there.address in host.addresses else host.address
        (address, _, port), (wanted, _, other) = known.rpartition(":"), ours_there.address.rpartition(":")
        if port != other:
            seen.append(f"at port {port} and not {other}")
            below[top]["port"] = f"port = {port}"
        if address != wanted:
            seen.append(f"at {address} and not {wanted}")
            nodes.append(f'replication_address = "{address}" below [node.{host.name}]')
    if not seen:
        return None
    keys = [f"{', '.join(texts.values())} below {section}" for section, texts in below.items() if texts]
    return DefinitionObstacle(
        "same-device",
        f"{mine.name} is {', '.join(dict.fromkeys(seen))} ({where} on {node})",
        f"write {' and '.join((*keys, *nodes))} in cluster.toml",
    )


def _volume_differences(has: DefinedVolume, want: DefinedVolume, links: Mapping[str, str]) -> dict[str, str]:
    """The differences between a volume and cluster.toml, by the key in cluster.toml."""
    found = {}
    if has.minor != want.minor:
        found["minor"] = f"/dev/drbd{has.minor} and not /dev/drbd{want.minor}"
    if links.get(has.disk, has.disk) != links.get(want.disk, want.disk):
        found["disk"] = f"on {has.disk} and not {want.disk}"
    if has.metadata != want.metadata:
        place = "internal metadata" if has.metadata == "internal" else f"its metadata on {has.metadata}"
        found["meta_disk"] = f"on {has.disk} with {place}"
    return found


def new_definition_obstacle(
    node: str, ours: DefinedResource, found: tuple[DefinedResource, ...], file: str, links: Mapping[str, str]
) -> DefinitionObstacle | None:
    """Why a new definition cannot be written: another resource has the device, or the file."""
    own = [host for host in ours.hosts if host.name == node]  # a file for DRBD 8 has no tie-breaker
    for other in found:
        shares = next(
            (
                what
                for wanted in own
                for host in other.hosts
                if host.name == node
                for what in _devices_and_address_in_common(host, wanted, links)
            ),
            "",
        )
        if shares:
            seen = f"{shares} belongs to resource {other.name} ({other.place} on {node}), not to {ours.name}"
            return DefinitionObstacle(
                "keep-definition",
                seen,
                f"if you mean that resource, write [resource.{other.name}] in cluster.toml. "
                f"If {ours.name} is a new one, give it a disk, minor and port of its own",
            )
    names = [one.words[1] for one in parse_drbd_config(file).subsections_of_kind("resource") if len(one.words) > 1]
    if ours.name in names:
        return DefinitionObstacle(
            "keep-definition",
            f"drbdadm on {node} does not read {resource_file_path(ours.name)}",
            f'write `include "drbd.d/*.res";` into /etc/drbd.conf on {node}',
        )
    if names:
        seen = f"{resource_file_path(ours.name)} on {node} defines {' and '.join(names)}, and not {ours.name}"
        return DefinitionObstacle("keep-definition", seen, f"on {node}, move it to /etc/drbd.d/{names[0]}.res")
    return None


def _devices_and_address_in_common(host: DefinedHost, wanted: DefinedHost, links: Mapping[str, str]) -> list[str]:
    """What two resources on one node both use, but must not."""
    minors = {volume.minor for volume in wanted.volumes}
    disks = {links.get(volume.disk, volume.disk) for volume in wanted.volumes}
    found = [f"/dev/drbd{volume.minor}" for volume in host.volumes if volume.minor in minors]
    found += [volume.disk for volume in host.volumes if links.get(volume.disk, volume.disk) in disks]
    return [*found, *([f"address {wanted.address}"] if wanted.address in host.addresses else [])]
