"""What cluster.toml says, as `orchestrate check --offline` shows it: a line for each part of the cluster."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from orchestrator.config import Config, NodeSection, ResourceSection
from orchestrator.subjects.fencing.validate import describe_fencing


def config_summary_lines(config: Config) -> Iterator[str]:
    """The cluster in the order in which it is built, from the nodes to the shares. No secrets."""
    yield f"cluster {config.cluster.name or '?'}: {', '.join(config.node_names) or 'no nodes'}"
    for name, node in config.node.items():
        yield f"  node {name}: {_describe_node(config, name, node)}"
    for name, resource in config.resource.items():
        yield f"  resource {name}: {_describe_resource(config, name, resource)}"
    for name, filesystem in config.filesystem.items():
        group, volume = config.lvm_group_and_volume(name)
        on = f"on resource {filesystem.resource or '?'} (volume {group}/{volume})"
        yield f"  file system {name}: GFS2 at {filesystem.mount or '?'}, {on}"
    for name, share in config.share.items():
        folder = config.folder_of(share) if config.mount_of(share) else "?"
        yield f"  share {name}: {folder}, {_describe_samba_servers(config)}"
    for name, export in config.export.items():
        folder = config.folder_of(export) if config.mount_of(export) else "?"
        yield f"  export {name}: {folder} at {config.nfs_address or config.nfs.node or '?'}"
    if config.nfs.node:
        yield f"  NFS: served by {config.nfs.node}"
    for name, service in config.service.items():
        parts = (
            service.mount and f"mount {service.mount}",
            service.address and f"address {service.address}",
            service.units and f"units {', '.join(service.units)}",
        )
        yield f"  service {name}: on resource {service.resource or '?'}" + "".join(
            f", {part}" for part in parts if part
        )
    yield f"  {describe_fencing(config)}"
    yield f"  alerts: {_describe_alert_targets(config)}"


def _describe_node(config: Config, name: str, node: NodeSection) -> str:
    user = f"{config.ssh.user}@" if "user" in config.ssh_given.get("", ()) else ""
    port = f", port {node.port}" if "port" in config.ssh_given.get(name, ()) else ""
    parts = [f"SSH to {user}{node.address or '?'}{port}"]
    parts.append(
        f"DRBD at {node.replication_address or node.address or '?'}" if node.storage else "no storage, it only votes"
    )
    if node.fence is not None:
        levels = groupby(node.fence.usable_devices.values(), key=lambda one: one.level)
        agents = ", or else by ".join(" and ".join(one.agent or "?" for one in devices) for _, devices in levels)
        parts.append(f"switched off by {agents or 'hand'}")
    return ", ".join(parts)


def _describe_resource(config: Config, name: str, section: ResourceSection) -> str:
    if not section.disk and not section.disks:
        return "disk, device and port as the nodes have them"
    disks = {
        node: [volume.disk or "?" for volume in config.resource_placement(name, node).volumes]
        for node in config.storage_nodes
    }
    if len({tuple(one) for one in disks.values()}) == 1:
        where = f"{', '.join(next(iter(disks.values())))} on each node"
    else:
        where = ", ".join(f"{', '.join(one)} on {node}" for node, one in disks.items())
    minors = ", ".join(
        f"/dev/drbd{volume.minor}"
        for node in config.storage_nodes[:1]
        for volume in config.resource_placement(name, node).volumes
    )
    primaries = {0: "no node", 1: "one node", 2: "both nodes"}.get(section.primaries, "?")
    return f"{minors} on {where}, port {section.port}, Primary on {primaries}"


def _describe_samba_servers(config: Config) -> str:
    if config.samba_service:
        return f"served by service {config.samba_service}"
    if config.samba.clustering == "none":
        return 'not served, because [samba] has clustering = "none"'
    return f"served by {' and '.join(config.samba.serve_on or config.storage_nodes)}"


def _describe_alert_targets(config: Config) -> str:
    """Where a supervisor sends them. A command's arguments and a webhook's URL may have a password."""
    alerts = config.supervise.alerts
    ways = (
        alerts.command and f"the program {alerts.command[0]}",
        alerts.webhook and "a webhook",
        ", ".join(alerts.mail_to),
        alerts.apprise and f"{len(alerts.apprise)} URL{'s' if len(alerts.apprise) > 1 else ''} of Apprise",
    )
    return (
        "to " + " and to ".join(way for way in ways if way)
        if any(ways)
        else "only in the log of `orchestrate supervise`"
    )
