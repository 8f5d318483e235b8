"""The tables of a check of a file system while it is served, and of its repair."""

from __future__ import annotations

from enum import Enum

from attrs import evolve

from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.profiles import NO_STACK
from states.model.state_enums import Role, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import job_step

TAKE_SNAPSHOT = job_step("take-snapshot-for-fsck", rules=("backup-of-a-whole-copy",))
CHECK_SNAPSHOT = job_step("check-snapshot")
REMOVE_SNAPSHOT = job_step("remove-snapshot-of-fsck")
KEEP_VERSION = job_step("take-version-before-fsck")
UNMOUNT = job_step("unmount-for-fsck")
RUN_FSCK = job_step("repair-file-system", rules=("write-where-primary", "unmounted-for-repair"))
SERVE_AGAIN = job_step("start-after-fsck")


class Check(Enum):
    """How far the check of a served file system has come."""

    NEEDS_SNAPSHOT = "NeedsSnapshot"
    HAS_SNAPSHOT = "HasSnapshot"
    CHECKED = "Checked"
    DONE = "Done"


class Repair(Enum):
    """What a file system needs next in its repair."""

    NEEDS_VERSION = "NeedsVersion"
    MOUNTED = "Mounted"
    UNMOUNTED = "Unmounted"
    REPAIRED = "Repaired"
    DONE = "Done"


C, R, US, ONE = Check, Repair, TransitionTrigger.US, OnNodes.ONE

# fmt: off
CHECK = (
    #   event              from              to              by  step             on
    Row("take_snapshot",   C.NEEDS_SNAPSHOT, C.HAS_SNAPSHOT, US, TAKE_SNAPSHOT,   ONE, because="fsck needs a file system that does not change", doing="taking a snapshot"),
    Row("check_snapshot",  C.HAS_SNAPSHOT,   C.CHECKED,      US, CHECK_SNAPSHOT,  ONE, because="the snapshot is ready", doing="running fsck on a snapshot"),
    Row("remove_snapshot", C.CHECKED,        C.DONE,         US, REMOVE_SNAPSHOT, ONE, because="it takes room", doing="removing the snapshot"),
)
REPAIR = (
    Row("keep_version",    R.NEEDS_VERSION,  R.MOUNTED,      US, KEEP_VERSION,    ONE, because="fsck may drop damaged files", doing="taking a version"),
    Row("unmount",         R.MOUNTED,        R.UNMOUNTED,    US, UNMOUNT,         ONE, because="fsck needs the file system to itself", doing="stopping the shares"),
    Row("run_fsck",        R.UNMOUNTED,      R.REPAIRED,     US, RUN_FSCK,        ONE, because="the owner has asked for the repair", doing="running fsck"),
    Row("serve_again",     R.REPAIRED,       R.DONE,         US, SERVE_AGAIN,     ONE, because="the file system has passed its check", doing="starting the shares"),
)
# fmt: on

JOBS = {"fsck": CHECK, "fsck-repair": REPAIR}


def serving_goal(up: Goal, facts: ClusterFacts) -> Goal:
    """Return the goal that serves again. It does without a node that is known to be off, which later copies the repair."""
    return evolve(up, cluster="", degraded=bool(facts.nodes_fenced))


def goals_without_mounts(up: Goal, facts: ClusterFacts, resource: str, nodes: tuple[str, ...]) -> list[Goal]:
    """Return the goals that unmount the resource on one node after the other. `up`: the goal of a plain `up`."""
    goal = serving_goal(up, facts)
    stack = goal.stack or NO_STACK
    mounts = [one for one in stack.layers_on_resource(resource) if one.spec.name == "mount"]
    stopped = (one for mount in mounts for one in (mount, *stack.layers_above(mount.name)))
    left_alone = frozenset(f"{one.name} on {node}" for one in stopped for node in nodes)
    running = goal.participating_nodes(nodes, facts)
    return [evolve(goal, left_alone=left_alone, gives_way=node) for node in reversed(running)]


def node_for_repair(facts: ClusterFacts, resource: str, nodes: tuple[str, ...]) -> str:
    """Return a Primary of the resource, or else the first node that runs."""
    running = [node for node in nodes if node not in facts.nodes_fenced] or nodes
    return next((node for node in running if facts.node(node).side(resource).role is Role.PRIMARY), running[0])
