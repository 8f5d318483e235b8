"""Rules for the steps of the stack's layers: named predicates over facts and one step, as `invariants` has them for
DRBD.

Asked when a step is decided and again right before it is sent; what the node itself can re-check, its script does.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import product

from attrs import frozen

from states.machines.addresses import RECORD_MOVE, TAKE_ADDRESSES
from states.model.change import CONSENT_RULE
from states.model.clients_network import nodes_cut_off
from states.model.facts import ClusterFacts, LayerFact, NodeFacts
from states.model.goal import Goal, Step
from states.model.layer_names import describe_layer, plain_name
from states.model.profiles import NO_STACK, LayerStack, PlacedLayer
from states.model.remedy import (
    STATUS,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_decision,
    advise_edit,
    task_then_retry_advice,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, Direction, DiskState, Layer, Role
from states.model.step_definition import StepKind
from states.model.step_kinds import Action
from states.rules.backing_disk_repair import untrusted_disk_advice
from states.rules.config_safety_rules import APPLY_CONFIG_ADVICE
from states.rules.kept_parts import refuse_loss_without_consent
from states.rules.mixed_versions import RULE as SAME_VERSION
from states.rules.mixed_versions import find_version_conflict
from states.rules.node_reachability import advice_for_unreachable_node
from states.rules.other_cluster_managers import refuse_step_under_other_manager
from states.rules.rule_context_and_violation import (
    KEEP_DATA,
    LVM_UNDER_DRBD,
    RuleViolation,
    first_violation,
    how_to_free_backing_disk,
)
from states.rules.supervisor_limits import refuse_unattended_step


@frozen
class LayerRuleContext:
    """The input of a layer rule: the facts, the step, the goal and the stack."""

    facts: ClusterFacts
    step: Step
    goal: Goal
    stack: LayerStack

    @property
    def step_layer(self) -> PlacedLayer:
        """The layer the step starts or stops."""
        return self.stack.layer_by_name(self.step.layer)

    @property
    def observed_layer_fact(self) -> LayerFact:
        """The step's layer as it was seen on the step's node."""
        return self.facts.node(self.step.node).layer(self.step.layer)

    def lower_layer_fact(self, need: str) -> LayerFact:
        """Return the fact of a lower layer on the step's node. A layer that is created only once counts as up if any
        node sees it up."""
        placed = self.stack.layer_by_name(need)
        seen = [self.facts.node(node).layer(need) for node in placed.nodes] if placed.spec.once else []
        return next((fact for fact in seen if fact.state is Layer.UP), self.facts.node(self.step.node).layer(need))


Found = tuple[str, str | Advice] | None


def _refuse_if_lower_layer_not_up(asked: LayerRuleContext) -> Found:
    """Check all lower layers, the nearest first, because a layer that looks up may have lost a layer below it."""
    for need in dict.fromkeys(
        (*asked.step_layer.needs, *(one.name for one in reversed(asked.stack.layers_below(asked.step_layer.name))))
    ):
        fact = asked.lower_layer_fact(need)
        if fact.state is not Layer.UP:
            return (
                f"{describe_layer(need, fact.state, asked.step.node)}: {fact.detail}",
                f"{plain_name(need)} is needed first; to see its state: orchestrate status",
            )
    return None


def _refuse_unless_usable_primary(asked: LayerRuleContext) -> Found:
    """A layer that stands on data needs its own node's DRBD Primary and UpToDate. A service may use the other node's
    disk."""
    found = (_refuse_unless_primary_of(asked, name) for name in asked.step_layer.resources)
    return next(filter(None, found), None) if asked.step_layer.spec.data else None


def _refuse_unless_primary_of(asked: LayerRuleContext, resource: str) -> Found:
    side = asked.facts.node(asked.step.node).side(resource)
    through = (
        asked.step_layer.spec.single
        and side.disk is DiskState.DISKLESS
        and side.connected
        and side.peer_disk is DiskState.UP_TO_DATE
    )
    if asked.step_layer.spec.single and side.role is Role.PRIMARY and not all(one.volume.quorum for one in side.each):
        cables = ManualTask(
            ManualTaskKind.REPAIR_NETWORK, f"repair the replication network of {asked.step.node}", asked.step.node
        )
        return f"{resource} on {asked.step.node} has no quorum, so it cannot write", Advice(command=UP, first=cables)
    if side.role is Role.PRIMARY and (side.disk is DiskState.UP_TO_DATE or through):
        return None
    seen = f"{resource} on {asked.step.node} is {side.role.value} and {side.disk.value}"
    return seen, "it has to be Primary and UpToDate there first; to see its state: orchestrate status"


def _refuse_backing_disk_in_use(asked: LayerRuleContext) -> Found:
    """Nothing of LVM is touched while somebody else has the backing disk, on any node of the resource."""
    if not asked.step_layer.spec.data:
        return None
    for node, resource in product(asked.step_layer.nodes, asked.step_layer.resources):
        side = asked.facts.node(node).side(resource)
        if side.volume.holders:
            return (
                f"the backing device of {resource} on {node} is in use by {', '.join(side.volume.holders)}",
                f"{how_to_free_backing_disk(side)}; then run the same command again. More: {LVM_UNDER_DRBD}",
            )
    return None


def _refuse_disk_used_outside_drbd(asked: LayerRuleContext) -> Found:
    if not asked.step_layer.spec.data:
        return None
    sides = ((name, asked.facts.node(asked.step.node).side(name)) for name in asked.step_layer.resources)
    return next((untrusted_disk_advice(name, side) for name, side in sides if side.volume.touched), None)


def _refuse_disk_that_one_node_lacks(asked: LayerRuleContext) -> Found:
    """A node that cannot read a disk of the group cannot activate its volumes any more."""
    for node, name in (
        product(asked.step_layer.nodes, asked.step_layer.resources) if asked.step_layer.spec.further else ()
    ):
        side = asked.facts.node(node).side(name)
        if side.role is not Role.PRIMARY or side.disk is not DiskState.UP_TO_DATE:
            seen = f"{name} on {node} is {side.role.value} and {side.disk.value}, so {node} could not use the group"
            return seen, "it has to be Primary and UpToDate on both nodes first; to see its state: orchestrate status"
    return None


def advise_on_existing_data(fact: LayerFact, node: str) -> Advice:
    """What to do about a volume that holds something else than the layer that is to be made on it."""
    if not fact.commands:
        return KEEP_DATA
    command = ("sh", "-c", " && ".join(fact.commands))
    return Advice("if these are old bytes of a used disk", command, node, first=KEEP_DATA.first)


def _refuse_first_mount_over_files(asked: LayerRuleContext) -> Found:
    """Refuse if the first mount would hide files in its folder. This is checked from the first layer on, so that
    nothing is created or protected before. A take-over or a move is never refused: a supervisor only leaves such a
    folder unprotected."""
    goal, facts = asked.goal, asked.facts
    if any(one.to for one in goal.resources) or (goal.unasked and asked.step_layer.spec.name != "sealed"):
        return None
    for placed in (one for one in asked.stack.layers if one.spec.name == "mount"):
        nodes = [facts.node(name) for name in placed.nodes]
        if any(not node.reachable or node.leaving or node.layer(placed.name).state is not Layer.DOWN for node in nodes):
            continue
        for node in nodes:
            files = node.layer(placed.name).would_hide
            if files is not None and not any(_has_mount_on_record(one, files.mount) for one in nodes):
                return f"the mount would hide files in {files.mount} on {node.name}: {files}", files.advice(node.name)
    return None


def _has_mount_on_record(node: NodeFacts, mount: str) -> bool:
    records = node.records.started if node.records is not None else ()
    return any((part.kind, part.name) == ("mount", mount) for record in records for part in record.parts)


def _refuse_create_over_existing(asked: LayerRuleContext) -> Found:
    """Refuse to create a layer that is made only once, unless the step's node was seen without it and no node has
    anything in its place."""
    if not asked.step_layer.spec.once:
        return None
    for node in asked.step_layer.nodes:
        fact = asked.facts.node(node).layer(asked.step_layer.name)
        if fact.state in (Layer.FAILED, Layer.UP):
            return f"there is something on {node} already: {fact.detail}", advise_on_existing_data(fact, node)
    if asked.observed_layer_fact.state is not Layer.DOWN:
        return (
            f"it is not known whether {asked.step.node} has one already: {asked.observed_layer_fact.detail}",
            "look again: orchestrate status",
        )
    return None


def is_service_already_on_node(goal: Goal, facts: ClusterFacts, placed: PlacedLayer, node: str) -> bool:
    """Whether the service's file system below this layer is mounted on the node, or the service has none and the node
    is Primary. Starting the layer there then changes nothing for other nodes."""
    if goal.stack is None or not placed.spec.single:
        return False
    if not any(one.spec.name == "mount" for one in goal.stack.layers_on_resource(placed.resource)):
        return facts.node(node).side(placed.resource).role is Role.PRIMARY
    return any(
        one.spec.name == "mount" and facts.node(node).layer(one.name).state is Layer.UP
        for one in goal.stack.layers_below(placed.name)
    )


def _may_start_without_peer(goal: Goal, facts: ClusterFacts, placed: PlacedLayer, node: str) -> bool:
    """Whether this layer of a service may start although the peer is unreachable. It may if the node serves already, or
    if the node has DRBD's quorum, so that each write of the peer fails."""
    side = facts.node(node).side(placed.resource)
    voted = side.tie is not None and side.tie.state is ConnectionState.CONNECTED and side.on_no_quorum == "io-error"
    majority = (
        voted and side.role is Role.PRIMARY and not side.connected and all(one.volume.quorum for one in side.each)
    )
    return (placed.spec.single and majority) or is_service_already_on_node(goal, facts, placed, node)


