"""What `check` says of a cluster before anything is done: hazards, drift and half-truths, each with evidence and
remedy. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from states.advice.boot_facts import BootFacts
from states.advice.boot_order import boot_order_findings
from states.advice.client_access import client_access_findings
from states.advice.drift_findings import config_drift_findings
from states.advice.finding import Finding, FindingSeverity
from states.advice.layer_findings import working_layer_findings
from states.advice.service_status import TAKE_OVER_TEXTS, lost_node_fencing_method
from states.advice.witness_findings import witness_findings
from states.diagnosis import Cause, diagnose_without_evidence
from states.diagnosis.cause_explanations import open_port_advice
from states.diagnosis.stuck_refusals import evidence_and_advice_for_state
from states.machines.resource import classify_pair, worst_pair
from states.model.connection_settings import auto_discard_warning
from states.model.facts import ClusterFacts, DrbdGeneration, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, RefusalKind, Refused, RunLedger, WantedResource
from states.model.profiles import unclustered_samba_warning
from states.model.remedy import Advice
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Layer, Resource
from states.planning.plan import build_plan
from states.rules.backing_disk_repair import (
    advise_recording_disk_use,
    is_disk_use_unrecorded,
    is_held_only_by_device_mapper,
)
from states.rules.other_cluster_managers import RULE as OTHER_MANAGER
from states.rules.other_cluster_managers import find_resource_manager
from states.rules.split_brain_recovery import describe_unreadable_record

UNREACHABLE_FINDING_TEXT = "it cannot be reached"
DISTRUST_DATA_TEXT = (
    "do not trust the data of that side, even if DRBD says UpToDate: orchestrate explain 'LVM under DRBD'"
)


def collect_findings(goal: Goal, facts: ClusterFacts, boots: tuple[BootFacts, ...] = ()) -> tuple[Finding, ...]:
    """Everything there is to say, worst first. `boots`: what the nodes' boot starts, of those that could be asked."""
    if _all_managed_by_other_program(goal, facts):
        boots = tuple(evolve(boot, units=(), links=()) for boot in boots)  # the manager needs them
    found = [
        *(finding for look in CHECKS for finding in look(goal, facts)),
        *boot_order_findings(goal, boots),
        *client_access_findings(boots),
        *witness_findings(goal, facts),
    ]
    typed = _up_command_to_suggest(goal, facts) if any(UP in one.remedy for one in found) else UP
    found = [evolve(one, remedy=one.remedy.replace(UP, typed)) if UP in one.remedy else one for one in found]
    found += _warn_up_would_refuse(goal, facts)
    order = list(FindingSeverity)
    return tuple(sorted(found, key=lambda one: order.index(one.weight)))


UP = "`orchestrate up`"


def _up_command_to_suggest(goal: Goal, facts: ClusterFacts) -> str:
    """What to type where `up` mends something: not what it would refuse."""
    if _refusal_of_up(goal, facts) is None:
        return UP
    applied = _refusal_of_up(evolve(goal, apply_config=True), facts)
    return "`orchestrate up --apply-config`" if applied is None else f"{UP} (once it refuses nothing)"


def _refusal_of_up(goal: Goal, facts: ClusterFacts) -> Refused | None:
    """What `up` would say instead of going on. A plan that ends because more will be seen on the way is no refusal."""
    refused = build_plan(goal, facts).refused
    return refused if refused is not None and refused.rule != "fresh-facts" else None


def _all_managed_by_other_program(goal: Goal, facts: ClusterFacts) -> bool:
    """Nothing of DRBD is ours here: what a boot starts is for another program."""
    return bool(goal.resources) and all(find_resource_manager(facts, one.name) is not None for one in goal.resources)


