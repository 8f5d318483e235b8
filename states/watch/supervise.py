"""What a supervisor thinks of one picture: the alarms, and at most one repair. Pure; the tables and rules decide, as for `up`.

A repair is a run towards "everything up" that nobody asked for: `decide` says whether there is a step to take, rule nobody-asked
what is none of a supervisor's business. What may not be repaired is left as it is, and all that stands on it; the rest goes on.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import Factory, field, frozen

from states.alarm import Alarm, Severity
from states.checks import Failing, deserted, first_aid, with_checks
from states.consent import NOTHING_CHANGED, Consent
from states.evolve import evolve
from states.facts import ClusterFacts
from states.goal import Decision, Do, Goal, Kind, Ledger, Look, Reached, Refused, Run, Steps, Wanted
from states.machines.pair import Pair
from states.machines.recovery import nothing_to_lose
from states.planning.assessment import agreed, consent_for
from states.planning.decide import decide
from states.planning.plan import describe
from states.planning.service import unfit_to_serve
from states.remedy import STATUS, UP, Advice, ByHand, Task
from states.rules.managers import RULE as OTHER_MANAGER
from states.stacks import NO_STACK, Stack
from states.vocabulary import Layer
from states.watch.cure import Case, GiveUp
from states.watch.flap import History, machine_of, steps_of
from states.watch.watchful import alarms_of, in_order, unclear

REPAIR, OBSERVE, OFF = "repair", "observe", "off"


@frozen
class Policies:
    """What may be repaired, only watched, or not even that: `default`, and by name where it differs."""

    default: str = REPAIR
    resources: Mapping[str, str] = Factory(dict)
    layers: Mapping[str, str] = Factory(dict)

    def of_resource(self, name: str) -> str:
        """The policy of one DRBD resource."""
        return self.resources.get(name, self.default)

    def of_layer(self, name: str) -> str:
        """The policy of a layer, by its whole name ("mount opt") or its kind ("mount")."""
        return self.layers.get(name, self.layers.get(name.partition(" ")[0], self.default))


@frozen
class Repair:
    """A run to make. `machines`: those its first steps are for; `why` names the steps, for people."""

    goal: Goal
    machines: tuple[str, ...]
    why: str


@frozen
class Verdict:
    """`why`: what holds a repair back, "" where nothing does. `look`: nodes to be looked at first. `history`: what of it still
    counts. `again`: to be asked again then, seconds since the epoch, though nothing has happened. `unclear`: machines of which
    nobody can tell now: an alarm about one of them stays, though its cause is not seen."""

    alarms: tuple[Alarm, ...] = ()
    repair: Repair | None = None
    why: str = ""
    look: tuple[str, ...] = ()
    history: History = field(factory=History)
    again: float | None = None
    unclear: frozenset[str] = frozenset()


def judge(
    policies: Policies, goal: Goal, facts: ClusterFacts, ledger: Ledger, history: History, now: float, busy: str = "",
    failing: tuple[Failing, ...] = (),
) -> Verdict:
    """`goal`: everything up, as a human would ask for it. `busy`: who is at work under the lease, "" if nobody is. `now`: seconds
    since the epoch. `failing`: services whose checks fail."""
    kept, run = frozenset(node.name for node in facts.nodes if node.maintenance), Run(goal, with_checks(goal, facts, failing), ledger)
    history = history.seen_well(in_order(run)) if history.given_up else history
    mine = _Unasked(policies, goal, facts, ledger, history, now, kept)
    history = mine.cure(failing)
    verdict = _verdict(mine, mine.decide(), history, now, busy)
    off = _with_policy(policies, goal, OFF)
    alarms = (*_explained(alarms_of(run, kept, off), mine.refused), *mine.stopped, *_of_checks(run, failing, kept, off))
    if history.failures and alarms and (verdict.repair is not None or verdict.why):  # else there is nothing left to try again
        alarms = (*alarms, _failed(history))
    return evolve(verdict, alarms=alarms, unclear=unclear(run, kept, off))


def _verdict(mine: _Unasked, decision: Decision, history: History, now: float, busy: str) -> Verdict:
    verdict = Verdict(history=history)
    if isinstance(decision, Look) and not decision.urgent:
        return evolve(verdict, look=decision.nodes, why=decision.why)
    if not isinstance(decision, Look | Steps):
        return verdict
    if busy:
        return evolve(verdict, why="another `orchestrate` command is running")
    if now < history.next_try:
        return evolve(verdict, why="the last repair failed; the next one starts after a pause", again=history.next_try)
    if isinstance(decision, Look):
        return evolve(verdict, repair=Repair(mine.goal, decision.nodes, decision.why))
    machines = tuple(dict.fromkeys(machine_of(step) for step in decision.steps))
    words = "; ".join(f"{describe(step)} ({step.resource or step.layer}) on {step.node}" for step in decision.steps)
    return evolve(verdict, repair=Repair(mine.goal, machines, words))


def _of_checks(run: Run, failing: tuple[Failing, ...], kept: frozenset[str], off: frozenset[str]) -> Iterator[Alarm]:
    """What no layer of a node that answers shows: checks that cannot be asked, and a silent address of a node without SSH."""
    for one in failing:
        service, asker, server = one.route.service, one.route.asker, one.route.server
        if kept & {asker, server} or one.route.resource in off:
            continue
        machine = f"address {service} on {server}"
        if deserted(run.facts, server, service):
            yield Alarm("layer-failed", machine, Severity.CRITICAL, f"clients do not reach {service} on {server}", one.words,
                        first_aid(run.facts, machine) or Advice(command=STATUS))
        elif one.state is Layer.UNKNOWN:
            yield Alarm("layer-unseen", f"checks {service} on {asker}", Severity.WARNING, f"{asker} cannot check {service}", one.words,
                        Advice(command=STATUS, first=Task(ByHand.REPAIR_NODE, f"remove the cause on {asker}", asker)))


def _flapping(machine: str, evidence: str) -> Alarm:
    cause = Task(ByHand.REPAIR_NODE, "find out why, and remove the cause", machine.partition(" on ")[2])
    return Alarm("flapping", machine, Severity.CRITICAL, f"{machine} does not stay up, so it is not repaired any more", evidence,
                 Advice("to allow repairs again", UP, first=cause))


def _failed(history: History) -> Alarm:
    said = history.failed[1]
    again = f"{history.failures} failed in a row; the next one starts after a pause"
    return Alarm("repair-failed", "supervisor", Severity.WARNING, "the last automatic repair failed", f"{said} ({again})",
                 "remove the cause that it names. To see all steps: orchestrate journal")


def _with_policy(policies: Policies, goal: Goal, *wanted: str) -> frozenset[str]:
    """Machines with one of these policies, and what stands on them."""
    found = {one.name for one in goal.resources if policies.of_resource(one.name) in wanted}
    stack = goal.stack or NO_STACK
    for placed in stack.layers:
        if policies.of_layer(placed.name) in wanted or placed.resource in found:
            found |= _upwards(stack, placed.name, placed.nodes)
    return frozenset(found)


def _upwards(stack: Stack, layer: str, nodes: tuple[str, ...]) -> set[str]:
    """A layer on these nodes, and all that stands on it there."""
    return {f"{one.name} on {node}" for one in (stack.placed(layer), *stack.above(layer)) for node in nodes if node in one.nodes}


def _explained(alarms: tuple[Alarm, ...], refused: Mapping[str, Refused]) -> tuple[Alarm, ...]:
    """Add to each alarm why its machine is not repaired; raise an alarm of its own if there is none."""
    found = []
    for alarm in alarms:
        no = refused.get(alarm.about)
        if no is None or no.kind is Kind.UNREACHABLE:
            found.append(alarm)
            continue
        why = "" if no.evidence in alarm.evidence else f"; not repaired: {no.what}: {no.evidence}"
        found.append(evolve(alarm, evidence=f"{alarm.evidence}{why} (rule {no.rule})", remedy=no.advice))
    about = {alarm.about for alarm in alarms}
    for machine, no in refused.items():
        waits = no.rule == "layer-needs-lower" and bool(no.machine)  # what it waits for has an alarm of its own
        if machine not in about and no.kind is not Kind.UNREACHABLE and no.rule != OTHER_MANAGER and not waits:
            found.append(Alarm("refused", machine, Severity.WARNING, f"a repair is refused: {no.what}",
                               f"{no.evidence} (rule {no.rule})", no.advice))
    return tuple(found)


class _Unasked:
    """The way up that nobody asked for. `goal`: with all left out that has to be; `refused`: why, by machine."""

    def __init__(
        self, policies: Policies, goal: Goal, facts: ClusterFacts, ledger: Ledger, history: History, now: float, kept: frozenset[str]
    ) -> None:
        self._facts, self._ledger, self._history, self._now = facts, ledger, history, now
        self._stack = goal.stack or NO_STACK
        self.refused: dict[str, Refused] = {}
        self.stopped: list[Alarm] = []
        standing = kept - facts.off
        leave = set(_with_policy(policies, goal, OBSERVE, OFF))
        for wanted in goal.resources:
            if standing & set(wanted.nodes):
                leave.add(wanted.name)
        for node in facts.nodes:
            if node.name in standing or (not node.reachable and node.name not in facts.off):
                leave |= {f"{placed.name} on {node.name}" for placed in self._stack.layers if node.name in placed.nodes}
        consents = tuple(one for wanted in goal.resources if wanted.name not in leave for one in self._harmless(goal, wanted))
        fences = self._stack.profile == "service" and self._stack.fencing == "agent"
        self.goal = evolve(goal, unasked=True, degraded=bool(facts.off) or fences, fences=fences, leave=frozenset(leave), consents=consents)

    def _harmless(self, goal: Goal, wanted: Wanted) -> tuple[Consent, ...]:
        """A split brain that no human has to decide: one side provably changed nothing, and nothing stands on it; or one that a
        supervisor has begun to end."""
        if wanted.links or (Pair.of(self._facts, wanted, Ledger()).met and not any(node.recoveries for node in self._facts.nodes)):
            return ()
        known = agreed(goal, self._facts, wanted.name)
        if known is not None:
            return (known.consent,) if known.consent.by == NOTHING_CHANGED else ()
        victim = nothing_to_lose(Pair.of(self._facts, wanted, Ledger()), goal, self._facts)
        found = consent_for(goal, self._facts, wanted.name, victim, NOTHING_CHANGED) if victim is not None else None
        return (found,) if found is not None else ()

    def cure(self, failing: tuple[Failing, ...]) -> History:
        """Wish for a restart or a move of each service that serves nobody. Returns the history with what was given up."""
        history, faults = self._history, {one.route.resource: one for one in failing}
        for wanted in self.goal.resources if self._stack.profile == "service" else ():
            found = Case(Run(self.goal, self._facts, self._ledger), wanted, history, self._now).cure(faults.get(wanted.name))
            if isinstance(found, GiveUp):
                history = history.gave_up(found.key, found.machine)
                self.stopped.append(_flapping(found.machine, f"{found.why}; earlier repairs have not helped"))
            elif found != wanted:
                self.goal = evolve(self.goal, resources=tuple(found if one is wanted else one for one in self.goal.resources))
        return history

    def decide(self) -> Decision:
        """What is to be done of what may be done."""
        answers = [self._try_alone(wanted) for wanted in self.goal.resources if wanted.name not in self.goal.leave]
        known = answers[0] if len(answers) == 1 and not self._stack.layers and not self.refused else None  # alone it is all there is
        while True:  # each round leaves a machine out or moves a service, and there are only so many of them
            before = self.goal
            decision, known = known or decide(self.goal, self._facts, self._ledger), None
            if isinstance(decision, Refused):
                if not self._leave_out(decision):
                    return decision
            elif not isinstance(decision, Steps) or not self._leave_stopped(decision):
                return decision
            elif self.goal == before:  # a step of the resource asks for what was left out
                return self._without_stopped(decision)

    def _without_stopped(self, found: Steps) -> Decision:
        steps = tuple(step for step in found.steps if not self._history.stopped(step.key, self._now))
        return Steps(steps) if steps else Reached()

    def _try_alone(self, wanted: Wanted) -> Decision:
        """One resource that is refused must not hold back the others."""
        others = {one.name for one in self.goal.resources if one is not wanted}
        staying = tuple(evolve(one, to="") if one.to else one for one in self.goal.resources)  # no role moves while the layers stand still
        decision = decide(evolve(self.goal, resources=staying, leave=self.goal.leave | others, still=True), self._facts, self._ledger)
        if isinstance(decision, Refused):
            self.refused[wanted.name] = decision
            if decision.kind is Kind.UNREACHABLE and self._stack.profile == "service":
                self.goal = evolve(self.goal, leave=self.goal.leave | {wanted.name})  # the node that serves goes on
            else:
                self._leave(wanted.name)
        return decision

    def _leave(self, machine: str) -> None:
        """It, and what is to be started on it."""
        found = {machine}
        for placed in self._stack.layers:
            if placed.resource == machine:
                found |= _upwards(self._stack, placed.name, placed.nodes)
            for node in placed.nodes:
                if machine == f"{placed.name} on {node}":
                    found |= _upwards(self._stack, placed.name, (node,))
        self.goal = evolve(self.goal, leave=self.goal.leave | found)

    def _leave_out(self, refused: Refused) -> bool:
        """Leave out the layer that is refused. False where the refusal is about none: then nothing can be done."""
        machine = refused.machine if refused.machine not in self.goal.leave else ""
        self.refused[machine or "cluster"] = refused
        if machine:
            self._leave(machine)
        return bool(machine)

    def _move(self, key: str, machine: str) -> bool:
        """Have the other node serve what cannot be started here. False if it is no service, or failed there as well."""
        layer, _, node = machine.partition(" on ")
        placed = next((one for one in self._stack.layers if one.name == layer and one.spec.single), None)
        wanted = None if placed is None else self.goal.resources.find(placed.resource)
        if wanted is None or wanted.to or not key.startswith(Do.START_LAYER.value):
            return False
        other = next(name for name in wanted.nodes if name != node)
        kept = self._history.stopped(f"{key.removesuffix(node)}{other}", self._now) or not self._facts.node(other).reachable
        if kept or unfit_to_serve(Run(self.goal, self._facts, self._ledger), wanted, other) is not None:
            return False
        moved = evolve(wanted, nodes=(other, node), to=other)
        self.goal = evolve(self.goal, resources=tuple(moved if one is wanted else one for one in self.goal.resources))
        return True

    def _leave_stopped(self, steps: Steps) -> bool:
        """Leave out what has been tried too often. False where nothing has."""
        over = [(key, machine) for key, machine in steps_of(steps.steps) if self._history.stopped(key, self._now)]
        for key, machine in over:
            if self._move(key, machine):
                continue
            self._leave(machine)
            if any(alarm.about == machine for alarm in self.stopped):
                continue
            times, window = self._history.times(key, self._now), self._history.window
            self.stopped.append(_flapping(machine, f"the step {key} was sent {times} times within {window:.0f} s"))
        return bool(over)
