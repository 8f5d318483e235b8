"""What to do about a node on which a layer hangs in the kernel for good, such as a GFS2 that has withdrawn itself."""

from __future__ import annotations

from states.model.copy_age import is_resync_source
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.state_enums import DiskState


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
