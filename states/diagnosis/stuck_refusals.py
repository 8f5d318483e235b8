"""Builds the refusals for states that no step leads out of: the rule, the evidence, and what to type next."""

from __future__ import annotations

from states.diagnosis import Cause, diagnose_without_evidence
from states.diagnosis.formatting import describe_awaited_event
from states.machines.resource import classify_pair, worst_pair
from states.machines.resource_pair import Pair, crash_overcount_note
from states.model.disk_activation import DISK_ACTIVATED, advise_waiting_for_disk
from states.model.facts import ClusterFacts
from states.model.goal import Decision, Goal, RefusalKind, Refused, RunLedger, Step, Waiting, WantedResource
from states.model.layer_names import plain_name
from states.model.remedy import (
    STATUS,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_decision,
    advise_repair,
    orchestrate_command,
    task_then_retry_advice,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.state_enums import DiskState, MetadataState, Resource
from states.model.usual_errors import way_on
from states.rules.found_disk_rules import advise_moving_metadata, mixed_sectors
from states.rules.node_reachability import how_to_fence_node

S = Resource


WAY_OUT: dict[Resource, tuple[str, Advice]] = {
    # state          rule                            the next step, if the diagnosis does not say it
    S.SPLIT_BRAIN: (
        "no-discard-without-consent",
        advise_decision("decide whose changes to keep", "split-brain"),
    ),
    S.DIVERGED: (
        "look-before-connect",
        advise_decision("decide what becomes of the older Primary", "diverged"),
    ),
    S.UNRELATED: (
        "look-before-connect",
        advise_decision("check which `disk` each node has: these two disks never belonged together", "unrelated"),
    ),
    S.SUSPECT: (
        "suspect-is-not-healthy",
        advise_decision("serve from the node with the newer data only", "suspect"),
    ),
    S.FROZEN: (
        "no-steps-while-frozen",
        Advice(first=ManualTask(ManualTaskKind.DECIDE, "find out what suspended its IO")),
    ),
    S.STAND_ALONE: (
        "connect-refused",
        task_then_retry_advice(ManualTask(ManualTaskKind.REPAIR_NODE, "correct what the kernel reports")),
    ),
    S.UNKNOWN: ("unknown-is-not-down", Advice("to see which node could not be read", STATUS)),
    S.DEGRADED: (
        "unknown-is-not-down",
        task_then_retry_advice(
            ManualTask(ManualTaskKind.MAKE_REACHABLE, "switch the other node on, or make it reachable")
        ),
    ),
    S.INCONSISTENT: (
        "no-force-primary",
        advise_decision("neither node has good data: decide which one to start from", "both inconsistent"),
    ),
}


INFORMATIVE_CAUSES = frozenset(
    {
        Cause.SPLIT_BRAIN,
        Cause.SPLIT_BRAIN_HISTORY,
        Cause.WRONG_WAY,
        Cause.DIVERGED,
        Cause.UNRELATED,
        Cause.SUSPECT,
        Cause.WRONG_SECRET,
        Cause.SETTINGS,
        Cause.PROTOCOL,
        Cause.LIVELOCK,
        Cause.STALLED,
        Cause.PORT_BLOCKED,
        Cause.FROZEN,
        Cause.NO_DISK,
        Cause.REFUSED,
        Cause.MARKED,
        Cause.UNKNOWN,
        Cause.HANDLER,
    }
)
"""Diagnoses that say what the state alone does not."""


def _describe_side(side: ResourceOnNode) -> str:
    words = f"{side.node} is {side.role.value}/{side.disk.value}"
    if side.out_of_sync:
        words += f", {format_size(side.out_of_sync)} out of sync{crash_overcount_note(side)}"
    unread = (
        f", {side.volume.signature}"
        if side.volume.signature and side.volume.metadata is MetadataState.UNKNOWN and not side.attached
        else ""
    )
    return (
        words
        + unread
        + (f", and its kernel reports: {side.peer_device.trouble.text}" if side.peer_device.trouble else "")
    )


NO_ROW = ("no-row", advise_decision("this case is missing in the program: please report it"))


def refusal_for_stuck_state(goal: Goal, facts: ClusterFacts, pair: Pair, state: Resource) -> Refused:
    """The refusal for a state that no step leads out of."""
    rule, _ = WAY_OUT.get(state, NO_ROW)
    return Refused(
        rule, f"{goal.direction.value} {pair.wanted.name}", *evidence_and_advice_for_state(goal, facts, pair, state)
    )


def rule_and_advice_for_state(
    goal: Goal, facts: ClusterFacts, wanted: WantedResource, state: Resource
) -> tuple[str, Advice]:
    """Return the name of the rule that stops a run in this state, and the advice on what to type next."""
    return WAY_OUT.get(state, NO_ROW)[0], evidence_and_advice_for_state(
        goal, facts, worst_pair(facts, wanted, RunLedger()), state
    )[1]


def evidence_and_advice_for_state(goal: Goal, facts: ClusterFacts, pair: Pair, state: Resource) -> tuple[str, Advice]:
    """What was seen of a resource, and what to type."""
    dark = next((name for name in pair.wanted.nodes if not facts.node(name).reachable), None)
    if state is S.FROZEN and dark is not None:
        waiting = next(name for name in pair.wanted.nodes if name != dark)
        return _describe_state_and_sides(state, pair), goal.arbiter.frozen_io_advice(waiting, dark, pair.wanted.name)
    return _diagnosed_evidence_and_advice(facts, pair, state)


def _diagnosed_evidence_and_advice(facts: ClusterFacts, pair: Pair, state: Resource) -> tuple[str, Advice]:
    """Return the evidence and the advice for a state. They come from the diagnosis if it says more than the state
    does."""
    said, advice = _diagnosis_if_informative(pair, facts)
    unread = [
        side.node for side in pair.sides if side.configured is False and side.volume.metadata is MetadataState.UNKNOWN
    ]
    if enlarged := next((side.node for side in pair.sides if side.volume.old_end_unread), None):
        return _describe_state_and_sides(state, pair), advise_moving_metadata(pair.wanted, enlarged)
    if late := next((side.node for side in pair.sides if side.volume.activating), None):
        return _describe_state_and_sides(state, pair), advise_waiting_for_disk(late)
    if advice is None and state is S.UNKNOWN and unread:
        task = (
            f"the disk of {unread[0]} cannot be read, so look at `dmesg` there. "
            "If it is dead, replace it as `orchestrate explain replacing-a-disk` says"
        )
        return _describe_state_and_sides(state, pair), advise_repair(unread[0], task, UP)
    if advice is None:
        return _describe_state_and_sides(state, pair), WAY_OUT.get(state, NO_ROW)[1]
    return f"{state.value}: {said}", advice


def advice_for_pending_fence(goal: Goal, facts: ClusterFacts, waiting: str, victim: str) -> Advice:
    """Return the advice for a node that waits until `victim` is off. If `victim` answers and a resource of both nodes
    is frozen, the advice is that for the frozen IO."""
    for wanted in goal.resources if facts.node(victim).reachable else ():
        pair = worst_pair(facts, wanted, RunLedger())
        if {waiting, victim} <= set(wanted.nodes) and classify_pair(pair) is S.FROZEN:
            return evidence_and_advice_for_state(goal, facts, pair, S.FROZEN)[1]
    if not facts.node(victim).reachable:
        return advise_decision(how_to_fence_node(goal, victim))
    nodes = [node for node in facts.nodes if node.name in (waiting, victim)]
    if not all(side.connected for node in nodes for _, side in node.sides):
        words = (
            f"{victim} answers: do not switch it off. Repair the network between {waiting} and {victim} (cable, "
            "switch, firewall, replication_address)"
        )
        return Advice(command=STATUS, first=ManualTask(ManualTaskKind.REPAIR_NETWORK, words))
    # with equal disks, a node that asks for a fence is kept before one that does not
    spare = min(
        reversed(nodes),
        key=lambda one: (sum(side.disk is DiskState.UP_TO_DATE for _, side in one.sides), bool(one.fencing)),
    ).name
    words = (
        "both nodes answer and are connected again, but the cluster's locks still wait. If they still wait in a "
        f"minute, cut the power of {spare}. A reboot would take minutes"
    )
    task = ManualTask(ManualTaskKind.SWITCH_OFF, words, spare)
    return Advice("when it has no power", orchestrate_command("fence-ack", spare), first=task)


def _describe_state_and_sides(state: Resource, pair: Pair) -> str:
    return f"{state.value}: {'; '.join(map(_describe_side, pair.sides))}"


def _diagnosis_if_informative(pair: Pair, facts: ClusterFacts) -> tuple[str, Advice | None]:
    """What the diagnosis adds to evidence and remedy; "" and None where it adds nothing."""
    kind, summary, advice = diagnose_without_evidence(pair, facts)
    return (summary, advice) if kind in INFORMATIVE_CAUSES else ("", None)


def refusal_for_layer_timeout(waiting: Waiting, waited: float) -> Refused:
    """The refusal for a layer that took longer than it may."""
    nodes = " and ".join(waiting.nodes)
    words = way_on(waiting.why, "see what it waits for, with `systemctl list-jobs` and `journalctl -e`")
    task = ManualTask(
        ManualTaskKind.REPAIR_NODE,
        f"on {nodes}, {words}",
    )
    if waiting.event == "claim_ends":
        task = ManualTask(ManualTaskKind.WAIT, f"wait until {nodes} has finished, which takes long on a large disk")
    return Refused(
        "deadline",
        f"wait for {plain_name(waiting.layer, nodes)}",
        f"it was not finished after {waited:.0f} s: {waiting.seen or waiting.why}",
        task_then_retry_advice(task),
        RefusalKind.DEADLINE,
    )


def refusal_for_wait_timeout(
    waiting: Waiting, facts: ClusterFacts, pair: Pair, state: Resource, waited: float
) -> Refused:
    """The refusal for a wait that lasted longer than it may."""
    if state is S.SUSPECT:
        return Refused(WAY_OUT[state][0], f"up {pair.wanted.name}", *_diagnosed_evidence_and_advice(facts, pair, state))
    if waiting.event == "claim_ends":
        return Refused(
            "one-destructive-in-flight",
            f"every step on {pair.wanted.name}",
            f"{waiting.why}, after {waited:.0f} s",
            task_then_retry_advice(
                ManualTask(
                    ManualTaskKind.WAIT, f"wait until that process on {waiting.nodes[0]} has ended", waiting.nodes[0]
                )
            ),
            RefusalKind.DEADLINE,
        )
    if waiting.event == DISK_ACTIVATED:
        seen, late = f"{waiting.why}, after {waited:.0f} s", waiting.nodes[0]
        return Refused("deadline", f"up {pair.wanted.name}", seen, advise_waiting_for_disk(late), RefusalKind.DEADLINE)
    if state is S.SYNC_STALLED:
        said, advice = _diagnosis_if_informative(pair, facts)
        words = f"nothing was copied for another {waited:.0f} s: {said or '; '.join(map(_describe_side, pair.sides))}"
        return Refused(
            "deadline",
            f"copying {pair.wanted.name}",
            words,
            advice or Advice("to see its state", STATUS),
            RefusalKind.DEADLINE,
        )
    sides = "; ".join(f"{side.node} is {side.connection.value}" for side in pair.sides)
    ports = "; ".join(
        f"firewall of {name}: {facts.node(name).layer('port').detail}"
        for name in pair.wanted.nodes
        if facts.node(name).layer("port").detail
    )
    have_not_met = state is S.SPLIT_BRAIN and all(side.trying for side in pair.sides)  # DRBD would have decided
    said, advice = ("", None) if have_not_met else _diagnosis_if_informative(pair, facts)
    remedy = advice or task_then_retry_advice(
        ManualTask(ManualTaskKind.REPAIR_NETWORK, "check the replication network and every firewall between the nodes")
    )
    return Refused(
        "deadline",
        f"wait until {describe_awaited_event(waiting.event)} ({pair.wanted.name})",
        "; ".join(filter(None, (f"not done after {waited:.0f} s", said, sides, ports))),
        remedy,
        RefusalKind.DEADLINE,
    )


def wait_or_refuse_unknown_version(
    goal: Goal, wanted: WantedResource, unread: tuple[str, ...], moves: tuple[Step, ...]
) -> Decision:
    """Refuse while the version of DRBD is not known, unless a step that loads its module is under way."""
    if moves:
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    return Refused(
        "fresh-facts",
        f"{goal.direction.value} {wanted.name}",
        f"the version of DRBD on {' and '.join(unread)} cannot be read",
        task_then_retry_advice(
            ManualTask(
                ManualTaskKind.REPAIR_NODE,
                f"on {unread[0]}, install DRBD 8.3, 8.4 or 9: see `modinfo drbd` and /proc/drbd",
                unread[0],
            )
        ),
        RefusalKind.FAILED,
    )


def accepted_risk_warnings(pair: Pair) -> tuple[str, ...]:
    """Return the warnings for a pair that has reached its goal: the risks that cluster.toml accepts, and a fence
    section that is not used."""
    wanted, texts = pair.wanted, []
    if wanted.fencing == "dont-care" and wanted.accept_no_fencing and wanted.primaries == 2:
        texts.append(
            f"{wanted.name} has two Primaries and no fencing (accept_no_fencing), so a lost link becomes split brain"
        )
    if wanted.unused_fence:
        texts.append(
            "the [node.NAME.fence] in cluster.toml is not used: fencing works only in a cluster with a "
            "[filesystem.NAME]"
        )
    if wanted.accept_mixed_sectors and (small := mixed_sectors(wanted, pair.sides)):
        texts.append(f"{small[0]}; {small[1]}")
    if wanted.accept_auto_discard:
        texts.append(f"{wanted.name} may discard data without asking after a split brain (accept_auto_discard)")
    return tuple(texts)
