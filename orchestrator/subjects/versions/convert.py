"""Puts the thick volume of a pair that exists into a thin pool, in place."""

from __future__ import annotations

import re
from functools import partial

from attrs import evolve

from orchestrator.advice_output import add_current_config_flag
from orchestrator.config import Config
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell, ask_each
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.rolling_job import NodeWork, Work, WorkOnNode
from orchestrator.subjects.versions.files import volume_of_disk
from orchestrator.subjects.versions.take import node_shell
from orchestrator.subjects.versions.validate import versioned_resource
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.health.resync_summary import running_resyncs
from states.machines.rolling import Rolling
from states.model.facts import ClusterFacts
from states.model.remedy import advise_repair
from states.model.state_enums import Direction
from states.rules.backup import primary_nodes
from states.subjects.versions.layout import BackingVolume, conversion_order, why_not_convertible
from states.subjects.versions.problems import CONVERT
from states.subjects.versions.take import refusal

VOLUME_LINE = re.compile(r"^ *(\S+)\|(\d+)[.\d]*\|(\d+)[.\d]*\|(\S*)$", re.MULTILINE)


async def read_backing_volume(config: Config, transport: Transport, node: str) -> BackingVolume:
    """Ask a node's LVM about the volume below DRBD. Raises StepFailedError."""
    disk = config.backing_disk_of(versioned_resource(config), node)
    name = volume_of_disk(disk)
    said = (
        await NodeShell(transport, node, read_scripts("subjects/disk/thin_pool.sh")).call(
            "ask LVM", "describe_volume", name
        )
        if name
        else ""
    )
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


async def read_unconverted_volumes(remote: NodeScriptRunner, facts: ClusterFacts) -> list[BackingVolume]:
    """Return the volumes that lack their pool, in the order of their conversion. Raises StepFailedError."""
    config = remote.config
    primaries = primary_nodes(facts, config.wanted_resource_state(versioned_resource(config)))
    found = await ask_each(config.storage_nodes, partial(read_backing_volume, config, remote.transport))
    return conversion_order(found.values(), primaries)


async def volumes_to_convert(
    remote: NodeScriptRunner, facts: ClusterFacts, watch: ProgressListener, *, agreed: bool
) -> list[BackingVolume]:
    """Return the volumes to convert, in order. Raises RefusedError or StepFailedError only if the owner has `agreed`.
    Otherwise an obstacle is a warning, because the pair serves all the same."""
    config = remote.config
    try:
        volumes = await read_unconverted_volumes(remote, facts)
    except StepFailedError as error:
        if agreed:
            raise
        watch.show_message(f"warning: {error}")
        return []
    obstacles = [(one.node, *why) for one in volumes if (why := why_not_convertible(one))]
    needs_stop = any(not one.pool for one in volumes)  # a pool is extended while its node runs
    if needs_stop and running_resyncs(config.build_goal(Direction.UP), facts):
        obstacles.append(("", "a resync is running, so neither node can be stopped", "wait for its end"))
    if not obstacles:
        return volumes
    node, seen, task = obstacles[0]
    advice = advise_repair(node, task, CONVERT)
    if agreed:
        raise RefusedError(refusal("convert the volumes", seen, advice))
    watch.show_message(add_current_config_flag(f"warning: no versions are taken, because {seen}; {advice}"))
    return []
