"""A node that reboots tells the other one first. What follows from the reboot alone is then no alarm, for a while."""

from __future__ import annotations

from collections.abc import Iterator

from states.health.assessment import Assessment
from states.machines.machine_health import healthy_resources_and_layers
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, RunState
from states.model.problem import LayerOnNode, Problem, Scope
from states.model.state_enums import DiskState
from states.subjects.installation.facts import BACK, RebootNote

AWAY_SECONDS = 720.0
"""For a shutdown, and a boot of ten minutes."""
REJOIN_SECONDS = 120.0
"""From the first answer after the boot until the pair is whole."""
SETTLE_SECONDS = 30.0
"""For which the last look at the node that has taken over may still be from before the move."""


def nodes_in_reboot(facts: ClusterFacts) -> set[str]:
    """From the start of their shutdown, which can be seen before the note is, until they have rejoined."""
    noted = {note.node for keeper, note in _notes(facts) if _is_in_force(facts, keeper, note)}
    return noted | {node.name for node in facts.nodes if node.leaving}


def may_hand_over(facts: ClusterFacts, resource: str) -> bool:
    """A node reboots, and the clients do not have to wait for its boot because the other copy is whole."""
    away = nodes_in_reboot(facts)
    disks = [node.side(resource).disk for node in facts.nodes if node.name not in away]
    return bool(away) and (not disks or DiskState.UP_TO_DATE in disks)


def is_explained_by_reboot(facts: ClusterFacts, alarm: Problem) -> bool:
    """The alarm only says that a node shuts down, is away after it has announced its reboot, or is still rejoining."""
    away, scope, subject = nodes_in_reboot(facts), alarm.kind.reboot_explains, alarm.subject
    return bool(away) and (
        (scope is Scope.NODE and subject in away)
        or (scope is Scope.LAYER and isinstance(subject, LayerOnNode) and subject.node in away)
        or (scope is Scope.RESOURCE and any(node.has_resource(alarm.about) for node in facts.nodes))
    )


def may_predate_hand_over(facts: ClusterFacts, alarm: Problem) -> bool:
    """The alarm is about a layer that the move at a reboot may just have started."""
    return alarm.kind.reboot_explains is Scope.LAYER and bool(nodes_in_reboot(facts))


def note_changes(goal: Goal, facts: ClusterFacts) -> Iterator[tuple[str, RebootNote, RebootNote | None]]:
    """Each node whose note is out of date, that note, and its successor. So a node that is lost just after its
    reboot is missed at once."""
    for keeper, note in _notes(facts):
        node = facts.node(note.node)
        if not _is_in_force(facts, keeper, note) or (note.boot_id == BACK and _has_rejoined(goal, facts)):
            yield keeper.name, note, None
        elif node.reachable and note.boot_id not in (BACK, node.boot_id):
            yield keeper.name, note, RebootNote(note.node, BACK, keeper.uptime)


def _notes(facts: ClusterFacts) -> Iterator[tuple[NodeFacts, RebootNote]]:
    for keeper in facts.nodes:
        note = keeper.installation.reboot_note if keeper.installation is not None else None
        if note is not None and any(node.name == note.node for node in facts.nodes):
            yield keeper, note


def _is_in_force(facts: ClusterFacts, keeper: NodeFacts, note: RebootNote) -> bool:
    if note.boot_id == BACK:
        return facts.node(note.node).reachable and keeper.uptime - note.since < REJOIN_SECONDS
    return keeper.uptime - note.since < AWAY_SECONDS


def _has_rejoined(goal: Goal, facts: ClusterFacts) -> bool:
    whole = healthy_resources_and_layers(RunState(goal, facts)) >= {one.name for one in goal.resources}
    return (
        whole
        and all(node.fresh for node in facts.nodes)
        and not any(is_explained_by_reboot(facts, alarm) for alarm in Assessment(goal, facts).problems)
    )