def _writes_fail_without_quorum(side: ResourceOnNode) -> bool:
    """Each write fails at once, so what is still mounted there changes no data."""
    return side.on_no_quorum == "io-error" and not side.connected and not any(one.volume.quorum for one in side.each)


def layer_running_on_other_node(goal: Goal, facts: ClusterFacts, placed: PlacedLayer, node: str) -> LayerFact | None:
    """Return the fact of this layer on another node where it runs or may run, or None. `placed` may list only the
    layer's target node; all nodes that the stack has for the layer are checked."""
    nodes = goal.stack.layer_by_name(placed.name).nodes if goal.stack is not None and placed.spec.stop else ()
    away = goal.skipped_off_nodes(facts) | {
        one.name for one in facts.nodes if not one.reachable and _may_start_without_peer(goal, facts, placed, node)
    }
    if placed.spec.name != "address" and _may_start_without_peer(goal, facts, placed, node):
        away |= {other for other in nodes if _writes_fail_without_quorum(facts.node(other).side(placed.resource))}
    others = (facts.node(other).layer(placed.name) for other in nodes if other != node and other not in away)
    return next((fact for fact in others if fact.state is not Layer.DOWN), None)


def _refuse_service_on_two_nodes(asked: LayerRuleContext) -> Found:
    """Clients would reach two servers with one address, or a file system would be mounted twice."""
    fact = (
        layer_running_on_other_node(asked.goal, asked.facts, asked.step_layer, asked.step.node)
        if asked.step_layer.spec.single
        else None
    )
    if fact is None:
        return None
    other = next(node for node in asked.step_layer.nodes if node != asked.step.node)
    return (
        f"{describe_layer(fact.name, fact.state, other)}: {fact.detail}",
        f"it has to be down on {other} first; to see its state: orchestrate status",
    )


