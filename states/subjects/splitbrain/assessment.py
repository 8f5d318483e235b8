"""What an administrator decides a split brain from: what each side changed, what each choice would lose, and what would
be done.

Pure; which files the changed blocks belong to is found out elsewhere. Why two sides are apart at all, whatever the
reason, is `diagnosis`: this is asked once that has come to split brain, and is what a consent is given on.
"""

from __future__ import annotations

from attrs import evolve, field, frozen

from states.diagnosis import Cause, diagnose_without_evidence
from states.handshake import HandshakePrediction, HandshakeVerdict
from states.machines.layer_state import describe_layer_using_resource
from states.machines.resource import worst_pair
from states.machines.resource_pair import CRASH_OVERCOUNT_NOTE, Pair, crashed_as_primary
from states.model.consent import NOTHING_CHANGED, Consent, RecoveryRecord, hash_identifiers
from states.model.facts import ClusterFacts
from states.model.generation_identifiers import same_generation
from states.model.goal import Goal, Refused, RunLedger, Step, WantedResource
from states.model.layer_names import plain_name
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.state_enums import Recovery, Role
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair
from states.planning.expected_effects import facts_after_step
from states.planning.plan import Plan, PlanItem, build_plan
from states.rules.invariants import find_step_violation
from states.rules.mounted_by_hand import mounts_by_hand
from states.subjects.splitbrain import steps as kinds
from states.subjects.splitbrain import table as split_brain_recovery
from states.subjects.splitbrain.rules import hung_layer_names
from states.subjects.splitbrain.table import ON_REQUEST, find_victim_without_changes

TOLERATED_MIB = 64


@frozen
class VolumeSummary:
    """One of several volumes of a side. `size`, `changed`: KiB, None if that cannot be read now."""

    number: int
    disk: str
    size: int | None
    changed: int | None
    inflated: bool
    identifiers: str

    @property
    def crash_overcount_note(self) -> str:
        """The note that follows the amount of the volume's changes if a crash has inflated that amount, or ""."""
        return CRASH_OVERCOUNT_NOTE if self.inflated and self.changed else ""


@frozen
class SideSummary:
    """One side in words. `changed`: KiB marked as changed since the parting, None if that cannot be read now.
    `volumes`: where the resource has several; the side's own `disk` is then the worst one's, and `changed` the sum."""

    node: str
    role: str
    disk: str
    connection: str
    changed: int | None
    inflated: bool
    serves: str
    identifiers: str
    volumes: tuple[VolumeSummary, ...] = ()

    @property
    def crash_overcount_note(self) -> str:
        """The note that follows the amount of the side's changes if a crash has inflated that amount, or ""."""
        return CRASH_OVERCOUNT_NOTE if self.inflated and self.changed else ""


@frozen
class VictimOption:
    """One side as the victim: what would be lost at most (KiB, None: not known), and what would be done, or why it may
    not be.

    `hangs`: its layers that hang. Only its power ends that: it is switched off and on first, by its agent or by
    hand."""

    victim: str
    loses: int | None
    plan: Plan
    hangs: tuple[str, ...] = ()

    @property
    def refusal(self) -> Refused | None:
        """The rule that forbids this choice."""
        return self.plan.refused

    @property
    def needs_manual_power_cycle(self) -> bool:
        """Whether only a hung layer on the victim is in the way, and no program can switch the victim off and on."""
        return bool(self.hangs) and self.refusal is not None and self.refusal.rule == "layer-hung"


