"""Says where what runs differs from what is wished, for `status`, `check` and the alarms."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum

from attrs import frozen

from states.model.config_drift import (
    cluster_service_records,
    kernel_setting_differences,
    nodes_lacking_quorum_or_fencing,
    removed_parts_still_running,
)
from states.model.facts import ClusterFacts
from states.model.goal import Goal, WantedResource
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind
from states.model.room import MIB
from states.model.running_config import WRITE_GUARD_SETTINGS
from states.model.size_format import format_size
from states.model.state_enums import Layer, Role
from states.planning.growth import sides_of_each_volume, unused_kib
from states.rules.other_cluster_managers import find_resource_manager
from states.rules.upgrade_rules import nodes_with_drbd_84, why_upgrade_cannot_begin


class DriftKind(Enum):
    """Kinds of remarks."""

    GUARD = "unguarded"
    SETTING = "setting"
    LEFTOVER = "leftover"
    RESOURCE = "dropped-resource"
    ROOM = "unused-room"
    STALE_SIZE = "stale-size"
    OLD_DRBD = "old-drbd"


STANDING_KINDS = (DriftKind.STALE_SIZE, DriftKind.RESOURCE, DriftKind.ROOM)
"""`up` leaves these as they are, so their own advice has to be shown."""


@frozen
class DriftRemark:
    """One difference on one node. `words`: a sentence without its full stop."""

    kind: DriftKind
    resource: str
    node: str
    words: str
    advice: Advice


def all_drift_remarks(goal: Goal, facts: ClusterFacts) -> tuple[DriftRemark, ...]:
    """Every difference, the gravest first."""
    return (
        *(one for wanted in goal.resources for one in missing_safeguard_remarks(facts, wanted)),
        *(one for wanted in goal.resources for one in _differing_settings_remarks(facts, wanted)),
        *_leftover_service_remarks(goal, facts),
        *_old_drbd_remarks(goal, facts),
        *standing_remarks(goal, facts),
    )


def standing_remarks(goal: Goal, facts: ClusterFacts) -> tuple[DriftRemark, ...]:
    """The differences that `up` leaves as they are."""
    return (
        *_stale_size_remarks(goal, facts),
        *_dropped_resource_remarks(goal, facts),
        *_unused_room_remarks(goal, facts),
    )


def _old_drbd_remarks(goal: Goal, facts: ClusterFacts) -> Iterator[DriftRemark]:
    for node in nodes_with_drbd_84(goal, facts):
        refused = why_upgrade_cannot_begin(goal, facts)
        said = f"{node.name} runs DRBD {node.version}, and cluster.toml wants DRBD 9"
        advice = Advice("to upgrade one node after the other", UP) if refused is None else refused[1]
        yield DriftRemark(DriftKind.OLD_DRBD, goal.resources[0].name, node.name, said, advice)


def _stale_size_remarks(goal: Goal, facts: ClusterFacts) -> Iterator[DriftRemark]:
    """Nodes whose kernel has not learnt that a shared volume was extended. If cluster.toml has its size, `up` tells
    them."""
    for placed in goal.stack.layers if goal.stack is not None else ():
        seen = {node: volume for node in placed.nodes if (volume := facts.node(node).layer(placed.name).volume)}
        largest = max((volume.kib for volume in seen.values()), default=0)
        for node, volume in seen.items():
            sized = facts.node(node).layer(placed.name.replace("active", "extended", 1)).state is Layer.DOWN
            if volume.kib < largest and not sized:
                said = (
                    f"{volume.name} has {format_size(largest)}, but {node} still sees {format_size(volume.kib)}, so "
                    "its GFS2 can fail there"
                )
                advice = Advice("to load the new size", ("lvchange", "--refresh", volume.name), node)
                yield DriftRemark(DriftKind.STALE_SIZE, placed.resource, node, said, advice)


def _unused_room_remarks(goal: Goal, facts: ClusterFacts) -> Iterator[DriftRemark]:
    """Volumes whose disks were all enlarged, and for which cluster.toml has no size."""
    for wanted in goal.resources:
        for sides in sides_of_each_volume(facts, wanted):
            number = sides[0].volume.number
            if wanted.sizes.of_disk(number) or not (kib := unused_kib(sides)):
                continue
            size = f'"{min(side.volume.backing_size or 0 for side in sides) // MIB}M"'
            key, name = (f"sizes.{number}", f"{wanted.name}/{number}") if number else ("size", wanted.name)
            words = f"to use the room, write {key} = {size} in [resource.{wanted.name}] of cluster.toml"
            advice = Advice(command=UP, first=ManualTask(ManualTaskKind.EDIT_CONFIG, words))
            if find_resource_manager(facts, wanted.name) is not None:
                primary = next((side for side in sides if side.role is Role.PRIMARY), sides[0])
                advice = Advice("to use the room", ("drbdadm", "resize", name), primary.node)
            said = f"the disks of {name} have {format_size(kib)} that DRBD does not use"
            yield DriftRemark(DriftKind.ROOM, wanted.name, sides[0].node, said, advice)


def missing_safeguard_remarks(facts: ClusterFacts, wanted: WantedResource) -> Iterator[DriftRemark]:
    """Nodes that could go on writing if they were cut off."""
    for node, words in nodes_lacking_quorum_or_fencing(facts, wanted):
        seen = facts.node(node).reachable
        said = (
            f"{wanted.name} on {node} {'runs' if seen else 'was last seen'} with {words}, so {node} could write while "
            "it is cut off"
        )
        away = Advice(first=ManualTask(ManualTaskKind.MAKE_REACHABLE, f"make {node} reachable", node))
        yield DriftRemark(
            DriftKind.GUARD, wanted.name, node, said, _restore_settings_advice(facts, wanted, node) if seen else away
        )


def why_takeover_is_disabled(goal: Goal, facts: ClusterFacts) -> str:
    """The sentence that replaces a promise about a lost node, if the kernels do not keep it; else ""."""
    for wanted in goal.resources:
        for node, words in nodes_lacking_quorum_or_fencing(facts, wanted):
            runs = "runs" if facts.node(node).reachable else "may run"
            return f"Nothing is taken over while {wanted.name} on {node} {runs} with {words}."
        for side in facts.resource_sides(wanted.name, wanted.nodes) if wanted.on_no_quorum else ():
            if side.configured and side.in_force is not None and not side.on_no_quorum:
                return f"Nothing is taken over, because DRBD on {side.node} has no quorum."
            if side.in_force is not None and wanted.tie_breaker in side.in_force.voteless:
                return (
                    f"Nothing is taken over, because DRBD on {side.node} does not count the vote of "
                    f"{wanted.tie_breaker}."
                )
    return ""


def _restore_settings_advice(facts: ClusterFacts, wanted: WantedResource, node: str) -> Advice:
    if find_resource_manager(facts, wanted.name) is not None:
        return Advice("to load the settings of its file", ("drbdadm", "adjust", wanted.name), node)
    return Advice("to put the wished settings into force", UP)


def _differing_settings_remarks(facts: ClusterFacts, wanted: WantedResource) -> Iterator[DriftRemark]:
    told = dict(nodes_lacking_quorum_or_fencing(facts, wanted))
    for node in facts.nodes:
        found = [
            str(one)
            for one in kernel_setting_differences(node.side(wanted.name))
            if one.name not in WRITE_GUARD_SETTINGS or node.name not in told
        ]
        if found:
            yield DriftRemark(
                DriftKind.SETTING,
                wanted.name,
                node.name,
                f"{wanted.name} on {node.name} runs with {', '.join(dict.fromkeys(found))}",
                _restore_settings_advice(facts, wanted, node.name),
            )


def _leftover_service_remarks(goal: Goal, facts: ClusterFacts) -> Iterator[DriftRemark]:
    for node in facts.nodes:
        for record in cluster_service_records(goal, node):
            if left := removed_parts_still_running(goal, record):
                said = (
                    f"{record.service}: {node.name} still has {', '.join(map(str, left))}, which cluster.toml no "
                    "longer names"
                )
                yield DriftRemark(
                    DriftKind.LEFTOVER,
                    record.resource,
                    node.name,
                    said,
                    Advice(f"to stop {'them' if left[1:] else 'it'}", UP),
                )


def _dropped_resource_remarks(goal: Goal, facts: ClusterFacts) -> Iterator[DriftRemark]:
    """Resources that had a service, are gone from cluster.toml, and that DRBD still has."""
    for node in facts.nodes:
        for record in cluster_service_records(goal, node):
            if (
                record.device
                and goal.resources.find(record.resource) is None
                and not any(one.to for one in goal.resources)
            ):
                yield DriftRemark(
                    DriftKind.RESOURCE,
                    record.resource,
                    node.name,
                    f"DRBD on {node.name} still runs {record.resource}, which cluster.toml no longer names",
                    Advice("to stop it", ("drbdadm", "down", record.resource), node.name),
                )
