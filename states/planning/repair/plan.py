"""Chooses at most one repair. The tables and rules decide, as for `up`.

A repair is a run towards "everything up" that nobody asked for: `decide` says whether there is a step to take, rule
nobody-asked what is none of a supervisor's business. What may not be repaired is left as it is, and all that stands on
it; the rest goes on.
"""

from __future__ import annotations

from collections.abc import Mapping

from attrs import Factory, field, frozen

from states.machines.machine_health import healthy_resources_and_layers
from states.model.consent import Consent
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    Goal,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunLedger,
    RunState,
    Step,
    WantedResource,
)
from states.model.layer_names import plain_name
from states.model.problem import LayerOnNode, Problem, ProblemKind, Severity
from states.model.profiles import NO_STACK, LayerStack, PlacedLayer
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind
from states.model.service_checks import (
    ServiceFault,
    facts_with_failed_checks,
)
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.move_target import refuse_unfit_move_target
from states.planning.plan import describe_step
from states.planning.repair.addresses import node_to_empty
from states.planning.repair.limits import RepairHistory
from states.planning.repair.services import RepairGivenUp, ServiceRepairPlanner
from states.subjects.splitbrain.assessment import consents_without_person

FLAPPING = ProblemKind("flapping", Severity.CRITICAL, only_leader_knows=True)
REPAIR, OBSERVE, OFF = "repair", "observe", "off"


@frozen
class RepairPolicies:
    """What may be repaired, only watched, or not even that: `default`, and by name where it differs."""

    default: str = REPAIR
    resources: Mapping[str, str] = Factory(dict)
    layers: Mapping[str, str] = Factory(dict)

    def of_resource(self, name: str) -> str:
        """The policy of one DRBD resource."""
        return self.resources.get(name, self.default)

    def of_layer(self, placed: PlacedLayer) -> str:
        """The policy of a layer, by its whole name ("mount opt") or its kind ("mount")."""
        return self.layers.get(placed.name, self.layers.get(placed.spec.name, self.default))


@frozen
class PlannedRepair:
    """A run to make. `machines`: those its first steps are for; `why` names the steps, for people. `hands_over`:
    a node is shutting down. People want that, so the steps do not count as attempts at a repair."""

    goal: Goal
    machines: tuple[str, ...]
    why: str
    hands_over: bool = False


@frozen
class SupervisorDecision:
    """A supervisor's decision about repairs. `why`: what holds a repair back, "" if nothing does. `look`: nodes to look
    at first. `history`: the part of the repair history that still counts. `again`: when to decide again even if nothing
    happens, in seconds since the epoch. `unclear`: machines whose state is unknown now; an alarm about one of them
    stays, although its cause is not seen. `refused`: why a machine is not repaired."""

    alarms: tuple[Problem, ...] = ()
    repair: PlannedRepair | None = None
    why: str = ""
    look: tuple[str, ...] = ()
    history: RepairHistory = field(factory=RepairHistory)
    again: float | None = None
    unclear: frozenset[str] = frozenset()
    refused: Mapping[str, Refused] = Factory(dict)


def decide_repair(
    policies: RepairPolicies,
    goal: Goal,
    facts: ClusterFacts,
    ledger: RunLedger,
    history: RepairHistory,
    now: float,
    busy: str = "",
    failing: tuple[ServiceFault, ...] = (),
) -> SupervisorDecision:
    """Decide whether to start a repair now, and which one. `goal`: everything up, as a human would ask for it. `busy`:
    the holder of the lease, "" if there is none. `now`: seconds since the epoch. `failing`: services whose checks fail.
    The only alarms are those of repairs that were given up."""
    if history.given_up:
        run = RunState(goal, facts_with_failed_checks(goal, facts, failing), ledger)
        history = history.allow_retry_for_healthy(healthy_resources_and_layers(run))
    planner = _AutoRepairPlanner(policies, goal, facts, ledger, history, now)
    history = planner.plan_service_repairs(failing)
    decision, hands_over = planner.decide_allowed_steps(), any(node.leaving for node in facts.nodes)
    if not isinstance(decision, FreshFactsNeeded | ReadySteps):
        decision = planner.plan_address_move(failing) or decision
    verdict = SupervisorDecision(tuple(planner.given_up), history=history, refused=planner.refused)
    if isinstance(decision, FreshFactsNeeded) and not decision.urgent:
        return evolve(verdict, look=decision.nodes, why=decision.why)
    if not isinstance(decision, FreshFactsNeeded | ReadySteps):
        return verdict
    if busy:
        return evolve(verdict, why="another `orchestrate` command is running")
    if now < history.next_try_time:
        return evolve(
            verdict, why="the last repair failed; the next one starts after a pause", again=history.next_try_time
        )
    if isinstance(decision, FreshFactsNeeded):
        return evolve(verdict, repair=PlannedRepair(planner.goal, decision.nodes, decision.why, hands_over))
    machines = tuple(dict.fromkeys(step.resource or step.stack_machine for step in decision.steps))
    words = "; ".join(map(_describe_repair_step, decision.steps))
    return evolve(verdict, repair=PlannedRepair(planner.goal, machines, words, hands_over))


