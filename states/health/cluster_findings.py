"""What `check` says of a cluster before anything is done: hazards, drift and half-truths, each with evidence and
remedy. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence

from attrs import evolve

from states.diagnosis import Cause, diagnose_without_evidence
from states.diagnosis.cause_explanations import open_port_advice
from states.diagnosis.causes import has_lost_disk
from states.diagnosis.formatting import join_with_and
from states.diagnosis.stuck_refusals import evidence_and_advice_for_state
from states.health.alarms import slow_node_problem
from states.health.boot_facts import BootFacts
from states.health.boot_order import boot_link_findings, boot_order_findings
from states.health.layer_findings import client_access_findings, working_layer_findings
from states.health.problem_kinds import (
    DIVERGED,
    FROZEN,
    LAYER_FAILED,
    LAYER_HUNG,
    NODE_OFF,
    NODE_UNREACHABLE,
    NOT_WHOLE,
    REFUSED,
    SPLIT_BRAIN,
    SUSPECT,
    UNRELATED,
)
from states.health.room import full_file_system_alarms
from states.machines.resource import classify_pair, worst_pair
from states.machines.resource_pair import are_both_sides_new, is_missing_metadata
from states.model.arbiter import BY_HAND, NO_ARBITER
from states.model.connection_settings import auto_discard_warning
from states.model.facts import ClusterFacts, DrbdGeneration, LayerFact, NodeFacts
from states.model.goal import Goal, RefusalKind, Refused, RunLedger, WantedResource
from states.model.layer_names import describe_layer
from states.model.per_volume_facts import facts_per_volume
from states.model.problem import LayerOnNode, Problem, ProblemKind, Severity, SideOf, worst_first
from states.model.profiles import LayerStack, PlacedLayer, unclustered_samba_warning
from states.model.remedy import (
    APPLY_CONFIG,
    CHECK,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_decision,
    advise_repair,
    reword_advice_for_status,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, Layer, Resource, Role
from states.planning.next_step_advice import next_step
from states.planning.plan import build_plan
from states.planning.plan_summary import describe_plan_purpose
from states.planning.waiting_advice import advice_while_fence_runs, advice_while_io_frozen
from states.rules.backing_disk_repair import (
    advise_recording_disk_use,
    is_disk_use_unrecorded,
    is_held_only_by_device_mapper,
    untrusted_disk_advice,
)
from states.rules.other_cluster_managers import RULE as OTHER_MANAGER_RULE
from states.rules.other_cluster_managers import find_resource_manager
from states.rules.rule_context_and_violation import advise_install_or_repair, advise_repair_on_node
from states.subjects.drift import problems as drift_problems
from states.subjects.splitbrain import problems as splitbrain_problems

MIXED_VERSIONS = ProblemKind("mixed-versions", Severity.NOTICE)
OTHER_MANAGER = ProblemKind("other-manager", Severity.NOTICE)
DISK_IN_USE = ProblemKind("disk-in-use", Severity.CRITICAL)
DISK_WAS_USED = ProblemKind("disk-was-used", Severity.CRITICAL)
AUTO_DISCARD = ProblemKind("auto-discard", Severity.NOTICE)
PORT_BLOCKED = ProblemKind("port-blocked", Severity.WARNING)
UNLISTED_RESOURCES = ProblemKind("unlisted-resources", Severity.NOTICE)
NEVER_SYNCED = ProblemKind("never-synced", Severity.NOTICE)
PROGRAMS_MISSING = ProblemKind("programs-missing", Severity.WARNING)
DISKLESS_PRIMARY = ProblemKind("diskless-primary", Severity.NOTICE)
NO_FENCING = ProblemKind("no-fencing", Severity.CRITICAL)
ACCEPTED_NO_FENCING = ProblemKind("accepted-no-fencing", Severity.CRITICAL)
FENCING_BY_HAND = ProblemKind("fencing-by-hand", Severity.NOTICE)
UNCLUSTERED_SAMBA = ProblemKind("unclustered-samba", Severity.CRITICAL)


CANNOT_START = {
    Cause.NO_MODULE: ProblemKind("no-module", Severity.WARNING),
    Cause.HANDLER: ProblemKind("handler-failed", Severity.WARNING),
}
"""Causes that `up` finds only by trying, so that no plan shows them."""
DANGEROUS_STATES = {
    Resource.SPLIT_BRAIN: SPLIT_BRAIN,
    Resource.DIVERGED: DIVERGED,
    Resource.UNRELATED: UNRELATED,
    Resource.SUSPECT: SUSPECT,
    Resource.FROZEN: FROZEN,
}
CAUSES_BY_RULE = {
    "no-discard-without-consent": (SPLIT_BRAIN,),
    "look-before-connect": (DIVERGED, UNRELATED, FROZEN),
    "suspect-is-not-healthy": (SUSPECT,),
    "no-steps-while-frozen": (FROZEN,),
    "no-lvm-under-drbd": (DISK_IN_USE,),
    "backing-touched": (DISK_IN_USE, DISK_WAS_USED),
    "no-auto-discard": (AUTO_DISCARD,),
    "no-discarding-config": (AUTO_DISCARD,),
    "no-force-primary": (NEVER_SYNCED,),
    "skip-only-zeros": (NEVER_SYNCED,),
    "dual-primary-gate": (NO_FENCING,),
    "fencing-configured": (NO_FENCING,),
    "layer-failed": (PROGRAMS_MISSING, LAYER_FAILED),
    "layer-hung": (LAYER_HUNG,),
}
"""For a rule by which `up` refuses, the findings that tell the same."""
DISKLESS_PRIMARY_FIXED_IN = {(9, 2): 19, (9, 3): 3}
"""The first release of each branch whose copies stay equal after a Primary without a disk (DRBD's ChangeLog)."""


def collect_findings(goal: Goal, facts: ClusterFacts, boots: tuple[BootFacts, ...] = ()) -> tuple[Problem, ...]:
    """Return all findings about the cluster, worst first. `boots`: what each node starts at boot, for the nodes that
    could be asked."""
    found = [
        *(finding for look in CHECKS for finding in look(goal, facts)),
        *_warn_of_boots(goal, facts, boots),
        *client_access_findings(boots),
    ]
    refused = _refusal_of_up(goal, facts)
    return worst_first(found if refused is None else _merge_refusal(goal, facts, found, refused))


def with_standing_alarms(
    findings: Sequence[Problem], alarms: Sequence[Problem], goal: Goal, facts: ClusterFacts
) -> tuple[Problem, ...]:
    """Merge the findings with the standing alarms, worst first. A finding that reports the same as an alarm replaces
    it, and takes the alarm's severity. Before the first `up` there is nothing to lose, so alarms without a matching
    finding are only notes then."""
    merged = []
    for one in findings:
        alarm = next((alarm for alarm in alarms if _tells_the_same(one, alarm)), None)
        if not (
            one.kind is NODE_UNREACHABLE and any(off.kind is NODE_OFF and off.about == one.about for off in alarms)
        ):
            merged.append(one if alarm is None else evolve(one, severity=alarm.severity))
    untold = [
        evolve(alarm, advice=_with_task(alarm.advice))
        for alarm in alarms
        if not any(_tells_the_same(one, alarm) for one in findings)
    ]
    if has_no_data_yet(goal, facts):
        untold = [evolve(one, severity=Severity.NOTICE) for one in untold]
    return worst_first((*merged, *untold))


def has_no_data_yet(goal: Goal, facts: ClusterFacts) -> bool:
    """Whether every volume is without metadata on both nodes, or has never been written."""
    views = ((view, one) for one in goal.resources for view in facts_per_volume(facts, one.name))
    pairs = (worst_pair(view, one, RunLedger()) for view, one in views)
    return all(are_both_sides_new(pair) or all(map(is_missing_metadata, pair.sides)) for pair in pairs)


def _tells_the_same(finding: Problem, alarm: Problem) -> bool:
    """Whether a finding and an alarm report the same problem. The finding may name one side of the alarm's resource.
    Any two refusals match, because a rule that refuses a supervisor also refuses `up`."""
    subject = finding.subject.resource if isinstance(finding.subject, SideOf) else finding.about
    return finding.code == alarm.code and (alarm.about in (subject, finding.about) or finding.kind is REFUSED)


def _merge_refusal(goal: Goal, facts: ClusterFacts, found: list[Problem], refused: Refused) -> Iterator[Problem]:
    """Merge the refusal of `up` into the findings. The refusal joins the finding of the same cause, and is a finding of
    its own only if there is none. No other finding advises a plain `up`."""
    causes = [one for one in found if one.about == refused.machine] or [
        one for one in found if one.kind in CAUSES_BY_RULE.get(refused.rule, ())
    ]
    way_out = _with_task(refused.advice)
    can_apply = _refusal_of_up(evolve(goal, apply_config=True), facts) is None
    for one in found:
        if one.kind is DISK_IN_USE:  # `up` records the use before it refuses
            yield one
        elif one in causes[:1]:
            same = (
                isinstance(one.subject, LayerOnNode) or one.kind is PROGRAMS_MISSING or one.evidence == refused.evidence
            )
            more = "" if same else f": {refused.evidence}"
            yield evolve(
                one,
                evidence=f"{one.evidence}; `up` would refuse (rule {refused.rule}){more}",
                advice=one.advice if one.kind in DANGEROUS_STATES.values() else way_out,
                severity=Severity.WARNING if one.severity is Severity.NOTICE else one.severity,
            )
        elif one.advice.command != UP or one.advice.first is not None:
            yield one
        elif can_apply:
            yield evolve(
                one,
                advice=evolve(
                    one.advice,
                    command=APPLY_CONFIG,
                    reason=f"{one.advice.reason or 'to repair it'}, and to replace files that differ",
                ),
            )
        else:
            first = ManualTask(
                ManualTaskKind.DECIDE, "first follow the advice of the finding that says that `up` would refuse"
            )
            yield evolve(one, advice=evolve(one.advice, first=first))
    if not causes and refused.rule != OTHER_MANAGER_RULE and refused.kind is not RefusalKind.UNREACHABLE:
        yield Problem(
            REFUSED,
            "up",
            f"`orchestrate up` would refuse: {refused.what} (rule {refused.rule})",
            refused.evidence,
            way_out,
        )


def _with_task(advice: Advice) -> Advice:
    """Return advice that can be acted on. If a rule gives only a sentence, it becomes a decision for a person."""
    return advice if advice.is_actionable else advise_decision(str(reword_advice_for_status(advice)))


def _refusal_of_up(goal: Goal, facts: ClusterFacts) -> Refused | None:
    """Return the refusal that `up` would end with, or None. A plan that ends because it needs fresh facts is no
    refusal."""
    plan = build_plan(goal, facts)
    if plan.refused is None or plan.refused.rule == "fresh-facts":
        return None
    if plan.refused.advice.machine and any(item.step for item in plan.items):
        # that command is for a state which only these steps would bring about
        return evolve(plan.refused, remedy=Advice(describe_plan_purpose(plan), UP))
    return plan.refused


def _warn_of_boots(goal: Goal, facts: ClusterFacts, boots: tuple[BootFacts, ...]) -> Iterator[Problem]:
    if goal.resources and all(find_resource_manager(facts, one.name) for one in goal.resources):
        boots = tuple(evolve(boot, units=(), links=()) for boot in boots)  # the manager needs them
    else:
        for node in (one for one in facts.nodes if one.reachable):
            yield from boot_link_findings(
                goal, node, next((one for one in boots if one.node == node.name), BootFacts(node.name, read=False))
            )
    yield from boot_order_findings(goal, boots)


def _warn_of_unreachable_nodes(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    voters = goal.stack.voters if goal.stack is not None else ()
    for node in facts.nodes:
        if facts.is_only_slow(node.name):
            yield slow_node_problem(facts, node.name)
        elif not node.reachable:
            until = (
                "the cluster loses quorum if one more node is lost"
                if node.name in voters
                else "`orchestrate` assumes that it uses the data, and changes nothing shared"
            )
            yield Problem(
                NODE_UNREACHABLE,
                node.name,
                "it cannot be reached",
                node.why,
                Advice(
                    first=ManualTask(
                        ManualTaskKind.MAKE_REACHABLE, f"make {node.name} reachable; until then {until}", node.name
                    )
                ),
            )


def _warn_of_mixed_drbd_versions(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    seen = {
        node.name: node.version
        for node in facts.nodes
        if node.reachable and node.generation is not DrbdGeneration.UNKNOWN
    }
    if len({version.split("-", maxsplit=1)[0] for version in seen.values()}) > 1:
        words = ", ".join(f"{name} has {version}" for name, version in seen.items())
        yield Problem(
            MIXED_VERSIONS,
            "drbd",
            "the nodes run different versions of DRBD",
            words,
            advise_repair("", "install the same version on both, one node at a time"),
        )


def _warn_of_other_manager(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for wanted in goal.resources:
        found = find_resource_manager(facts, wanted.name)
        if found is not None:
            what = f"{found.fact.program} is in charge, so `up`, `down` and repairs do not change it"
            yield Problem(OTHER_MANAGER, wanted.name, what, str(found), advise_decision(found.operator_instructions()))


def _warn_of_backing_disk_use(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for wanted in goal.resources:
        for side in (one for node in wanted.nodes for one in facts.node(node).side(wanted.name).each):
            node = side.node
            if side.volume.holders and not side.attached:
                what = f"something uses the backing disk of {wanted.name} behind DRBD's back"
                yield Problem(
                    DISK_IN_USE, node, what, ", ".join(side.volume.holders), _advice_to_free_backing_disk(wanted, side)
                )
            elif side.volume.touched:
                volume = (
                    wanted.for_volume(side.volume.number) if facts.node(node).side(wanted.name).each[1:] else wanted
                )
                yield Problem(
                    DISK_WAS_USED,
                    node,
                    f"the backing disk of {wanted.name} was in use behind DRBD's back",
                    "/var/lib/orchestrate/touched says so"
                    + (", and it was mounted" if side.volume.mounted_behind else ""),
                    untrusted_disk_advice(volume.drbdadm_name, side)[1],
                )


def _warn_of_auto_discard_policies(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for wanted in goal.resources:
        sides = facts.resource_sides(wanted.name, wanted.nodes)
        seen = auto_discard_warning(
            *(one for side in sides for one in (side.running, side.filed)), accepted=wanted.accept_auto_discard
        )
        if seen is not None:
            yield Problem(
                AUTO_DISCARD,
                wanted.name,
                "after a split brain, DRBD discards one node's writes without asking",
                seen,
                advise_decision(
                    "set these policies to disconnect in DRBD's configuration. To keep them, write accept_auto_discard = "
                    f"true in [resource.{wanted.name}] of cluster.toml"
                ),
            )


def _advice_to_free_backing_disk(wanted: WantedResource, side: ResourceOnNode) -> Advice:
    """Return the advice for a backing disk that something other than DRBD holds."""
    if wanted.repairs and is_held_only_by_device_mapper(side):
        return Advice("to take the volumes away, and copy that disk again from the other one", UP)
    if is_disk_use_unrecorded(side):
        return Advice(f"{advise_recording_disk_use(side).reason}, and to learn how to go on", UP)
    if side.volume.backing_mounts:
        return advise_repair(
            side.node, "unmount it first. What was written there is on this node only, so save it", CHECK
        )
    return advise_repair(
        side.node, "stop what uses it (vgchange -an). Do not trust its data, even if DRBD says UpToDate", CHECK
    )


def _warn_of_blocked_ports(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for node in (one for one in facts.nodes if one.layer("port").state is Layer.DOWN):
        here = [one for one in goal.resources if node.name in one.nodes]
        cut = [one.name for one in here if "port" not in one.layers and not node.side(one.name).connected]
        what, seen = "its packet filter blocks the other node", node.layer("port").detail
        if cut:
            yield Problem(PORT_BLOCKED, node.name, f"{what}, for {join_with_and(cut)}", seen, open_port_advice(node))
        elif any("port" in one.layers for one in here):
            yield Problem(
                PORT_BLOCKED,
                node.name,
                what,
                seen,
                Advice("to open only these ports, only for that address", UP),
                Severity.NOTICE,
            )


def _warn_drbd_cannot_start(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for wanted in (one for one in goal.resources if not one.node_pair_links):
        cause, seen, advice = diagnose_without_evidence(worst_pair(facts, wanted, RunLedger()), facts)
        if cause in CANNOT_START and not (cause is Cause.NO_MODULE and any(node.to_install for node in facts.nodes)):
            yield Problem(CANNOT_START[cause], wanted.name, cause.value, seen, advice)


def _warn_of_unlisted_resources(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for node in facts.nodes:
        if node.unwatched:
            yield Problem(
                UNLISTED_RESOURCES,
                node.name,
                "DRBD runs more than cluster.toml names",
                ", ".join(node.unwatched),
                advise_decision("if `orchestrate` is to watch them, write a [resource.NAME] for each in cluster.toml"),
            )


def _warn_of_resource_states(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for wanted in goal.resources:
        pair = worst_pair(facts, wanted, RunLedger())
        state = classify_pair(pair)
        if state in DANGEROUS_STATES:
            evidence, advice = evidence_and_advice_for_state(goal, facts, pair, state)
            if state is Resource.FROZEN and not pair.has_unobserved_side:
                advice = advice_while_io_frozen(goal, facts) or advice
            if state is Resource.FROZEN:
                advice = advice_while_fence_runs(goal, facts) or advice
            yield Problem(DANGEROUS_STATES[state], wanted.name, f"it is {state.value}", evidence, advice)
        elif state is Resource.INCONSISTENT:
            yield Problem(
                NEVER_SYNCED,
                wanted.name,
                "neither node can be Primary, because the first copy was never made",
                "both disks are Inconsistent and new",
                Advice("to declare one disk good, and copy it to the other", UP),
            )


def _warn_of_lost_disks(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """Yield a finding for each side that has lost its disk while the resource has a Primary. This also holds in
    maintenance and with the policy "off", where there is no alarm for it."""
    for wanted in goal.resources:
        sides = facts.resource_sides(wanted.name, wanted.nodes)
        for side in filter(has_lost_disk, sides) if any(one.role is Role.PRIMARY for one in sides) else ():
            yield Problem(
                NOT_WHOLE,
                SideOf(wanted.name, side.node),
                "DRBD has lost its disk there, so that copy gets no more writes",
                f"its disk is {side.disk.value}",
                _with_task(next_step(goal, facts) or advise_repair_on_node(side.node)),
            )


def _failed_layers(stack: LayerStack, node: NodeFacts) -> Iterator[tuple[PlacedLayer, LayerFact]]:
    """Yield the layers that have failed or hang on a node. Of layers that hang, only the lowest counts, because the
    others wait for it."""
    for placed in (one for one in stack.layers if node.name in one.nodes):
        fact, below = node.layer(placed.name), (node.layer(one.name).state for one in stack.layers_below(placed.name))
        if fact.state is Layer.FAILED or (fact.state is Layer.HUNG and Layer.HUNG not in below):
            yield placed, fact


def _warn_of_failed_layers(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for node in facts.nodes:
        failed = [] if goal.stack is None else list(_failed_layers(goal.stack, node))
        lacking = [fact for placed, fact in failed if node.to_install and placed.spec.name == "packages"]
        if node.to_install:
            seen = "; ".join(fact.detail for fact in node.layers if fact.not_installed or fact in lacking)
            yield Problem(
                PROGRAMS_MISSING,
                node.name,
                "programs are missing",
                seen or "drbdadm is not installed",
                advise_install_or_repair(node),
            )
        for placed, fact in (one for one in failed if one[1] not in lacking):
            yield Problem(
                LAYER_HUNG if fact.state is Layer.HUNG else LAYER_FAILED,
                LayerOnNode(placed.name, node.name),
                describe_layer(placed.name, fact.state),
                fact.detail,
                _advice_for_failed_layer(goal, facts, node, fact),
                Severity.CRITICAL if placed.spec.data or fact.state is Layer.HUNG else Severity.WARNING,
            )


def _advice_for_failed_layer(goal: Goal, facts: ClusterFacts, node: NodeFacts, fact: LayerFact) -> Advice:
    """Return the advice for a layer that has failed or hangs. A layer that hangs for another reason than a lost node
    may never answer, so waiting is not enough."""
    unexplained = fact.state is Layer.HUNG and not fact.needs_reboot and not node.fencing
    if unexplained and all(one.reachable for one in facts.nodes):
        words = (
            "if it stays so, look in `dmesg` on both nodes for the cause. "
            "If nothing else helps, switch the node that causes it off and on again"
        )
        return advise_decision(words, "a hung layer")
    return _with_task(next_step(goal, facts) or advise_repair_on_node(node.name))


def _warn_of_diskless_primary(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    for node in (
        node
        for node in facts.nodes
        if node.generation is DrbdGeneration.V9 and not _version_fixes_diskless_bug(node.version)
    ):
        for name, side in (*node.sides, *node.tie_breakers):
            if side.role is Role.PRIMARY and side.disk is DiskState.DISKLESS:
                yield Problem(
                    DISKLESS_PRIMARY,
                    SideOf(name, node.name),
                    "after a Primary without a disk, copies can differ unnoticed",
                    f"it is Primary and Diskless on DRBD {node.version}; 9.2.19 and 9.3.3 repair such faults",
                    advise_decision(
                        "upgrade DRBD. Until then, compare the copies when all disks are back: orchestrate verify"
                    ),
                )


def _version_fixes_diskless_bug(version: str) -> bool:
    major, minor, patch, *_ = [*map(int, re.findall(r"\d+", version)), 0, 0, 0]
    return (major, minor) > max(DISKLESS_PRIMARY_FIXED_IN) or patch >= DISKLESS_PRIMARY_FIXED_IN.get(
        (major, minor), patch + 1
    )


def _warn_of_weak_fencing(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    stack = goal.stack
    if stack is None:
        for wanted in goal.resources:
            if wanted.primaries == 2:
                unused = (
                    "; without one, the [node.NAME.fence] in cluster.toml is not used" if wanted.unused_fence else ""
                )
                yield Problem(
                    ACCEPTED_NO_FENCING if wanted.accept_no_fencing else NO_FENCING,
                    wanted.name,
                    "two Primaries and no fencing",
                    _describe_accept_no_fencing(wanted.accept_no_fencing),
                    advise_decision(f"write primaries = 1, or configure a [filesystem.NAME] and fencing{unused}"),
                )
        return
    if stack.profile.fails_over:
        if not goal.arbiter.is_automatic:
            yield Problem(
                FENCING_BY_HAND,
                "fencing",
                "if the node that serves fails, the service waits for you",
                goal.arbiter.words.take_over,
                advise_decision("for an automatic take-over, choose what decides which node goes on", "choosing"),
            )
        return
    if stack.arbiter is NO_ARBITER:
        what = "there is none, so both nodes go on writing if they lose each other"
        what = "it is left to your own dlm.conf, which `orchestrate` cannot test" if stack.owner_fences else what
        yield Problem(
            ACCEPTED_NO_FENCING if stack.accept_no_fencing else NO_FENCING,
            "fencing",
            what,
            _describe_accept_no_fencing(stack.accept_no_fencing),
            advise_decision("choose a fence agent, and write a [node.NAME.fence] for each node", "fencing"),
        )
    if stack.arbiter is BY_HAND:
        yield Problem(
            FENCING_BY_HAND,
            "fencing",
            "fencing is by hand, so both nodes stop if they lose each other",
            'method = "manual"',
            advise_decision(
                "write a fence agent for each node, or be ready to switch one off and confirm that", "fencing"
            ),
        )


def _describe_accept_no_fencing(accepted: bool) -> str:
    return (
        "accepted by accept_no_fencing in cluster.toml"
        if accepted
        else "accept_no_fencing is not set, so `up` will refuse"
    )


def _warn_of_unclustered_samba(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    danger = unclustered_samba_warning(goal.stack)
    if danger and goal.stack is not None:
        ctdb = 'clustering = "ctdb", or ' if not goal.stack.profile.sysv else ""
        yield Problem(
            UNCLUSTERED_SAMBA,
            "samba",
            danger,
            '[samba] clustering = "plain"',
            advise_decision(f'write {ctdb}serve_on = ["{goal.stack.nodes[0]}"] into [samba]'),
        )


def exit_code_for_findings(found: tuple[Problem, ...]) -> int:
    """Return the exit code of `check`: 6 if a node was not seen, 3 if a finding is more than a note, else 0."""
    if any(one.kind in (NODE_UNREACHABLE, NODE_OFF) for one in found):
        return RefusalKind.UNREACHABLE.value
    return RefusalKind.RULE.value if any(one.severity is not Severity.NOTICE for one in found) else 0


def find_differences(goal: Goal, facts: ClusterFacts) -> tuple[Problem, ...]:
    """Where what runs differs from what is wished. The evidence of each problem is a sentence that can stand alone."""
    return tuple(drift_problems.differences(goal, facts))


Check = Callable[[Goal, ClusterFacts], Iterable[Problem]]
CHECKS: tuple[Check, ...] = (
    _warn_of_unreachable_nodes,
    _warn_of_mixed_drbd_versions,
    _warn_of_other_manager,
    _warn_of_backing_disk_use,
    _warn_of_auto_discard_policies,
    _warn_of_blocked_ports,
    _warn_of_failed_layers,
    _warn_of_resource_states,
    _warn_of_lost_disks,
    working_layer_findings,
    full_file_system_alarms,
    splitbrain_problems.findings,
    _warn_of_weak_fencing,
    _warn_of_unclustered_samba,
    find_differences,
    _warn_of_diskless_primary,
    _warn_drbd_cannot_start,
    _warn_of_unlisted_resources,
    lambda goal, facts: goal.arbiter.findings(facts),
)
