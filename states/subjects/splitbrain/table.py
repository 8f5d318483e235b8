"""The machine of one recovery from split brain: stages, the table between them, and whose turn it is.

The stage is read off fresh facts, the consent, and the records on both nodes, each time anew: who was killed half-way
goes on from what is seen. Once the two sides talk again, the resource's own machine takes over.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum

from attrs import frozen

from states.handshake import HandshakeVerdict
from states.machines.layer_state import describe_layer_using_resource
from states.machines.resource import ATTACH_LAYERS, worst_pair
from states.machines.resource_pair import SPLIT_BRAIN_VERDICTS, Pair, crashed_as_primary, current_uuids_differ
from states.model.consent import NOTHING_CHANGED, Consent, RecoveryRecord
from states.model.facts import ClusterFacts, OtherManagerFact
from states.model.generation_identifiers import Identifiers, MetadataFlag, same_generation
from states.model.goal import Goal, RunState, WantedResource
from states.model.per_volume_facts import facts_per_volume
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, DiskState, Recovery, ReplicationState, Role, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair, node_pair_of_consent
from states.subjects.splitbrain import steps as kinds

R = Recovery
SPLIT_VERDICTS = SPLIT_BRAIN_VERDICTS | {HandshakeVerdict.UNRELATED}


@frozen
class SplitBrainCase:
    """One split resource, with what was agreed about it."""

    pair: Pair
    consent: Consent
    facts: ClusterFacts
    goal: Goal

    @property
    def both_sides(self) -> tuple[ResourceOnNode, ...]:
        """Both sides, each with all of its volumes."""
        return self.facts.resource_sides(self.pair.wanted.name, self.pair.wanted.nodes)

    @property
    def victim_side(self) -> ResourceOnNode:
        """The side whose changes may go."""
        return next(side for side in self.both_sides if side.node == self.consent.victim)

    @property
    def survivor_side(self) -> ResourceOnNode:
        """The side whose data stays."""
        return next(side for side in self.both_sides if side.node != self.consent.victim)

    @property
    def volume_pairs(self) -> tuple[Pair, ...]:
        """The pair of each volume; only `pair` where the resource has one."""
        return pairs_per_volume(self.facts, self.pair)

    @property
    def is_split_brain(self) -> bool:
        """They are apart, and DRBD would call it split brain if they met."""
        return is_any_volume_split(self.volume_pairs)

    @property
    def needs_full_copy(self) -> bool:
        """DRBD cannot tell which blocks differ. A resource with a third copy is left to the rules, which refuse."""
        return not self.pair.wanted.is_link and any(map(is_count_lost, self.volume_pairs))

    @property
    def would_connect_lose_data(self) -> bool:
        """If they met as they are now, one of them would lose something."""
        return any(one.predicted_handshake.losers for one in self.volume_pairs)

    @property
    def is_consent_valid(self) -> bool:
        """The consent is about what is seen now; where nobody gave it, there must still be nothing to lose."""
        if self.consent.by == NOTHING_CHANGED and not (
            all(map(has_no_changed_blocks, self.victim_side.each)) or self.has_overwrite_begun
        ):
            return False
        return self.consent.is_still_valid(identifiers_of_both_sides(self.facts, self.pair.wanted))

    @property
    def is_consent_on_both_nodes(self) -> bool:
        """Both nodes have the consent on their disks."""
        return all(
            record is not None and record.consent.is_same_decision(self.consent)
            for record in self.node_recovery_records
        )

    @property
    def node_recovery_records(self) -> tuple[RecoveryRecord | None, ...]:
        """What each node has of this resource's recovery."""
        return tuple(self.facts.node(side.node).recovery_record(self.pair.wanted.name) for side in self.pair.sides)

    @property
    def verified_archive_path(self) -> str:
        """Where the archive is that this run has verified; "" before. What an earlier run saved is compared with the
        disk again: a side that was promoted since has the same identifiers (8.4 rotates none there) and may hold more.
        Where it is being overwritten already there is nothing left to compare with, and nothing of its own that came
        since."""
        return dict(self.pair.ledger.archives).get(self.pair.wanted.name, "") or (
            self.recorded_archive_path if self.has_overwrite_begun else ""
        )

    @property
    def recorded_archive_path(self) -> str:
        """The place that both nodes have on record, verified by whichever run wrote it down; "" where they do not
        agree."""
        places = {record.saved if record is not None else "" for record in self.node_recovery_records}
        return places.pop() if len(places) == 1 else ""

    @property
    def is_archive_on_record(self) -> bool:
        """Both nodes know where it is."""
        return all(
            record is not None and record.saved == self.verified_archive_path for record in self.node_recovery_records
        )

    @property
    def needs_archive(self) -> bool:
        """The victim may have something to lose. One that had changed nothing has nothing, also where a copy over it
        was broken off."""
        if self.consent.by == NOTHING_CHANGED and self.has_overwrite_begun:
            return False
        return not (
            all(map(has_no_changed_blocks, self.victim_side.each)) and bitmaps_cover_all_changes(self.volume_pairs)
        )

    @property
    def running_cluster_managers(self) -> tuple[tuple[str, OtherManagerFact], ...]:
        """The other programs that manage the resource, each with its node. One that does not run cannot interfere
        before it has read what the running one was told."""
        return tuple(
            (side.node, fact)
            for side in self.pair.sides
            for fact in self.facts.node(side.node).managers
            if fact.resource == self.pair.wanted.name and fact.runs
        )

    @property
    def layer_running_on_victim(self) -> str:
        """What of the stack still runs on the victim, in words."""
        return describe_layer_using_resource(
            self.goal.for_stopping_victim(self.consent.victim), self.facts, self.pair.wanted
        )

    @property
    def is_victim_waiting_to_discard(self) -> bool:
        """A discard under this consent was carried out on the victim, and its kernel is still trying."""
        return was_discard_step_run(self.facts, self.consent) and self.victim_side.trying

    @property
    def has_overwrite_begun(self) -> bool:
        """... and copying had begun when it was broken off. DRBD 9 keeps the identifiers of the split until a copy is
        whole."""
        known = [one.identifiers for one in self.victim_side.each if one.identifiers is not None]
        return was_discard_step_run(self.facts, self.consent) and any(
            MetadataFlag.CONSISTENT not in ids.flags for ids in known
        )


