"""What an administrator decides a split brain from: what each side changed, what each choice would lose, and what would be done.

Pure; which files the changed blocks belong to is found out elsewhere. Why two sides are apart at all, whatever the reason, is
`diagnosis`: this is asked once that has come to split brain, and is what a consent is given on.
"""

from __future__ import annotations

from attrs import evolve, field, frozen

from states.consent import NOTHING_CHANGED, Consent, Record, token_of
from states.diagnosis import Cause, in_short
from states.facts import ClusterFacts, Side
from states.goal import Do, Goal, Ledger, Refused, Step, Wanted
from states.handshake import Prediction, Verdict
from states.identifiers import same
from states.links import between
from states.machines import recovery
from states.machines.pair import SPLIT, TOO_HIGH, Pair, crashed
from states.machines.recovery import nothing_to_lose
from states.machines.standing import stack_stands_on
from states.planning.expect import after_power_cycle
from states.planning.plan import Item, Plan, plan
from states.rules.invariants import judge
from states.rules.recovery import hung_layers


@frozen
class VolumeView:
    """One of several volumes of a side. `size`, `changed`: KiB, None if that cannot be read now."""

    number: int
    disk: str
    size: int | None
    changed: int | None
    inflated: bool
    identifiers: str

    @property
    def remark(self) -> str:
        """What has to be said behind the amount of its changes."""
        return TOO_HIGH if self.inflated and self.changed else ""


@frozen
class SideView:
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
    volumes: tuple[VolumeView, ...] = ()

    @property
    def remark(self) -> str:
        """What has to be said behind the amount of its changes."""
        return TOO_HIGH if self.inflated and self.changed else ""


@frozen
class Choice:
    """One side as the victim: what would be lost at most (KiB, None: not known), and what would be done, or why it may not be.

    `hangs`: its layers that hang. Only its power ends that: it is switched off and on first, by its agent or by hand."""

    victim: str
    loses: int | None
    plan: Plan
    hangs: tuple[str, ...] = ()

    @property
    def refused(self) -> Refused | None:
        """The rule that forbids this choice."""
        return self.plan.refused

    @property
    def by_hand_first(self) -> bool:
        """Nothing is in the way but what hangs on the victim, and no program can end that."""
        return bool(self.hangs) and self.refused is not None and self.refused.rule == "layer-hung"


@frozen
class Assessment:
    """A resource as it is seen now. `split`: it is split brain; else `why` says what it is. `token` names what was shown.

    Not `known`: too little could be read to tell whether it is, and `why` says what is missing. `beside`: other resources that are
    split and are recovered with this one, for one stack stands on all of them. `left`: resources that are left as they are although
    they cannot come up: what stands on them does not start again on the victim. `type_next`: what helps where it is no split brain.
    """

    resource: str
    split: bool
    why: str
    token: str
    ancestor: bool
    sides: tuple[SideView, ...]
    alone: str
    choices: tuple[Choice, ...] = field(default=())
    harmless: str | None = None
    agreed: Record | None = None
    known: bool = True
    beside: tuple[str, ...] = field(default=())
    left: tuple[str, ...] = field(default=())
    type_next: str = ""
    third: str = ""  # the node with a further copy
    twin: str = ""  # the side whose data that node has: if this side is the victim, both get the other side's data

    @property
    def command(self) -> str:
        """What repairs it, if nobody has to choose any more."""
        return f"orchestrate recover-splitbrain {'--all' if self.beside else self.resource}"

    def choosing(self, choice: Choice) -> str:
        """What to type for a choice. It holds for what is shown here, and for nothing that comes later."""
        return f"{self.command} --victim {choice.victim}{'' if self.beside else f' --shown {self.token}'}"


def assess(goal: Goal, facts: ClusterFacts, resource: str, agents: frozenset[str] = frozenset()) -> Assessment:
    """Look at one resource. `agents`: nodes that a program can switch off and on. KeyError for a resource the goal does not have."""
    wanted = _wanted(goal, resource)
    third = next((node.name for node in facts.nodes if wanted.is_link and node.name not in wanted.nodes), "")
    twin, facts = _twin(facts, wanted, third), between(facts, wanted)
    found = evolve(assess_sides(goal, facts, resource), third=third, twin=twin)
    if not found.split or any(ids is None for _, ids in recovery.shown(facts, _wanted(goal, resource))):
        return found
    if goal.stack is None:
        goal = on_its_own(goal, facts, resource)
    pair = _pair(goal, facts, resource)
    choices = []
    for side in facts.sides(resource, pair.wanted.nodes):
        ended = _planned(with_consent(goal, facts, resource, side.node), facts, pair, side.node, has_agent=side.node in agents)
        loses = _changed(side) if found.ancestor else None
        choices.append(Choice(side.node, loses, ended, hung_layers(goal, facts.node(side.node))))
    return evolve(found, choices=tuple(choices))