@frozen
class SplitBrainAssessment:
    """A resource as it is seen now. `split`: it is split brain; else `why` says what it is. `token` names what was
    shown.

    Not `known`: too little could be read to tell whether it is, and `why` says what is missing. `beside`: other
    resources that are split and are recovered with this one, for one stack stands on all of them. `left`: resources
    that are left as they are although they cannot come up: what stands on them does not start again on the victim.
    `type_next`: what helps where it is no split brain.
    """

    resource: str
    split: bool
    why: str
    token: str
    ancestor: bool
    sides: tuple[SideSummary, ...]
    alone: str
    choices: tuple[VictimOption, ...] = field(default=())
    harmless: str | None = None
    agreed: RecoveryRecord | None = None
    known: bool = True
    beside: tuple[str, ...] = field(default=())
    left: tuple[str, ...] = field(default=())
    type_next: str = ""
    third: str = ""  # the node with a further copy
    unrelated: bool = False  # the two disks share no identifier
    twin: str = ""  # the side whose data that node has: if this side is the victim, both get the other side's data

    @property
    def recovery_command(self) -> str:
        """The command that repairs the split brain if no victim has to be chosen any more."""
        return f"orchestrate recover-splitbrain {'--all' if self.beside else self.resource}"

    def command_for_choice(self, choice: VictimOption) -> str:
        """Return the command to type for a choice. For a single resource it has the token, so it holds only for what is
        shown here, and for no later state."""
        return f"{self.recovery_command} --victim {choice.victim}{'' if self.beside else f' --shown {self.token_with_amounts}'}"

    @property
    def token_with_amounts(self) -> str:
        """The token, and the MiB that each side has changed."""
        return "-".join((self.token, *(str((side.changed or 0) >> 10) for side in self.sides)))

    def growth_since(self, shown: str, victim: str) -> str:
        """Say that the victim has changed much more than `shown` has; "" otherwise. A node that serves goes on writing, so
        a little more has to pass."""
        for side, mib in zip(self.sides, shown.split("-")[1:], strict=False):
            if side.node == victim and mib.isdecimal() and (side.changed or 0) >> 10 > 2 * int(mib) + TOLERATED_MIB:
                return (
                    f"{victim} had changed {mib} MiB when you looked, and has changed {format_size(side.changed)} now"
                )
        return ""


def assess_split_brain(
    goal: Goal, facts: ClusterFacts, resource: str, agents: frozenset[str] = frozenset()
) -> SplitBrainAssessment:
    """Assess one resource, with a plan for each side as the victim if it is split. `agents`: nodes that a program can
    switch off and on. Raises KeyError for a resource that the goal does not have."""
    wanted = _wanted_resource_by_name(goal, resource)
    third = next((node.name for node in facts.nodes if wanted.is_link and node.name not in wanted.nodes), "")
    twin, facts = _node_matching_third_copy(facts, wanted, third), facts_narrowed_to_node_pair(facts, wanted)
    found = evolve(assess_without_victim_plans(goal, facts, resource), third=third, twin=twin)
    if not found.split or any(
        ids is None
        for _, ids in split_brain_recovery.identifiers_of_both_sides(facts, _wanted_resource_by_name(goal, resource))
    ):
        return found
    if goal.stack is None:
        goal = goal_for_single_resource(goal, facts, resource)
    pair = _pair_for_resource(goal, facts, resource)
    choices = []
    for side in facts.resource_sides(resource, pair.wanted.nodes):
        ended = _plan_recovery_for_victim(
            goal_with_victim_consent(goal, facts, resource, side.node),
            facts,
            pair,
            side.node,
            has_agent=side.node in agents,
        )
        if by_hand := mounts_by_hand(goal, facts.node(side.node), resource):
            ended = evolve(ended, refused=Refused("victim-is-idle", f"recover {resource}", *by_hand))
        loses = _total_changed_kib(side) if found.ancestor else None
        loses = None if loses == 0 and side.role is Role.PRIMARY else loses  # its writes may not be counted yet
        choices.append(VictimOption(side.node, loses, ended, hung_layer_names(goal, facts.node(side.node))))
    return evolve(found, choices=tuple(choices))


def _node_matching_third_copy(facts: ClusterFacts, link: WantedResource, third: str) -> str:
    theirs = facts.node(third).side(link.name).identifiers if third else None
    return next(
        (
            side.node
            for side in facts.resource_sides(link.name, link.nodes)
            if theirs is not None
            and side.identifiers is not None
            and same_generation(side.identifiers.current, theirs.current)
        ),
        "",
    )


