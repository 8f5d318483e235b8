"""Rules for what may end a split brain: named predicates over facts and one step. Each is asked when a step is decided
and right before it is sent; what the node can re-check itself, its script does.

They read the facts themselves and share no code with the machine that plans the recovery (`recovery`): a wrong plan
must not let a wrong discard pass. What DRBD will decide when the two sides meet is `handshake`'s to say, for both.
"""

from __future__ import annotations

from attrs import evolve, frozen

from states import handshake
from states.handshake import HandshakePrediction, HandshakeVerdict
from states.machines.layer_state import describe_layer_using_resource
from states.machines.resource import worst_pair
from states.machines.resource_pair import configured_handshake_settings, to_handshake_side
from states.model.consent import NOTHING_CHANGED, Consent
from states.model.facts import ClusterFacts, NodeFacts
from states.model.generation_identifiers import MetadataFlag
from states.model.goal import Goal, RunLedger, Step, WantedResource
from states.model.layer_names import plain_name
from states.model.per_volume_facts import facts_per_volume
from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.state_enums import DiskState, Layer, Role
from states.model.step_kinds import Action
from states.rules.rule_context_and_violation import LVM_UNDER_DRBD, RuleContext, how_to_free_backing_disk
from states.subjects.splitbrain.steps import DISCARD, DISCARD_COPY, DISCARDS, RECORD_CONSENT

Found = tuple[str, str | Advice] | None
AGAIN = "orchestrate recover-splitbrain {} --plan"


@frozen
class DiscardContext:
    """What a rule is asked about: a step that leads to one side's changes being given up."""

    facts: ClusterFacts
    step: Step
    wanted: WantedResource
    goal: Goal
    ledger: RunLedger

    @classmethod
    def of(cls, asked: RuleContext) -> DiscardContext:
        """The same question for the rules about lost changes, which are those of all volumes."""
        return cls(asked.whole or asked.facts, asked.step, asked.wanted, asked.goal, asked.ledger)

    @property
    def operator_consent(self) -> Consent | None:
        """The consent to discard changes of this resource; None if there is none."""
        return next((one for one in self.goal.consents if one.resource == self.wanted.name), None)

    @property
    def both_sides(self) -> tuple[ResourceOnNode, ResourceOnNode]:
        """Both sides, in the order of the file."""
        one, other = self.facts.resource_sides(self.wanted.name, self.wanted.nodes)
        return one, other

    def victim_or_survivor(self, *, victim: bool) -> ResourceOnNode:
        """The side that loses, or the one that stays. Without a consent the step's own node is the victim."""
        name = self.operator_consent.victim if self.operator_consent is not None else self.step.node
        return next(side for side in self.both_sides if (side.node == name) is victim)

    @property
    def per_volume_contexts(self) -> tuple[DiscardContext, ...]:
        """One context for each volume; this context itself if the resource has only one volume."""
        views = facts_per_volume(self.facts, self.wanted.name)
        return (self,) if len(views) == 1 else tuple(evolve(self, facts=view) for view in views)

    @property
    def victim_changed_nothing(self) -> bool:
        """Whether the victim provably changed nothing on any volume since the nodes lost contact."""
        volumes = self.per_volume_contexts
        several = len(volumes) > 1
        return all(
            is_victim_volume_unchanged(
                one.victim_or_survivor(victim=True), one.victim_or_survivor(victim=False), several=several
            )
            for one in volumes
        )

    @property
    def has_overwrite_begun(self) -> bool:
        """Whether a discard under this consent was carried out and has left the victim's disk inconsistent. The
        victim's old data is then in the recorded archive, and nothing can have written to the disk since."""
        victim, consent = self.victim_or_survivor(victim=True), self.operator_consent
        known = [one.identifiers for one in victim.each if one.identifiers is not None]
        if consent is None or all(MetadataFlag.CONSISTENT in ids.flags for ids in known):
            return False
        done = (
            claim for claim in self.facts.node(victim.node).claims if claim.step == DISCARD.value and claim.code == 0
        )
        return any(claim.op_id.endswith(consent.identifiers_token) for claim in done)

    @property
    def handshake_with_discard_flag(self) -> HandshakePrediction:
        """What the handshake ends in if the victim connects with --discard-my-data."""
        generations = {self.facts.node(side.node).generation for side in self.both_sides}
        one, other = (to_handshake_side(side) for side in self.both_sides)
        if one is None or other is None or len(generations) != 1:
            return HandshakePrediction(
                HandshakeVerdict.UNKNOWN, ("", ""), "identifiers or versions were not read", discards=None
            )
        name = self.victim_or_survivor(victim=True).node
        brought = [evolve(side, discard=side.name == name) for side in (one, other)]
        return handshake.predict(brought[0], brought[1], configured_handshake_settings(self.wanted, generations.pop()))