def _twin(facts: ClusterFacts, link: Wanted, third: str) -> str:
    theirs = facts.node(third).side(link.name).identifiers if third else None
    return next((side.node for side in facts.sides(link.name, link.nodes)
                 if theirs is not None and side.identifiers is not None and same(side.identifiers.current, theirs.current)), "")


def assess_sides(goal: Goal, facts: ClusterFacts, resource: str) -> Assessment:
    """As `assess`, without the choices: each of them takes a whole plan."""
    if goal.stack is None:  # else one stack stands on all resources
        goal = on_its_own(goal, facts, resource)
    pair = _pair(goal, facts, resource)
    shown, volumes = recovery.shown(facts, pair.wanted), recovery.pairs(facts, pair)
    split = recovery.split(volumes)
    prediction = _telling(volumes)
    loser = "" if prediction.loser is None else f"; {pair.sides[prediction.loser].node} would lose its changes"
    alone = f"{prediction.verdict.value}: {prediction.why}{loser}"
    sides = facts.sides(resource, pair.wanted.nodes)
    views = tuple(_view(side, goal, facts, pair) for side in sides)
    ancestor = recovery.counted(volumes)
    found = Assessment(resource, split, prediction.why, token_of(resource, shown), ancestor, views, alone)
    others = [one.name for one in goal.resources if goal.stack is not None and one.name != resource]
    found = evolve(found, agreed=agreed(goal, facts, resource), known=pair.met or prediction.verdict is not Verdict.UNKNOWN,
                   beside=tuple(name for name in others if name not in goal.leave and _is_split(goal, facts, name)),
                   left=tuple(name for name in others if name in goal.leave and _carries(goal, name)))
    if not split:
        cause, _, command = in_short(pair, facts)
        return evolve(found, type_next="" if cause is Cause.HEALTHY else str(command))
    if any(ids is None for _, ids in shown):
        return found
    return evolve(found, harmless=nothing_to_lose(pair, goal, facts))


def on_its_own(goal: Goal, facts: ClusterFacts, resource: str) -> Goal:
    """The goal of a recovery of one resource: the others are left as they are. Layers above DRBD stop on the victim for all of its
    resources, so there only those are left that cannot come up now, with what stands on them."""
    others = frozenset(one.name for one in goal.resources if one.name != resource)
    stack = goal.stack
    if stack is None:
        return evolve(goal, leave=goal.leave | others)
    stuck = [name for name in sorted(others) if _stuck(goal, facts, name)]
    above = {f"{placed.name} on {node}" for name in stuck for placed in stack.on(name) for node in placed.nodes}
    return evolve(goal, leave=goal.leave | set(stuck) | above)


def _carries(goal: Goal, resource: str) -> bool:
    return goal.stack is not None and bool(goal.stack.on(resource))


def _stuck(goal: Goal, facts: ClusterFacts, resource: str) -> bool:
    """`up` would refuse this resource."""
    others = frozenset(one.name for one in goal.resources if one.name != resource)
    return plan(evolve(goal, stack=None, consents=(), leave=others), facts).refused is not None


def _planned(goal: Goal, facts: ClusterFacts, pair: Pair, victim: str, *, has_agent: bool) -> Plan:
    """What would be done to this victim. Where the way ends at what hangs there: through its power switch, and on from its boot."""
    found = plan(goal, facts)
    hung = hung_layers(goal, found.after.node(victim))
    if found.refused is None or found.refused.rule != "layer-hung" or not hung:
        return found
    name, shooter = pair.wanted.name, next(node for node in pair.wanted.nodes if node != victim)
    why = f"{', '.join(hung)} on {victim} hangs, and only switching {victim} off and on ends that"
    if not has_agent:
        by_hand = f"cut its power and switch {victim} on again; when it answers, run the same command again"
        if goal.stack is None or goal.stack.profile != "rhcs":
            by_hand += f". With a fence agent, [node.{victim}.fence], this happens automatically"
        return evolve(found, refused=evolve(found.refused, evidence=f"{why}; no fence agent is there to do that", remedy=by_hand))
    step = Step(Do.POWER_CYCLE, shooter, name, because=f"{why}; its fence agent does that", event="fenced", says=victim)
    broken = judge(found.after, step, pair.wanted, goal)
    if broken is not None:
        return evolve(found, refused=Refused(broken.rule, f"switch {victim} off and on", broken.evidence, broken.advice))
    rest = plan(goal, after_power_cycle(found.after, victim))
    item = Item(step.key, f"switch {victim} off and on, if it still hangs then", shooter, name, step.because,
                tuple(one.key for one in found.items), step)
    return evolve(rest, items=(*found.items, item, *(_after(one, item) for one in rest.items)))


