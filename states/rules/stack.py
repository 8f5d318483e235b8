"""Rules for the steps of the stack's layers: named predicates over facts and one step, as `invariants` has them for DRBD.

Asked when a step is decided and again right before it is sent; what the node itself can re-check, its script does.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from attrs import field, frozen

from states.facts import ClusterFacts, LayerFact, Side
from states.goal import Direction, Do, Goal, Kind, Step
from states.remedy import UP, Advice, ByHand, Task, as_advice
from states.rules.asked import KEEP_DATA
from states.rules.config import APPLY
from states.rules.managers import other_manager
from states.rules.reach import fencing, or_alone
from states.rules.recovery import LVM_UNDER_DRBD, let_go
from states.rules.repair import not_trusted
from states.rules.unasked import unasked
from states.stacks import MEMBERSHIPS, Placed, Stack
from states.vocabulary import ConnectionState, DiskState, Layer, Role


@frozen
class LayerViolation:
    """A step that must not be sent: the rule, what was seen, what to type next, and whose fault it is."""

    rule: str
    evidence: str
    advice: Advice = field(alias="remedy", converter=as_advice)
    kind: Kind = Kind.RULE

    @property
    def remedy(self) -> str:
        """The advice in words."""
        return str(self.advice)


@frozen
class LayerAsked:
    """What a rule is asked about."""

    facts: ClusterFacts
    step: Step
    goal: Goal
    stack: Stack

    @property
    def placed(self) -> Placed:
        """The layer the step starts or stops."""
        return self.stack.placed(self.step.layer)

    @property
    def fact(self) -> LayerFact:
        """That layer as it was seen on the step's node."""
        return self.facts.node(self.step.node).layer(self.step.layer)

    def lower(self, need: str) -> LayerFact:
        """A layer below, on the step's node; what is made once counts wherever it is seen."""
        placed = self.stack.placed(need)
        seen = [self.facts.node(node).layer(need) for node in placed.nodes] if placed.spec.once else []
        return next((fact for fact in seen if fact.state is Layer.UP), self.facts.node(self.step.node).layer(need))


Found = tuple[str, str | Advice] | None


def _needs_lower(asked: LayerAsked) -> Found:
    """All that is below, the nearest first: what a look sees standing may have lost what carries it."""
    for need in dict.fromkeys((*asked.placed.needs, *(one.name for one in reversed(asked.stack.below(asked.placed.name))))):
        fact = asked.lower(need)
        if fact.state is not Layer.UP:
            return (f"{need} is {fact.state.value} on {asked.step.node}: {fact.detail}",
                    f"{need} has to be Up first; to see its state: orchestrate status")
    return None


def _own_side_serves(asked: LayerAsked) -> Found:
    """A layer that stands on data needs its own node's DRBD Primary and UpToDate. A service may use the other node's disk."""
    if not asked.placed.spec.data:
        return None
    side = asked.facts.node(asked.step.node).side(asked.placed.resource)
    through = asked.placed.spec.single and side.disk is DiskState.DISKLESS and side.connected and side.peer_disk is DiskState.UP_TO_DATE
    if asked.placed.spec.single and side.role is Role.PRIMARY and not all(one.quorum for one in side.each):
        cables = Task(ByHand.REPAIR_NETWORK, f"repair the replication network of {asked.step.node}", asked.step.node)
        return f"{asked.placed.resource} on {asked.step.node} has no quorum, so it cannot write", Advice(command=UP, first=cables)
    if side.role is Role.PRIMARY and (side.disk is DiskState.UP_TO_DATE or through):
        return None
    seen = f"{asked.placed.resource} on {asked.step.node} is {side.role.value} and {side.disk.value}"
    return seen, "it has to be Primary and UpToDate there first; to see its state: orchestrate status"


def _no_lvm_under_drbd(asked: LayerAsked) -> Found:
    """Nothing of LVM is touched while somebody else has the backing disk, on any node of the resource."""
    if not asked.placed.spec.data:
        return None
    for node in asked.placed.nodes:
        side = asked.facts.node(node).side(asked.placed.resource)
        if side.holders:
            return (f"the backing device of {asked.placed.resource} on {node} is in use by {', '.join(side.holders)}",
                    f"{let_go(side)}; then run the same command again. More: {LVM_UNDER_DRBD}")
    return None


def _backing_touched(asked: LayerAsked) -> Found:
    if not asked.placed.spec.data:
        return None
    side = asked.facts.node(asked.step.node).side(asked.placed.resource)
    return not_trusted(asked.placed.resource, side) if side.touched else None


