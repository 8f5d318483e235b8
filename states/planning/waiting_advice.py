"""What to do while IO, the cluster's locks or a layer wait: for a fence that runs, for a peer, or for a reboot."""

from __future__ import annotations

from states.diagnosis.cause_explanations import open_port_advice
from states.diagnosis.stuck_refusals import advice_for_pending_fence
from states.model.copy_age import is_resync_source
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, WantedResource
from states.model.quorum import is_primary_without_quorum
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.state_enums import DiskState, Layer
from states.planning.lost_node_advice import advise_fencing

FENCE_SECONDS = 120.0
"""A fence that has neither ended nor failed after so long needs a person."""


def cluster_fences_by_itself(goal: Goal) -> bool:
    """Whether both nodes serve and fencing is automatic. The lock manager then switches a lost node off, often before a
    supervisor misses that node."""
    return goal.stack is not None and not goal.stack.profile.fails_over and goal.arbiter.is_automatic


def may_fence_back(victim: NodeFacts) -> bool:
    """Whether the victim of a fence has lost its peer, too. It still runs then, and either node may win."""
    return victim.reachable and any(side.suspended for _, side in victim.sides)


def running_fences(facts: ClusterFacts) -> dict[str, str]:
    """Return the victim of each node whose fence has neither failed nor become overdue."""
    return {
        node.name: one.victim
        for node in facts.nodes
        for one in node.fencing
        if node.reachable and not one.said and node.uptime - one.since < FENCE_SECONDS
    }


def advice_while_fence_runs(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """Return the advice to wait if a node is switching another one off, and its agent has not failed; else None."""
    running = running_fences(facts)
    if not running or not cluster_fences_by_itself(goal):
        return None
    (by, victim), *further = running.items()
    if further or may_fence_back(facts.node(victim)):
        what = f"{' and '.join(sorted((by, victim)))} have lost each other, and one is switching the other off"
    else:
        what = f"{by} has lost {victim}, and is switching it off"
    return Advice(command=STATUS, first=ManualTask(ManualTaskKind.WAIT, f"wait: {what}. Leave the power of both alone"))


# What to do next if IO or the cluster's locks wait although every node answers. `up` sends no step then, so it cannot
# help.


def advice_while_io_frozen(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """The next step if it is not the one that the diagnosis of the two sides gives; else None."""
    apart = next((one for one in goal.resources if _is_suspended_and_disconnected(facts, one)), None)
    if apart is None:
        return None
    shut = next((facts.node(name) for name in apart.nodes if facts.node(name).layer("port").state is Layer.DOWN), None)
    if shut is not None:
        return open_port_advice(shut)
    booted = next((name for name in apart.nodes if facts.node(name).side(apart.name).configured is False), None)
    return advise_fencing(goal, facts, booted) if booted is not None and goal.arbiter.has_handler else None


def advice_while_locks_await_fencing(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """The next step if a node waits until another one is off; else None."""
    asked = [(node.name, one.victim) for node in facts.nodes for one in node.fencing]
    stopped = [node.name for node in facts.nodes if node.layer("dlm").awaits_fencing]
    asked += [(name, other) for name in stopped for other in goal.resources[0].nodes if other != name]
    return advice_for_pending_fence(goal, facts, *asked[0]) if asked else None


def _is_suspended_and_disconnected(facts: ClusterFacts, wanted: WantedResource) -> bool:
    return any(
        side.suspended and not side.connected and not is_primary_without_quorum(side)
        for side in facts.resource_sides(wanted.name, wanted.nodes)
    )


def advice_if_only_a_reboot_helps(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """Return the advice for the first node with a layer that needs a reboot; None if there is no such node."""
    node = next((one.name for one in facts.nodes if any(fact.needs_reboot for fact in one.layers)), None)
    return None if node is None else advise_power_cut(goal, facts, node)


def advise_power_cut(goal: Goal, facts: ClusterFacts, node: str) -> Advice:
    """Return the advice to cut a node's power, or to wait first if the node is the source of a resync. An orderly
    shutdown would wait for the layer that hangs."""
    sides = [side for _, side in facts.node(node).sides]
    if any(map(is_resync_source, sides)):
        task = f"wait until the other node has all the data. After that, {node} needs a reboot"
        return Advice(command=STATUS, first=ManualTask(ManualTaskKind.WAIT, task, node))
    is_needed = any(side.disk is DiskState.UP_TO_DATE and side.peer_disk is DiskState.DISKLESS for side in sides)
    outage = f". No client is served until {node} is back, because it has the only good copy" if is_needed else ""
    if goal.arbiter.switches_off:
        return Advice(
            f"to switch {node} off, so that you can start it again",
            orchestrate_command("fence", node),
            cost=f"Only a reboot of {node} helps. Read the cause there first, with `dmesg`{outage}",
        )
    task = f"read the cause with `dmesg` on {node}. Then cut its power, because only a new start helps{outage}"
    return Advice(
        command=orchestrate_command("fence-ack", node) if goal.arbiter.has_handler else STATUS,
        first=ManualTask(ManualTaskKind.SWITCH_OFF, task, node),
    )