def _after(item: Item, before: Item) -> Item:
    """What needs nothing that was planned waits for the boot."""
    return item if item.needs else evolve(item, needs=(before.key,))


def _telling(volumes: tuple[Pair, ...]) -> Prediction:
    """What the handshake would end in: of the first volume that is split, else of the first that would not connect."""
    found = [one.prediction for one in volumes]
    dropped = next((one for one in found if not one.connects), found[0])
    return next((one for one in found if one.verdict in SPLIT), dropped)


def _changed(side: Side) -> int | None:
    """KiB that a side has changed, on all volumes; None if one of them cannot tell."""
    counts = [one.out_of_sync for one in side.each]
    return None if None in counts else sum(count or 0 for count in counts)


def _view(side: Side, goal: Goal, facts: ClusterFacts, pair: Pair) -> SideView:
    volumes = tuple(VolumeView(one.volume, one.disk.value, one.size, one.out_of_sync if one.attached else None,
                               crashed(one), str(one.identifiers or "unread")) for one in side.volumes)
    return SideView(
        side.node, side.role.value, side.disk.value, side.connection.value, _changed(side) if side.attached else None,
        any(map(crashed, side.each)), stack_stands_on(goal.for_victim(side.node), facts, pair.wanted),
        ", ".join(f"{one.number}: {one.identifiers}" for one in volumes) or str(side.identifiers or "unread"), volumes,
    )


def recovered(goal: Goal, facts: ClusterFacts, resource: str) -> bool:
    """Both sides are connected and hold the same data, and no node has a record of the recovery any more."""
    if not facts.nodes:  # the run has ended before its first look, as one does that gets no lease
        return False
    pair = _pair(goal, facts, resource)
    alike = all(map(recovery.same_data, recovery.pairs(facts, pair)))
    return alike and not any(facts.node(side.node).record(resource) for side in pair.sides)


def consent_for(goal: Goal, facts: ClusterFacts, resource: str, victim: str, by: str) -> Consent | None:
    """A consent about what is seen now; None while a side's identifiers are unread."""
    shown = recovery.shown(facts, _wanted(goal, resource))
    known = tuple((node, ids) for node, ids in shown if ids is not None)
    return Consent(resource, victim, known, by) if len(known) == len(shown) else None


def with_consent(goal: Goal, facts: ClusterFacts, resource: str, victim: str) -> Goal:
    """The goal of a recovery with this victim. ValueError while identifiers are unread."""
    by = NOTHING_CHANGED if nothing_to_lose(_pair(goal, facts, resource), goal, facts) == victim else "a plan"
    consent = consent_for(goal, facts, resource, victim, by)
    if consent is None:
        raise ValueError(f"{resource}: its identifiers are not known")
    others = [one.name for one in goal.resources if one.name != resource and one.name not in goal.leave]
    more = []  # a cut link splits all of them: one plan for all, with whom the nodes have on record already
    for name in others:
        known = agreed(goal, facts, name)
        found = known.consent if known is not None else consent_for(goal, facts, name, victim, "a plan")
        if found is not None and (known is not None or _is_split(goal, facts, name)):
            more.append(found)
    return evolve(goal, consents=(*goal.consents, consent, *more))


def _is_split(goal: Goal, facts: ClusterFacts, resource: str) -> bool:
    return recovery.split(recovery.pairs(facts, _pair(goal, facts, resource)))


def agreed(goal: Goal, facts: ClusterFacts, resource: str) -> Record | None:
    """What an earlier run has left on the nodes: a recovery that can go on. The consent still holds, or the pair is split no more: then
    the two have met since, and what is left is the ordinary way up and to forget it. Of an earlier split it is nothing."""
    pair = _pair(goal, facts, resource)
    parted, seen = _is_split(goal, facts, resource), recovery.shown(facts, pair.wanted)
    records = (facts.node(side.node).record(resource) for side in pair.sides)
    ours = (record for record in records if record is not None and (not pair.wanted.is_link or record.consent.joins(pair.wanted.nodes)))
    valid = (record for record in ours if not parted or record.consent.holds(seen))
    return next(valid, None)


def _pair(goal: Goal, facts: ClusterFacts, resource: str) -> Pair:
    return Pair.of(facts, _wanted(goal, resource), Ledger())


def _wanted(goal: Goal, resource: str) -> Wanted:
    return {one.name: one for one in goal.resources}[resource]