def was_discard_step_run(facts: ClusterFacts, consent: Consent) -> bool:
    """The victim keeps the claim of a discard under this consent that was carried out."""
    claims = facts.node(consent.victim).claims
    return any(
        one.step == kinds.DISCARD.value and one.code == 0 and one.op_id.endswith(consent.identifiers_token)
        for one in claims
    )


def has_no_changed_blocks(side: ResourceOnNode) -> bool:
    """Its own kernel counts no changed block since the parting, and no crash has blurred the count."""
    return side.attached and side.out_of_sync == 0 and side.identifiers is not None and not crashed_as_primary(side)


def pairs_per_volume(facts: ClusterFacts, pair: Pair) -> tuple[Pair, ...]:
    """The pair of each volume: DRBD's handshake is about one. Only `pair` itself where the resource has one."""
    views = facts_per_volume(facts, pair.wanted.name)
    return (pair,) if len(views) == 1 else tuple(worst_pair(view, pair.wanted, pair.ledger) for view in views)


def is_any_volume_split(volumes: tuple[Pair, ...]) -> bool:
    """The two sides are apart, and DRBD would call it split brain or unrelated data if they met: one such volume takes
    the connection of all."""
    return not volumes[0].is_connected and any(one.predicted_handshake.verdict in SPLIT_VERDICTS for one in volumes)


def is_count_lost(pair: Pair) -> bool:
    """Whether the two sides of a volume are split, and their bitmaps have no common starting point."""
    return pair.predicted_handshake.uncounted or pair.predicted_handshake.verdict is HandshakeVerdict.UNRELATED


def identifiers_of_both_sides(
    facts: ClusterFacts, wanted: WantedResource
) -> tuple[tuple[str, Identifiers | None], ...]:
    """The identifiers of both sides, as a consent names them."""
    return tuple(one for side in facts.resource_sides(wanted.name, wanted.nodes) for one in side.shown)


def has_common_ancestor(pair: Pair) -> bool:
    """The two parted from one and the same generation, and their bitmaps count from there."""
    one, other = (side.identifiers for side in pair.sides)
    return one is not None and other is not None and have_same_bitmap_uuid(one, other)


def bitmaps_cover_all_changes(volumes: tuple[Pair, ...]) -> bool:
    """Every volume's bitmaps count from the parting. Of several volumes DRBD 9 gives new identifiers only to those that
    were written."""
    return all(has_common_ancestor(one) or (len(volumes) > 1 and _any_side_keeps_shared_uuid(one)) for one in volumes)


