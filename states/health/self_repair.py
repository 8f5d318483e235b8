"""What a pair is repairing by itself. Every output then advises waiting, because a person would only interrupt that."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import evolve, frozen

from states.health.data_safety import CopiesState, cluster_data_safety
from states.health.problem_kinds import DIVERGED, KINDS_OF_STATES, SPLIT_BRAIN
from states.health.take_over_readiness import soften_alarms_during_take_over, take_over_to_promise, wait_for_take_over
from states.health.what_if import Forecaster
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Refused
from states.model.problem import Problem, Severity
from states.model.remedy import STATUS, UP, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.supervisor_status import SUPERVISOR_SUFFIX
from states.planning.plan import build_plan
from states.planning.waiting_advice import running_fences
from states.rules.invariants import BOOT_SECONDS

WAIT_FOR_REPAIR = ManualTask(ManualTaskKind.WAIT, "wait a minute, because the supervisor is repairing the pair")
WAIT_FOR_COPY = ManualTask(ManualTaskKind.WAIT, "wait until the copy has ended. The supervisor then does the rest")
SUPERVISORS_WORK = (UP, (*UP, "--degraded"), STATUS, (*STATUS, "--why"))
"""Commands that lead no further than a supervisor's repair does."""
SAME_BOOT_SECONDS = 10.0
"""Nodes whose uptimes differ by less were switched on together."""


@frozen
class SelfRepair:
    """`take_over`: the task while a node is about to go on without its peer. `wait`: the task while a supervisor is
    at work. Each is None otherwise.
    The supervisor `leaves` some machines alone, and repairs those of `later` after a layer that they
    need. `recovers`: the resources whose split brain it ends, because one side has changed nothing.
    `reconnects`: a node has just returned, so a missing connection does not show a broken network yet. `fences`: it switches
    a node off if that serves nobody."""

    take_over: ManualTask | None = None
    wait: ManualTask | None = None
    leaves: frozenset[str] = frozenset()
    later: frozenset[str] = frozenset()
    recovers: frozenset[str] = frozenset()
    reconnects: bool = False
    fences: bool = False

    @classmethod
    def by_supervisor(cls, goal: Goal, refused: Mapping[str, Refused]) -> SelfRepair:
        """Return what a repair with this goal takes care of, with those that follow it."""
        recovers = frozenset(one.resource for one in goal.consents)
        return cls(wait=WAIT_FOR_REPAIR, leaves=goal.left_alone, recovers=recovers, fences=goal.fences).with_refusals(
            refused
        )

    def with_refusals(self, refused: Mapping[str, Refused]) -> SelfRepair:
        """Return the same repair, with the machines for which the rules allow no step now."""
        later = frozenset(machine for machine, one in refused.items() if one.rule == "layer-needs-lower")
        return evolve(self, leaves=(self.leaves | frozenset(refused)) - later, later=later)

    def soften(self, alarms: tuple[Problem, ...]) -> tuple[Problem, ...]:
        """Return the same alarms, with the advice to wait in those that will end without a person."""
        if self.take_over is not None:
            alarms = soften_alarms_during_take_over(alarms, self.take_over)
        return alarms if self.wait is None else tuple(map(self._soften, alarms))

    def _soften(self, alarm: Problem) -> Problem:
        if self._is_own_fence(alarm.advice):
            return evolve(alarm, advice=Advice(first=self.wait))
        if alarm.kind not in KINDS_OF_STATES or alarm.severity is Severity.NOTICE or alarm.about in self.leaves:
            return alarm
        if alarm.kind in (SPLIT_BRAIN, DIVERGED):
            is_recovered = alarm.about in self.recovers
            return evolve(alarm, advice=Advice(first=self.wait), severity=Severity.WARNING) if is_recovered else alarm
        is_repaired = alarm.about in self.later or self._is_supervisors_work(alarm.advice)
        return evolve(alarm, advice=Advice(first=self.wait)) if is_repaired else alarm

    def next_step(self, planned: Advice | None) -> Advice | None:
        """Return the planned step, or the advice to wait if the pair gets as far by itself."""
        if planned is None or (planned.first is not None and planned.first.kind is ManualTaskKind.WAIT):
            return planned
        if self.take_over is not None:
            return Advice(command=STATUS, first=self.take_over)
        recoveries = [orchestrate_command("recover-splitbrain", one) for one in self.recovers]
        if self.wait is not None and (planned.command[:3] in recoveries or self._is_supervisors_work(planned)):
            return Advice(command=STATUS, first=self.wait)
        return planned

    def _is_own_fence(self, advice: Advice) -> bool:
        return self.fences and advice.command[:2] == orchestrate_command("fence") and not advice.cost

    def _is_supervisors_work(self, advice: Advice) -> bool:
        if advice.first is not None:
            return self.reconnects and advice.first.kind is ManualTaskKind.REPAIR_NETWORK
        return self._is_own_fence(advice) or (not advice.cost and advice.command in SUPERVISORS_WORK)


def has_node_just_returned(facts: ClusterFacts) -> bool:
    """Whether a node has just booted beside one that has run for longer."""
    uptimes = [node.uptime for node in facts.nodes if node.reachable]
    return bool(uptimes) and min(uptimes) < min(BOOT_SECONDS, max(uptimes) - SAME_BOOT_SECONDS)


def self_repair_seen(pair: Forecaster) -> SelfRepair:
    """Return what one look shows of the pair's own repairs."""
    repair = evolve(_supervisors_repair_seen(pair), reconnects=has_node_just_returned(pair.facts))
    take_over = take_over_to_promise(pair.goal, pair.facts)
    if take_over is None or pair.nodes_that_serve(pair.facts):
        return repair
    is_under_way = repair.wait is WAIT_FOR_REPAIR or take_over[1] in running_fences(pair.facts)
    return evolve(repair, take_over=wait_for_take_over(*take_over) if is_under_way else None)


def _supervisors_repair_seen(pair: Forecaster) -> SelfRepair:
    """A supervisor is not relied on if it has alarms of its own, such as a repair that has failed, or another
    cluster.toml than the reader."""
    leaders = [(node, node.watcher) for node in pair.facts.nodes if node.reachable and node.watcher is not None]
    if not pair.is_supervised or any(one.alarms or pair.digest not in (None, one.digest) for _, one in leaders):
        return SelfRepair()
    decision = pair.supervisors_decision()
    has_lease = any(node.lease_holder == one.holder + SUPERVISOR_SUFFIX for node, one in leaders)
    # a repair gives the lease back before each long wait, so the return of a node takes several
    if decision.repair is not None and (has_lease or pair.is_repair_due()):
        return SelfRepair.by_supervisor(decision.repair.goal, decision.refused)
    if has_lease:
        return SelfRepair(wait=WAIT_FOR_REPAIR).with_refusals(decision.refused)
    if decision.refused or not pair.repairs_everything or any(node.maintenance for node in pair.facts.nodes):
        return SelfRepair()
    if _waits_only_for_copy(pair):
        return SelfRepair(wait=WAIT_FOR_COPY)
    return SelfRepair(wait=WAIT_FOR_REPAIR if has_node_just_returned(pair.facts) else None)


def _waits_only_for_copy(pair: Forecaster) -> bool:
    """Whether `up` could do nothing before the end of a resync."""
    if cluster_data_safety(pair.goal, pair.facts).copies is not CopiesState.COPYING:
        return False
    return all(item.step is None for item in build_plan(pair.goal, pair.facts).items[:1])