def assess_without_victim_plans(goal: Goal, facts: ClusterFacts, resource: str) -> SplitBrainAssessment:
    """Assess one resource as `assess_split_brain` does, but without the choices, because each choice takes a whole
    plan."""
    if goal.stack is None:  # else one stack stands on all resources
        goal = goal_for_single_resource(goal, facts, resource)
    pair = _pair_for_resource(goal, facts, resource)
    shown, volumes = (
        split_brain_recovery.identifiers_of_both_sides(facts, pair.wanted),
        split_brain_recovery.pairs_per_volume(facts, pair),
    )
    split = split_brain_recovery.is_any_volume_split(volumes)
    prediction = _most_relevant_prediction(volumes)
    loser = (
        ""
        if prediction.losing_side_index is None
        else f"; {pair.sides[prediction.losing_side_index].node} would lose its changes"
    )
    alone = f"{prediction.verdict.value}: {prediction.why}{loser}"
    sides = facts.resource_sides(resource, pair.wanted.nodes)
    views = tuple(_summarize_side(side, goal, facts, pair) for side in sides)
    ancestor = split_brain_recovery.bitmaps_cover_all_changes(volumes)
    found = SplitBrainAssessment(
        resource, split, prediction.why, hash_identifiers(resource, shown), ancestor, views, alone
    )
    others = [one.name for one in goal.resources if goal.stack is not None and one.name != resource]
    found = evolve(
        found,
        unrelated=prediction.verdict is HandshakeVerdict.UNRELATED,
        agreed=resumable_recovery_record(goal, facts, resource),
        known=pair.is_connected or prediction.verdict is not HandshakeVerdict.UNKNOWN,
        beside=tuple(name for name in others if name not in goal.left_alone and _is_split_brain(goal, facts, name)),
        left=tuple(name for name in others if name in goal.left_alone and _has_layers_on_resource(goal, name)),
    )
    if not split:
        cause, _, command = diagnose_without_evidence(pair, facts)
        return evolve(found, type_next="" if cause is Cause.HEALTHY else str(command))
    if any(ids is None for _, ids in shown):
        return found
    return evolve(found, harmless=find_victim_without_changes(pair, goal, facts))


def goal_for_single_resource(goal: Goal, facts: ClusterFacts, resource: str) -> Goal:
    """Return the goal for the recovery of one resource, which leaves the other resources alone. Layers above DRBD stop
    on the victim for all of its resources. So if there are such layers, only the resources that cannot come up now are
    left alone, with the layers on them."""
    others = frozenset(one.name for one in goal.resources if one.name != resource)
    stack = goal.stack
    if stack is None:
        return evolve(goal, left_alone=goal.left_alone | others)
    stuck = [name for name in sorted(others) if _would_up_refuse_resource(goal, facts, name)]
    above = {
        f"{placed.name} on {node}"
        for name in stuck
        for placed in stack.layers_on_resource(name)
        for node in placed.nodes
    }
    return evolve(goal, left_alone=goal.left_alone | set(stuck) | above)


def _has_layers_on_resource(goal: Goal, resource: str) -> bool:
    return goal.stack is not None and bool(goal.stack.layers_on_resource(resource))


def _would_up_refuse_resource(goal: Goal, facts: ClusterFacts, resource: str) -> bool:
    """Whether `up` would refuse this resource."""
    others = frozenset(one.name for one in goal.resources if one.name != resource)
    return build_plan(evolve(goal, stack=None, consents=(), left_alone=others), facts).refused is not None