def _any_side_keeps_shared_uuid(pair: Pair) -> bool:
    one, other = (side.identifiers for side in pair.sides)
    return one is not None and other is not None and is_shared_uuid_kept(one, other)


def is_shared_uuid_kept(one: Identifiers, other: Identifiers) -> bool:
    """Whether a side still has the identifiers that the two had together."""
    alike = (one.current, other.current), (one.current, other.bitmap), (one.bitmap, other.current)
    return any(same_generation(*numbers) for numbers in alike)


def have_same_bitmap_uuid(one: Identifiers, other: Identifiers) -> bool:
    """Whether both bitmaps count from one and the same generation."""
    return bool(one.bitmap & ~1) and same_generation(one.bitmap, other.bitmap)


def find_victim_without_changes(pair: Pair, goal: Goal, facts: ClusterFacts) -> str | None:
    """The victim that no human has to name (the zero-change rule), or None: a side that provably changed nothing beside
    an UpToDate one. Of two such sides the one that does not serve, else the first in the file."""
    volumes = pairs_per_volume(facts, pair)
    if not (is_any_volume_split(volumes) and bitmaps_cover_all_changes(volumes)):
        return None
    fit = [
        side
        for at, side in enumerate(pair.sides)
        if all(_is_lossless_victim(one.sides[at], one.sides[1 - at]) for one in volumes)
    ]
    # an umount writes
    unused = [
        side
        for side in fit
        if not describe_layer_using_resource(goal.for_stopping_victim(side.node), facts, pair.wanted)
    ]
    idle = [side for side in unused if side.role is not Role.PRIMARY]
    return next((side.node for side in (*idle, *unused)), None)


def _is_lossless_victim(side: ResourceOnNode, peer: ResourceOnNode) -> bool:
    """... and its peer has all of the data."""
    whole = peer.disk is DiskState.UP_TO_DATE and not peer.volume.touched and not peer.suspended
    return has_no_changed_blocks(side) and not side.volume.touched and whole


# -- which stage it is -------------------------------------------------------------------------------------------------


def is_volume_in_sync(pair: Pair) -> bool:
    """Both sides of a volume are connected and hold the same."""
    return (
        pair.is_connected_and_in_sync
        and not current_uuids_differ(pair)
        and all(side.out_of_sync == 0 for side in pair.sides)
    )


def _are_sides_connected(case: SplitBrainCase) -> bool:
    return case.pair.is_connected


def _may_resume_cluster_manager(case: SplitBrainCase) -> bool:
    """The manager was paused by a recovery, and will find what it left: two sides that talk, with good data or on the
    way to it."""
    copied = (ReplicationState.SYNC_TARGET, ReplicationState.PAUSED_SYNC_T)
    volumes = [one for side in case.pair.sides for one in side.each]
    whole = all(one.disk is DiskState.UP_TO_DATE or one.replication in copied for one in volumes)
    return case.pair.is_connected and whole and any(fact.ours for _, fact in case.running_cluster_managers)


def _must_pause_cluster_manager(case: SplitBrainCase) -> bool:
    """A manager is not paused yet, or only one node has on record that we have done that."""
    facts = [fact for _, fact in case.running_cluster_managers]
    records = {fact.ours for fact in facts}
    return not all(fact.paused for fact in facts) or len(records) > 1


def _are_all_volumes_in_sync(case: SplitBrainCase) -> bool:
    return all(map(is_volume_in_sync, case.volume_pairs))


def _is_synced_and_records_deleted(case: SplitBrainCase) -> bool:
    return _are_all_volumes_in_sync(case) and not any(case.node_recovery_records)


def _are_side_facts_missing(case: SplitBrainCase) -> bool:
    return case.pair.has_unobserved_side or any(
        identifiers is None for _, identifiers in identifiers_of_both_sides(case.facts, case.pair.wanted)
    )


def _is_survivor_detached(case: SplitBrainCase) -> bool:
    return case.survivor_side.configured is not None and not case.survivor_side.attached


def _is_victim_emptied(case: SplitBrainCase) -> bool:
    has_new_metadata = all(one.identifiers and one.identifiers.just_created for one in case.victim_side.each)
    return has_new_metadata and case.is_consent_on_both_nodes


def _is_not_split_brain(case: SplitBrainCase) -> bool:
    return not case.is_split_brain


def _is_consent_invalid(case: SplitBrainCase) -> bool:
    return not case.is_consent_valid