def _refuse_start_without_quorum(asked: LayerRuleContext) -> Found:
    member = next(
        (one for one in asked.stack.layers_below(asked.step_layer.name) if one.name == asked.stack.profile.membership),
        None,
    )
    if member is None:
        return None
    fact = asked.facts.node(asked.step.node).layer(member.name)
    seen = f"{describe_layer(member.name, fact.state, asked.step.node)}: {fact.detail}"
    return (
        None
        if fact.state is Layer.UP
        else (seen, "the cluster needs quorum first; to see its state: orchestrate status")
    )


def _refuse_restart_while_in_use(asked: LayerRuleContext) -> Found:
    """A restart stops the layer first, so no layer above it may be running."""
    return (
        _refuse_stop_while_in_use(asked)
        if asked.step_layer.spec.renews and asked.observed_layer_fact.state is Layer.FAILED
        else None
    )


def _refuse_if_upper_layer_hung(asked: LayerRuleContext) -> Found:
    """A hung layer does not recover when the layer below it starts, because the kernel still holds the old locks."""
    for one in asked.stack.layers_above(asked.step_layer.name):
        if asked.step.node in one.nodes and asked.facts.node(asked.step.node).layer(one.name).state is Layer.HUNG:
            fact = asked.facts.node(asked.step.node).layer(one.name)
            seen = f"{describe_layer(one.name, fact.state, asked.step.node)}: {fact.detail}"
            name = asked.step.node
            off = f": `orchestrate fence {name}`" if asked.goal.arbiter.switches_off else " by hand"
            return seen, task_then_retry_advice(
                ManualTask(ManualTaskKind.REPAIR_NODE, f"switch {name} off{off}; switch it on again", name)
            )
    return None


