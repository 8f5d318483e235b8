"""The rules that are checked first: every node of a resource has to be reachable, and has to be the right machine."""

from __future__ import annotations

from attrs import evolve

from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, RefusalKind, Refused, WantedResource
from states.model.per_volume_facts import facts_per_volume
from states.model.remedy import (
    STATUS,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_decision,
    advise_edit,
    advise_repair,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, Role
from states.rules.stale_copy import first_manual_promote_advice


def refuse_unreachable_node(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> Refused | None:
    """Refuse the resource if one of its nodes is unreachable. A node that cannot be seen counts as Primary and mounted,
    unless this run may do without it."""
    for name in wanted.nodes:
        node = facts.node(name)
        if not node.reachable and name not in goal.skipped_off_nodes(facts):
            return Refused(
                "unknown-is-not-down",
                f"{goal.direction.value} {wanted.name}",
                f"{name} {facts.describe_silence(name)}: {node.why}",
                f"make {name} reachable. Until then `orchestrate` assumes that {name} uses the data. "
                f"{advice_for_unreachable_node(goal, facts, name)}",
                RefusalKind.UNREACHABLE,
            )
    return None


def advice_for_unreachable_node(goal: Goal, facts: ClusterFacts, name: str) -> str:
    """Return advice on how to continue without an unreachable node. A node that shows any sign of running is not to be
    switched off."""
    again = f"orchestrate {goal.direction.value} --degraded"
    heard = evidence_node_is_running(facts, name)
    if heard:
        return f"{name} is running: {heard}"
    if name in facts.nodes_fenced - facts.nodes_known_off:
        return f"{name} may have been switched on again. If it is still off, to continue without it: `{again}`"
    if name in facts.nodes_known_off:
        return f"{name} {facts.describe_off('is known to be off')}. To continue without it: `{again}`"
    promote = first_manual_promote_advice(goal, facts, name)
    if promote is not None:
        return f"Without fencing, `orchestrate` cannot continue while {name} is unreachable: {promote}"
    return how_to_fence_node(goal, name) + (
        f" Then, to continue without it: `{again}`" if goal.arbiter.has_handler else ""
    )


def evidence_node_is_running(facts: ClusterFacts, name: str) -> str:
    """Return the evidence that an unreachable node is running, or "" if there is none."""
    return facts.sign_of_life(name)


def task_for_silent_node(facts: ClusterFacts, name: str) -> ManualTask:
    """Return the manual task for a node that did not answer and is not known to be off."""
    if facts.is_only_slow(name) and evidence_node_is_running(facts, name):
        words = f"wait until {name} answers. If that takes minutes, type `top` and `dmesg` there to see what slows it"
        return ManualTask(ManualTaskKind.WAIT, words, name)
    if facts.node(name).inconclusive:
        words = f"if {name} is running, wait until it answers. If it is not, switch it on"
        return ManualTask(ManualTaskKind.MAKE_REACHABLE, words, name)
    return task_to_switch_on(name)


def task_to_switch_on(name: str) -> ManualTask:
    """Return the task to switch a node on or to repair the network to it."""
    return ManualTask(ManualTaskKind.MAKE_REACHABLE, f"switch {name} on, or repair the network to it", name)


def how_to_fence_node(goal: Goal, node: str) -> str:
    """What to do about a node that may be off. Without fencing there is no command to tell the cluster that it is
    off."""
    hint = f". To have fencing next time, write [node.{node}.fence]: orchestrate explain configuration"
    return goal.arbiter.words.how_to_fence.format(peer=node) + (
        "" if goal.stack is None or goal.arbiter.has_handler else hint
    )


def is_renamed(node: NodeFacts) -> bool:
    """Whether a node has got another host name since `up` has set it up. DRBD goes on, but drbdadm fails."""
    return node.hostname not in ("", node.name) and node.installation is not None and bool(node.installation.cluster)


def how_to_rename(node: NodeFacts) -> str:
    """The task that gives a node its name back."""
    return f"type `hostname {node.name}`, and write that name into /etc/hostname"


def hostname_mismatch_refusal(node: NodeFacts) -> Refused:
    """Return the refusal for a machine whose host name differs from the node's name in cluster.toml. It may be another
    machine, or the same name spelt in another way."""
    what = f"every step on {node.name}"
    name, host = node.name.lower(), node.hostname.lower()
    if name == host or name.startswith(f"{host}.") or host.startswith(f"{name}."):
        quoted = f'"{node.hostname}"' if "." in node.hostname else node.hostname
        instead = f". If it was renamed, {how_to_rename(node)} instead" * any(side.configured for _, side in node.sides)
        edit = advise_edit(
            f"in cluster.toml, replace {node.name} by {node.hostname} everywhere: [node.{quoted}]{instead}"
        )
        back = advise_repair(node.name, f"on {node.name}, {how_to_rename(node)}", UP)
        return Refused(
            "right-node",
            what,
            f"the machine is called {node.hostname} (`uname -n`), and DRBD knows it only by that name",
            back if is_renamed(node) else edit,
        )
    return Refused(
        "right-node",
        what,
        f"the machine at its address is called {node.hostname} (`uname -n`)",
        advise_edit(
            f"if the machine was renamed, set its host name to {node.name} again. Otherwise correct the `address` or "
            f"the name of {node.name} in cluster.toml"
        ),
    )


SUDO = (
    "if {0} may use sudo on {1}, type the command at a terminal, where it can ask for the password. "
    "A program needs an account of its own"
)


def refuse_non_root_user(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> Refused | None:
    """Refuse a user who is not root: only root can change DRBD and LVM."""
    for node in (facts.node(name) for name in wanted.nodes):
        if node.user:
            return Refused(
                "needs-root",
                f"{goal.direction.value} {wanted.name}",
                f"{node.user} is not root on {node.name}, and the steps need root",
                advise_decision(SUDO.format(node.user, node.name), "ssh"),
            )
    return None


def advice_for_frozen_io(facts: ClusterFacts, wanted: WantedResource) -> Advice:
    """What to do about frozen IO where both nodes answer."""
    sides = facts.resource_sides(wanted.name, wanted.nodes)
    if not all(side.connected for side in sides):
        words = f"repair the replication network between {' and '.join(wanted.nodes)} (cable, switch, firewall). "
        first, last = wanted.nodes[0], wanted.nodes[-1]
        both_served = all(side.role is Role.PRIMARY and side.disk is DiskState.UP_TO_DATE for side in sides)
        if both_served and all(facts.node(name).fencing for name in wanted.nodes):
            words += (  # lock managers that have lost each other do not join again
                "After that, one node may need a restart, and `orchestrate status` says which. If the repair takes "
                f"long and both nodes still wait, {first} can serve alone: cut the power of {last}, then type "
                f"`orchestrate fence-ack {last}`"
            )
        else:
            words += "IO continues when they are connected. Both nodes answer, so do not switch either of them off"
        return Advice(first=ManualTask(ManualTaskKind.REPAIR_NETWORK, words))
    frozen = next((side.node for side in sides if side.suspended), wanted.nodes[0])
    resume = Advice("to let IO continue", ("drbdadm", "resume-io", wanted.name), frozen)
    if any(side.disk is DiskState.UP_TO_DATE for side in sides):
        return resume
    return evolve(
        resume,
        first=ManualTask(
            ManualTaskKind.REPLACE_DISK,
            "repair a disk or its connection: programs get errors if IO goes on without one",
        ),
    )


def refuse_wrong_machine(facts: ClusterFacts, wanted: WantedResource) -> Refused | None:
    """Refuse if a node's address leads to a machine with another name, or if both addresses lead to the same
    machine."""
    one, other = (facts.node(name) for name in wanted.nodes)
    for node in (one, other):
        if node.hostname and node.hostname != node.name:
            return hostname_mismatch_refusal(node)
    if one.boot_id and one.boot_id == other.boot_id:
        return Refused(
            "right-node",
            f"every step on {other.name}",
            f"the machine at its address is {one.name}",
            advise_edit(f"correct the `address` of {other.name} in cluster.toml"),
        )
    return None


def refuse_wrong_drbd_device(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> Refused | None:
    """Refuse a resource whose disk DRBD uses for another device than cluster.toml names."""
    views = facts_per_volume(facts, wanted.name)
    found = next(
        (
            one
            for view in views
            if (one := describe_device_mismatch(wanted.name, view.resource_sides(wanted.name, wanted.nodes)))
            is not None
        ),
        None,
    )
    return Refused("right-device", f"{goal.direction.value} {wanted.name}", *found) if found is not None else None


def describe_device_mismatch(resource: str, sides: tuple[ResourceOnNode, ...]) -> tuple[str, Advice] | None:
    """If the disks in cluster.toml belong to another DRBD device, return which device that is and advice on what to
    correct."""
    found = {side.node: side.volume.elsewhere.split() for side in sides if side.volume.elsewhere}
    if not found:
        return None
    seen = ", ".join(
        f"/dev/{words[0]} on {node}{f' (disk {words[1]})' if words[1:] else ''}" for node, words in found.items()
    )
    said = f"the disk of {resource} belongs to another DRBD device than cluster.toml says: {seen}"
    minors = {words[0].removeprefix("drbd") for words in found.values()}
    if len(minors) > 1 or any(side.attached and not side.volume.elsewhere for side in sides):
        return said, advise_decision(
            "give the resource the same minor on both nodes, in its resource file and in cluster.toml"
        )
    write = f"minor = {minors.pop()}"
    for node, words in found.items():
        write += f' and disks.{node} = "{words[1]}"' if words[1:] else ""
    section = f"{resource}.volume.{sides[0].volume.number}" if sides[0].volume.number else resource
    return said, advise_edit(f"write {write} in [resource.{section}] of cluster.toml", STATUS)