def is_victim_volume_unchanged(victim: ResourceOnNode, survivor: ResourceOnNode, *, several: bool) -> bool:
    """Whether the victim provably changed nothing on one volume. That is so if no block is marked, both bitmaps count
    from the same generation, and no crash has left the count in doubt. DRBD 9 marks every running Primary as DRBD 8.4
    marks a crashed one. With `several` volumes, DRBD 9 leaves the unwritten ones as they are, so the victim still has
    the identifiers that both nodes had."""
    if victim.identifiers is None or survivor.identifiers is None or not victim.attached:
        return False
    flags, now = victim.identifiers.flags, victim.identifiers.current & ~1
    since, theirs = victim.identifiers.bitmap & ~1, survivor.identifiers.bitmap & ~1
    doubt = MetadataFlag.CRASHED_PRIMARY in flags or (
        MetadataFlag.UNCLEAN_PRIMARY in flags and victim.role is not Role.PRIMARY
    )
    shared = (since != 0 and since == theirs) or (several and now in (theirs, survivor.identifiers.current & ~1))
    return victim.out_of_sync == 0 and not doubt and shared


def refuse_without_valid_consent(loss: DiscardContext) -> Found:
    """Rule no-discard-without-consent: refuse unless there is a consent for this victim and for the present
    identifiers."""
    consent = loss.operator_consent
    again = AGAIN.format(loss.wanted.name)
    if consent is None:
        return "no node was chosen whose changes may be discarded", again
    if loss.step.kind in DISCARDS and loss.step.node != consent.victim:
        return f"the chosen victim is {consent.victim}, not {loss.step.node}", again
    if not consent.is_still_valid(tuple(one for side in loss.both_sides for one in side.shown)):
        return (
            f"the data has changed since {consent.victim} was chosen as the victim, so that choice is no longer valid",
            again,
        )
    if consent.by == NOTHING_CHANGED and not (loss.victim_changed_nothing or loss.has_overwrite_begun):
        seen = f"{consent.victim} was taken as the victim because it had changed nothing, but now it has changes"
        return seen, f"{again}; then name the victim with --victim"
    return None


def refuse_if_record_unreadable(loss: DiscardContext) -> Found:
    """Part of rule one-victim: refuse steps that cannot be undone while a recovery record is unreadable."""
    return describe_unreadable_record(loss.facts, loss.wanted)


def describe_unreadable_record(facts: ClusterFacts, wanted: WantedResource) -> Found:
    """Which node has a recovery record that cannot be read, and what to type."""
    name = wanted.name
    for node in (facts.node(one) for one in wanted.nodes):
        if name in node.unreadable_recoveries:
            record = f"/var/lib/orchestrate/recovery/{name}"
            return (
                f"the recovery record on {node.name} cannot be read: {record}",
                Advice(
                    "to set the record aside",
                    ("mv", record, f"/var/lib/orchestrate/{name}.unread"),
                    node.name,
                    first=ManualTask(ManualTaskKind.DECIDE, "see in `orchestrate journal` which node was the victim"),
                ),
            )
    return None


