"""Finds mistakes in the keys with which a pair looks after itself."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config.sections import FREEZE, Config, service_of_resource

HOST = r"[A-Za-z0-9:][A-Za-z0-9_.:-]*"


def on_nodes_problems(config: Config) -> Iterator[str]:
    """What is wrong, each as `key: what was expected`."""
    for key in (key for key in ("on_nodes", "hand_over") if getattr(config.supervise, key)):
        if config.cluster.uses_cman:
            yield f'supervise.{key}: it needs systemd, which the nodes of profile = "rhcs" do not have'
        elif len(config.storage_nodes) != 2:
            yield f"supervise.{key}: two nodes with storage were expected, found {len(config.storage_nodes)}"
    for name, node in config.node.items():
        if not re.fullmatch(f"({HOST})?", node.address_on_nodes):
            yield f"node.{name}.address_on_nodes: a host name or an IP address was expected, found {node.address_on_nodes!r}"
    for name in config.resource:
        if why := _why_fencing_cannot_be_chosen(config, name):
            yield f"resource.{name}.fencing: {why}"


def _why_fencing_cannot_be_chosen(config: Config, name: str) -> str:
    section = config.resource[name]
    if section.fencing not in ("", FREEZE, "dont-care"):
        return f'"{FREEZE}" or "dont-care" was expected, found {section.fencing!r}'
    if section.fencing in ("", config.wanted_resource_state(name).fencing):
        return ""
    if config.has_gfs2:
        return "with a [filesystem.NAME], DRBD fences exactly if each node has a [node.NAME.fence]. Remove this line"
    if service_of_resource(config, name) is None:
        return "it needs a [service.NAME] on this resource"
    if config.no_quorum_policy(name):
        return "DRBD's quorum already keeps a node from writing alone. Remove this line"
    if section.protocol != "C":
        return 'it needs protocol = "C", because the other node must have every confirmed write'
    return "it needs a fence agent for each node, in [node.NAME.fence], or a [witness]"