def _describe_repair_step(step: Step) -> str:
    return f"{describe_step(step)} ({step.resource}) on {step.node}" if step.resource else step.description


def _flapping_alarm(machine: str | LayerOnNode, evidence: str) -> Problem:
    cause = ManualTask(
        ManualTaskKind.REPAIR_NODE,
        "read in `journalctl` what came before each failure, and repair that",
        machine.node if isinstance(machine, LayerOnNode) else "",
    )
    name = plain_name(machine.layer, machine.node) if isinstance(machine, LayerOnNode) else machine
    return Problem(
        FLAPPING,
        machine,
        f"{name} keeps failing, so it is not repaired any more",
        evidence,
        Advice("to allow repairs again", UP, first=cause),
    )


def resources_and_layers_by_policy(policies: RepairPolicies, goal: Goal, *wanted: str) -> frozenset[str]:
    """Machines with one of these policies, and what stands on them."""
    found = {one.name for one in goal.resources if policies.of_resource(one.name) in wanted}
    stack = goal.stack or NO_STACK
    for placed in stack.layers:
        if policies.of_layer(placed) in wanted or placed.resource in found:
            found |= _layer_and_its_dependents(stack, placed.name, placed.nodes)
    return frozenset(found)


def _layer_and_its_dependents(stack: LayerStack, layer: str, nodes: tuple[str, ...]) -> set[str]:
    """A layer on these nodes, and all that stands on it there."""
    return {
        f"{one.name} on {node}"
        for one in (stack.layer_by_name(layer), *stack.layers_above(layer))
        for node in nodes
        if node in one.nodes
    }