def _is_victim_unreachable(case: SplitBrainCase) -> bool:
    return not case.facts.node(case.consent.victim).reachable


def _victim_waits_for_survivor(case: SplitBrainCase) -> bool:
    """Flagged and trying since its archive was verified: its kernel drops the flag if anybody promotes it."""
    # were the flag gone, nothing may be lost
    known = case.verified_archive_path or (case.recorded_archive_path and not case.would_connect_lose_data)
    return case.is_victim_waiting_to_discard and bool(known or not case.needs_archive)


def _is_ready_to_discard(case: SplitBrainCase) -> bool:
    return (
        (_is_archive_saved_and_recorded(case) or not case.needs_archive)
        and case.victim_side.attached
        and case.victim_side.role is Role.SECONDARY
        and not case.needs_full_copy
    )


def _is_archive_saved_and_recorded(case: SplitBrainCase) -> bool:
    return bool(case.verified_archive_path) and case.is_archive_on_record


# fmt: off
STAGES: tuple[tuple[Recovery, Callable[[SplitBrainCase], bool]], ...] = (
    # stage                 fits when
    (R.VICTIM_FENCED,    _is_victim_unreachable),
    (R.MET,              _may_resume_cluster_manager),
    (R.RESTORED,         _is_synced_and_records_deleted),
    (R.VERIFIED,         _are_all_volumes_in_sync),
    (R.RESYNCING,        _are_sides_connected),
    (R.SUSPECTED,        _are_side_facts_missing),
    (R.VICTIM_EMPTIED,   _is_victim_emptied),
    (R.REFUSED,          _is_not_split_brain),
    (R.SUSPECTED,        _is_survivor_detached),
    (R.CONFIRMED,        _is_consent_invalid),
    (R.ASSESSED,         lambda case: not case.is_consent_on_both_nodes),
    (R.MANAGED,          _must_pause_cluster_manager),
    (R.CONSENTED,        lambda case: bool(case.layer_running_on_victim)),
    (R.VICTIM_EVACUATED, lambda case: case.victim_side.role is Role.PRIMARY),
    (R.DISCARDING,       _victim_waits_for_survivor),
    (R.PREDICTED,        _is_ready_to_discard),
    (R.SAVED,            lambda case: bool(case.verified_archive_path)),
    (R.VICTIM_DEMOTED,   lambda _: True),
)
# fmt: on


def current_recovery_stage(case: SplitBrainCase) -> Recovery:
    """The first line of STAGES that fits."""
    return next(found for found, fits in STAGES if fits(case))


# -- what leads on -----------------------------------------------------------------------------------------------------


def _is_victim_resource_up(case: SplitBrainCase) -> bool:
    """Its kernel still has the resource: the disk is read when nothing else can write to it."""
    return case.victim_side.configured is True


def _is_victim_resource_down(case: SplitBrainCase) -> bool:
    return case.victim_side.configured is False


def _is_archive_unrecorded(case: SplitBrainCase) -> bool:
    return not case.is_archive_on_record


def _is_saved_for_full_copy(case: SplitBrainCase) -> bool:
    return _is_archive_saved_and_recorded(case) and case.needs_full_copy


def _is_saved_for_resync(case: SplitBrainCase) -> bool:
    return _is_archive_saved_and_recorded(case) and not case.needs_full_copy


def _is_survivor_standalone(case: SplitBrainCase) -> bool:
    return case.survivor_side.attached and not case.survivor_side.trying


def _is_survivor_connecting(case: SplitBrainCase) -> bool:
    return case.survivor_side.trying


US, AWAITED, FEARED, UP = TransitionTrigger.US, TransitionTrigger.AWAITED, TransitionTrigger.FEARED, Direction.UP
_KEPT = "both nodes record the choice first, so that another machine can continue the recovery"
_GOOD = "the side that stays needs its disk; this connects nothing"
_ALONE = "Pacemaker must not start, stop or monitor the resource during the recovery"
_BACK = "both sides are connected, so Pacemaker can manage the resource again"
_IDLE = "nothing may write to the data that will be saved and discarded"
_DOWN = "a side that is down cannot connect by itself, and its disk can be read"
_SAVE = "the victim's changes are saved and verified before they are discarded"
_TELL = "both nodes know where the archive is"
_GOES = "DRBD was predicted to discard the victim's changes, and no others"
_FULL = "DRBD does not know which blocks differ, so the victim gets new metadata and a full copy"
_OPEN = "the victim waits for the other side to connect"
_DONE = "both sides hold the same data, so the record is not needed any more"