def _plan_recovery_for_victim(goal: Goal, facts: ClusterFacts, pair: Pair, victim: str, *, has_agent: bool) -> Plan:
    """Plan the recovery with this victim. If a hung layer on the victim blocks the plan, and the victim has a fence
    agent, the plan switches the victim off and on, and continues after its boot."""
    found = build_plan(goal, facts)
    hung = hung_layer_names(goal, found.after.node(victim))
    if found.refused is None or found.refused.rule != "layer-hung" or not hung:
        return found
    name, shooter = pair.wanted.name, next(node for node in pair.wanted.nodes if node != victim)
    why = f"{victim} hangs ({', '.join(map(plain_name, hung))}), and only switching {victim} off and on ends that"
    if not has_agent:
        by_hand = f"cut its power and switch {victim} on again; when it answers, run the same command again"
        if goal.stack is None or not goal.stack.profile.sysv:
            by_hand += f". With a fence agent, [node.{victim}.fence], this happens automatically"
        return evolve(
            found, refused=evolve(found.refused, evidence=f"{why}; no fence agent is there to do that", remedy=by_hand)
        )
    step = Step.on_request(
        ON_REQUEST,
        Recovery.CONSENTED,
        kinds.POWER_CYCLE,
        shooter,
        name,
        because=f"{why}; its fence agent does that",
        victim=victim,
    )
    broken = find_step_violation(found.after, step, pair.wanted, goal)
    if broken is not None:
        return evolve(
            found, refused=Refused(broken.rule, f"switch {victim} off and on", broken.evidence, broken.advice)
        )
    rest = build_plan(goal, facts_after_step(found.after, step, pair.wanted))
    item = PlanItem(
        step.key,
        f"switch {victim} off and on, if it still hangs then",
        shooter,
        name,
        step.because,
        tuple(one.key for one in found.items),
        step,
    )
    return evolve(rest, items=(*found.items, item, *(_order_item_after(one, item) for one in rest.items)))


def _order_item_after(item: PlanItem, before: PlanItem) -> PlanItem:
    """Make an item wait for `before`, the power cycle, unless it waits for another item already."""
    return item if item.needs else evolve(item, needs=(before.key,))


def _most_relevant_prediction(volumes: tuple[Pair, ...]) -> HandshakePrediction:
    """Return the predicted handshake of the first volume that is split, else of the first that would not connect, else
    of the first volume."""
    found = [one.predicted_handshake for one in volumes]
    dropped = next((one for one in found if not one.will_connect), found[0])
    return next((one for one in found if one.verdict in split_brain_recovery.SPLIT_VERDICTS), dropped)


def _total_changed_kib(side: ResourceOnNode) -> int | None:
    """KiB that a side has changed, on all volumes; None if one of them cannot tell."""
    counts = [one.out_of_sync for one in side.each]
    return None if None in counts else sum(count or 0 for count in counts)


def _summarize_side(side: ResourceOnNode, goal: Goal, facts: ClusterFacts, pair: Pair) -> SideSummary:
    volumes = tuple(
        VolumeSummary(
            one.volume.number,
            one.disk.value,
            one.volume.size,
            one.out_of_sync if one.attached else None,
            crashed_as_primary(one),
            str(one.identifiers or "unread"),
        )
        for one in side.each
        if side.has_several_volumes
    )
    return SideSummary(
        side.node,
        side.role.value,
        side.disk.value,
        side.connection.value,
        _total_changed_kib(side) if side.attached else None,
        any(map(crashed_as_primary, side.each)),
        describe_layer_using_resource(goal.for_stopping_victim(side.node), facts, pair.wanted),
        ", ".join(f"{one.number}: {one.identifiers}" for one in volumes) or str(side.identifiers or "unread"),
        volumes,
    )


def is_recovery_complete(goal: Goal, facts: ClusterFacts, resource: str) -> bool:
    """Whether both sides are connected and hold the same data, and no node has a record of the recovery any more."""
    if not facts.nodes:  # the run has ended before its first look, as one does that gets no lease
        return False
    pair = _pair_for_resource(goal, facts, resource)
    alike = all(map(split_brain_recovery.is_volume_in_sync, split_brain_recovery.pairs_per_volume(facts, pair)))
    return alike and not any(facts.node(side.node).recovery_record(resource) for side in pair.sides)


