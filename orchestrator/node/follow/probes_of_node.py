"""The periodic probes that one node needs."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.node.follow.periodic_probes import PeriodicProbe, room_probe
from orchestrator.subjects.ctdb import follow as ctdb_follow
from orchestrator.subjects.service import follow as service_follow
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from states.model.fullness import UNUSABLE_ON_GFS2_KIB

GUARDS_SCRIPT = strip_shell_comments(read_scripts("drbd/look_generation.sh", "drbd/look_guards.sh")) + "\nguards_sign"
"""Notices that somebody has changed DRBD's quorum or fencing."""


def probes_for_node(config: Config, node: str) -> tuple[PeriodicProbe, ...]:
    """All probes of one node."""
    if node not in config.storage_nodes:
        return ()
    found = [*service_follow.periodic_probes(config, node), *ctdb_follow.periodic_probes(config, node)]
    found += _probes_of_shared_file_systems(config, node)
    if any(
        one.on_no_quorum or one.fencing != "dont-care" or one.as_found
        for one in map(config.wanted_resource_state, config.resource)
    ):
        found.append(PeriodicProbe("guards", GUARDS_SCRIPT, "any_process", 30))
    return tuple(found)


def room_probes_for_node(config: Config, node: str) -> tuple[PeriodicProbe, ...]:
    """The probes that notice a change of the free space. No alarm announces that to a supervisor that stands by."""
    return tuple(one for one in probes_for_node(config, node) if one.name.startswith("room-"))


def _probes_of_shared_file_systems(config: Config, node: str) -> Iterator[PeriodicProbe]:
    for name, one in config.filesystem.items():
        resources = (one.resource, *(disk.partition("/")[0] for disk in config.further_disks(name)))
        minors = {str(volume.minor) for each in resources for volume in config.resource_placement(each, node).volumes}
        inputs = " ".join(("recent_write_of_either_node", *sorted(minors)))
        yield room_probe(f"room-of-{name}", one.mount, inputs, str(UNUSABLE_ON_GFS2_KIB))


def service_mount_points(config: Config) -> tuple[str, ...]:
    """The places whose lines in /proc/mounts a follower compares, beside those of GFS2."""
    return tuple(section.mount for section in config.service.values() if section.mount)
