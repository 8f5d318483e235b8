"""Takes nodes from DRBD 8.4 to DRBD 9 (`drbd_version` in cluster.toml).

A run upgrades each node on which nothing runs. `up` stops the others one after the other, as `restart --rolling` does.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from itertools import permutations

from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.goal import Decision, Goal, Refused, RunState, Step, WantedResource, wait_for_answers
from states.model.remedy import UP, Advice
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, Role
from states.model.state_table import choose_row
from states.planning.step_safety_gate import admit_steps, step_for_side
from states.subjects.upgrade.rules import nodes_with_drbd_84, runs_a_resource, why_upgrade_cannot_begin
from states.subjects.upgrade.steps import (
    REWRITE_FILE,
    TABLE,
    UNLOAD_MODULE,
    Upgrade,
    identifier_state,
    metadata_state,
    node_state,
)


def next_node_to_upgrade(goal: Goal, facts: ClusterFacts) -> str | Refused:
    """The node that has to be stopped next, one that serves nothing first; "" if there is none."""
    old = nodes_with_drbd_84(goal, facts)
    if not old or goal.direction is Direction.DOWN:
        return ""
    if (found := why_upgrade_cannot_begin(goal, facts)) is not None:
        return Refused("upgrade-is-possible", "upgrade to DRBD 9", *found)
    return min(old, key=lambda node: sum(side.role is Role.PRIMARY for _, side in node.sides)).name


def advice_when_all_is_up(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """The next step if an upgrade is due."""
    node = next_node_to_upgrade(goal, facts)
    if isinstance(node, Refused):
        return node.advice
    return Advice("to take one node after the other to DRBD 9", UP) if node else None


def decide_module_and_files(run: RunState) -> Decision | None:
    """Unload DRBD 8.4 from the idle nodes and rewrite their files, before anything starts there. None if nothing is
    due, or the upgrade cannot begin: the pair then starts with 8.4."""
    goal, facts = run.goal, run.facts
    if not goal.wants_drbd_9 or goal.direction is Direction.DOWN or goal.unasked or goal.consents:
        return None
    if any(key.action in (UNLOAD_MODULE, REWRITE_FILE) for key in run.ledger.in_flight):
        return wait_for_answers()
    idle = [node.name for node in nodes_with_drbd_84(goal, facts) if not runs_a_resource(node)]
    may_unload = idle if idle and why_upgrade_cannot_begin(goal, facts) is None else []
    # what has begun is finished first
    turns = [
        *((Upgrade.OLD_FILE, one, one.nodes) for one in goal.resources),
        (Upgrade.OLD_MODULE, goal.resources[0], may_unload),
    ]
    for state, wanted, names in turns:
        steps = [
            Step.from_row(row, node.name, wanted.name, words={"version": node.next_version})
            for node in map(facts.node, names)
            if node_state(node, wanted.name) is state and (row := choose_row(TABLE, state))
        ]
        if steps and not wanted.to:
            return admit_steps(run, wanted, steps)
    return None


def conversion_steps(run: RunState, wanted: WantedResource) -> list[Step]:
    """One for each volume that has the metadata of 8.4 on a node with DRBD 9."""
    if run.goal.direction is Direction.DOWN or wanted.to:
        return []
    sides = run.facts.resource_sides(wanted.name, run.goal.participating_nodes(wanted.nodes, run.facts))
    return [
        step
        for side in sides
        if side.volume.metadata_of or side.has_several_volumes
        for step in _volume_steps(side, wanted, metadata_state)
    ]


def renewal_steps(run: RunState, wanted: WantedResource) -> list[Step]:
    """One for each volume that a node with DRBD 9 has written to without a new identifier."""
    if not run.goal.wants_drbd_9 or run.goal.direction is Direction.DOWN or len(wanted.nodes) != 2:
        return []
    return [
        step
        for side, peer in permutations(run.facts.resource_sides(wanted.name, wanted.nodes))
        if run.facts.node(side.node).generation is DrbdGeneration.V9
        for step in _volume_steps(side, wanted, partial(identifier_state, peer_side=peer))
    ]


def _volume_steps(
    side: ResourceOnNode, wanted: WantedResource, state_of: Callable[[ResourceOnNode], Upgrade]
) -> list[Step]:
    return [
        step_for_side(row, one, wanted.for_volume(one.volume.number) if side.has_several_volumes else wanted)
        for one in side.each
        if (row := choose_row(TABLE, state_of(one)))
    ]
