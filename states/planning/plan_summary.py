"""A plan in few words: what it is for, the stages that an owner sees, and what a run has left undone."""

from __future__ import annotations

from collections.abc import Callable

from states.diagnosis.formatting import join_with_and
from states.machines.backing_disk import BackingDisk
from states.machines.layer_state import effective_layer_fact, stack_with_services_placed
from states.machines.resource import HEALTHY, classify_pair, target_state_for_goal, worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger, Step
from states.model.layer_names import layer_id, plain_name
from states.model.state_enums import Layer
from states.model.step_definition import Purpose
from states.model.step_kinds import Action
from states.planning.plan import Plan

PROMOTES = frozenset({Action.PROMOTE, Action.PROMOTE_ALONE})
MAX_NAMES_SHOWN = 3
"""Names in one list. More are counted."""


def describe_plan_purpose(found: Plan) -> str:
    """Describe the furthest result of a plan with steps. If the plan ends before its goal, the words say so."""
    steps = [item.step for item in found.items if item.step is not None]
    said = _describe_main_outcome(steps)
    return f"to {said}" if found.refused is None else f"to {said}, and to learn what is needed after that"


def _describe_copy_to_new_disk(steps: list[Step]) -> str:
    """Describe the copy of another node's data to a blank or spoilt disk; "" if the steps make no such copy."""
    kept = {step.resource for step in steps if step.kind.keeps_data}
    new_pairs = {step.resource for step in steps if step.kind in (Action.FORCE_PRIMARY, Action.CLEAR_BITMAP)} - kept
    blank = [step for step in steps if step.kind is Action.CREATE_METADATA and step.resource not in new_pairs]
    if anew := [step for step in steps if step.row is not None and step.row.source is BackingDisk.DIFFERS]:
        return f"copy all of {_join_names_abbreviated(anew)} to {anew[0].node} again"
    if not blank:
        return ""
    nodes = _join_names_abbreviated(blank, lambda step: step.node)
    return f"copy {_join_names_abbreviated(blank)} to the blank disk of {nodes}"


def _describe_main_outcome(steps: list[Step]) -> str:
    promoted = [step for step in steps if step.kind in PROMOTES]
    converted = [step for step in steps if step.kind.purpose is Purpose.UPGRADE]
    started = [step for step in steps if step.kind is Action.START_LAYER and not step.resource]
    connected = [step for step in steps if step.kind is Action.CONNECT]
    if promoted:
        nodes = dict.fromkeys(step.node for step in promoted)
        each = (
            f"{_join_names_abbreviated([step for step in promoted if step.node == node])} Primary on {node}"
            for node in nodes
        )
        same = len({(step.resource, step.node) for step in promoted}) == len(nodes) * len(
            {step.resource for step in promoted}
        )
        roles = (
            f"{_join_names_abbreviated(promoted)} Primary on {join_with_and(nodes)}" if same else join_with_and(each)
        )
        if any(one.kind is Action.PROMOTE_ALONE and one.node != other.node for one in promoted for other in connected):
            roles = f"{_join_names_abbreviated(promoted)} Primary"  # the other node may connect first, and serve
        return f"make {roles}{', and to start what uses it' if started else ''}"
    if converted:
        return Purpose.UPGRADE.value.format(nodes=_join_names_abbreviated(converted, lambda step: step.node))
    if copy := _describe_copy_to_new_disk(steps):
        return copy
    if connected:
        return f"connect {_join_names_abbreviated(connected)}"
    purpose = next((one for one in Purpose if any(step.kind.purpose is one for step in steps)), None)
    if purpose is not None and (purpose is Purpose.RETIRE or not started):
        return purpose.value
    if len({step.layer for step in started}) > 1:
        return f"start what is not running on {_join_names_abbreviated(started, lambda step: step.node)}"
    if steps[-1].kind is Action.NOTE_USE:
        return f"record on {steps[-1].node} that its disk is in use below DRBD"
    return (started or steps)[-1].description


