"""Rule nobody-asked: what a run that no human asked for may not do.

A supervisor repairs what it can undo. What ends something for ever waits for a human, and so does a node that a human
has taken down, or has put into maintenance.
"""

from __future__ import annotations

from states.model.consent import NOTHING_CHANGED
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Step
from states.model.job import ROLLING_KINDS
from states.model.layer_names import plain_name
from states.model.step_kinds import Action

TAKEN_DOWN = "down"
"""What a node remembers of an `orchestrate down`, until the next `up`."""
BEING_REPAIRED = "its file system is being repaired"
"""The maintenance that keeps a supervisor from mounting a file system whose repair has begun, also after a reboot."""
RUN_UP_BY_HAND_ADVICE = "to see the steps: orchestrate plan; to carry them out: orchestrate up"
Found = tuple[str, str] | None


def refuse_unattended_step(facts: ClusterFacts, step: Step, goal: Goal, nodes: tuple[str, ...]) -> Found:
    """Refuse a step that a supervisor may not take by itself. Returns what was seen and what to type, or None. `nodes`:
    the nodes that the step changes, either both of a pair or the layer's own."""
    if not goal.unasked:
        return None
    if step.destructive and not _is_lossless_discard(step, goal):
        what = f"making {plain_name(step.layer)}" if step.layer else step.kind.value
        return f"{what} cannot be undone, so it is never done automatically", RUN_UP_BY_HAND_ADVICE
    if step.kind.installs:
        return "only `orchestrate up` installs or removes a program on a node", RUN_UP_BY_HAND_ADVICE
    if step.kind is Action.RELEASE:
        return (
            "volumes on the disk below DRBD are active, and only `orchestrate up` deactivates them",
            RUN_UP_BY_HAND_ADVICE,
        )
    return refuse_node_in_maintenance(facts, nodes)


def _is_lossless_discard(step: Step, goal: Goal) -> bool:
    """Whether the step discards a side that provably changed nothing since the two parted. No human has to agree to
    that, and other rules prove it again."""
    return step.kind.may_lose_nothing and any(
        one.resource == step.resource and one.by == NOTHING_CHANGED for one in goal.consents
    )


def refuse_node_in_maintenance(facts: ClusterFacts, nodes: tuple[str, ...]) -> Found:
    """Refuse if one of these nodes is in maintenance or was stopped with `orchestrate down`. The first such node is
    named."""
    for node in (facts.node(name) for name in nodes):
        if node.maintenance == TAKEN_DOWN:
            jobs = [one.job for one in node.jobs if one.job is not None and one.job.kind in ROLLING_KINDS]
            why = f"for {jobs[0].kind.words}" if jobs and jobs[0].node == node.name else "with `orchestrate down`"
            return f"DRBD on {node.name} was stopped {why}", "to start it again: orchestrate up"
        if node.maintenance:
            return (
                f"{node.name} is in maintenance: {node.maintenance}",
                f"to end the maintenance: orchestrate maintenance off {node.name}",
            )
    return None