def _warn_of_unreachable_nodes(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    voters = goal.stack.voters if goal.stack is not None else ()
    for node in facts.nodes:
        if not node.reachable:
            until = (
                "the cluster loses quorum if one more node is lost"
                if node.name in voters
                else "`orchestrate` assumes that it uses the data, and changes nothing shared"
            )
            yield Finding(
                FindingSeverity.PROBLEM,
                node.name,
                UNREACHABLE_FINDING_TEXT,
                node.why,
                f"make {node.name} reachable; until then {until}",
            )


def _warn_of_mixed_drbd_versions(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    seen = {
        node.name: node.version
        for node in facts.nodes
        if node.reachable and node.generation is not DrbdGeneration.UNKNOWN
    }
    if len({version.split("-", maxsplit=1)[0] for version in seen.values()}) > 1:
        words = ", ".join(f"{name} has {version}" for name, version in seen.items())
        yield Finding(
            FindingSeverity.NOTE,
            "drbd",
            "the nodes run different versions of DRBD",
            words,
            "install the same version on both, one node at a time",
        )


def _warn_of_start_at_boot(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for node in facts.nodes:
        fact = node.layer("boot")
        if not _all_managed_by_other_program(goal, facts) and node.reachable and fact.state is Layer.DOWN:
            by_hand = _disable_at_boot_command(fact.detail.split())
            yield Finding(
                FindingSeverity.DANGER,
                node.name,
                "parts of the stack start at boot, in no safe order",
                fact.detail,
                f"`orchestrate up` removes them from the boot; or: {by_hand}",
            )


def _warn_of_other_manager(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        found = find_resource_manager(facts, wanted.name)
        if found is not None:
            what = f"{found.fact.program} is in charge, so `up`, `down` and repairs do not change it"
            yield Finding(FindingSeverity.NOTE, wanted.name, what, str(found), found.operator_instructions())


def _disable_at_boot_command(found: list[str]) -> str:
    """What to type for these units, or for these links of run levels."""
    names = sorted({re.sub(r"^S[0-9]+", "", one.rpartition("/")[2]) for one in found})
    if not all(one.startswith("/etc/rc") for one in found):
        return f"systemctl disable {' '.join(names)}"
    off = "; ".join(f"chkconfig {name} off" for name in names)
    return f"{off} (Debian: {'; '.join(f'update-rc.d {name} disable' for name in names)})"


def _warn_of_backing_disk_use(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        for side in (one for node in wanted.nodes for one in facts.node(node).side(wanted.name).each):
            node = side.node
            if side.volume.holders and not side.attached:
                what = f"something uses the backing disk of {wanted.name} behind DRBD's back"
                yield Finding(
                    FindingSeverity.DANGER,
                    node,
                    what,
                    ", ".join(side.volume.holders),
                    _advice_to_free_backing_disk(wanted, side),
                )
            if side.volume.touched:
                yield Finding(
                    FindingSeverity.DANGER,
                    node,
                    f"the backing disk of {wanted.name} was in use behind DRBD's back",
                    "/var/lib/orchestrate/touched says so"
                    + (", and it was mounted" if side.volume.mounted_behind else ""),
                    DISTRUST_DATA_TEXT,
                )


def _warn_of_auto_discard_policies(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        sides = facts.resource_sides(wanted.name, wanted.nodes)
        seen = auto_discard_warning(
            *(one for side in sides for one in (side.running, side.filed)), accepted=wanted.accept_auto_discard
        )
        if seen is not None:
            yield Finding(
                FindingSeverity.NOTE,
                wanted.name,
                "after a split brain, DRBD discards one side's writes without asking",
                seen,
                "set these policies to disconnect in DRBD's configuration. To keep them, write accept_auto_discard = "
                f"true in [resource.{wanted.name}] of cluster.toml",
            )


def _advice_to_free_backing_disk(wanted: WantedResource, side: ResourceOnNode) -> str | Advice:
    """What to do about a backing disk that somebody has."""
    if is_disk_use_unrecorded(side) and not (wanted.repairs and is_held_only_by_device_mapper(side)):
        return advise_recording_disk_use(side)
    if any(holder.startswith("mount:") for holder in side.volume.holders):
        return "unmount it first. What was written there is on this node only, so save it"
    if wanted.repairs and is_held_only_by_device_mapper(side):
        return "`orchestrate up` takes the volumes away, and copies that side again from the other one"
    return f"stop what uses it (vgchange -an); then {DISTRUST_DATA_TEXT}"


def _warn_of_blocked_ports(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        for node in wanted.nodes:
            fact = facts.node(node).layer("port")
            if "port" in wanted.layers and fact.state is Layer.DOWN:
                yield Finding(
                    FindingSeverity.NOTE,
                    node,
                    f"its packet filter blocks the other node, for {wanted.name} or for the cluster",
                    fact.detail,
                    "`orchestrate up` opens only these ports, only for that address; the filter stays on",
                )
            elif fact.state is Layer.DOWN and not facts.node(node).side(wanted.name).connected:
                yield Finding(
                    FindingSeverity.PROBLEM,
                    node,
                    f"its packet filter blocks the other node, for {wanted.name}",
                    fact.detail,
                    open_port_advice(facts.node(node)),
                )


CANNOT_START = frozenset({Cause.NO_MODULE, Cause.HANDLER})
"""Causes that `up` finds only by trying, so that no plan shows them."""


def _warn_drbd_cannot_start(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in (one for one in goal.resources if not one.node_pair_links):
        cause, seen, advice = diagnose_without_evidence(worst_pair(facts, wanted, RunLedger()), facts)
        if cause in CANNOT_START and not (cause is Cause.NO_MODULE and any(node.to_install for node in facts.nodes)):
            yield Finding(FindingSeverity.PROBLEM, wanted.name, cause.value, seen, advice)


def _warn_of_unlisted_resources(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for node in facts.nodes:
        if node.unwatched:
            yield Finding(
                FindingSeverity.NOTE,
                node.name,
                "DRBD runs more than cluster.toml names",
                ", ".join(node.unwatched),
                Advice("to see its state", ("drbdsetup", "status"), node.name),
            )


def _warn_of_missing_initial_sync(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        if classify_pair(worst_pair(facts, wanted, RunLedger())) is Resource.INCONSISTENT:
            yield Finding(
                FindingSeverity.NOTE,
                wanted.name,
                "neither side can be Primary, because the first copy was never made",
                "both sides are Inconsistent and new",
                "`orchestrate up` declares one side good, and copies it to the other",
            )


def _warn_of_missing_programs(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for node in facts.nodes:
        if node.to_install:
            yield Finding(
                FindingSeverity.PROBLEM,
                node.name,
                "programs are missing",
                _describe_missing_programs(node),
                f"on {node.name}: {node.to_install}",
            )


def _describe_missing_programs(node: NodeFacts) -> str:
    """What the node lacks, as its layers say it."""
    there = (fact for fact in node.layers if "not installed" in fact.detail or "there is no unit" in fact.detail)
    return "; ".join(fact.detail for fact in there if fact.state is not Layer.UP) or "drbdadm is not installed"


def _warn_of_failed_layers(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for placed in goal.stack.layers if goal.stack is not None else ():
        for node in placed.nodes:
            fact = facts.node(node).layer(placed.name)
            if facts.node(node).to_install and fact.detail in _describe_missing_programs(facts.node(node)):
                continue  # `_warn_of_missing_programs` has said it
            if fact.state in (Layer.FAILED, Layer.HUNG):
                weight = FindingSeverity.DANGER if placed.spec.data else FindingSeverity.PROBLEM
                what = f"{placed.name} is {fact.state.value}"
                yield Finding(weight, node, what, fact.detail, "to see what `up` would do: orchestrate plan")


def _warn_of_bad_resource_states(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    bad = {Resource.SPLIT_BRAIN, Resource.DIVERGED, Resource.UNRELATED, Resource.SUSPECT, Resource.FROZEN}
    for wanted in goal.resources:
        pair = worst_pair(facts, wanted, RunLedger())
        state = classify_pair(pair)
        if state in bad:
            yield Finding(
                FindingSeverity.DANGER,
                wanted.name,
                f"it is {state.value}",
                *evidence_and_advice_for_state(goal, facts, pair, state),
            )


def _warn_of_unreadable_recovery(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    for wanted in goal.resources:
        unread = describe_unreadable_record(facts, wanted)
        if unread is not None:
            yield Finding(
                FindingSeverity.PROBLEM,
                wanted.name,
                "it is not known whether a recovery was begun, so nothing is discarded",
                *unread,
            )


def _warn_of_weak_fencing(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    stack = goal.stack
    if stack is None:
        for wanted in goal.resources:
            if wanted.primaries == 2:
                unused = (
                    "; without one, the [node.NAME.fence] in cluster.toml is not used" if wanted.unused_fence else ""
                )
                yield Finding(
                    FindingSeverity.DANGER,
                    wanted.name,
                    "two Primaries and no fencing",
                    _describe_accept_no_fencing(wanted.accept_no_fencing),
                    f"write primaries = 1, or configure a [filesystem.NAME] and fencing{unused}",
                )
        return
    if stack.profile.fails_over:
        if lost_node_fencing_method(goal) == "manual":
            yield Finding(
                FindingSeverity.NOTE,
                "fencing",
                "if the node that serves fails, the service waits for you",
                TAKE_OVER_TEXTS["manual"],
                "for an automatic take-over, write a [witness], or a [node.NAME.fence] with an agent for each node",
            )
        return
    if stack.fencing == "none":
        what = "there is none, so both nodes go on writing if they lose each other"
        what = "it is left to your own dlm.conf, which `orchestrate` cannot test" if stack.owner_fences else what
        yield Finding(
            FindingSeverity.DANGER,
            "fencing",
            what,
            _describe_accept_no_fencing(stack.accept_no_fencing),
            "write a [node.NAME.fence] for each node: orchestrate explain configuration",
        )
    if stack.fencing == "manual":
        yield Finding(
            FindingSeverity.NOTE,
            "fencing",
            "fencing is by hand, so both nodes stop if they lose each other",
            'method = "manual"',
            "if that happens, switch one node off; then: orchestrate fence-ack NODE",
        )


def _describe_accept_no_fencing(accepted: bool) -> str:
    return (
        "accepted by accept_no_fencing in cluster.toml"
        if accepted
        else "accept_no_fencing is not set, so `up` will refuse"
    )


def _warn_of_unclustered_samba(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    danger = unclustered_samba_warning(goal.stack)
    if danger and goal.stack is not None:
        ctdb = 'clustering = "ctdb", or ' if not goal.stack.profile.sysv else ""
        yield Finding(
            FindingSeverity.DANGER,
            "samba",
            danger,
            '[samba] clustering = "plain"',
            f'write {ctdb}serve_on = ["{goal.stack.nodes[0]}"] into [samba]',
        )


def _warn_up_would_refuse(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    """What `up` itself would say."""
    refused = _refusal_of_up(goal, facts)
    if refused is not None and refused.rule != OTHER_MANAGER and refused.kind is not RefusalKind.UNREACHABLE:
        what = f"`orchestrate up` would refuse: {refused.what} (rule {refused.rule})"
        used = [
            side
            for node in facts.nodes
            for _, whole in node.sides
            for side in whole.each
            if is_disk_use_unrecorded(side)
        ]
        # the refusal's own advice is for the time after the record
        early = used and refused.rule == "no-lvm-under-drbd"
        yield Finding(
            FindingSeverity.PROBLEM,
            "up",
            what,
            refused.evidence,
            advise_recording_disk_use(used[0]) if early else refused.advice,
        )


def exit_code_for_findings(found: tuple[Finding, ...]) -> int:
    """6 where a node was not seen, 3 where there is danger or a refusal, else 0."""
    if any(one.what == UNREACHABLE_FINDING_TEXT for one in found):
        return RefusalKind.UNREACHABLE.value
    return RefusalKind.RULE.value if any(one.weight is not FindingSeverity.NOTE for one in found) else 0


Check = Callable[[Goal, ClusterFacts], Iterator[Finding]]
CHECKS: tuple[Check, ...] = (
    _warn_of_unreachable_nodes,
    _warn_of_mixed_drbd_versions,
    _warn_of_other_manager,
    _warn_of_start_at_boot,
    _warn_of_backing_disk_use,
    _warn_of_auto_discard_policies,
    _warn_of_blocked_ports,
    _warn_of_missing_initial_sync,
    _warn_of_missing_programs,
    _warn_of_failed_layers,
    _warn_of_bad_resource_states,
    working_layer_findings,
    _warn_of_unreadable_recovery,
    _warn_of_weak_fencing,
    _warn_of_unclustered_samba,
    config_drift_findings,
    _warn_drbd_cannot_start,
    _warn_of_unlisted_resources,
)
