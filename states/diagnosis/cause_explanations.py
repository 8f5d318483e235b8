"""Explains each cause in one sentence for a person under stress, and says what to type next."""

from __future__ import annotations

from collections.abc import Callable

from attrs import evolve

from states.diagnosis.causes import (
    Cause,
    PairUnderDiagnosis,
    failed_handlers,
    has_lost_disk,
    has_new_metadata_over_data,
    is_disk_used_outside_drbd,
    is_drbd_down,
    nodes_with_blocked_port,
    nodes_without_drbd_module,
    outdated_side_with_good_peer,
    protocol_version_range,
    reasons_cause_is_unknown,
    sides_disconnected_by_hand,
    sides_not_trying_to_connect,
    unusable_definitions,
)
from states.diagnosis.formatting import (
    describe_differing_settings,
    format_time_ago,
    join_with_and,
    measured_out_of_sync_kib,
)
from states.diagnosis.stall_symptoms import is_resync_paused
from states.handshake import HandshakeVerdict
from states.machines.resource_pair import (
    crash_overcount_note,
    current_uuids_differ,
    lacks_backing_device,
    primary_safe_to_demote,
)
from states.model.clients_network import advice_for_cut_off_node
from states.model.disk_activation import advise_waiting_for_disk
from states.model.facts import DrbdGeneration, NodeFacts
from states.model.generation_identifiers import same_generation
from states.model.quorum import IO_ERROR, is_primary_without_quorum
from states.model.remedy import (
    STATUS,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_decision,
    advise_discarding,
    advise_repair,
    orchestrate_command,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.resync_estimate import estimate_resync
from states.model.service_checks import failed_check_advice
from states.model.size_format import format_size
from states.model.state_enums import DiskContents, DiskState, Layer, MetadataState, ReplicationState, Role
from states.rules.backing_disk_repair import advise_recording_disk_use, is_disk_use_unrecorded, untrusted_disk_advice
from states.rules.doubted_disk import describe_doubt
from states.rules.found_disk_rules import advise_moving_metadata
from states.rules.node_reachability import (
    advice_for_frozen_io,
    describe_device_mismatch,
    refuse_wrong_machine,
    task_for_silent_node,
)

SummaryAndAdvice = tuple[str, Advice]
"""The sentence, and the next step."""
BRING_UP, PLAN = Advice(command=UP), Advice(command=orchestrate_command("plan"))


def _task_then_up_advice(kind: ManualTaskKind, words: str, node: str = "") -> Advice:
    return Advice(command=UP, first=ManualTask(kind, words, node))


def _recover_splitbrain_advice(case: PairUnderDiagnosis) -> Advice:
    return Advice(command=orchestrate_command("recover-splitbrain", case.pair.wanted.name, "--plan"))


def _drbdadm_command_advice(case: PairUnderDiagnosis, node: str, verb: str, reason: str = "") -> Advice:
    return Advice(reason, ("drbdadm", verb, case.pair.wanted.name), node)


def _demote_advice(case: PairUnderDiagnosis, side: ResourceOnNode) -> Advice:
    """Advise making a side Secondary, after its users have been stopped."""
    stop = ManualTask(
        ManualTaskKind.REPAIR_NODE, f"on {side.node}, stop what uses it ({', '.join(side.users)})", side.node
    )
    return evolve(_drbdadm_command_advice(case, side.node, "secondary"), first=stop if side.users else None)


def _join_node_names(sides: tuple[ResourceOnNode, ...]) -> str:
    return join_with_and(side.node for side in sides)


# -- the data parted ---------------------------------------------------------------------------------------------------


def _explain_split_brain(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    one, other = case.sides
    dirty = (measured_out_of_sync_kib(one), measured_out_of_sync_kib(other))
    writers = join_with_and(
        side.node for side, changed in zip(case.sides, dirty, strict=True) if changed == 0 and side.role is Role.PRIMARY
    )
    if writers:
        meaning = f"{writers} can still write, so each may have writes that the other one does not have"
    elif dirty == (0, 0):
        meaning = "neither has changed anything since, so nothing can be lost"
    elif 0 in dirty:
        same = one if dirty[0] == 0 else other
        meaning = f"{same.node} has changed nothing since"
    elif None in dirty:
        meaning = "each may have writes that the other one does not have"
    else:
        each = join_with_and(
            [
                f"{side.node} has changed {format_size(side.out_of_sync)}{crash_overcount_note(side)}"
                for side in case.sides
            ]
        )
        meaning = f"{each}. One node's changes have to be discarded"
    return f"{one.node} and {other.node} both went on alone: {meaning}", _recover_splitbrain_advice(case)


def _explain_old_split_brain(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    said = (
        f"{join_with_and([side.node for side in case.sides])} lost each other, and both went on alone. DRBD "
        "no longer knows which blocks differ, so the disk that you keep is copied completely over the other one"
    )
    return said, _recover_splitbrain_advice(case)


def _explain_wrong_way_resync(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    """Explain why DRBD refuses to copy to the Outdated side. With --discard-my-data, DRBD 9 copies the other way round.
    DRBD 8.4 ignores that option here, so the old side needs a new, blank disk."""
    name, old = case.pair.wanted.name, outdated_side_with_good_peer(case.sides)
    if old is None:
        return _explain_unknown_cause(case)
    good = next(side for side in case.sides if side is not old)
    one, other = (side.identifiers for side in (old, good))
    has_none = one is not None and other is not None and same_generation(one.current, other.current)
    type_next = advise_discarding(name, old.node, may_have_own_writes=not has_none)
    if case.common_drbd_generation is not DrbdGeneration.V9 or not old.attached:
        type_next = advise_decision(f"give {old.node} a new, blank disk", "replacing-a-disk")
    return (
        f"{good.node} is UpToDate and has the good data; {old.node} is {old.disk.value} and has to be copied from it. "
        "Their generation identifiers say the opposite, so DRBD refuses to connect",
        type_next,
    )


def _explain_primary_with_older_data(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    old = case.side_with_older_data
    if old is None:
        return (
            "one node has newer data, and the other one is Primary, so DRBD does not overwrite it",
            advise_decision("find the node with the older data with `orchestrate status --why`", "diverged"),
        )
    new = next(side for side in case.sides if side is not old)
    said = f"{new.node} is newer, and {old.node} is behind but Primary, so DRBD does not overwrite it"
    if primary_safe_to_demote(case.pair) is old:
        return f"{said}. Nothing uses {old.node}, and nothing is lost", BRING_UP
    if old.out_of_sync:
        return (
            f"{said}. {old.node} has changed {format_size(old.out_of_sync)} since, which the next resync overwrites",
            advise_decision(f"save what {old.node} wrote before you make it Secondary", "diverged"),
        )
    return f"{said}. If {old.node} writes, this becomes a split brain", _demote_advice(case, old)


def _explain_unrelated_data(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    one, other = case.sides
    return (
        f"the disks of {one.node} and {other.node} never belonged together. Usually "
        f"{' or '.join(dict.fromkeys((one.disk_setting, other.disk_setting)))} is wrong, or one disk got new metadata"
    ), evolve(_recover_splitbrain_advice(case), reason="to see the files of both disks")


def _explain_connected_but_different(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    name, old = case.pair.wanted.name, case.side_with_older_data
    unseen = max(side.peer_device.forgotten for side in case.sides)
    if unseen and not current_uuids_differ(case.pair) and not any(side.out_of_sync for side in case.sides):
        return (
            f"{format_size(unseen)} may differ. DRBD 9 forgot which blocks when the nodes connected again, "
            "as after a write that failed because quorum was lost",
            Advice("to compare every block", orchestrate_command("verify", name)),
        )
    if case.handshake_without_policies.verdict in (HandshakeVerdict.SPLIT_BRAIN, HandshakeVerdict.UNRELATED):
        return (
            "both nodes say UpToDate, but their data differs, and each has changes of its own. Serve from one node "
            "only",
            _recover_splitbrain_advice(case),
        )
    if old is not None:
        return (
            f"both nodes say UpToDate, but {old.node} has older data. Serve from the other node only",
            _demote_advice(case, old)
            if old.role is Role.PRIMARY
            else _drbdadm_command_advice(case, old.node, "disconnect"),
        )
    marked = [side for side in case.sides if side.out_of_sync]
    amount = format_size(max((side.out_of_sync or 0 for side in marked), default=0))
    mend = advise_decision("decide which node has the wrong data", "suspect")
    repairs = case.common_drbd_generation in (DrbdGeneration.V84, DrbdGeneration.V9) and not case.pair.wanted.is_link
    if repairs and case.pair.primary_sides:
        wrong = next((side for side in case.sides if side.role is not Role.PRIMARY), case.sides[1]).node
        mend = Advice(
            f"if it is {wrong}",
            orchestrate_command("verify", name, "--repair", wrong),
            first=mend.first,
            cost="Its blocks are saved, and then overwritten",
        )
    return (
        f"both nodes say UpToDate, but {amount} differ. Decide which node has the right data, and serve from that "
        "node only",
        mend,
    )


# -- a node, or its disk -----------------------------------------------------------------------------------------------


def _explain_unreachable_node(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    gone = case.unreachable_nodes
    names, off = join_with_and(node.name for node in gone), case.facts.nodes_known_off & {node.name for node in gone}
    rest = [side for side in case.sides if side.node not in {node.name for node in gone}]
    reach = Advice(
        command=STATUS, first=ManualTask(ManualTaskKind.MAKE_REACHABLE, f"make {names} reachable", gone[0].name)
    )
    if all(case.facts.is_only_slow(node.name) or node.inconclusive for node in gone):
        return f"{names} did not answer in time", Advice(
            command=STATUS, first=task_for_silent_node(case.facts, gone[0].name)
        )
    if not rest:
        return "neither node can be reached", reach
    side = rest[0]
    frozen = ", and its IO is suspended" if side.suspended else ""
    how = f"{side.node} is {side.role.value} and {side.disk.value}, its connection is {side.connection.value}{frozen}"
    if is_drbd_down(side):
        how = f"{case.pair.wanted.name} is down on {side.node}"
    if off:
        return f"{names} {case.facts.describe_off('is known to be off')}; {how}", _task_then_up_advice(
            ManualTaskKind.SWITCH_ON, f"switch {names} on", gone[0].name
        )
    if side.connected:
        return (
            f"{names} cannot be reached over SSH, but DRBD on {side.node} is connected to it",
            failed_check_advice(case.facts, f"addresses on {gone[0].name}")
            or advice_for_cut_off_node(case.facts)
            or Advice(
                command=STATUS, first=ManualTask(ManualTaskKind.MAKE_REACHABLE, f"repair SSH to {names}", gone[0].name)
            ),
        )
    return f"{names} cannot be reached, but may still be running; {how}", reach


def _explain_frozen_io(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    """Explain why IO is suspended, or why a Primary has no quorum. A side that gave up the connection never comes back
    by itself. Reconnecting is safe if both sides hold the same data."""
    stopped = [side for side in case.sides if is_primary_without_quorum(side)]
    if stopped:
        side = stopped[0]
        repair = _task_then_up_advice(
            ManualTaskKind.REPAIR_NETWORK, f"repair the replication network of {side.node}", side.node
        )
        writes = "fail" if side.on_no_quorum == IO_ERROR else "wait"
        return f"{side.node} has no quorum, so its reads and writes {writes}", repair if side.users else BRING_UP
    frozen, gave_up = (
        _join_node_names(tuple(side for side in case.sides if side.suspended)),
        sides_not_trying_to_connect(case),
    )
    if all(side.connected for side in case.sides):
        why = "somebody typed `suspend-io`, or its last good disk is gone"
    elif gave_up and case.handshake_without_policies.verdict is HandshakeVerdict.IN_SYNC:
        return (
            f"IO on {frozen} is suspended, because {_join_node_names(gave_up)} closed the connection. Both nodes hold "
            "the same data",
            _drbdadm_command_advice(case, gave_up[0].node, "connect"),
        )
    elif case.pair.wanted.fencing == "dont-care" and (gave_up or any(map(is_drbd_down, case.sides))):
        return _explain_freeze_by_owners_fencing(case, frozen)
    elif down := tuple(side for side in case.sides if side.configured is False):
        why = f"DRBD is down on {_join_node_names(down)}"
    else:
        why = "the two nodes do not reach each other"
    return f"IO on {frozen} is suspended: {why}", advice_for_frozen_io(case.facts, case.pair.wanted)


def _explain_freeze_by_owners_fencing(case: PairUnderDiagnosis, frozen: str) -> SummaryAndAdvice:
    """Explain a freeze that a handler of the owner has not ended, while one side does not try to connect. A connection
    ends the freeze, and is advised only if it overwrites nothing but old data of a Secondary."""
    down = [side for side in case.sides if is_drbd_down(side)]
    idle = (down or sides_not_trying_to_connect(case))[0]
    why = f"DRBD is down on {idle.node}" if down else f"{idle.node} does not try to connect"
    verdict, old = case.handshake_without_policies.verdict, case.side_with_older_data
    copies = verdict in (HandshakeVerdict.BITMAP_SYNC, HandshakeVerdict.FULL_SYNC)
    if verdict is HandshakeVerdict.IN_SYNC or (copies and old is not None and old.role is not Role.PRIMARY):
        verb = "adjust" if down else "connect"
        advice = _drbdadm_command_advice(case, idle.node, verb, "to connect the nodes, so that IO continues")
    else:
        advice = advise_decision(
            f"see in `dmesg` on {frozen} why DRBD's `fence-peer` handler has not ended the wait. If you are sure that "
            f"the other node is not Primary, `drbdadm resume-io {case.pair.wanted.name}` there lets IO continue"
        )
    return f"IO on {frozen} is suspended, and {why}", advice


def _explain_lost_disk(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    bad = tuple(side for side in case.sides if has_lost_disk(side))
    states = join_with_and(side.disk.value for side in bad)
    if len(bad) == len(case.sides):
        return f"DRBD has no disk on either node ({states}), so the data cannot be read", BRING_UP
    said = (
        f"DRBD on {_join_node_names(bad)} has lost its backing disk ({states}); it uses the disk of the other node "
        "while they are connected"
    )
    if case.service_on_diskless_primary:
        return said, Advice(
            "to free that node, so that its disk can be replaced",
            orchestrate_command("move", case.service_on_diskless_primary),
        )
    return said, _task_then_up_advice(
        ManualTaskKind.REPLACE_DISK,
        f"repair or replace the disk of {_join_node_names(bad)}, as `orchestrate explain replacing-a-disk` says",
        bad[0].node,
    )


def _explain_missing_module(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    nodes = nodes_without_drbd_module(case)
    how = (
        nodes[0].to_install
        or "install DRBD's module for the kernel that `uname -r` names, or boot a kernel that has it"
    )
    return (
        f"the kernel that runs on {join_with_and(node.name for node in nodes)} has no DRBD module",
        advise_repair(nodes[0].name, f"on {nodes[0].name}: {how}", UP),
    )


def _explain_wrong_hostname(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    refused = refuse_wrong_machine(case.facts, case.pair.wanted)
    return (
        _explain_unknown_cause(case)
        if refused is None
        else (f"{refused.what.removeprefix('every step on ')}: {refused.evidence}", refused.advice)
    )


def _explain_missing_backing_device(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    side = next(side for side in case.sides if lacks_backing_device(side))
    if side.volume.activating:
        return f"the disk of {side.node} is not ready: {side.volume.signature}", advise_waiting_for_disk(side.node)
    return f"the disk of {side.node} cannot be used: {side.volume.signature}", missing_disk_advice(side)


def missing_disk_advice(side: ResourceOnNode) -> Advice:
    """Return the advice for a backing disk that does not exist."""
    return _task_then_up_advice(
        ManualTaskKind.REPLACE_DISK,
        f"bring that disk back, or write its present name as {side.disk_setting}",
        side.node,
    )


def _explain_unusable_definition(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    node, defined = unusable_definitions(case)[0]
    return defined.seen, _task_then_up_advice(ManualTaskKind.REPAIR_NODE, str(defined.remedy), node)


def _explain_missing_metadata(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    bare = tuple(side for side in case.sides if side.volume.metadata is MetadataState.MISSING and not side.attached)
    full = tuple(side for side in bare if side.volume.contents is DiskContents.DATA)
    if full:
        return (
            f"there is no DRBD metadata at the end of the disk of {_join_node_names(full)}, and the disk is not "
            f"blank: {full[0].volume.signature}",
            advise_decision("find out what is on that disk", "A disk that is not blank"),
        )
    return f"there is no DRBD metadata on the disk of {_join_node_names(bare)}", PLAN


def _explain_enlarged_disk(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    if unread := next((side for side in case.sides if side.volume.old_end_unread), None):
        said = f"the metadata on the disk of {unread.node} was not seen, because {unread.volume.signature}"
        return said, advise_moving_metadata(case.pair.wanted, unread.node)
    larger = tuple(side for side in case.sides if side.volume.grown)
    return (
        f"the disk of {_join_node_names(larger)} was enlarged while DRBD was down there. Nothing is lost: DRBD moves "
        "its metadata to the new end when it attaches the disk"
    ), BRING_UP


def _explain_doubted_metadata(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    return next(filter(None, (describe_doubt(case.pair, side) for side in case.sides)))


def _explain_drbd_device_mismatch(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    return describe_device_mismatch(case.pair.wanted.name, case.sides) or _explain_unknown_cause(case)


def _explain_new_metadata_over_data(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    bad = tuple(side for side in case.sides if has_new_metadata_over_data(side))
    found = "; ".join(dict.fromkeys(side.volume.signature for side in bad))
    return (
        f"the DRBD metadata on {_join_node_names(bad)} is new, but the disk is not blank ({found}). A first copy "
        "would overwrite that data",
        PLAN,
    )


def _explain_disk_used_outside_drbd(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    bad = tuple(side for side in case.sides if is_disk_used_outside_drbd(side))
    held = [f"{side.node}: {', '.join(side.volume.holders)}" for side in bad if side.volume.holders]
    if held:
        return (
            f"something else uses the disk of {_join_node_names(bad)} while DRBD is down there ({'; '.join(held)}), so "
            "its data may differ, even if DRBD says UpToDate"
        ), next(
            map(advise_recording_disk_use, filter(is_disk_use_unrecorded, bad)),
            Advice(command=orchestrate_command("check")),
        )
    return untrusted_disk_advice(case.pair.wanted.drbdadm_name, bad[0])


def _explain_resource_down_on_node(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    gone = tuple(side for side in case.sides if is_drbd_down(side))
    return f"{case.pair.wanted.name} is down on {_join_node_names(gone)}", BRING_UP


# -- DRBD refused ------------------------------------------------------------------------------------------------------


def _fix_settings_advice(case: PairUnderDiagnosis) -> Advice:
    """Return the advice for a setting that differs between the nodes. A side that still tries to connect has to forget
    its setting first. A side that gave up (StandAlone) has forgotten its setting already."""
    trying = [side.node for side in case.sides if side.trying]
    if trying:
        return _drbdadm_command_advice(
            case, trying[0], "disconnect", "to make DRBD forget the setting that it runs with"
        )
    wish = ManualTask(ManualTaskKind.EDIT_CONFIG, "write the settings that you want in cluster.toml")
    return Advice(command=UP, first=wish)


def _explain_wrong_secret(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    blamed = next((side for side in case.sides if side.peer_device.trouble is not None), case.sides[0])
    return (
        f"shared-secret or cram-hmac-alg is not the same on both nodes, so {blamed.node} refused the connection",
        _fix_settings_advice(case),
    )


def _explain_settings_mismatch(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    blamed = next((side for side in case.sides if side.peer_device.trouble is not None), case.sides[0])
    trouble, found = blamed.peer_device.trouble, describe_differing_settings(*case.sides)
    if trouble is None:
        return f"DRBD would refuse to connect, because a setting differs: {found[0]}", _fix_settings_advice(case)
    setting = trouble.setting
    known = [words for words in found if words.startswith(f"{setting}:")]
    told = known[0] if known else f"{setting} is not the same on both nodes"
    if "me=" in trouble.text:  # the kernel's line has both values
        told = f"{blamed.node} logged: {trouble.text}"
    return f"DRBD refuses to connect, because a setting differs: {told}", _fix_settings_advice(case)


def _explain_protocol_mismatch(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    words = []
    for node in case.nodes:
        found = protocol_version_range(node)
        spoken = f" (protocols {found[0]} to {found[1]})" if found else ""
        words.append(f"{node.name} runs DRBD {node.version or '?'}{spoken}")
    return (
        f"the two DRBD versions have no protocol in common: {', '.join(words)}",
        _task_then_up_advice(ManualTaskKind.REPAIR_NODE, "install the same version of DRBD on both nodes"),
    )


def _explain_refused_connection(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    blamed = next((side for side in case.sides if side.peer_device.trouble is not None), None)
    if blamed is None or blamed.peer_device.trouble is None:
        return f"DRBD would refuse the connection: {case.handshake_without_policies.why}", PLAN
    return (
        f"DRBD on {blamed.node} refused the connection: {blamed.peer_device.trouble.text}",
        _task_then_up_advice(
            ManualTaskKind.REPAIR_NODE,
            "compare `drbdadm dump` and `cat /proc/drbd` on both nodes, and make them agree",
            blamed.node,
        ),
    )


def _explain_failed_handler(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    node, handler, code = failed_handlers(case.sides)[0]
    return (
        f"the handler {handler} on {node} ended with exit code {code}, so DRBD dropped the connection",
        _task_then_up_advice(
            ManualTaskKind.REPAIR_NODE,
            f"on {node}, repair the program that `drbdadm dump {case.pair.wanted.name}` names as {handler}",
            node,
        ),
    )


# -- nothing is lost ---------------------------------------------------------------------------------------------------


def _explain_handshake_livelock(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    tries = max(side.peer_device.log.attempts for side in case.sides if side.peer_device.log is not None)
    rehearsal = any(
        side.peer_device.log is not None and "dry-run" in side.peer_device.log.outcome for side in case.sides
    )
    why = (
        "somebody typed `connect --tentative`, which repeats for ever"
        if rehearsal
        else "DRBD aborts each handshake and begins a new one"
    )
    return (
        f"the two nodes try to connect again and again, and never succeed ({tries} times in the kernel log): {why}",
        _drbdadm_command_advice(
            case, next(side.node for side in case.sides if side.trying), "disconnect", "to end these attempts"
        ),
    )


def _explain_manual_disconnect(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    done = sides_disconnected_by_hand(case)
    words = [
        f"on {side.node} {format_time_ago(case.facts.node(side.node), side.peer_device.log.ended_at)}"
        for side in done
        if side.peer_device.log is not None
    ]
    return f"somebody disconnected it {join_with_and(words)}; {_describe_effect_of_connecting(case)}", BRING_UP


def _describe_effect_of_connecting(case: PairUnderDiagnosis) -> str:
    relation, old = case.handshake_without_policies, case.side_with_older_data
    if relation.verdict is HandshakeVerdict.IN_SYNC:
        return "both nodes hold the same data"
    if old is not None and relation.verdict is HandshakeVerdict.FULL_SYNC:
        return f"when they connect, {old.node} is copied completely from the other node"
    if old is not None and relation.verdict is HandshakeVerdict.BITMAP_SYNC:
        return f"when they connect, {old.node} catches up, and nothing is lost"
    if relation.verdict is HandshakeVerdict.UNKNOWN:
        return f"it is not known what would happen when they connect: {relation.why}"
    return f"connecting would end in {relation.verdict.value}"


def _explain_side_behind(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    return (
        f"the two nodes are not connected, and nothing else is wrong; {_describe_effect_of_connecting(case)}",
        BRING_UP,
    )


def _explain_not_connected(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    return (
        f"DRBD on {_join_node_names(sides_not_trying_to_connect(case))} does not try to connect; both nodes hold the "
        "same data",
        BRING_UP,
    )


def _explain_blocks_marked_different(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    amount = format_size(max(side.out_of_sync or 0 for side in case.sides))
    forgets = (
        ". DRBD 9 forgets these marks when it connects" if case.common_drbd_generation is DrbdGeneration.V9 else ""
    )
    return (
        f"both nodes have the same generation identifiers, but {amount} are marked as different{forgets}",
        advise_decision("decide which node has the right data", "suspect"),
    )


def _explain_missing_initial_sync(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    return "both disks are new: neither has data yet, and the first copy was never made", BRING_UP


def _explain_both_inconsistent(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    return (
        "neither node has a complete copy of the data, and the disks are not new",
        advise_decision("make no node Primary yet", "both inconsistent"),
    )


def _explain_blocked_port(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    shut = nodes_with_blocked_port(case)
    said = (
        f"the firewall of {join_with_and(node.name for node in shut)} blocks the other node: "
        f"{shut[0].layer('port').detail}"
    )
    return said, BRING_UP if "port" in case.pair.wanted.layers else open_port_advice(shut[0])


def open_port_advice(node: NodeFacts) -> Advice:
    """How the owner opens DRBD's port in a firewall that `up` leaves alone."""
    commands = node.layer("port").commands
    if not commands:
        return _task_then_up_advice(
            ManualTaskKind.REPAIR_NODE, f"on {node.name}, open DRBD's port for the other node", node.name
        )
    lasts = (
        "" if any("--permanent" in one for one in commands) else " (and add that to the rules that it loads at boot)"
    )
    return Advice(f"to open the port for the other node{lasts}", ("sh", "-c", "; ".join(commands)), node.name)


def _explain_network_fault(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    unsure = join_with_and(node.name for node in case.nodes if node.layer("port").state is Layer.UNKNOWN)
    filters = f"the firewall of {unsure} could not be read" if unsure else "neither node's firewall blocks the other"
    check = "check the replication network between them (cable, switch, address, routes, filters for outgoing packets)"
    return (
        f"both nodes try to connect and do not reach each other; {filters}; {_describe_effect_of_connecting(case)}",
        _task_then_up_advice(ManualTaskKind.REPAIR_NETWORK, check),
    )


def _resync_target_side(case: PairUnderDiagnosis) -> ResourceOnNode:
    return next((side for side in case.sides if side.disk is DiskState.INCONSISTENT), case.sides[1])


def _explain_stalled_resync(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    target = _resync_target_side(case).node
    left = format_size(max((side.out_of_sync or 0 for side in case.sides), default=0))
    look = ManualTask(
        ManualTaskKind.REPAIR_NODE,
        f"look for a disk that hangs or fails: `dmesg` on both nodes, first on {target}",
        target,
    )
    restart = _drbdadm_command_advice(case, target, "disconnect")
    if len(case.pair.primary_sides) == 2:  # to disconnect two Primaries makes two generations of their data
        restart = Advice(command=orchestrate_command("down", "--node", target))
    return (
        f"the resync to {target} has stopped, with {left} left to copy",
        evolve(restart, reason="if it stays stopped, so that it can be started again", first=look),
    )


def _explain_running_resync(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    left = format_size(max((side.out_of_sync or 0 for side in case.sides), default=0))
    if is_resync_paused(case.sides):
        return f"the resync is paused with {left} left, by `drbdadm pause-sync` or until another resource is done", (
            advise_decision(f"wait, or type on the node that paused it: drbdadm resume-sync {case.pair.wanted.name}")
        )
    word = next(
        (side.replication.value for side in case.sides if side.replication is not ReplicationState.ESTABLISHED), ""
    )
    return (
        f"one disk is being copied to the other ({word}), {estimate_resync(case.sides)}",
        Advice(command=STATUS, first=ManualTask(ManualTaskKind.WAIT, "wait; `orchestrate watch` shows the progress")),
    )


def _explain_healthy_pair(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    roles = join_with_and(f"{side.node} {side.role.value}" for side in case.sides if side.role is not Role.SECONDARY)
    return f"both nodes are connected and hold the same data{': ' + roles if roles else ''}", Advice()


def _explain_unknown_cause(case: PairUnderDiagnosis) -> SummaryAndAdvice:
    return f"the cause is not known, because {'; '.join(reasons_cause_is_unknown(case))}", Advice(
        command=(*STATUS, "--why")
    )


EXPLAINER_BY_CAUSE: dict[Cause, Callable[[PairUnderDiagnosis], SummaryAndAdvice]] = {
    Cause.SPLIT_BRAIN: _explain_split_brain,
    Cause.SPLIT_BRAIN_HISTORY: _explain_old_split_brain,
    Cause.WRONG_WAY: _explain_wrong_way_resync,
    Cause.DIVERGED: _explain_primary_with_older_data,
    Cause.UNRELATED: _explain_unrelated_data,
    Cause.SUSPECT: _explain_connected_but_different,
    Cause.UNREACHABLE: _explain_unreachable_node,
    Cause.FROZEN: _explain_frozen_io,
    Cause.NO_DISK: _explain_lost_disk,
    Cause.WRONG_SECRET: _explain_wrong_secret,
    Cause.SETTINGS: _explain_settings_mismatch,
    Cause.PROTOCOL: _explain_protocol_mismatch,
    Cause.REFUSED: _explain_refused_connection,
    Cause.HANDLER: _explain_failed_handler,
    Cause.NO_MODULE: _explain_missing_module,
    Cause.OTHER_NAME: _explain_wrong_hostname,
    Cause.NO_DEVICE: _explain_missing_backing_device,
    Cause.DEFINITION: _explain_unusable_definition,
    Cause.BACKING: _explain_disk_used_outside_drbd,
    Cause.NEW_OVER_DATA: _explain_new_metadata_over_data,
    Cause.NO_METADATA: _explain_missing_metadata,
    Cause.OTHER_DEVICE: _explain_drbd_device_mismatch,
    Cause.OLD_METADATA: _explain_doubted_metadata,
    Cause.GROWN: _explain_enlarged_disk,
    Cause.PEER_DOWN: _explain_resource_down_on_node,
    Cause.DOWN: lambda case: (f"{case.pair.wanted.name} is down on both nodes", BRING_UP),
    Cause.LIVELOCK: _explain_handshake_livelock,
    Cause.NEVER_SYNCED: _explain_missing_initial_sync,
    Cause.NO_GOOD_SIDE: _explain_both_inconsistent,
    Cause.BY_HAND: _explain_manual_disconnect,
    Cause.BEHIND: _explain_side_behind,
    Cause.MARKED: _explain_blocks_marked_different,
    Cause.NOT_CONNECTED: _explain_not_connected,
    Cause.PORT_BLOCKED: _explain_blocked_port,
    Cause.NETWORK: _explain_network_fault,
    Cause.STALLED: _explain_stalled_resync,
    Cause.RESYNCING: _explain_running_resync,
    Cause.HEALTHY: _explain_healthy_pair,
    Cause.UNKNOWN: _explain_unknown_cause,
}