# fmt: off
PLANNED: tuple[Row, ...] = (
    #   event          from                 to                   by       step               on           when         rules
    Row("raise",     R.SUSPECTED,        R.ASSESSED,         US,      Action.ATTACH,         OnNodes.SURVIVOR, _is_survivor_detached, (), ATTACH_LAYERS, None, _GOOD, UP),
    Row("agree",     R.ASSESSED,         R.CONSENTED,        US,      kinds.RECORD_CONSENT, OnNodes.EACH,     None, (), (), None, _KEPT, UP),
    Row("pause",     R.MANAGED,          R.CONSENTED,        US,      kinds.PAUSE_MANAGER,  OnNodes.EACH,     None, (), (), None, _ALONE, UP),
    Row("evacuated", R.CONSENTED,        R.VICTIM_EVACUATED, AWAITED, None,                  OnNodes.NOBODY,   None, (), (), None, _IDLE),
    Row("demote",    R.VICTIM_EVACUATED, R.VICTIM_DEMOTED,   US,      Action.DEMOTE,         OnNodes.VICTIM,   None, (), (), None, _IDLE, UP),
    Row("take_down", R.VICTIM_DEMOTED,   R.VICTIM_DEMOTED,   US,      Action.TAKE_DOWN,      OnNodes.VICTIM,   _is_victim_resource_up, (), (), None, _DOWN, UP),
    Row("save",      R.VICTIM_DEMOTED,   R.SAVED,            US,      kinds.SAVE,           OnNodes.VICTIM,   _is_victim_resource_down, (), (), None, _SAVE, UP),
    Row("file",      R.SAVED,            R.SAVED,            US,      kinds.RECORD_ARCHIVE, OnNodes.EACH,     _is_archive_unrecorded, (), (), None, _TELL, UP),
    Row("empty",     R.SAVED,            R.VICTIM_EMPTIED,   US,      kinds.DISCARD_COPY,   OnNodes.VICTIM,   _is_saved_for_full_copy, (), (), None, _FULL, UP),
    Row("refilled",  R.VICTIM_EMPTIED,   R.RESYNCING,        AWAITED, None,                  OnNodes.NOBODY,   None, (), (), None, "the victim comes up as a new disk does"),
    Row("attach",    R.SAVED,            R.PREDICTED,        US,      Action.ATTACH,         OnNodes.VICTIM,   _is_saved_for_resync, (), ATTACH_LAYERS, None, _GOES, UP),
    Row("discard",   R.PREDICTED,        R.DISCARDING,       US,      kinds.DISCARD,        OnNodes.VICTIM,   None, (), (), None, _GOES, UP),
    Row("open",      R.DISCARDING,       R.DISCARDING,       US,      Action.CONNECT,        OnNodes.SURVIVOR, _is_survivor_standalone, (), (), None, _OPEN, UP),
    Row("solved",    R.DISCARDING,       R.RESYNCING,        AWAITED, None,                  OnNodes.NOBODY,   _is_survivor_connecting, (), (), None, "DRBD decides to copy to the victim"),
    Row("resume",    R.MET,              R.RESYNCING,        US,      kinds.RESUME_MANAGER, OnNodes.EACH,     None, (), (), None, _BACK, UP),
    Row("copied",    R.RESYNCING,        R.VERIFIED,         AWAITED, None,                  OnNodes.NOBODY,   None, (), (), None, "every block that differs is copied"),
    Row("forget",    R.VERIFIED,         R.RESTORED,         US,      kinds.FORGET,         OnNodes.EACH,     None, (), (), None, _DONE, UP),
)
# fmt: on

_WITHDRAWN = "the victim was withdrawn"
# fmt: off
ON_REQUEST = (
    Row("fenced",     R.CONSENTED, R.VICTIM_FENCED, US, kinds.POWER_CYCLE,    OnNodes.SURVIVOR, because="{victim} hangs, and only a power cycle helps"),
    Row("taken_back", R.CONSENTED, R.ASSESSED,      US, kinds.RESUME_MANAGER, OnNodes.EACH, because=_WITHDRAWN),
    Row("taken_back", R.ASSESSED,  R.CONFIRMED,     US, kinds.FORGET,         OnNodes.EACH, because=_WITHDRAWN),
)
"""No plan takes these rows, only a person who asks for them."""
# fmt: on

