"""What `check` says of a cluster before anything is done: hazards, drift and half-truths, each with evidence and remedy. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from states.advice.access import access_findings
from states.advice.boot import BootFacts
from states.advice.boot_order import order_findings
from states.advice.finding import Finding, Weight
from states.advice.layer_notes import layer_notes
from states.advice.running import running_findings
from states.advice.services import TAKE_OVER, stopped_by
from states.amounts import size_words
from states.diagnosis import Cause, in_short
from states.diagnosis.sayings import open_port
from states.diagnosis.stuck import trouble
from states.evolve import evolve
from states.facts import ClusterFacts, Generation, NodeFacts, Side
from states.goal import Goal, Kind, Ledger, Refused, Wanted
from states.machines.pair import Pair
from states.machines.resource import classify
from states.planning.plan import plan
from states.remedy import Advice
from states.rules.managers import RULE as OTHER_MANAGER
from states.rules.managers import manager_of
from states.rules.recovery import unread_record
from states.rules.repair import record_first, releasable, unnoted
from states.settings import auto_discard
from states.stacks import plain_samba
from states.vocabulary import Layer, Resource, Role
from states.volumes import by_volume

UNSEEN = "it cannot be reached"
DOUBTFUL = "do not trust the data of that side, even if DRBD says UpToDate: orchestrate explain 'LVM under DRBD'"


def findings(goal: Goal, facts: ClusterFacts, boots: tuple[BootFacts, ...] = ()) -> tuple[Finding, ...]:
    """Everything there is to say, worst first. `boots`: what the nodes' boot starts, of those that could be asked."""
    if _managed(goal, facts):
        boots = tuple(evolve(boot, units=(), links=()) for boot in boots)  # the manager needs them
    found = [*(finding for look in CHECKS for finding in look(goal, facts)), *order_findings(goal, boots), *access_findings(boots)]
    typed = _typed(goal, facts) if any(UP in one.remedy for one in found) else UP
    found = [evolve(one, remedy=one.remedy.replace(UP, typed)) if UP in one.remedy else one for one in found]
    found += _way(goal, facts)
    order = list(Weight)
    return tuple(sorted(found, key=lambda one: order.index(one.weight)))


UP = "`orchestrate up`"


def _typed(goal: Goal, facts: ClusterFacts) -> str:
    """What to type where `up` mends something: not what it would refuse."""
    if _refused(goal, facts) is None:
        return UP
    applied = _refused(evolve(goal, apply_config=True), facts)
    return "`orchestrate up --apply-config`" if applied is None else f"{UP} (once it refuses nothing)"


def _refused(goal: Goal, facts: ClusterFacts) -> Refused | None:
    """What `up` would say instead of going on. A plan that ends because more will be seen on the way is no refusal."""
    refused = plan(goal, facts).refused
    return refused if refused is not None and refused.rule != "fresh-facts" else None


def _managed(goal: Goal, facts: ClusterFacts) -> bool:
    """Nothing of DRBD is ours here: what a boot starts is for another program."""
    return bool(goal.resources) and all(manager_of(facts, one.name) is not None for one in goal.resources)


