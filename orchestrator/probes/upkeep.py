"""The part of `orchestrate check` that is about routine work: DRBD's settings, the fence handler and backups."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from itertools import chain

from orchestrator.config import Config
from orchestrator.node.fence_handler_limits import fetch_fence_handler_limits
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.probes.drbd_settings import drbd_setting_findings
from orchestrator.subjects.snapshots.view import find_abandoned_snapshots
from states.health.fence_handler_limits import fence_handler_findings
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, advise_decision, orchestrate_command

SNAPSHOT_LEFT = ProblemKind("snapshot-left", Severity.WARNING)
NO_FLUSHES = ProblemKind("no-flushes", Severity.NOTICE)


async def upkeep_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Find problems with DRBD's settings, the fence handler and left-over backup snapshots. Only nodes that answer are
    asked."""
    nodes = [node.name for node in facts.nodes if node.reachable]
    found = [*flush_findings(remote.config), *await drbd_setting_findings(remote, facts)]
    storage = (name for name in nodes if name in remote.config.storage_nodes)
    by_node = await ask_each(storage, partial(_findings_of_node, remote))
    return [*found, *chain.from_iterable(by_node.values())]


async def _findings_of_node(remote: NodeScriptRunner, node: str) -> list[Problem]:
    found = list(fence_handler_findings(await fetch_fence_handler_limits(remote, node)))
    for name in await find_abandoned_snapshots(remote, node):
        what = f"a backup of {name} has left its snapshot, which slows down writes"
        advice = Advice("to remove it", orchestrate_command("backup", name, "--remove"))
        found.append(Problem(SNAPSHOT_LEFT, node, what, "no backup is running there", advice))
    return found


def flush_findings(config: Config) -> Iterator[Problem]:
    """Report each resource whose flushes are switched off. Only the owner knows whether the caches are protected, so
    this is a note."""
    for name, section in config.resource.items():
        if off := [f"{key} = false" for key in ("disk_flushes", "md_flushes") if not getattr(section, key)]:
            what = "DRBD does not flush the disks' caches, so a power cut can lose confirmed writes"
            advice = "unless a battery or capacitors protect every cache, remove that from cluster.toml"
            yield Problem(NO_FLUSHES, name, what, " and ".join(off), advise_decision(advice))
