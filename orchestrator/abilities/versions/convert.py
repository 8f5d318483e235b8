"""Puts the thick volume of a pair that exists into a thin pool, in place."""

from __future__ import annotations

import re

from attrs import evolve

from orchestrator.abilities.versions.files import volume_of_disk
from orchestrator.abilities.versions.reports import SCRIPT
from orchestrator.abilities.versions.take import node_shell
from orchestrator.config import Config
from orchestrator.config.validate_versions import versioned_resource
from orchestrator.node_call import NodeShell
from orchestrator.run.rolling_job import NodeWork, Work, WorkOnNode
from orchestrator.transport import Transport
from states.abilities.versions.layout import BackingVolume
from states.machines.rolling import Rolling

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


def conversion_work(volume: BackingVolume) -> NodeWork:
    """Return the work that puts a thick volume into a thin pool, and extends the pool to its wanted size.

    A converted volume fills its pool, but has all its chunks. So it can serve before the pool is extended."""
    layout = volume.wanted_pool

    async def call(on: WorkOnNode, what: str, *words: object, limit: float) -> bool:
        shell = node_shell(on.remote.transport, volume.node)
        await evolve(shell, script=f"{shell.script}\n{on.guard}").call(what, *map(str, words), limit=limit)
        return False

    async def make_thin(on: WorkOnNode) -> bool:
        sizes = layout.chunk_kib, layout.metadata_kib
        return await call(on, "make its volume thin", "make_thin", volume.name, *sizes, limit=3600)

    async def extend_pool(on: WorkOnNode) -> bool:
        return await call(on, "extend its pool", "extend_pool", volume.name, layout.data_kib, limit=180)

    steps: dict[Rolling, Work] = {} if volume.pool else {Rolling.THICK_VOLUME: make_thin}
    steps[Rolling.SMALL_POOL] = extend_pool
    return NodeWork(volume.node, steps, needs_stop=not volume.pool, starts_after_failure=True)