def refuse_conflicting_victim(loss: DiscardContext) -> Found:
    """Rule one-victim: refuse unless the recovery records on both nodes can be read and name the chosen victim."""
    unread = refuse_if_record_unreadable(loss)
    if unread is not None:
        return unread
    consent = loss.operator_consent
    for node in loss.wanted.nodes:
        record = loss.facts.node(node).recovery_record(loss.wanted.name)
        if consent is None or (record is None and loss.step.kind is RECORD_CONSENT):
            continue
        if record is None:
            return f"{node} has no record of the chosen victim", AGAIN.format(loss.wanted.name)
        # of an earlier split: about other identifiers
        stale = record.consent.identifiers_token != consent.identifiers_token
        if record.consent.victim != consent.victim and not stale:
            return (
                f"{node} has {record.consent.victim} on record as the victim, not {consent.victim}",
                f"to continue with that victim: orchestrate recover-splitbrain {loss.wanted.name} --victim "
                f"{record.consent.victim}. To withdraw it, if nothing was discarded yet: orchestrate "
                f"recover-splitbrain {loss.wanted.name} --forget",
            )
        if stale and loss.step.kind is not RECORD_CONSENT:
            return f"the record on {node} is of an earlier recovery", AGAIN.format(loss.wanted.name)
    return None


def refuse_late_victim_withdrawal(facts: ClusterFacts, wanted: WantedResource) -> Found:
    """Part of rule one-victim: refuse to withdraw a victim once its discard has begun."""
    unread = describe_unreadable_record(facts, wanted)
    if unread is not None:
        return unread
    for node in (facts.node(name) for name in wanted.nodes):
        record = node.recovery_record(wanted.name)
        if record is None:
            continue
        victim, token = record.consent.victim, record.consent.identifiers_token
        discards = [kind.value for kind in DISCARDS]
        if any(claim.step in discards and claim.op_id.endswith(token) for claim in facts.node(victim).claims):
            return (
                f"the discard of {victim}'s changes has begun, so the victim cannot be withdrawn; archive: "
                f"{record.saved or 'none'}",
                f"to continue: orchestrate recover-splitbrain {wanted.name}",
            )
    return None


def refuse_if_victim_in_use(loss: DiscardContext) -> Found:
    """Rule victim-is-idle: refuse unless the victim is Secondary or down, and nothing has its data open."""
    victim = loss.victim_or_survivor(victim=True)
    if victim.configured is None or victim.role is Role.UNKNOWN:
        return f"the role of {victim.node} could not be read", "look again: orchestrate status"
    if victim.role is not Role.SECONDARY:
        return (
            f"{victim.node} is {victim.role.value}",
            f"stop what uses it; then on {victim.node}: drbdadm secondary {loss.wanted.name}",
        )
    for one in victim.each:
        if one.volume.holders and not one.attached:
            return (
                f"the backing device of {victim.node} is in use by {', '.join(one.volume.holders)}",
                f"{how_to_free_backing_disk(one)}. More: {LVM_UNDER_DRBD}",
            )
    standing = describe_layer_using_resource(loss.goal.for_stopping_victim(victim.node), loss.facts, loss.wanted)
    return (standing, "what uses the resource has to be Down first") if standing else None


def refuse_if_third_node_primary(facts: ClusterFacts, wanted: WantedResource) -> Found:
    """Rule primary-first: refuse while a third node is Primary and writes to either side. Such a victim would not have
    all the data that its side loses, and such a survivor would not pass on the data that it receives."""
    for side in facts.resource_sides(wanted.name, wanted.nodes):
        if side.tie is not None and side.tie.peer_role is Role.PRIMARY:
            return (
                f"{side.node} gets the writes of {side.tie.peer}, which is Primary",
                f"stop what uses it there; then on {side.tie.peer}: drbdadm secondary {wanted.name}; then run the "
                "same command again",
            )
    return None


def refuse_if_device_in_use(side: ResourceOnNode, resource: str) -> Found:
    """Refuse if a Primary's device is open, and say how to free it. DRBD does not demote a device that is in use."""
    if not side.users or side.role is not Role.PRIMARY:
        return None
    mounts = [user.removeprefix("mount:") for user in side.users if user.startswith("mount:")]
    above = [user for user in side.users if not user.startswith("mount:")]
    seen = [f"{where} is mounted" for where in mounts] + [f"{user} uses it" for user in above]
    ends = [f"umount {where}" for where in reversed(mounts)]
    ends += [
        f"dmsetup remove {user.partition('(')[2].rstrip(')')}" if "(" in user else f"stop {user}"
        for user in reversed(above)
    ]
    return (
        f"{resource} is in use on {side.node}: {', '.join(seen)}",
        f"on {side.node}: {' && '.join(ends)}; then run the same command again",
    )