class _AutoRepairPlanner:
    """Plans the automatic run towards "everything up". `goal`: leaves out every machine that must not be repaired.
    `refused`: the refusals, by machine."""

    def __init__(
        self,
        policies: RepairPolicies,
        goal: Goal,
        facts: ClusterFacts,
        ledger: RunLedger,
        history: RepairHistory,
        now: float,
    ) -> None:
        self._facts, self._ledger, self._history, self._now = facts, ledger, history, now
        self._stack = goal.stack or NO_STACK
        self.refused: dict[str, Refused] = {}
        self.given_up: list[Problem] = []
        standing = {node.name for node in facts.nodes if node.maintenance} - facts.nodes_fenced
        leave = set(resources_and_layers_by_policy(policies, goal, OBSERVE, OFF))
        for wanted in goal.resources:
            if standing & set(wanted.nodes):
                leave.add(wanted.name)
        for node in facts.nodes:
            if node.name in standing or node.leaving or (not node.reachable and node.name not in facts.nodes_fenced):
                leave |= {f"{placed.name} on {node.name}" for placed in self._stack.layers if node.name in placed.nodes}
        consents = tuple(
            one
            for wanted in goal.resources
            if wanted.name not in leave
            for one in self._lossless_discard_consents(goal, wanted)
        )
        fences = self._stack.profile.fails_over and goal.arbiter.fences
        self.goal = evolve(
            goal,
            unasked=True,
            degraded=bool(facts.nodes_fenced) or fences,
            fences=fences,
            left_alone=frozenset(leave),
            consents=consents,
        )

    def _lossless_discard_consents(self, goal: Goal, wanted: WantedResource) -> tuple[Consent, ...]:
        return tuple(consents_without_person(goal, self._facts, wanted))

    def plan_service_repairs(self, failing: tuple[ServiceFault, ...]) -> RepairHistory:
        """Add a restart or a move to the goal for each service that serves no client. Return the history, with the
        repairs that were given up."""
        history, faults = self._history, {one.route.resource: one for one in failing}
        for wanted in self.goal.resources if self._stack.profile.fails_over else ():
            found = ServiceRepairPlanner(
                RunState(self.goal, self._facts, self._ledger), wanted, history, self._now
            ).choose_restart_or_move(faults.get(wanted.name))
            if isinstance(found, RepairGivenUp):
                history = history.with_step_given_up(found.key, str(found.machine))
                self.given_up.append(_flapping_alarm(found.machine, f"{found.why}; earlier repairs have not helped"))
            elif found != wanted:
                self.goal = evolve(
                    self.goal, resources=tuple(found if one is wanted else one for one in self.goal.resources)
                )
        return history

    def plan_address_move(self, failing: tuple[ServiceFault, ...]) -> ReadySteps | None:
        """The first steps that take the addresses from a node on which clients do not reach them."""
        if not (emptied := node_to_empty(self.goal, self._facts, failing, self.given_up)):
            return None
        goal = evolve(self.goal, empties=emptied)
        if not isinstance(decision := decide(goal, self._facts, self._ledger), ReadySteps):
            return None
        self.goal = goal
        return decision

    def decide_allowed_steps(self) -> Decision:
        """Decide the next steps, leaving out the machines that are refused or given up."""
        answers = [
            self._decide_resource_alone(wanted)
            for wanted in self.goal.resources
            if wanted.name not in self.goal.left_alone
        ]
        # alone it is all there is
        known = answers[0] if len(answers) == 1 and not self._stack.layers and not self.refused else None
        while True:  # each round leaves a machine out or moves a service, and there are only so many of them
            before = self.goal
            decision, known = known or decide(self.goal, self._facts, self._ledger), None
            if isinstance(decision, Refused):
                if not self._exclude_refused_layer(decision):
                    return decision
            elif not isinstance(decision, ReadySteps) or not self._exclude_given_up_steps(decision):
                return decision
            elif self.goal == before:  # a step of the resource asks for what was left out
                return self._without_given_up_steps(decision)

    def _without_given_up_steps(self, found: ReadySteps) -> Decision:
        steps = tuple(step for step in found.steps if not self._history.is_step_given_up(step.key, self._now))
        return ReadySteps(steps) if steps else GoalReached()

    def _decide_resource_alone(self, wanted: WantedResource) -> Decision:
        """One resource that is refused must not hold back the others."""
        others = {one.name for one in self.goal.resources if one is not wanted}
        # no role moves while the layers stand still
        staying = tuple(evolve(one, to="") if one.to else one for one in self.goal.resources)
        decision = decide(
            evolve(self.goal, resources=staying, left_alone=self.goal.left_alone | others, leaves_all_layers=True),
            self._facts,
            self._ledger,
        )
        if isinstance(decision, Refused):
            self.refused[wanted.name] = decision
            if decision.kind is RefusalKind.UNREACHABLE and self._stack.profile.fails_over:
                self.goal = evolve(
                    self.goal, left_alone=self.goal.left_alone | {wanted.name}
                )  # the node that serves goes on
            else:
                self._exclude_with_dependents(wanted.name)
        return decision

    def _exclude_with_dependents(self, machine: str) -> None:
        """Leave a machine out of the goal, and the layers that depend on it."""
        found = {machine}
        for placed in self._stack.layers:
            if placed.resource == machine:
                found |= _layer_and_its_dependents(self._stack, placed.name, placed.nodes)
            for node in placed.nodes:
                if machine == f"{placed.name} on {node}":
                    found |= _layer_and_its_dependents(self._stack, placed.name, (node,))
        self.goal = evolve(self.goal, left_alone=self.goal.left_alone | found)

    def _exclude_refused_layer(self, refused: Refused) -> bool:
        """Leave out the layer that is refused. Return False if the refusal names no further layer, because then nothing
        can be done."""
        machine = refused.machine if refused.machine not in self.goal.left_alone else ""
        self.refused[machine or "cluster"] = refused
        if machine:
            self._exclude_with_dependents(machine)
        return bool(machine)

    def _try_move_to_other_node(self, step: Step) -> bool:
        """Have the other node serve what cannot be started here. False if it is no service, or failed there as well."""
        layer, node = step.layer, step.node
        placed = next((one for one in self._stack.layers if one.name == layer and one.spec.single), None)
        if placed is None or not (placed.spec.stop or self._stack.layers_above(layer)):  # it serves without that layer
            return False
        wanted = self.goal.resources.find(placed.resource)
        if wanted is None or wanted.to or step.kind is not Action.START_LAYER or step.resource:
            return False
        other = next(name for name in wanted.nodes if name != node)
        kept = (
            self._history.is_step_given_up(Step(Action.START_LAYER, other, "", layer).key, self._now)
            or not self._facts.node(other).reachable
        )
        if kept or refuse_unfit_move_target(RunState(self.goal, self._facts, self._ledger), wanted, other) is not None:
            return False
        moved = evolve(wanted, nodes=(other, node), to=other)
        self.goal = evolve(self.goal, resources=tuple(moved if one is wanted else one for one in self.goal.resources))
        return True

    def _exclude_given_up_steps(self, steps: ReadySteps) -> bool:
        """Leave out what has been tried too often. False where nothing has."""
        over = [
            step
            for step in steps.steps
            if not step.kind.only_records and self._history.is_step_given_up(step.key, self._now)
        ]
        for step in over:
            if self._try_move_to_other_node(step):
                continue
            machine = step.resource or LayerOnNode(step.layer, step.node)
            self._exclude_with_dependents(str(machine))
            if all(alarm.subject != machine for alarm in self.given_up):
                times, window = self._history.recent_attempt_count(step.key, self._now), self._history.window
                self.given_up.append(
                    _flapping_alarm(
                        machine, f"the supervisor tried {times} times within {window:.0f} s to {step.description}"
                    )
                )
        return bool(over)
