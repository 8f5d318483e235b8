"""Says where what runs differs from what is wished, for `status`, `check` and the alarms. The evidence of each
problem is a whole sentence, which `status` prints alone."""

from __future__ import annotations

from collections.abc import Iterator

from states.health.risky_settings import missing_safeguard_problems, restore_settings_advice
from states.model.facts import ClusterFacts
from states.model.goal import Goal, WantedResource
from states.model.problem import Problem, ProblemKind, Severity, SideOf
from states.model.remedy import UP, Advice, advise_edit
from states.model.running_config import WRITE_GUARD_SETTINGS
from states.model.size_format import format_size
from states.model.sizes import MIB
from states.model.state_enums import Layer, Role
from states.model.write_guards import nodes_lacking_quorum_or_fencing
from states.rules.other_cluster_managers import find_resource_manager
from states.subjects.drift.facts import cluster_service_records, kernel_setting_differences, removed_parts_still_running
from states.subjects.growth.steps import sides_of_each_volume, unused_kib
from states.subjects.upgrade.rules import nodes_with_drbd_84, why_upgrade_cannot_begin

SETTING = ProblemKind("setting", Severity.NOTICE)
LEFTOVER = ProblemKind("leftover", Severity.NOTICE)
DROPPED_RESOURCE = ProblemKind("dropped-resource", Severity.NOTICE, outlasts_up=True)
UNUSED_ROOM = ProblemKind("unused-room", Severity.NOTICE, outlasts_up=True)
STALE_SIZE = ProblemKind("stale-size", Severity.CRITICAL, outlasts_up=True)
OLD_DRBD = ProblemKind("old-drbd", Severity.NOTICE)


def differences(goal: Goal, facts: ClusterFacts) -> tuple[Problem, ...]:
    """Every difference, the gravest first."""
    return (
        *(one for wanted in goal.resources for one in missing_safeguard_problems(facts, wanted)),
        *(one for wanted in goal.resources for one in _differing_settings_problems(facts, wanted)),
        *_leftover_service_problems(goal, facts),
        *_old_drbd_problems(goal, facts),
        *standing_problems(goal, facts),
    )


def standing_problems(goal: Goal, facts: ClusterFacts) -> tuple[Problem, ...]:
    """The differences that `up` leaves as they are."""
    return (
        *_stale_size_problems(goal, facts),
        *_dropped_resource_problems(goal, facts),
        *_unused_room_problems(goal, facts),
    )


def _old_drbd_problems(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for node in nodes_with_drbd_84(goal, facts):
        refused = why_upgrade_cannot_begin(goal, facts)
        said = f"{node.name} runs DRBD {node.version}, and cluster.toml wants DRBD 9"
        advice = Advice("to upgrade one node after the other", UP) if refused is None else refused[1]
        yield Problem(
            OLD_DRBD, SideOf(goal.resources[0].name, node.name), "it is not upgraded to DRBD 9 yet", said, advice
        )


def _stale_size_problems(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """Yield a problem for each node whose kernel has not learnt that a shared volume was extended. If cluster.toml has
    the volume's size, `up` informs that node instead."""
    for placed in goal.stack.layers if goal.stack is not None else ():
        seen = {node: volume for node in placed.nodes if (volume := facts.node(node).layer(placed.name).volume)}
        largest = max((volume.kib for volume in seen.values()), default=0)
        for node, volume in seen.items():
            sized = facts.node(node).layer(f"extended {placed.subject}").state is Layer.DOWN
            if volume.kib < largest and not sized:
                said = (
                    f"{volume.name} has {format_size(largest)}, but {node} still sees {format_size(volume.kib)}, so "
                    "its GFS2 can fail there"
                )
                advice = Advice("to load the new size", ("lvchange", "--refresh", volume.name), node)
                yield Problem(
                    STALE_SIZE,
                    SideOf(placed.resource, node),
                    "a node has the old size of a shared volume",
                    said,
                    advice,
                )


def _unused_room_problems(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """Yield a problem for each volume whose disks were all enlarged, and for which cluster.toml has no size."""
    for wanted in goal.resources:
        for sides in sides_of_each_volume(facts, wanted):
            number = sides[0].volume.number
            if wanted.sizes.of_disk(number) or not (kib := unused_kib(sides)):
                continue
            size = f'"{min(side.volume.backing_size or 0 for side in sides) // MIB}M"'
            key, name = (f"sizes.{number}", f"{wanted.name}/{number}") if number else ("size", wanted.name)
            words = f"to use the room, write {key} = {size} in [resource.{wanted.name}] of cluster.toml"
            advice = advise_edit(words, UP)
            if find_resource_manager(facts, wanted.name) is not None:
                primary = next((side for side in sides if side.role is Role.PRIMARY), sides[0])
                advice = Advice("to use the room", ("drbdadm", "resize", name), primary.node)
            said = f"the disks of {name} have {format_size(kib)} that DRBD does not use"
            yield Problem(
                UNUSED_ROOM,
                SideOf(wanted.name, sides[0].node),
                "its disks have room that it does not use",
                said,
                advice,
            )


def _differing_settings_problems(facts: ClusterFacts, wanted: WantedResource) -> Iterator[Problem]:
    told = dict(nodes_lacking_quorum_or_fencing(facts, wanted))
    for node in facts.nodes:
        found = [
            str(one)
            for one in kernel_setting_differences(node.side(wanted.name))
            if one.name not in WRITE_GUARD_SETTINGS or node.name not in told
        ]
        if found:
            yield Problem(
                SETTING,
                SideOf(wanted.name, node.name),
                "a wished setting is not in force",
                f"{wanted.name} on {node.name} runs with {', '.join(dict.fromkeys(found))}",
                restore_settings_advice(facts, wanted, node.name),
            )


def _leftover_service_problems(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for node in facts.nodes:
        for record in cluster_service_records(goal, node):
            if left := removed_parts_still_running(goal, record):
                said = (
                    f"{record.service}: {node.name} still has {', '.join(map(str, left))}, which cluster.toml no "
                    "longer names"
                )
                yield Problem(
                    LEFTOVER,
                    SideOf(record.resource, node.name),
                    "a part of a service was taken out of cluster.toml, and still runs",
                    said,
                    Advice(f"to stop {'them' if left[1:] else 'it'}", UP),
                )


def _dropped_resource_problems(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """Yield a problem for each resource that had a service, is gone from cluster.toml, and still runs in DRBD."""
    for node in facts.nodes:
        for record in cluster_service_records(goal, node):
            if (
                record.device
                and goal.resources.find(record.resource) is None
                and not any(one.to for one in goal.resources)
            ):
                yield Problem(
                    DROPPED_RESOURCE,
                    SideOf(record.resource, node.name),
                    "a resource was taken out of cluster.toml, and still runs",
                    f"DRBD on {node.name} still runs {record.resource}, which cluster.toml no longer names",
                    Advice("to stop it", ("drbdadm", "down", record.resource), node.name),
                )