def refuse_if_survivor_unhealthy(loss: DiscardContext) -> Found:
    """Rule never-discard-the-only-good: refuse unless the survivor has all of its own data, on a disk that only DRBD
    has used. A Consistent disk passes, too. With fencing, DRBD reports that state after a boot, because it cannot know
    whether the peer went on. A recovery knows that."""
    return next(
        (found for one in loss.per_volume_contexts if (found := _refuse_bad_survivor_volume(one)) is not None), None
    )


def _refuse_bad_survivor_volume(loss: DiscardContext) -> Found:
    """Apply `refuse_if_survivor_unhealthy` to one volume."""
    survivor = loss.victim_or_survivor(victim=False)
    what = f"choose {survivor.node} as the victim instead, or repair it first"
    if survivor.disk not in (DiskState.UP_TO_DATE, DiskState.CONSISTENT):
        return (
            f"{loss.victim_or_survivor(victim=True).node} has the only good copy: the disk of {survivor.node} is "
            f"{survivor.disk.value}",
            what,
        )
    if (
        survivor.identifiers is None
        or not {MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE} <= survivor.identifiers.flags
    ):
        return f"according to its metadata, the data of {survivor.node} is not complete", what
    if survivor.volume.touched:
        return f"the backing device of {survivor.node} was in use behind DRBD's back", what
    return (
        (f"the IO of {survivor.node} is suspended", "to see how to resume it: orchestrate status")
        if survivor.suspended
        else None
    )


def refuse_discard_before_save(loss: DiscardContext) -> Found:
    """Rule save-before-discard: refuse unless the victim's changes are in an archive that this run has verified, and
    both nodes have its location on record."""
    victim = loss.victim_or_survivor(victim=True)
    unasked = loss.operator_consent is not None and loss.operator_consent.by == NOTHING_CHANGED
    # what is marked on a disk that was being copied over is the survivor's
    if loss.victim_changed_nothing or (unasked and loss.has_overwrite_begun):
        return None
    place = dict(loss.ledger.archives).get(loss.wanted.name, "")
    # the victim was armed by a run that had verified what is on record
    if not place and (loss.step.kind is Action.CONNECT or loss.has_overwrite_begun):
        record = loss.facts.node(victim.node).recovery_record(loss.wanted.name)
        place = record.saved if record is not None else ""
    if not place:
        return (
            f"the changes of {victim.node} are not saved yet",
            f"to save them first: orchestrate recover-splitbrain {loss.wanted.name}",
        )
    for node in loss.wanted.nodes:
        record = loss.facts.node(node).recovery_record(loss.wanted.name)
        if record is None or record.saved != place:
            return f"{node} has no record that the changes are saved in {place}", "run the same command again"
    return None


def refuse_if_survivor_would_lose(loss: DiscardContext) -> Found:
    """Rule discards-the-victim-only, a part of look-before-connect: refuse unless DRBD's handshake with
    --discard-my-data would discard only the victim's changes."""
    at = loss.both_sides.index(loss.victim_or_survivor(victim=True))
    found = [one.handshake_with_discard_flag for one in loss.per_volume_contexts]
    if loss.step.kind is DISCARD_COPY:
        return _refuse_needless_or_hopeless_full_copy(loss, found)
    if any(one.uncounted for one in found):
        return (
            "DRBD no longer knows which blocks have changed since the nodes parted, so it would copy too few of them",
            "nothing was connected. With a third copy, recover by hand: orchestrate explain 'Save the victim'",
        )
    split = [
        one
        for one in found
        if one.verdict is HandshakeVerdict.SPLIT_AUTO and one.losers <= {at} and one.source == 1 - at
    ]
    beside = [one for one in found if one not in split]  # not split: the victim may not be the source there
    fine = [one for one in beside if split and one.will_connect and one.losers <= {at} and one.source != at]
    wrong = next((one for one in beside if one not in fine), None)
    if wrong is None:
        return None
    if wrong.verdict is not HandshakeVerdict.SPLIT_AUTO:
        return (
            f"connecting would end in {wrong.verdict.value}: {wrong.why}",
            "nothing was connected: orchestrate explain split-brain",
        )
    name = loss.wanted.name
    return (
        f"DRBD's own after-split-brain policies would discard the changes of the other node: {wrong.why}",
        f"in DRBD's configuration of {name}, set after-sb-0pri, after-sb-1pri and after-sb-2pri to disconnect. When "
        f"the files of both nodes say so, type on each: drbdadm adjust {name}; then run the same command again",
    )