def _refuse_differing_corosync_keys(asked: LayerRuleContext) -> Found:
    """Nodes with different keys do not hear each other, and each would wait for the other."""
    if asked.step.layer != "corosync":
        return None
    keys = {node: asked.facts.node(node).layer("authkey") for node in asked.stack.nodes}
    # a plan has none
    seen = {fact.version for fact in keys.values() if fact.state is Layer.UP and fact.version}
    if len(seen) < 2:
        return None
    return (
        "; ".join(f"the cluster's key on {node} is {fact.detail}" for node, fact in keys.items()),
        task_then_retry_advice(
            ManualTask(
                ManualTaskKind.DECIDE,
                "remove /etc/corosync/authkey on the node with the wrong key, so that it gets the right one",
            )
        ),
    )


def _refuse_start_beside_other_version(asked: LayerRuleContext) -> Found:
    conflict = find_version_conflict(asked.facts, asked.step_layer, asked.step.node)
    return None if conflict is None else (conflict.evidence, conflict.advice)


def _refuse_unless_all_nodes_ready(asked: LayerRuleContext) -> Found:
    """cman that starts alone waits for nobody: with two_node it is quorate by itself, and has the other node switched
    off."""
    if not asked.step_layer.spec.together:
        return None
    for node in asked.step_layer.nodes:
        if node == asked.step.node or node in asked.goal.skipped_off_nodes(asked.facts):
            continue
        lacking = _why_node_is_not_ready(asked, node)
        if lacking:
            name = plain_name(asked.step_layer.name)
            seen = f"{name} has to start on all nodes at once, and {node} is not ready: {lacking}"
            away = (
                ""
                if asked.facts.node(node).reachable
                else f". {advice_for_unreachable_node(asked.goal, asked.facts, node)}"
            )
            return seen, f"get {node} ready, as `orchestrate check` advises; then run the same command again{away}"
    return _refuse_differing_conf_versions(asked)