def build_consent(goal: Goal, facts: ClusterFacts, resource: str, victim: str, by: str) -> Consent | None:
    """A consent about what is seen now; None while a side's identifiers are unread."""
    shown = split_brain_recovery.identifiers_of_both_sides(facts, _wanted_resource_by_name(goal, resource))
    known = tuple((node, ids) for node, ids in shown if ids is not None)
    return Consent(resource, victim, known, by) if len(known) == len(shown) else None


def goal_with_victim_consent(goal: Goal, facts: ClusterFacts, resource: str, victim: str) -> Goal:
    """The goal of a recovery with this victim. ValueError while identifiers are unread."""
    by = (
        NOTHING_CHANGED
        if find_victim_without_changes(_pair_for_resource(goal, facts, resource), goal, facts) == victim
        else "a plan"
    )
    consent = build_consent(goal, facts, resource, victim, by)
    if consent is None:
        raise ValueError(f"{resource}: its identifiers are not known")
    others = [one.name for one in goal.resources if one.name != resource and one.name not in goal.left_alone]
    more = []  # a cut link splits all of them: one plan for all, with whom the nodes have on record already
    for name in others:
        known = resumable_recovery_record(goal, facts, name)
        found = known.consent if known is not None else build_consent(goal, facts, name, victim, "a plan")
        if found is not None and (known is not None or _is_split_brain(goal, facts, name)):
            more.append(found)
    return evolve(goal, consents=(*goal.consents, consent, *more))


def _is_split_brain(goal: Goal, facts: ClusterFacts, resource: str) -> bool:
    return split_brain_recovery.is_any_volume_split(
        split_brain_recovery.pairs_per_volume(facts, _pair_for_resource(goal, facts, resource))
    )


def resumable_recovery_record(goal: Goal, facts: ClusterFacts, resource: str) -> RecoveryRecord | None:
    """Return the record of a recovery that an earlier run has left on the nodes and that can go on, or None. It can go
    on if its consent still holds, or if the pair is no longer split. In that case the two sides have connected since,
    and it only remains to bring them up as usual and delete the record. The record of an earlier split brain does not
    count."""
    pair = _pair_for_resource(goal, facts, resource)
    parted, seen = (
        _is_split_brain(goal, facts, resource),
        split_brain_recovery.identifiers_of_both_sides(facts, pair.wanted),
    )
    records = (facts.node(side.node).recovery_record(resource) for side in pair.sides)
    ours = (
        record
        for record in records
        if record is not None and (not pair.wanted.is_link or record.consent.is_about_nodes(pair.wanted.nodes))
    )
    valid = (record for record in ours if not parted or record.consent.is_still_valid(seen))
    return next(valid, None)


def _pair_for_resource(goal: Goal, facts: ClusterFacts, resource: str) -> Pair:
    return worst_pair(facts, _wanted_resource_by_name(goal, resource), RunLedger())


def _wanted_resource_by_name(goal: Goal, resource: str) -> WantedResource:
    return {one.name: one for one in goal.resources}[resource]


def consents_without_person(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> tuple[Consent, ...]:
    """Return the consent for a split brain that no human has to decide, if there is one. Either one side provably
    changed nothing and no layer runs on it, or a supervisor has already begun the recovery."""
    if wanted.node_pair_links:
        return ()
    pair = worst_pair(facts, wanted, RunLedger())
    if pair.is_connected and not any(node.recoveries for node in facts.nodes):
        return ()
    known = resumable_recovery_record(goal, facts, wanted.name)
    if known is not None:
        return (known.consent,) if known.consent.by == NOTHING_CHANGED else ()
    victim = find_victim_without_changes(pair, goal, facts)
    found = build_consent(goal, facts, wanted.name, victim, NOTHING_CHANGED) if victim is not None else None
    return (found,) if found is not None else ()