def _join_names_abbreviated(steps: list[Step], name: Callable[[Step], str] = lambda step: step.resource) -> str:
    names = list(dict.fromkeys(map(name, steps)))
    return join_with_and(
        names
        if len(names) <= MAX_NAMES_SHOWN
        else [*names[: MAX_NAMES_SHOWN - 1], f"{len(names) - MAX_NAMES_SHOWN + 1} more"]
    )


SETTINGS = ("Writing the settings",) * 2
CLUSTER = ("Starting the cluster and its locks", "Leaving the cluster on {node}")
REPLICATION = ("Starting the replication", "Stopping the replication on {node}")
NEW_FILE_SYSTEM = ("Making the file system",) * 2
MOUNT = ("Mounting the file system on {node}", "Unmounting the file system on {node}")
SHARES = ("Starting the shares on {node}", "Stopping the shares on {node}")
SERVICE = ("Starting the service on {node}", "Stopping the service on {node}")
"""Each has the words for the way up, and for the way down. What both nodes do together names no node."""

STAGE_OF_LAYER = {
    **dict.fromkeys(("packages", "config", "module", "boot", "port", "files", "authkey"), SETTINGS),
    **dict.fromkeys(("settings", "sealed", "hosts", "lvmconf"), SETTINGS),
    **dict.fromkeys(("corosync", "dlm", "lvmlockd", "cman", "version", "fenced", "clvmd", "rgmanager"), CLUSTER),
    **dict.fromkeys(("vg", "lv", "gfs2", "formatted"), NEW_FILE_SYSTEM),
    **dict.fromkeys(("lockspace", "active", "group", "mount"), MOUNT),
    **dict.fromkeys(("ctdb", "users", "domain", "samba", "winbind", "nfs", "units"), SHARES),
    **dict.fromkeys(("address", "addresses", "shares", "exports"), SHARES),
}
STAGE_OF_KIND = {
    **dict.fromkeys((Action.CREATE_METADATA, Action.ATTACH, Action.CONNECT), REPLICATION[0]),
    Action.FORCE_PRIMARY: "Starting the first copy, from {node}",
    Action.TAKE_DOWN: REPLICATION[1],
    Action.PROMOTE: "",
    Action.DEMOTE: "",
}


def stage_of(step: Step, *, has_shares: bool = True) -> str | None:
    """Return the stage that a step belongs to, in words. Empty for a step that is not worth a line. None for an unusual
    step, which is reported with its reason."""
    kind = step.kind
    if kind in (Action.START_LAYER, Action.STOP_LAYER):
        both = STAGE_OF_LAYER.get(layer_id(step.layer).kind)
        both = SERVICE if both is SHARES and not has_shares else both
        words = both[kind is Action.STOP_LAYER] if both else None
    else:
        is_unremarkable = kind.only_records and not kind.destructive
        words = STAGE_OF_KIND.get(kind, "" if kind.stage is None and is_unremarkable else kind.stage)
    return words and words.format(node=step.node)


# What a run that ended before its goal has left undone, in words. Pure; says only what was seen.


def describe_unfinished_work(goal: Goal, facts: ClusterFacts) -> tuple[str, ...]:
    """Describe what a run up has left undone: resources that are not where they should be, then each node's layers that
    are not Up, lowest first."""
    found = []
    for wanted in goal.resources:
        state = classify_pair(worst_pair(facts, wanted, RunLedger()))
        if state not in HEALTHY[HEALTHY.index(target_state_for_goal(goal, wanted)) :]:
            found.append(f"{wanted.name} is {state.value}")
    for node in facts.nodes:
        if not node.reachable:
            found.append(f"{node.name} cannot be seen")
            continue
        stack = stack_with_services_placed(goal, facts)
        missing = [
            plain_name(placed.name)
            for placed in stack.layers
            if node.name in placed.nodes and effective_layer_fact(stack, facts, placed, node.name).state is not Layer.UP
        ]
        if missing:
            found.append(f"not up on {node.name}: {', '.join(missing)}")
    return tuple(found)
