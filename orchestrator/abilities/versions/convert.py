"""Puts the thick volume of a pair that exists into a thin pool, in place."""

from __future__ import annotations

import re

from orchestrator.abilities.recovery.freeze import NodeShell
from orchestrator.abilities.versions.files import volume_of_disk
from orchestrator.abilities.versions.reports import SCRIPT
from orchestrator.abilities.versions.take import node_shell
from orchestrator.config import Config
from orchestrator.config.validate_versions import versioned_resource
from orchestrator.transport import Transport
from states.abilities.versions.layout import BackingVolume

VOLUME_LINE = re.compile(r"^ *(\S+)\|(\d+)[.\d]*\|(\d+)[.\d]*\|(\S*)$", re.MULTILINE)


async def read_backing_volume(config: Config, transport: Transport, node: str) -> BackingVolume:
    """Ask a node's LVM about the volume below DRBD. Raises StepFailedError."""
    disk = config.backing_disk_of(versioned_resource(config), node)
    name = volume_of_disk(disk)
    said = await NodeShell(transport, node, SCRIPT).call("ask LVM", "describe_volume", name) if name else ""
    return parse_backing_volume(node, disk, said)


def parse_backing_volume(node: str, disk: str, said: str) -> BackingVolume:
    """Parse `said`, the output of the shell function `describe_volume`."""
    name, listed = volume_of_disk(disk), {one[0]: one[1:] for one in VOLUME_LINE.findall(said)}
    if name not in listed:
        return BackingVolume(node, disk)
    kib, free, pool = listed[name]
    pool = pool and f"{name.partition('/')[0]}/{pool}"
    version = re.search(r"LVM version: +(\d+)\.(\d+)\.(\d+)", said)
    lvm = tuple(map(int, version.groups())) if version else ()
    pool_kib = int(listed[pool][0]) if pool in listed else 0
    return BackingVolume(node, disk, name, int(kib), int(free), pool, pool_kib, lvm, "has thin_check" in said)


async def give_pool(transport: Transport, volume: BackingVolume) -> None:
    """Put a thick volume into a thin pool, and extend the pool to its wanted size. DRBD has to be down on that node if
    the volume is thick. Raises StepFailedError.

    A converted volume fills its pool, but has all its chunks. So it needs no room before the pool is extended."""
    shell, layout = node_shell(transport, volume.node), volume.wanted_pool
    if not volume.pool:
        await shell.call(
            "make its volume thin",
            "make_thin",
            volume.name,
            str(layout.chunk_kib),
            str(layout.metadata_kib),
            limit=3600,
        )
    await shell.call("extend its pool", "extend_pool", volume.name, str(layout.data_kib))
