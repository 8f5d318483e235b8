"""The part of `orchestrate up` that gives the volumes of a pair their thin pools, for [versions]."""

from __future__ import annotations

import sys

import anyio
import click

from orchestrator.abilities.versions.convert import read_backing_volume
from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.common import connect_to_nodes
from orchestrator.config import Config
from orchestrator.config.validate_versions import versioned_resource
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.run.progress_listener import ProgressListener
from states.abilities.versions.layout import BackingVolume, conversion_order, describe_conversion, why_not_convertible
from states.abilities.versions.problems import CONVERT
from states.abilities.versions.take import refusal
from states.health.resync_summary import running_resyncs
from states.model.facts import ClusterFacts
from states.model.remedy import Advice, advise_repair
from states.model.state_enums import Direction
from states.rules.backup import primary_nodes


def volumes_to_convert(
    config: Config, facts: ClusterFacts, watch: ProgressListener, *, agreed: bool, may_ask: bool
) -> list[BackingVolume]:
    """Return the volumes to convert, in order; none without the owner's consent. Raises RefusedError or StepFailedError
    only if the owner has `agreed`. Otherwise an obstacle is a warning, because the pair serves all the same."""
    primaries = primary_nodes(facts, config.wanted_resource_state(versioned_resource(config)))
    try:
        volumes = conversion_order(anyio.run(_read_volumes, config), primaries)
    except StepFailedError as error:
        if agreed:
            raise
        watch.show_message(f"warning: {error}")
        return []
    obstacles = [(one.node, *why) for one in volumes if (why := why_not_convertible(one))]
    needs_stop = any(not one.pool for one in volumes)  # a pool is extended while its node runs
    if needs_stop and running_resyncs(config.build_goal(Direction.UP), facts):
        obstacles.append(("", "a resync is running, so neither node can be stopped", "wait for its end"))
    for node, seen, task in obstacles[:1]:
        advice = advise_repair(node, task, CONVERT)
        if agreed:
            raise RefusedError(refusal("convert the volumes", seen, advice))
        watch.show_message(add_current_config_flag(f"warning: no versions are taken, because {seen}; {advice}"))
        return []
    if not volumes or agreed:
        return volumes
    if may_ask and sys.stdin.isatty():
        lines = ("Versions need thin volumes.", *map(describe_conversion, volumes), "That cannot be undone. Go on?")
        if click.confirm("\n".join(lines), err=True):
            return volumes
    advice = Advice("to give both nodes thin pools, which cannot be undone", CONVERT)
    watch.show_message(add_current_config_flag(f"warning: no versions are taken yet; {advice}"))
    return []


async def _read_volumes(config: Config) -> list[BackingVolume]:
    async with connect_to_nodes(config) as remote:
        return [await read_backing_volume(config, remote.transport, node) for node in config.storage_nodes]