ANY = tuple(R)
# fmt: off
UNPLANNED_TRANSITIONS: tuple[tuple[str, tuple[Recovery, ...], tuple[Recovery, ...]], ...] = (
    # event          from                                                             to
    ("lost_sight",    ANY, (R.SUSPECTED,)),
    ("seen",          (R.SUSPECTED, R.VICTIM_FENCED), ANY),
    ("void",          ANY, (R.CONFIRMED,)),
    ("no_split",      ANY, (R.REFUSED,)),
    ("agreed",        (R.CONFIRMED, R.REFUSED), (R.ASSESSED,)),
    ("fenced",        ANY, (R.VICTIM_FENCED,)),
    ("stood_idle",    (R.ASSESSED, R.MANAGED, R.CONSENTED, R.VICTIM_EVACUATED), (R.VICTIM_EVACUATED, R.VICTIM_DEMOTED, R.PREDICTED, R.SAVED)),
    ("managed",       (R.ASSESSED, R.CONSENTED, R.VICTIM_EVACUATED, R.VICTIM_DEMOTED, R.SAVED, R.PREDICTED, R.DISCARDING), (R.MANAGED,)),
    ("met",           (R.VICTIM_EMPTIED, R.DISCARDING, R.PREDICTED, R.RESYNCING, R.REFUSED), (R.MET,)),
    ("resumed",       (R.MET,), (R.VERIFIED, R.RESTORED)),
    ("unconsumed",    (R.DISCARDING,), (R.PREDICTED, R.SAVED, R.VICTIM_DEMOTED)),
    ("copied_unseen", (R.VICTIM_EMPTIED, R.DISCARDING, R.PREDICTED), (R.RESYNCING, R.VERIFIED, R.RESTORED)),
    ("link_lost",     (R.RESYNCING, R.VERIFIED, R.RESTORED), (R.REFUSED,)),
)
# fmt: on

TABLE: tuple[Row, ...] = PLANNED + tuple(
    Row(f"{event}_{source.name.lower()}_{target.name.lower()}", source, target, FEARED)
    for event, sources, targets in UNPLANNED_TRANSITIONS
    for source in sources
    for target in targets
    if source is not target
)

MACHINES = {"recovery": (*TABLE, *ON_REQUEST)}
TRACKED: dict[type[Enum], tuple[Row, ...]] = {Recovery: TABLE}


# -- the goal's cases --------------------------------------------------------------------------------------------------


def recovery_case_for(run: RunState, wanted: WantedResource) -> SplitBrainCase | None:
    """The recovery this run has of that resource, if it was told of one."""
    consent = next((one for one in run.goal.consents if one.resource == wanted.name), None)
    if consent is None:
        return None
    facts = (
        facts_narrowed_to_node_pair(run.facts, node_pair_of_consent(wanted, consent))
        if wanted.node_pair_links
        else run.facts
    )
    return SplitBrainCase(
        worst_pair(facts, node_pair_of_consent(wanted, consent), run.ledger), consent, facts, run.goal
    )


def victims_to_keep_stopped(run: RunState) -> dict[str, bool]:
    """Nodes whose stack is not started while their changes may go; True where it is to be stopped now: the nodes know
    of it."""
    found: dict[str, bool] = {}
    for wanted in run.goal.resources if run.goal.consents else ():
        case = recovery_case_for(run, wanted)
        now = current_recovery_stage(case) if case is not None else R.RESTORED
        if case is not None and now in STAGES_BEFORE_RECONNECT:
            found[case.consent.victim] = found.get(case.consent.victim, False) or now in CONSENT_RECORDED_STAGES
    return found


CONSENT_RECORDED_STAGES = frozenset(
    {R.MANAGED, R.CONSENTED, R.VICTIM_EVACUATED, R.VICTIM_DEMOTED, R.SAVED, R.PREDICTED, R.DISCARDING}
)
STAGES_BEFORE_RECONNECT = CONSENT_RECORDED_STAGES | {R.ASSESSED, R.VICTIM_FENCED, R.SUSPECTED}


def seen_states(run: RunState, wanted: WantedResource) -> dict[str, Recovery]:
    """The stage of the resource's recovery, by the name of its machine. Empty if there is no recovery."""
    case = recovery_case_for(run, wanted)
    return {} if case is None else {f"recovery of {wanted.name}": current_recovery_stage(case)}
