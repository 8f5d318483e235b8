"""Finds what DRBD runs on a node beside the resources of cluster.toml. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection

from orchestrator.drbd.definitions.parse_dump import is_same_host_name, parse_definitions
from orchestrator.text.output_sections import OutputSections


def resources_not_in_config(
    node: str, sections: OutputSections, minors: Collection[int], resources: Collection[str]
) -> tuple[str, ...]:
    """The other resources that have a device in the kernel. A device that no file defines is named by its path."""
    others = [
        minor
        for minor in re.findall(r"drbd([0-9]{1,9})$", sections.get("devices") or "", re.MULTILINE)
        if int(minor) not in minors
    ]
    # up to 8.3, a device stays after `down`
    if not others or re.match(r"version: 8\.[0-3]\.", sections.get("proc-drbd") or ""):
        return ()
    names = {
        volume.minor: one.name
        for one in parse_definitions(sections.get("definitions") or "")
        for host in one.hosts
        for volume in host.volumes
        if one.stacked or is_same_host_name(host.name, node) or host.name == host.address
    }
    return tuple(
        name
        for name in dict.fromkeys(names.get(minor, f"/dev/drbd{minor}") for minor in others)
        if name not in resources
    )