def _why_node_is_not_ready(asked: LayerRuleContext, node: str) -> str:
    """Return why this node cannot start the layer together with the others; "" if the layer runs there, or is about to
    be started."""
    fact = asked.facts.node(node).layer(asked.step_layer.name)
    if fact.state in (Layer.UP, Layer.STARTING):
        return ""
    if fact.state is not Layer.DOWN:
        return f"{describe_layer(asked.step_layer.name, fact.state)} there: {fact.detail}"
    for need in asked.stack.layers_below(asked.step_layer.name):
        lower = asked.facts.node(node).layer(need.name)
        if lower.state is not Layer.UP:
            return f"{describe_layer(need.name, lower.state)} there: {lower.detail}"
    return ""


def _refuse_differing_conf_versions(asked: LayerRuleContext) -> Found:
    """Two nodes with cluster.conf of two versions do not become one cluster."""
    seen = {node: asked.facts.node(node).layer("files").version for node in asked.step_layer.nodes}
    if len(set(seen.values()) - {""}) < 2:
        return None
    return (
        "; ".join(f"cluster.conf on {node} has config_version {version}" for node, version in seen.items()),
        task_then_retry_advice(
            ManualTask(ManualTaskKind.REPAIR_NODE, "copy the file with the higher version to the other node")
        ),
    )


def _refuse_start_without_fencing(asked: LayerRuleContext) -> Found:
    """Locks shared by two nodes need a way to make sure that a lost one writes no more."""
    if asked.step_layer.spec.volume or asked.stack.arbiter.has_handler or asked.stack.accept_no_fencing:
        return None  # nothing of the cluster is started, then; so the layers on the data are never asked
    return (
        "no fencing is configured, so both nodes would go on writing if they lost each other",
        advise_decision(
            "write a [node.NAME.fence] for each node into cluster.toml. "
            "To do without fencing, and lose data when the nodes lose each other: accept_no_fencing = true in [cluster]"
        ),
    )


def _refuse_impossible_resize(asked: LayerRuleContext) -> Found:
    """A GFS2 cannot be made smaller, nor larger by less than one resource group: a size that asks for that is not
    touched."""
    if not asked.step_layer.spec.grows or asked.observed_layer_fact.state is not Layer.FAILED:
        return None
    return (
        asked.observed_layer_fact.detail,
        advise_edit(f"write a larger `size` in [filesystem.{asked.step_layer.subject}]: GFS2 can only grow"),
    )


def _refuse_grow_before_lv_refresh(asked: LayerRuleContext) -> Found:
    """A node whose kernel has the old size would read and write past the end of its volume, and its GFS2 withdraw."""
    if not asked.step_layer.spec.joint:
        return None
    for copy in (one for one in asked.stack.layers_below(asked.step_layer.name) if one.spec.copied and one.spec.data):
        for node in (asked.facts.node(name) for name in copy.nodes if asked.facts.node(name).reachable):
            fact = node.layer(copy.name)
            own = (need for need in copy.needs if not asked.stack.layer_by_name(need).spec.once)
            if fact.state is not Layer.UP and not any(node.layer(need).state is Layer.DOWN for need in own):
                seen = f"the kernel of {node.name} has the old size of the volume: {fact.detail}"
                return seen, f"find out why `lvchange --refresh` fails on {node.name}; then run the same command again"
    return None


def _refuse_config_drift(asked: LayerRuleContext) -> Found:
    layer, fact, goal = asked.step_layer.spec, asked.observed_layer_fact, asked.goal
    may_replace = goal.apply_config or (fact.follows_config and goal.applies_config)
    if fact.state is not Layer.FAILED or layer.renews or layer.parts or (layer.file and may_replace):
        return None
    if fact.follows_config:
        seen = f"{asked.step.node} does not have the last changes of this cluster.toml"
        return seen, Advice("to apply them", UP)
    how = (
        advise_decision(APPLY_CONFIG_ADVICE)
        if layer.file
        else f"on {asked.step.node}, make it as cluster.toml says; then run the same command again"
    )
    return fact.detail, how


