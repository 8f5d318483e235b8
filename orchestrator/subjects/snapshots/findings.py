"""What `check` says about snapshots."""

from __future__ import annotations

from functools import partial

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.subjects.snapshots.view import find_abandoned_snapshots
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, orchestrate_command

SNAPSHOT_LEFT = ProblemKind("snapshot-left", Severity.WARNING)


async def set_up_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Warn of each snapshot that a backup has left. Only nodes that answer are asked."""
    nodes = (name for name in remote.config.storage_nodes if facts.node(name).reachable)
    abandoned = await ask_each(nodes, partial(find_abandoned_snapshots, remote))
    return [_left_snapshot_problem(node, name) for node, names in abandoned.items() for name in names]


def _left_snapshot_problem(node: str, resource: str) -> Problem:
    what = f"a backup of {resource} has left its snapshot, which slows down writes"
    advice = Advice("to remove it", orchestrate_command("backup", resource, "--remove"))
    return Problem(SNAPSHOT_LEFT, node, what, "no backup is running there", advice)
