"""The standing alarms of a cluster, for every output that has no leading supervisor behind it."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.config import Config
from orchestrator.config.digest import config_digest
from orchestrator.drbd.forecasts import build_forecaster, repair_policies
from orchestrator.probes.all_probes import alarms_among, collect_answers
from orchestrator.probes.probe import Question
from states.health.verdict import Verdict, reach_verdict
from states.model.facts import ClusterFacts
from states.model.goal import RefusalKind, RunLedger
from states.model.problem import Problem, Severity
from states.model.state_enums import Direction
from states.watch.cluster_health import ClusterHealth, judge_health

DANGER_EXIT_CODE = 10


def cluster_health(
    config: Config, facts: ClusterFacts, probed: Iterable[Problem] = (), ledger: RunLedger | None = None
) -> ClusterHealth:
    """Judge the health of the cluster from a look and from the probes' problems. `probed`: what `ask_probes` has
    found."""
    policies, goal = repair_policies(config), config.build_goal(Direction.UP)
    alarms = alarms_among(probed, config, facts)
    return judge_health(policies, goal, facts, ledger or RunLedger(), alarms, config_digest(config))


def verdict_of(config: Config, facts: ClusterFacts, probed: Iterable[Problem] = ()) -> Verdict:
    """The verdict on a look. `probed`: what `ask_probes` has found."""
    return reach_verdict(build_forecaster(config, facts), cluster_health(config, facts).alarms, probed)


def status_exit_code(facts: ClusterFacts, problems: Iterable[Problem]) -> int:
    """Return the exit code of `status`, which is 0 only if every node answers and no problem is a danger."""
    if not all(node.reachable for node in facts.nodes):
        return RefusalKind.UNREACHABLE.value
    return DANGER_EXIT_CODE if any(one.severity is Severity.CRITICAL for one in problems) else 0


async def find_alarms(question: Question) -> tuple[tuple[Problem, ...], tuple[str, ...]]:
    """Ask the probes as `status` does. Returns all alarms, and the probes that have got no answer."""
    probed = await collect_answers(question)
    return cluster_health(question.config, question.facts, probed.problems).alarms, probed.unanswered