def _refuse_loss_without_consent(asked: LayerRuleContext) -> Found:
    return refuse_loss_without_consent(asked.goal, asked.observed_layer_fact.changes)


def _refuse_if_node_unreachable(asked: LayerRuleContext) -> Found:
    """What is shared is not touched while a node that may be using it cannot be seen."""
    # they concern no other node
    own_files = asked.goal.unasked and asked.stack.profile.fails_over and not asked.step_layer.spec.data
    if own_files or _may_start_without_peer(asked.goal, asked.facts, asked.step_layer, asked.step.node):
        return None
    for node in asked.stack.nodes:
        if node in asked.stack.voters:  # it has nothing that is shared
            continue
        if not asked.facts.node(node).reachable and node not in asked.goal.skipped_off_nodes(asked.facts):
            seen = f"{node} cannot be reached: {asked.facts.node(node).why}"
            return (
                seen,
                f"make {node} reachable. Until it is fenced, `orchestrate` assumes that it has the file system mounted",
            )
    return None


def _refuse_stop_while_in_use(asked: LayerRuleContext) -> Found:
    """Nothing is stopped while something on the same node stands on it, or might."""
    for one in asked.stack.layers_above(asked.step_layer.name):
        if one.spec.stop and asked.step.node in one.nodes:
            fact = asked.facts.node(asked.step.node).layer(one.name)
            if fact.state is not Layer.DOWN:
                seen = describe_layer(one.name, fact.state, asked.step.node)
                return seen, f"{plain_name(one.name)} has to be down first"
    if asked.goal.direction is Direction.UP:  # started out of order: nothing has the device open yet
        return None
    if not (
        asked.step_layer.spec.holds_role
        or any(one.spec.holds_role for one in asked.stack.layers_above(asked.step_layer.name))
    ):
        return None
    for wanted in asked.goal.resources:
        side = asked.facts.node(asked.step.node).side(wanted.name)
        if asked.step.node in wanted.nodes and side.configured is not False and side.role is not Role.SECONDARY:
            return (
                f"{wanted.name} is {side.role.value} there, and a Primary needs its lock manager",
                f"first, on {asked.step.node}: drbdadm secondary {wanted.name}",
            )
    return None


def why_node_cannot_serve(goal: Goal, facts: ClusterFacts, name: str) -> str:
    """Return why this node cannot take the other node's clients, or "" if it can. For clusters in which both nodes
    serve."""
    return why_node_does_not_serve(goal, facts, name) or _why_node_gets_no_locks(goal, facts.node(name))


def _why_node_gets_no_locks(goal: Goal, node: NodeFacts) -> str:
    """The node's own clients may go on for a time, but the files of new clients need new locks."""
    for placed in (one for one in (goal.stack or NO_STACK).layers if one.spec.holds_role and node.name in one.nodes):
        fact = node.layer(placed.name)
        runs_with_older_files = placed.spec.renews and fact.state is Layer.FAILED
        if fact.state is not Layer.UP and not runs_with_older_files:
            return f"{describe_layer(placed.name, fact.state, node.name)}: {fact.detail}"
    return ""


def why_node_does_not_serve(goal: Goal, facts: ClusterFacts, name: str) -> str:
    """Return the fault that this node's clients would notice at once, or "". For clusters in which both nodes serve."""
    node = facts.node(name)
    if not node.reachable or node.leaving:
        return f"{name} {'is shutting down' if node.reachable else facts.describe_absence(name)}"
    if name in nodes_cut_off(facts):
        return f"{name} has lost the network of its clients"
    for placed in (goal.stack or NO_STACK).layers:
        fact = node.layer(placed.name)
        if placed.spec.serves and name in placed.nodes and fact.state is not Layer.UP:
            return f"{describe_layer(placed.name, fact.state, name)}: {fact.detail}"
    if node.fencing or any(side.suspended for _, side in node.sides):
        return f"writes on {name} are frozen"
    return ""


