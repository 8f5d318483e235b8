"""Alarms for a node whose supervisor does not run, or lacks something that it would miss only at its next login or
start."""

from __future__ import annotations

from collections.abc import Iterator

from states.diagnosis.take_over_doubts import why_settings_differ
from states.health.problem_kinds import NO_SUPERVISOR
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice
from states.rules.invariants import BOOT_SECONDS

KEYS_REMOVED = ProblemKind("keys-removed", Severity.WARNING)
PYTHON_REMOVED = ProblemKind("python-removed", Severity.WARNING)
SETTINGS_DIFFER = ProblemKind("settings-differ", Severity.WARNING)


def alarms(goal: Goal, facts: ClusterFacts, kept: frozenset[str]) -> Iterator[Problem]:
    """Yield the alarms about the supervisors that are installed on the nodes. `kept`: nodes in maintenance, or shutting
    down."""
    if goal.on_nodes and not kept and (what := why_settings_differ(facts)):
        advice = Advice("to give both the same one, where you have the newest", UP)
        yield Problem(SETTINGS_DIFFER, goal.cluster, what, "the last `up` has reached only one of them", advice)
    for node in facts.nodes:
        found = node.installation
        if not goal.on_nodes or found is None or node.name in kept:
            continue
        if node.reachable and node.sides and not found.supervisor_runs and node.uptime > BOOT_SECONDS:
            what = f"no supervisor runs on {node.name}, so it would not take over"
            yield Problem(
                NO_SUPERVISOR, node.name, what, "its unit orchestrate-node has no process", Advice("to start it", UP)
            )
        if found.keys_gone_from:
            what = f"the other node cannot log in to {node.name} any more"
            seen = f"{found.keys_gone_from} lacks the lines that end with orchestrate-node:{node.name}"
            yield Problem(KEYS_REMOVED, node.name, what, seen, Advice("to write them again", UP))
        if found.python_gone:
            what = f"the supervisor on {node.name} may not start again"
            seen = f"it was installed for {found.python_gone}, and that Python or its module cffi is gone"
            yield Problem(PYTHON_REMOVED, node.name, what, seen, Advice("to install it again", UP))
