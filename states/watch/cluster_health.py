"""A cluster in one word and one sentence, for an overview and for a monitoring program."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from enum import Enum

from attrs import Factory, frozen

from states.health.assessment import Assessment
from states.health.last_tests import LastTests
from states.health.outage_alarms import STATUS_ADVICE
from states.health.self_repair import self_repair_seen
from states.health.serving_summary import ServingState, is_out_of_sight, list_names, why_unreachable
from states.health.take_over_readiness import TakeOver, TakeOverReadiness
from states.health.what_if import Forecaster
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger
from states.model.problem import Problem, Severity, causes_first, worst_first
from states.model.remedy import ManualTaskKind
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import RepairPolicies
from states.watch.alarm_timing import is_explained_by_reboot, nodes_in_reboot
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.supervisor_decision import decide_alarms_and_repair


class HealthLevel(Enum):
    """The four states of a monitoring plugin, the worst first."""

    CRITICAL = "critical"
    UNKNOWN = "unknown"
    WARNING = "warning"
    OK = "ok"


SERVED_WORST_FIRST = (ServingState.NO, ServingState.UNKNOWN, ServingState.PARTLY, ServingState.YES, None)
LEVEL_BY_FINDING = {
    Severity.CRITICAL: HealthLevel.CRITICAL,
    Severity.WARNING: HealthLevel.WARNING,
    Severity.NOTICE: HealthLevel.OK,
}


@frozen
class ClusterHealth:
    """A cluster's health as a level and a one-line summary. `served`: None if no node was asked. `alarms`: those that a
    supervisor would raise, the worst first."""

    level: HealthLevel
    summary: str
    served: ServingState | None = None
    alarms: tuple[Problem, ...] = ()
    take_over: TakeOver | None = None
    tests: LastTests = Factory(LastTests)

    @property
    def rank(self) -> tuple[int, int]:
        """The key that sorts the worst cluster first, and an outage before a lost spare."""
        return list(HealthLevel).index(self.level), SERVED_WORST_FIRST.index(self.served)


def alarms_of_look(
    policies: RepairPolicies, goal: Goal, facts: ClusterFacts, ledger: RunLedger, digest: str = ""
) -> tuple[Problem, ...]:
    """The alarms that a supervisor would raise if these facts lasted. `digest`: of the reader's cluster.toml."""
    seen = decide_alarms_and_repair(policies, goal, facts, ledger, RepairHistory(), now=0.0).alarms
    seen = tuple(one for one in seen if not is_explained_by_reboot(facts, one))
    return self_repair_seen(Forecaster(goal, facts, policies, digest, 0.0)).soften(seen) if seen else ()


def alarms_of_leader(facts: ClusterFacts, known: Iterable[Problem]) -> tuple[Problem, ...]:
    """Return the alarms that the leading supervisor has noted on a node, and that are not among `known`."""
    keys = {one.key for one in known}
    noted = (one for node in facts.nodes if node.reachable and node.watcher for one in node.watcher.alarms)
    return tuple({one.key: one for one in noted if one.key not in keys}.values())


def judge_health(
    policies: RepairPolicies,
    goal: Goal,
    facts: ClusterFacts,
    ledger: RunLedger,
    probed: Iterable[Problem] = (),
    digest: str = "",
) -> ClusterHealth:
    """Judge a cluster's health. It is CRITICAL with a critical alarm. It is WARNING with any other alarm, in a
    maintenance or a reboot (which silence alarms), and if a pair is set up to take over by itself and would not.
    `probed`: the alarms of the probes."""
    health = Assessment(goal, facts)
    serving, watched = health.serving, goal.on_nodes or any(node.watcher for node in facts.nodes)
    readiness = health.take_over(policies if watched else None)
    seen = (*alarms_of_look(policies, goal, facts, ledger, digest), *probed)
    alarms = worst_first((*seen, *alarms_of_leader(facts, seen)))
    kept = [f"{node.name} is in maintenance: {node.maintenance}" for node in facts.nodes if node.maintenance]
    kept += [f"{name} is rebooting" for name in sorted(nodes_in_reboot(facts))]
    problems = [*(one.what for one in causes_first(alarms)), *kept]
    if readiness is not None and lacks_promised_take_over(policies, goal, readiness):
        problems = problems or [readiness.summary.rstrip(".")]
    if alarms and alarms[0].severity is Severity.CRITICAL:
        level = HealthLevel.CRITICAL
    elif is_out_of_sight(facts):  # they run, and refuse the login
        level, problems = HealthLevel.UNKNOWN, [f"no node can be asked: {why_unreachable(facts.nodes[0])}"]
    else:
        level = HealthLevel.WARNING if problems else HealthLevel.OK
    summary = first_and_count(problems) or serving.summary.rstrip(".")
    if alarms and (task := causes_first(alarms)[0].advice.first) is not None and task.kind is ManualTaskKind.WAIT:
        summary += f"; {task.words}"
    return ClusterHealth(
        level,
        summary,
        serving.answer,
        alarms,
        readiness.answer if readiness else None,
        health.tests,
    )


def lacks_promised_take_over(policies: RepairPolicies, goal: Goal, readiness: TakeOverReadiness) -> bool:
    """Whether the pair is set up to take over by itself, and would not."""
    needs_partner = any(one.needs_ticket or one.primaries == 2 for one in goal.resources)
    promised = goal.on_nodes and policies == RepairPolicies() and needs_partner and goal.arbiter.is_automatic
    return promised and readiness.answer is not TakeOver.AUTOMATIC


def judge_findings(found: Sequence[Problem], served: ServingState | None) -> ClusterHealth:
    """The result of `check`, by its worst finding."""
    if not found:
        return ClusterHealth(HealthLevel.OK, "nothing found", served)
    found = worst_first(found)
    summary = first_and_count([one.headline for one in found])
    return ClusterHealth(LEVEL_BY_FINDING[found[0].severity], summary, served)


def first_and_count(sentences: Sequence[str]) -> str:
    """The first sentence, and how many follow. "" for none."""
    return "".join(sentences[:1]) + (f" (and {len(sentences) - 1} more)" if len(sentences) > 1 else "")


ROUNDING_SECONDS = 5


@frozen
class Outlook:
    """Whether a person has to act in an outage, and the sentence that says so. `must_act`: None while that is not
    known."""

    must_act: bool | None
    words: str


def outage_outlook(snapshot: ClusterSnapshot, forecaster: Forecaster, *, command_runs: bool = False) -> Outlook:
    """Say whether a person has to act, and if not, how long the outage will take. An alarm counts more than a forecast,
    because only the supervisor knows what has failed already. While a typed command runs, no other one would be
    accepted."""
    if command_runs:
        return Outlook(None, "A command is changing the pair. Wait until it has ended.")
    is_judged = all(node.fresh for node in snapshot.facts.nodes if node.reachable)  # else no next step is known yet
    critical = [one.advice for one in snapshot.alarms if one.severity is Severity.CRITICAL]
    tasks = [advice.first for advice in critical if is_judged or advice != STATUS_ADVICE]
    if any(task is None or task.kind is not ManualTaskKind.WAIT for task in tasks):
        return Outlook(True, "You have to act. The next step is below.")
    forecast = forecaster.end_of_outage() if snapshot.repairing else None
    if forecast is None or not forecast.seconds:
        return Outlook(None, "Wait a moment. An alarm will say if you have to act.")
    seconds = math.ceil(forecast.seconds / ROUNDING_SECONDS) * ROUNDING_SECONDS
    return Outlook(False, f"You need not act. {list_names(forecast.serving)} will serve in about {seconds} s.")