def _refuse_needless_or_hopeless_full_copy(loss: DiscardContext, found: list[HandshakePrediction]) -> Found:
    """New metadata is only for a victim that is down, has no other peer with a disk, and has room for the copy."""
    victim, survivor = loss.victim_or_survivor(victim=True), loss.victim_or_survivor(victim=False)
    again = AGAIN.format(loss.wanted.name)
    if loss.wanted.is_link or not any(one.uncounted or one.verdict is HandshakeVerdict.UNRELATED for one in found):
        return f"{victim.node} does not need a full copy: {found[0].why}", again
    if victim.configured is not False:
        return f"DRBD is not down on {victim.node}", "run the same command again"
    for own, other in zip(victim.each, survivor.each, strict=False):
        room, needed = own.volume.backing_size, other.volume.size
        if room is not None and needed is not None and room < needed:
            return (
                f"the disk of {victim.node} has {format_size(room)}, and the data of {survivor.node} needs "
                f"{format_size(needed)}",
                f"check `{own.disk_setting}` in cluster.toml, or make that disk larger",
            )
    return None


def refuse_unjustified_power_cycle(loss: DiscardContext) -> Found:
    """Rule fence-the-hung-victim-only: refuse a power cycle unless the victim's stack hangs, and the survivor is
    UpToDate and does not hang. Only cutting the power ends a hung stack."""
    consent = loss.operator_consent
    again = AGAIN.format(loss.wanted.name)
    if consent is None or loss.step.victim != consent.victim or loss.step.node == consent.victim:
        return "only the chosen victim may be switched off, and only by the other node", again
    agreed = refuse_without_valid_consent(loss) or refuse_conflicting_victim(loss)
    if agreed is not None:
        return agreed
    victim, shooter = (loss.facts.node(name) for name in (consent.victim, loss.step.node))
    if not hung_layer_names(loss.goal, victim):
        return f"nothing hangs on {victim.name}", "orchestrate status"
    if hung := hung_layer_names(loss.goal, shooter):
        return (
            f"{plain_name(hung[0])} hangs on {shooter.name}, too",
            "to find out which node has the fault: orchestrate explain 'a hung layer'",
        )
    for name, side in shooter.sides:
        if side.disk is not DiskState.UP_TO_DATE:
            return (
                f"{victim.name} may have the only good copy: {name} on {shooter.name} is {side.disk.value}",
                "repair that disk first: orchestrate status",
            )
    return None


def hung_layer_names(goal: Goal, node: NodeFacts) -> tuple[str, ...]:
    """Return the names of the layers that hang on this node."""
    layers = goal.stack.layers if goal.stack is not None else ()
    return tuple(one.name for one in layers if node.name in one.nodes and node.layer(one.name).state is Layer.HUNG)


def is_connect_covered_by_consent(loss: DiscardContext) -> bool:
    """Whether the survivor may connect although the handshake discards data. It may if only the victim loses data, the
    victim waits with --discard-my-data, and the consent covers that loss."""
    if (
        loss.operator_consent is None
        or loss.step.kind is not Action.CONNECT
        or loss.step.node == loss.operator_consent.victim
    ):
        return False
    victim, at = loss.victim_or_survivor(victim=True), loss.both_sides.index(loss.victim_or_survivor(victim=True))
    pairs = [worst_pair(one.facts, loss.wanted, loss.ledger) for one in loss.per_volume_contexts]
    losers = frozenset(loser for pair in pairs for loser in pair.predicted_handshake.losers)
    if not victim.trying or not losers <= {at}:  # were the flag gone, a policy would decide
        return False
    verified = dict(loss.ledger.archives).get(loss.wanted.name) or loss.has_overwrite_begun
    if losers and not loss.victim_changed_nothing and not verified:
        return False  # ... and what another run has saved may not be all of it any more
    return all(
        rule(loss) is None
        for rule in (
            refuse_without_valid_consent,
            refuse_conflicting_victim,
            refuse_if_victim_in_use,
            refuse_if_survivor_unhealthy,
            refuse_discard_before_save,
            refuse_if_survivor_would_lose,
        )
    )
