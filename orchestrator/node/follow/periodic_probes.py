"""Small scripts that a follower runs again and again, for changes that nothing announces and that need a program to be
seen.

A probe decides nothing. When its output changes, or it stops answering, the node gets a look, and the look changes the
state. So a probe prints only what matters: "nearly-full", not a number of blocks that differs every time.
"""

from __future__ import annotations

from attrs import frozen

from orchestrator.config import Config
from orchestrator.file_server.ctdb.files import smbd_watch_script
from orchestrator.layers.service.steps import service_watch_script
from orchestrator.node import look
from orchestrator.text.read_shell_scripts import read_scripts

GUARDS_SCRIPT = "\n".join((look.SCRIPT, read_scripts("drbd/look_guards.sh"), "look_guards"))
"""Notices that somebody has changed DRBD's quorum or fencing."""


@frozen
class PeriodicProbe:
    """`name`: one word, unique on its node. `script`: a whole script for `sh -c`, with every function that it calls.
    `every`: seconds between two runs. It runs beside the follower, so it may hang, and is ended after 10 s; it pauses
    while a run has just taken the lease."""

    name: str
    script: str
    every: int = 3


def probes_for_node(config: Config, node: str) -> tuple[PeriodicProbe, ...]:
    """All probes of one node."""
    found: list[PeriodicProbe] = []
    if config.service and node in config.storage_nodes:
        found.append(PeriodicProbe("services", service_watch_script(config), 5))
    if config.filesystem and config.share and not config.cluster.uses_cman and node in config.storage_nodes:
        found.append(PeriodicProbe("smbd", smbd_watch_script(), 5))
    guarded = any(
        one.on_no_quorum or one.fencing != "dont-care" or one.as_found
        for one in map(config.wanted_resource_state, config.resource)
    )
    if guarded and node in config.storage_nodes:
        found.append(PeriodicProbe("guards", GUARDS_SCRIPT, 2))
    return tuple(found)


def service_mount_points(config: Config) -> tuple[str, ...]:
    """The places whose lines in /proc/mounts a follower compares, beside those of GFS2."""
    return tuple(section.mount for section in config.service.values() if section.mount)
