"""Small scripts that a follower runs, for changes that nothing announces and that need a program to be seen.

A probe decides nothing. When its sign changes, or it stops answering, the node gets a look, and the look changes the
state. So a sign has only what matters: a step of fullness, not a number of blocks that differs every time.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from attrs import frozen

from orchestrator.config import Config
from orchestrator.subjects import exported_by_subjects
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from states.model.fullness import ROOM_STEP_PERCENT, UNUSABLE_ON_GFS2_KIB

GUARDS_SCRIPT = strip_shell_comments(read_scripts("drbd/look_generation.sh", "drbd/look_guards.sh")) + "\nguards_sign"
"""Notices that somebody has changed DRBD's quorum or fencing."""
SERVICE_FUNCTIONS = strip_shell_comments(
    read_scripts("subjects/service/look_mount.sh", "subjects/service/look_signs.sh")
)


@frozen
class PeriodicProbe:
    """A script that a follower runs from time to time. `name`: one word, unique on its node. `script`: it sets `$sign`,
    and has every function that it calls. `inputs`: a call of `probe_inputs.sh`, which is made every `every` seconds.
    The script runs if these inputs have changed, and at least every five minutes. It runs beside the follower, so it
    may hang; it pauses while a run has just taken the lease."""

    name: str
    script: str
    inputs: str
    every: int


def probes_for_node(config: Config, node: str) -> tuple[PeriodicProbe, ...]:
    """All probes of one node."""
    if node not in config.storage_nodes:
        return ()
    found = [one for probes in exported_by_subjects("follow", "periodic_probes") for one in probes(config, node)]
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


def sign_script(*call: str) -> str:
    """A script that calls one function of `look_signs.sh`."""
    return f"{SERVICE_FUNCTIONS}\n{shlex.join(call)}"


def room_probe(name: str, mount: str, inputs: str, *unusable_kib: str) -> PeriodicProbe:
    """The probe that notices a change of the free space of a mount."""
    return PeriodicProbe(name, sign_script("room_sign", mount, str(ROOM_STEP_PERCENT), *unusable_kib), inputs, 5)


def _probes_of_shared_file_systems(config: Config, node: str) -> Iterator[PeriodicProbe]:
    for name, one in config.filesystem.items():
        resources = (one.resource, *(disk.partition("/")[0] for disk in config.further_disks(name)))
        minors = {str(volume.minor) for each in resources for volume in config.resource_placement(each, node).volumes}
        inputs = " ".join(("recent_write_of_either_node", *sorted(minors)))
        yield room_probe(f"room-of-{name}", one.mount, inputs, str(UNUSABLE_ON_GFS2_KIB))


def service_mount_points(config: Config) -> tuple[str, ...]:
    """The places whose lines in /proc/mounts a follower compares, beside those of GFS2."""
    return tuple(section.mount for section in config.service.values() if section.mount)