def _only_over_nothing(asked: LayerAsked) -> Found:
    """What is made once is made where a fresh look saw nothing, and nobody has seen it anywhere."""
    if not asked.placed.spec.once:
        return None
    for node in asked.placed.nodes:
        fact = asked.facts.node(node).layer(asked.placed.name)
        if fact.state in (Layer.FAILED, Layer.UP):
            return f"there is something on {node} already: {fact.detail}", KEEP_DATA
    if asked.fact.state is not Layer.DOWN:
        return f"it is not known whether {asked.step.node} has one already: {asked.fact.detail}", "look again: orchestrate status"
    return None


def serves_already(goal: Goal, facts: ClusterFacts, placed: Placed, node: str) -> bool:
    """The file system that this layer of a service stands on is mounted there, or the service has none and the node is Primary: what is
    started on it changes nothing for other nodes."""
    if goal.stack is None or not placed.spec.single:
        return False
    if not any(one.spec.name == "mount" for one in goal.stack.on(placed.resource)):
        return facts.node(node).side(placed.resource).role is Role.PRIMARY
    return any(one.spec.name == "mount" and facts.node(node).layer(one.name).state is Layer.UP for one in goal.stack.below(placed.name))


def _needs_nobody(goal: Goal, facts: ClusterFacts, placed: Placed, node: str) -> bool:
    """This layer of a service may start although the other node cannot be seen: it serves already, or DRBD's quorum is with this node and
    lets each write of the other one fail."""
    side = facts.node(node).side(placed.resource)
    voted = side.tie is not None and side.tie.connection is ConnectionState.CONNECTED and side.on_no_quorum == "io-error"
    majority = voted and side.role is Role.PRIMARY and not side.connected and all(one.quorum for one in side.each)
    return (placed.spec.single and majority) or serves_already(goal, facts, placed, node)


def _cannot_write(side: Side) -> bool:
    """Each write fails at once, so what is still mounted there changes no data."""
    return side.on_no_quorum == "io-error" and not side.connected and not any(one.quorum for one in side.each)


def elsewhere(goal: Goal, facts: ClusterFacts, placed: Placed, node: str) -> LayerFact | None:
    """This layer on another node, if it runs there or may. `placed` may be where it is to be; all its nodes are asked."""
    nodes = goal.stack.placed(placed.name).nodes if goal.stack is not None and placed.spec.stop else ()
    away = goal.gone(facts) | {one.name for one in facts.nodes if not one.reachable and _needs_nobody(goal, facts, placed, node)}
    if placed.spec.name != "address" and _needs_nobody(goal, facts, placed, node):
        away |= {other for other in nodes if _cannot_write(facts.node(other).side(placed.resource))}
    others = (facts.node(other).layer(placed.name) for other in nodes if other != node and other not in away)
    return next((fact for fact in others if fact.state is not Layer.DOWN), None)


def _one_node_serves(asked: LayerAsked) -> Found:
    """Clients would reach two servers with one address, or a file system would be mounted twice."""
    fact = elsewhere(asked.goal, asked.facts, asked.placed, asked.step.node) if asked.placed.spec.single else None
    if fact is None:
        return None
    other = next(node for node in asked.placed.nodes if node != asked.step.node)
    return (f"{fact.name} on {other} is {fact.state.value}: {fact.detail}",
            f"it has to be Down on {other} first; to see its state: orchestrate status")


def _no_quorum_no_locks(asked: LayerAsked) -> Found:
    member = next((one for one in asked.stack.below(asked.placed.name) if one.name in MEMBERSHIPS), None)
    if member is None:
        return None
    fact = asked.facts.node(asked.step.node).layer(member.name)
    seen = f"{member.name} on {asked.step.node} is {fact.state.value}: {fact.detail}"
    return None if fact.state is Layer.UP else (seen, "the cluster needs quorum first; to see its state: orchestrate status")


def _nothing_above(asked: LayerAsked) -> Found:
    """What is started anew is stopped first: nothing may stand on it."""
    return _from_the_top(asked) if asked.placed.spec.renews and asked.fact.state is Layer.FAILED else None


def _nothing_hangs_above(asked: LayerAsked) -> Found:
    """What hangs does not come back by starting what it stood on: the kernel still holds the old locks."""
    for one in asked.stack.above(asked.placed.name):
        if asked.step.node in one.nodes and asked.facts.node(asked.step.node).layer(one.name).state is Layer.HUNG:
            fact = asked.facts.node(asked.step.node).layer(one.name)
            seen = f"{one.name} on {asked.step.node} is Hung: {fact.detail}"
            name = asked.step.node
            off = f": `orchestrate fence {name}`" if fencing(asked.goal) == "agent" else " by hand"
            return seen, f"switch {name} off{off}; switch it on again; then run the same command again"
    return None