def _reachable(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    voters = goal.stack.voters if goal.stack is not None else ()
    for node in facts.nodes:
        if not node.reachable:
            until = ("the cluster loses quorum if one more node is lost" if node.name in voters else
                     "`orchestrate` assumes that it uses the data, and changes nothing shared")
            yield Finding(Weight.PROBLEM, node.name, UNSEEN, node.why, f"make {node.name} reachable; until then {until}")


def _versions(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    seen = {node.name: node.version for node in facts.nodes if node.reachable and node.generation is not Generation.UNKNOWN}
    if len({version.split("-", maxsplit=1)[0] for version in seen.values()}) > 1:
        words = ", ".join(f"{name} has {version}" for name, version in seen.items())
        yield Finding(Weight.NOTE, "drbd", "the nodes run different versions of DRBD", words,
                      "install the same version on both, one node at a time")


def _boot(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for node in facts.nodes:
        fact = node.layer("boot")
        if not _managed(goal, facts) and node.reachable and fact.state is Layer.DOWN:
            by_hand = _out_of_the_boot(fact.detail.split())
            yield Finding(Weight.DANGER, node.name, "parts of the stack start at boot, in no safe order", fact.detail,
                          f"`orchestrate up` removes them from the boot; or: {by_hand}")


def _managers(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        found = manager_of(facts, wanted.name)
        if found is not None:
            what = f"{found.fact.program} is in charge, so `up`, `down` and repairs do not change it"
            yield Finding(Weight.NOTE, wanted.name, what, str(found), found.what_to_type())


def _out_of_the_boot(found: list[str]) -> str:
    """What to type for these units, or for these links of run levels."""
    names = sorted({re.sub(r"^S[0-9]+", "", one.rpartition("/")[2]) for one in found})
    if not all(one.startswith("/etc/rc") for one in found):
        return f"systemctl disable {' '.join(names)}"
    off = "; ".join(f"chkconfig {name} off" for name in names)
    return f"{off} (Debian: {'; '.join(f'update-rc.d {name} disable' for name in names)})"


def _backing(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        for side in (one for node in wanted.nodes for one in facts.node(node).side(wanted.name).each):
            node = side.node
            if side.holders and not side.attached:
                what = f"something uses the backing disk of {wanted.name} behind DRBD's back"
                yield Finding(Weight.DANGER, node, what, ", ".join(side.holders), _letting_go(wanted, side))
            if side.touched:
                yield Finding(Weight.DANGER, node, f"the backing disk of {wanted.name} was in use behind DRBD's back",
                              "/var/lib/orchestrate/touched says so" + (", and it was mounted" if side.mounted_behind else ""),
                              DOUBTFUL)


def _policies(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        sides = facts.sides(wanted.name, wanted.nodes)
        seen = auto_discard(*(one for side in sides for one in (side.running, side.filed)), accepted=wanted.accept_auto_discard)
        if seen is not None:
            yield Finding(Weight.NOTE, wanted.name, "after a split brain, DRBD discards one side's writes without asking", seen,
                          "set these policies to disconnect in DRBD's configuration. To keep them, write accept_auto_discard = true "
                          f"in [resource.{wanted.name}] of cluster.toml")


def _letting_go(wanted: Wanted, side: Side) -> str | Advice:
    """What to do about a backing disk that somebody has."""
    if unnoted(side) and not (wanted.repairs and releasable(side)):
        return record_first(side)
    if any(holder.startswith("mount:") for holder in side.holders):
        return "unmount it first. What was written there is on this node only, so save it"
    if wanted.repairs and releasable(side):
        return "`orchestrate up` takes the volumes away, and copies that side again from the other one"
    return f"stop what uses it (vgchange -an); then {DOUBTFUL}"


def _ports(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        for node in wanted.nodes:
            fact = facts.node(node).layer("port")
            if "port" in wanted.layers and fact.state is Layer.DOWN:
                yield Finding(Weight.NOTE, node, f"its packet filter blocks the other node, for {wanted.name} or for the cluster",
                              fact.detail, "`orchestrate up` opens only these ports, only for that address; the filter stays on")
            elif fact.state is Layer.DOWN and not facts.node(node).side(wanted.name).connected:
                yield Finding(Weight.PROBLEM, node, f"its packet filter blocks the other node, for {wanted.name}", fact.detail,
                              open_port(facts.node(node)))


CANNOT_START = frozenset({Cause.NO_MODULE, Cause.HANDLER})
"""Causes that `up` finds only by trying, so that no plan shows them."""


def _cannot_start(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in (one for one in goal.resources if not one.links):
        cause, seen, advice = in_short(Pair.of(facts, wanted, Ledger()), facts)
        if cause in CANNOT_START and not (cause is Cause.NO_MODULE and any(node.to_install for node in facts.nodes)):
            yield Finding(Weight.PROBLEM, wanted.name, cause.value, seen, advice)


def _unwatched(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for node in facts.nodes:
        if node.unwatched:
            yield Finding(Weight.NOTE, node.name, "DRBD runs more than cluster.toml names", ", ".join(node.unwatched),
                          Advice("to see its state", ("drbdsetup", "status"), node.name))


ROOM_KIB = 4096
"""Less unused room than this, or than a hundredth of the disk, may be DRBD's own metadata."""


def _unused_room(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        for view in by_volume(facts, wanted.name):
            sides = view.sides(wanted.name, wanted.nodes)
            room = min((side.backing_size or 0) - side.size if side.size and side.attached and side.connected else 0 for side in sides)
            if room > max(ROOM_KIB, (sides[0].size or 0) // 100):
                name = wanted.name if not facts.node(sides[0].node).side(wanted.name).volumes else f"{wanted.name}/{sides[0].volume}"
                node = next((side.node for side in sides if side.role is Role.PRIMARY), sides[0].node)
                how = "to use that room (afterwards, grow the file system with resize2fs, xfs_growfs or pvresize)"
                yield Finding(Weight.NOTE, name, "the disks are larger than DRBD's device", f"about {size_words(room)} are not used",
                              Advice(how, ("drbdadm", "resize", name), node))


def _never_synced(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        if classify(Pair.of(facts, wanted, Ledger())) is Resource.INCONSISTENT:
            yield Finding(Weight.NOTE, wanted.name, "neither side can be Primary, because the first copy was never made",
                          "both sides are Inconsistent and new", "`orchestrate up` declares one side good, and copies it to the other")


def _programs(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for node in facts.nodes:
        if node.to_install:
            yield Finding(Weight.PROBLEM, node.name, "programs are missing", _lacking(node), f"on {node.name}: {node.to_install}")


def _lacking(node: NodeFacts) -> str:
    """What the node lacks, as its layers say it."""
    there = (fact for fact in node.layers if "not installed" in fact.detail or "there is no unit" in fact.detail)
    return "; ".join(fact.detail for fact in there if fact.state is not Layer.UP) or "drbdadm is not installed"


def _volumes(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for placed in goal.stack.layers if goal.stack is not None else ():
        for node in placed.nodes:
            fact = facts.node(node).layer(placed.name)
            if facts.node(node).to_install and fact.detail in _lacking(facts.node(node)):
                continue  # `_programs` has said it
            if fact.state in (Layer.FAILED, Layer.HUNG):
                weight = Weight.DANGER if placed.spec.data else Weight.PROBLEM
                what = f"{placed.name} is {fact.state.value}"
                yield Finding(weight, node, what, fact.detail, "to see what `up` would do: orchestrate plan")


def _pairs(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    bad = {Resource.SPLIT_BRAIN, Resource.DIVERGED, Resource.UNRELATED, Resource.SUSPECT, Resource.FROZEN}
    for wanted in goal.resources:
        pair = Pair.of(facts, wanted, Ledger())
        state = classify(pair)
        if state in bad:
            yield Finding(Weight.DANGER, wanted.name, f"it is {state.value}", *trouble(goal, facts, pair, state))


def _records(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        unread = unread_record(facts, wanted)
        if unread is not None:
            yield Finding(Weight.PROBLEM, wanted.name, "it is not known whether a recovery was begun, so nothing is discarded",
                          *unread)


def _fencing(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    stack = goal.stack
    if stack is None:
        for wanted in goal.resources:
            if wanted.primaries == 2:
                unused = "; without one, the [node.NAME.fence] in cluster.toml is not used" if wanted.unused_fence else ""
                yield Finding(Weight.DANGER, wanted.name, "two Primaries and no fencing", _accepted(wanted.accept_no_fencing),
                              f"write primaries = 1, or configure a [filesystem.NAME] and fencing{unused}")
        return
    if stack.profile == "service":
        if stopped_by(goal) == "manual":
            yield Finding(Weight.NOTE, "fencing", "if the node that serves fails, the service waits for you", TAKE_OVER["manual"],
                          "for an automatic take-over, write a [node.NAME.fence] with an agent for each node")
        return
    if stack.fencing == "none":
        what = "there is none, so both nodes go on writing if they lose each other"
        yield Finding(Weight.DANGER, "fencing", what, _accepted(stack.accept_no_fencing),
                      "write a [node.NAME.fence] for each node: orchestrate explain configuration")
    if stack.fencing == "manual":
        yield Finding(Weight.NOTE, "fencing", "fencing is by hand, so both nodes stop if they lose each other", "method = \"manual\"",
                      "if that happens, switch one node off; then: orchestrate fence-ack NODE")


def _accepted(accepted: bool) -> str:
    return "accepted by accept_no_fencing in cluster.toml" if accepted else "accept_no_fencing is not set, so `up` will refuse"


def _samba(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    danger = plain_samba(goal.stack)
    if danger and goal.stack is not None:
        ctdb = 'clustering = "ctdb", or ' if goal.stack.profile != "rhcs" else ""
        yield Finding(Weight.DANGER, "samba", danger, '[samba] clustering = "plain"',
                      f'write {ctdb}serve_on = ["{goal.stack.nodes[0]}"] into [samba]')


def _way(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    """What `up` itself would say."""
    refused = _refused(goal, facts)
    if refused is not None and refused.rule != OTHER_MANAGER and refused.kind is not Kind.UNREACHABLE:
        what = f"`orchestrate up` would refuse: {refused.what} (rule {refused.rule})"
        used = [side for node in facts.nodes for _, whole in node.sides for side in whole.each if unnoted(side)]
        early = used and refused.rule == "no-lvm-under-drbd"  # the refusal's own advice is for the time after the record
        yield Finding(Weight.PROBLEM, "up", what, refused.evidence, record_first(used[0]) if early else refused.advice)


def exit_code(found: tuple[Finding, ...]) -> int:
    """6 where a node was not seen, 3 where there is danger or a refusal, else 0."""
    if any(one.what == UNSEEN for one in found):
        return Kind.UNREACHABLE.value
    return Kind.RULE.value if any(one.weight is not Weight.NOTE for one in found) else 0


Check = Callable[[Goal, ClusterFacts], Iterator[Finding]]
CHECKS: tuple[Check, ...] = (_reachable, _versions, _managers, _boot, _backing, _policies, _ports, _never_synced, _programs, _volumes,
                             _pairs, layer_notes, _records, _fencing, _samba, running_findings, _cannot_start, _unwatched, _unused_room)