def _refuse_addresses_to_unfit_node(asked: LayerRuleContext) -> Found:
    why = why_node_cannot_serve(asked.goal, asked.facts, asked.step.node)
    return (why, Advice("to see what it lacks", STATUS)) if why else None


def _refuse_beyond_supervisor_limits(asked: LayerRuleContext) -> Found:
    return refuse_unattended_step(asked.facts, asked.step, asked.goal, (asked.step.node,))


def _refuse_under_other_manager(asked: LayerRuleContext) -> Found:
    """A layer belongs to the manager of the resource below it."""
    return refuse_step_under_other_manager(asked.facts, asked.goal, asked.step_layer.resource, asked.step.kind)


@frozen
class LayerRule:
    """A named rule and the kind of step it judges."""

    name: str
    judges: StepKind
    check: Callable[[LayerRuleContext], Found]


START, STOP = Action.START_LAYER, Action.STOP_LAYER
LAYER_RULES: tuple[LayerRule, ...] = (
    LayerRule("nobody-asked", START, _refuse_beyond_supervisor_limits),
    LayerRule("nobody-asked", STOP, _refuse_beyond_supervisor_limits),
    LayerRule("other-manager", START, _refuse_under_other_manager),
    LayerRule("other-manager", STOP, _refuse_under_other_manager),
    LayerRule("grow-only", START, _refuse_impossible_resize),
    LayerRule("config-drift", START, _refuse_config_drift),
    LayerRule(CONSENT_RULE, START, _refuse_loss_without_consent),
    LayerRule("no-quorum-no-locks", START, _refuse_start_without_quorum),
    LayerRule("layer-needs-lower", START, _refuse_if_lower_layer_not_up),
    LayerRule("layer-needs-lower", START, _refuse_unless_usable_primary),
    LayerRule("no-lvm-under-drbd", START, _refuse_backing_disk_in_use),
    LayerRule("backing-touched", START, _refuse_disk_used_outside_drbd),
    LayerRule("stop-from-top", START, _refuse_restart_while_in_use),
    LayerRule("layer-hung", START, _refuse_if_upper_layer_hung),
    LayerRule("same-key", START, _refuse_differing_corosync_keys),
    LayerRule(SAME_VERSION, START, _refuse_start_beside_other_version),
    LayerRule("start-together", START, _refuse_unless_all_nodes_ready),
    LayerRule("fencing-configured", START, _refuse_start_without_fencing),
    LayerRule("no-mount-over-files", START, _refuse_first_mount_over_files),
    LayerRule("no-mkfs-over-data", START, _refuse_create_over_existing),
    LayerRule("unknown-is-not-down", START, _refuse_if_node_unreachable),
    LayerRule("one-node-serves", START, _refuse_service_on_two_nodes),
    LayerRule("all-see-the-size", START, _refuse_grow_before_lv_refresh),
    LayerRule("all-have-the-disk", START, _refuse_disk_that_one_node_lacks),
    LayerRule("stop-from-top", STOP, _refuse_stop_while_in_use),
    LayerRule("nobody-asked", RECORD_MOVE, _refuse_beyond_supervisor_limits),
    LayerRule("nobody-asked", TAKE_ADDRESSES, _refuse_beyond_supervisor_limits),
    LayerRule("addresses-to-a-server", TAKE_ADDRESSES, _refuse_addresses_to_unfit_node),
)


def find_layer_step_violation(facts: ClusterFacts, step: Step, goal: Goal) -> RuleViolation | None:
    """The first rule that this step of a layer would break."""
    if goal.stack is None:
        raise ValueError(f"{step.key}: a step of the stack in a cluster without one")
    asked = LayerRuleContext(facts, step, goal.for_step(step), goal.stack)
    return first_violation((rule for rule in LAYER_RULES if rule.judges is step.kind), asked)