def _same_key(asked: LayerAsked) -> Found:
    """Nodes with different keys do not hear each other, and each would wait for the other."""
    if asked.step.layer != "corosync":
        return None
    keys = {node: asked.facts.node(node).layer("authkey") for node in asked.stack.nodes}
    seen = {fact.detail for fact in keys.values() if fact.state is Layer.UP and fact.detail.startswith("sha256")}  # a plan has none
    if len(seen) < 2:
        return None
    return ("; ".join(f"the cluster's key on {node} is {fact.detail}" for node, fact in keys.items()),
            "on the node with the wrong key: rm /etc/corosync/authkey; then run the same command again, which copies the right key there")


def _all_at_once(asked: LayerAsked) -> Found:
    """cman that starts alone waits for nobody: with two_node it is quorate by itself, and has the other node switched off."""
    if not asked.placed.spec.together:
        return None
    for node in asked.placed.nodes:
        if node == asked.step.node or node in asked.goal.gone(asked.facts):
            continue
        lacking = _not_ready(asked, node)
        if lacking:
            seen = f"{asked.placed.name} has to start on all nodes at once, and {node} is not ready: {lacking}"
            away = "" if asked.facts.node(node).reachable else f". {or_alone(asked.goal, asked.facts, node)}"
            return seen, f"remove the cause on {node}; then run the same command again{away}"
    return _versions_differ(asked)


def _not_ready(asked: LayerAsked, node: str) -> str:
    """Why this node could not come along, in words; "" if it runs there, or is about to be started."""
    fact = asked.facts.node(node).layer(asked.placed.name)
    if fact.state in (Layer.UP, Layer.STARTING):
        return ""
    if fact.state is not Layer.DOWN:
        return f"{asked.placed.name} there is {fact.state.value}: {fact.detail}"
    for need in asked.stack.below(asked.placed.name):
        lower = asked.facts.node(node).layer(need.name)
        if lower.state is not Layer.UP:
            return f"{need.name} there is {lower.state.value}: {lower.detail}"
    return ""


def _versions_differ(asked: LayerAsked) -> Found:
    """Two nodes with cluster.conf of two versions do not become one cluster."""
    seen = {node: conf_version(asked.facts.node(node).layer("files").detail) for node in asked.placed.nodes}
    if len({version for version in seen.values() if version is not None}) < 2:
        return None
    return ("; ".join(f"cluster.conf on {node} has config_version {version}" for node, version in seen.items()),
            "copy the file with the higher version to the other node; then run the same command again")


def conf_version(detail: str) -> int | None:
    """The version of a node's cluster.conf, as the probe of its files says it; None where it says none."""
    found = re.search(r"\bconfig_version ([0-9]{1,9})\b", detail)
    return int(found[1]) if found else None


def _fencing_configured(asked: LayerAsked) -> Found:
    """Locks shared by two nodes need a way to make sure that a lost one writes no more."""
    if asked.placed.spec.volume or asked.stack.fencing != "none" or asked.stack.accept_no_fencing:
        return None  # nothing of the cluster is started, then; so the layers on the data are never asked
    return ("no fencing is configured, so both nodes would go on writing if they lost each other",
            "write a [node.NAME.fence] for each node into cluster.toml. "
            "To do without fencing, and lose data when the nodes lose each other: accept_no_fencing = true in [cluster]")


def _grow_only(asked: LayerAsked) -> Found:
    """A GFS2 cannot be made smaller, nor larger by less than one resource group: a size that asks for that is not touched."""
    if not asked.placed.spec.grows or asked.fact.state is not Layer.FAILED:
        return None
    return asked.fact.detail, f"write a larger `size` in [filesystem.{asked.placed.name.partition(' ')[2]}]: GFS2 can only grow"


def _refreshed_everywhere(asked: LayerAsked) -> Found:
    """A node whose kernel has the old size would read and write past the end of its volume, and its GFS2 withdraw."""
    if not asked.placed.spec.joint:
        return None
    for copy in (one for one in asked.stack.below(asked.placed.name) if one.spec.copied and one.spec.data):
        for node in (asked.facts.node(name) for name in copy.nodes if asked.facts.node(name).reachable):
            fact = node.layer(copy.name)
            if fact.state is not Layer.UP and not any(node.layer(need).state is Layer.DOWN for need in copy.needs):
                seen = f"the kernel of {node.name} has the old size of the volume: {copy.name} is {fact.state.value}: {fact.detail}"
                return seen, f"find out why `lvchange --refresh` fails on {node.name}; then run the same command again"
    return None


