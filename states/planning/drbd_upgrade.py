"""Takes nodes from DRBD 8.4 to DRBD 9 (`drbd_version` in cluster.toml).

A run upgrades each node on which nothing runs. `up` stops the others one after the other, as `restart --rolling` does.
"""

from __future__ import annotations

from itertools import permutations

from states.machines import upgrade as rows
from states.model.copy_age import is_outdated_or_inconsistent
from states.model.facts import ClusterFacts, DrbdGeneration, LayerFact
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import same_generation
from states.model.goal import Decision, Goal, Refused, RunState, Step, WantedResource, wait_for_answers
from states.model.per_volume_facts import map_volumes
from states.model.resource_on_node import DefinitionFact, ResourceOnNode
from states.model.state_enums import Direction, DiskState, Layer, MetadataState, Role
from states.model.step_kinds import Action
from states.planning.step_safety_gate import admit_steps, step_for_side
from states.rules.upgrade_rules import nodes_with_drbd_84, runs_a_resource, why_upgrade_cannot_begin


def next_node_to_upgrade(goal: Goal, facts: ClusterFacts) -> str | Refused:
    """The node that has to be stopped next, one that serves nothing first; "" if there is none."""
    old = nodes_with_drbd_84(goal, facts)
    if not old or goal.direction is Direction.DOWN:
        return ""
    if (found := why_upgrade_cannot_begin(goal, facts)) is not None:
        return Refused("upgrade-is-possible", "upgrade to DRBD 9", *found)
    return min(old, key=lambda node: sum(side.role is Role.PRIMARY for _, side in node.sides)).name


def decide_module_and_files(run: RunState) -> Decision | None:
    """Unload DRBD 8.4 from the idle nodes and rewrite their files, before anything starts there. None if nothing is
    due, or the upgrade cannot begin: the pair then starts with 8.4."""
    goal, facts = run.goal, run.facts
    if not goal.wants_drbd_9 or goal.direction is Direction.DOWN or goal.unasked or goal.consents:
        return None
    if any(key.action in (Action.UNLOAD_MODULE, Action.REWRITE_FILE) for key in run.ledger.in_flight):
        return wait_for_answers()
    for wanted in goal.resources:
        sides = facts.resource_sides(wanted.name, wanted.nodes)
        steps = [Step.from_row(rows.REWRITE, side.node, wanted.name) for side in sides if _has_file_of_84(side)]
        if steps and not wanted.to:
            return admit_steps(run, wanted, steps)
    idle = [node for node in nodes_with_drbd_84(goal, facts) if not runs_a_resource(node)]
    wanted = goal.resources[0]
    if not idle or wanted.to or why_upgrade_cannot_begin(goal, facts) is not None:
        return None
    steps = [Step.from_row(rows.UNLOAD, node.name, wanted.name, words={"version": node.next_version}) for node in idle]
    return admit_steps(run, wanted, steps)


def _has_file_of_84(side: ResourceOnNode) -> bool:
    """And metadata that DRBD 9 has not numbered yet."""
    unconverted = any(one.metadata_of == DrbdGeneration.V84.value for one in side.volumes)
    return unconverted and side.defined is not None and side.defined.written_for_84


def conversion_steps(run: RunState, wanted: WantedResource) -> list[Step]:
    """One for each volume that has the metadata of 8.4 on a node with DRBD 9."""
    if run.goal.direction is Direction.DOWN or wanted.to:
        return []
    sides = (run.facts.node(name).side(wanted.name) for name in run.goal.participating_nodes(wanted.nodes, run.facts))
    return [
        step_for_side(rows.CONVERT, one, wanted.for_volume(one.volume.number) if side.has_several_volumes else wanted)
        for side in sides
        if side.volume.metadata_of or side.has_several_volumes
        for one in side.each
        if one.volume.metadata_of == DrbdGeneration.V84.value
    ]


def renewal_steps(run: RunState, wanted: WantedResource) -> list[Step]:
    """With fencing, a Secondary that leaves outdates its disk. If that one has 8.4, DRBD 9 reads "Inconsistent", and
    goes on writing under the identifier that both have (seen: 9.3.3)."""
    if not run.goal.wants_drbd_9 or run.goal.direction is Direction.DOWN or len(wanted.nodes) != 2:
        return []
    return [
        step_for_side(rows.RENEW, one, wanted.for_volume(one.volume.number) if side.has_several_volumes else wanted)
        for side, peer in permutations(run.facts.resource_sides(wanted.name, wanted.nodes))
        if run.facts.node(side.node).generation is DrbdGeneration.V9
        for one in side.each
        if _has_unnamed_writes(one, peer.of_volume(one.volume.number))
    ]


def _has_unnamed_writes(side: ResourceOnNode, peer: ResourceOnNode) -> bool:
    mine, theirs = side.identifiers, peer.identifiers
    return (
        mine is not None
        and theirs is not None
        and (side.disk, side.peer_disk, side.connected) == (DiskState.UP_TO_DATE, DiskState.INCONSISTENT, False)
        and (mine.bitmap, theirs.bitmap) == (0, 0)
        and same_generation(mine.current, theirs.current)
        and is_outdated_or_inconsistent(peer)
    )


def facts_after_upgrade_step(facts: ClusterFacts, step: Step) -> ClusterFacts:
    """What a plan expects of a step of this module."""

    def expected(side: ResourceOnNode) -> ResourceOnNode:
        if step.do is Action.REWRITE_FILE:
            return evolve(side, defined=DefinitionFact(Layer.UP, "as expected"))
        if step.volume not in (None, side.volume.number):
            return side
        if step.do is Action.CONVERT_METADATA:
            return side.changed(metadata_of="")
        if step.do is Action.RENEW_IDENTIFIER and (ids := side.identifiers) is not None:
            return side.changed(identifiers=evolve(ids, current=ids.current ^ 0x10, bitmap=ids.current))  # any other
        has_metadata = side.volume.metadata is MetadataState.VALID and not side.volume.metadata_of
        return side.changed(metadata_of=DrbdGeneration.V84.value if has_metadata else "")

    node = facts.node(step.node)
    for name, side in node.sides:
        if step.do is Action.UNLOAD_MODULE or name == step.resource:
            node = node.with_side(name, map_volumes(side, expected))
    if step.do is Action.UNLOAD_MODULE:
        node = evolve(node, generation=DrbdGeneration.V9, version=node.next_version, next_version="")
        node = node.with_layer(LayerFact("module", Layer.DOWN, "as expected"))
    if step.do is Action.REWRITE_FILE:
        node = node.with_layer(LayerFact("config", Layer.UP, "as expected"))
    return facts.with_node(node)