def _config_drift(asked: LayerAsked) -> Found:
    layer = asked.placed.spec
    if asked.fact.state is not Layer.FAILED or layer.renews or layer.parts or (layer.file and asked.goal.apply_config):
        return None
    how = APPLY if asked.placed.spec.file else f"remove the cause on {asked.step.node}; then run the same command again"
    return asked.fact.detail, how


def _everyone_seen(asked: LayerAsked) -> Found:
    """What is shared is not touched while a node that may be using it cannot be seen."""
    own_files = asked.goal.unasked and asked.stack.profile == "service" and not asked.placed.spec.data  # they concern no other node
    if own_files or _needs_nobody(asked.goal, asked.facts, asked.placed, asked.step.node):
        return None
    for node in asked.stack.nodes:
        if node in asked.stack.voters:  # it has nothing that is shared
            continue
        if not asked.facts.node(node).reachable and node not in asked.goal.gone(asked.facts):
            seen = f"{node} cannot be reached: {asked.facts.node(node).why}"
            return seen, f"make {node} reachable. Until it is fenced, `orchestrate` assumes that it has the file system mounted"
    return None


def _from_the_top(asked: LayerAsked) -> Found:
    """Nothing is stopped while something on the same node stands on it, or might."""
    for one in asked.stack.above(asked.placed.name):
        if one.spec.stop and asked.step.node in one.nodes:
            fact = asked.facts.node(asked.step.node).layer(one.name)
            if fact.state is not Layer.DOWN:
                return f"{one.name} is {fact.state.value} on {asked.step.node}", f"{one.name} has to be Down first"
    if asked.goal.direction is Direction.UP:  # started out of order: nothing has the device open yet
        return None
    if not (asked.placed.spec.holds_role or any(one.spec.holds_role for one in asked.stack.above(asked.placed.name))):
        return None
    for wanted in asked.goal.resources:
        side = asked.facts.node(asked.step.node).side(wanted.name)
        if asked.step.node in wanted.nodes and side.configured is not False and side.role is not Role.SECONDARY:
            return (f"{wanted.name} is {side.role.value} there, and a Primary needs its lock manager",
                    f"first, on {asked.step.node}: drbdadm secondary {wanted.name}")
    return None


def _nobody_asked(asked: LayerAsked) -> Found:
    return unasked(asked.facts, asked.step, asked.goal, (asked.step.node,))


def _other_manager(asked: LayerAsked) -> Found:
    """What stands on a resource belongs to whom the resource belongs to."""
    return other_manager(asked.facts, asked.goal, asked.placed.resource, asked.step.do)


@frozen
class LayerRule:
    """A named rule and the kind of step it judges."""

    name: str
    judges: Do
    check: Callable[[LayerAsked], Found]


START, STOP = Do.START_LAYER, Do.STOP_LAYER
LAYER_RULES: tuple[LayerRule, ...] = (
    LayerRule("nobody-asked",        START, _nobody_asked),
    LayerRule("nobody-asked",        STOP,  _nobody_asked),
    LayerRule("other-manager",       START, _other_manager),
    LayerRule("other-manager",       STOP,  _other_manager),
    LayerRule("grow-only",           START, _grow_only),
    LayerRule("config-drift",        START, _config_drift),
    LayerRule("no-quorum-no-locks",  START, _no_quorum_no_locks),
    LayerRule("layer-needs-lower",   START, _needs_lower),
    LayerRule("layer-needs-lower",   START, _own_side_serves),
    LayerRule("no-lvm-under-drbd",   START, _no_lvm_under_drbd),
    LayerRule("backing-touched",     START, _backing_touched),
    LayerRule("stop-from-top",       START, _nothing_above),
    LayerRule("layer-hung",          START, _nothing_hangs_above),
    LayerRule("same-key",            START, _same_key),
    LayerRule("start-together",      START, _all_at_once),
    LayerRule("fencing-configured",  START, _fencing_configured),
    LayerRule("no-mkfs-over-data",   START, _only_over_nothing),
    LayerRule("unknown-is-not-down", START, _everyone_seen),
    LayerRule("one-node-serves",     START, _one_node_serves),
    LayerRule("all-see-the-size",    START, _refreshed_everywhere),
    LayerRule("stop-from-top",       STOP,  _from_the_top),
)


def judge_layer(facts: ClusterFacts, step: Step, goal: Goal, named: tuple[str, ...] = ()) -> LayerViolation | None:
    """The first rule this step of a layer would break. `named` are those of its table row: all of them judge anyway."""
    if goal.stack is None:
        raise ValueError(f"{step.key}: a step of the stack in a cluster without one")
    asked = LayerAsked(facts, step, goal.at(step), goal.stack)
    for rule in LAYER_RULES:
        if rule.judges is step.do:
            found = rule.check(asked)
            if found is not None:
                return LayerViolation(rule.name, *found)
    return None
