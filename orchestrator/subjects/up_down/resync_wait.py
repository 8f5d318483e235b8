"""Waits for a long resync without the lease, so that supervisors and other commands can work meanwhile."""

from __future__ import annotations

from collections.abc import Mapping

import anyio

from orchestrator.config.digest import config_digest
from orchestrator.errors import LeaseHeldError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.engine_messages import POLL_SECONDS, POLLS_PER_ETA
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.state_change_tracker import MoveTracker
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger
from states.planning.decide import decide
from states.planning.during_resync import is_wait_for_resync
from states.watch.resync_stall import ResyncProgress

LONGEST_POLL_SECONDS = 15.0
NODE_RETURN_SECONDS = 1800.0
"""For so long a node may be away, as for a reboot, before the command ends with that."""


async def wait_for_resync(
    remote: NodeScriptRunner,
    goal: Goal,
    before: ClusterFacts,
    resyncs: Mapping[str, ResyncProgress],
    watch: ProgressListener,
) -> None:
    """Returns when the resync has ended or stalled, or a run has something else to do. Raises
    LeaseHeldError if that run would undo what an administrator has done since `before`. `resyncs`: the progress
    so far."""
    tracker = MoveTracker(goal, lambda **_: None, watch.on_state_change)
    tracker.progress.update(resyncs)
    written, last_all_there = _read_config_file(remote), anyio.current_time()
    missed: list[str] = []
    while True:
        facts = await look_at_all_nodes(remote)
        edited = "cluster.toml has changed" if _read_config_file(remote) != written else ""
        if change := edited or _describe_other_wish(before, facts, config_digest(remote.config)):
            raise LeaseHeldError(f"This command waits no longer, because {change}.\n  next: orchestrate status")
        stalled = tracker.measure_resyncs(facts, RunLedger())
        for resource, progress in tracker.progress.items():
            watch.on_progress(resource, progress)
        away = [node.name for node in facts.nodes if _is_away(node.name, before, facts)]
        if away and away != missed:
            watch.show_message(f"Waiting for {' and '.join(away)} to come back.")
        missed, last_all_there = away, last_all_there if away else anyio.current_time()
        if anyio.current_time() - last_all_there > NODE_RETURN_SECONDS:
            return
        undisturbed = not away and not any(node.lease_holder for node in facts.nodes)
        if undisturbed and (stalled or not is_wait_for_resync(decide(goal, facts, RunLedger()))):
            return
        soonest = min((one.eta for one in tracker.progress.values() if one.eta), default=LONGEST_POLL_SECONDS)
        await anyio.sleep(min(max(soonest / POLLS_PER_ETA, POLL_SECONDS), LONGEST_POLL_SECONDS))


def _is_away(name: str, before: ClusterFacts, now: ClusterFacts) -> bool:
    return before.node(name).reachable and (now.node(name).leaving or not now.node(name).reachable)


def _read_config_file(remote: NodeScriptRunner) -> bytes:
    path = remote.config.path
    return path.read_bytes() if path is not None and path.is_file() else b""


def _describe_other_wish(before: ClusterFacts, now: ClusterFacts, own_digest: str) -> str:
    """Empty unless another command has asked for something else."""
    for node in now.nodes:
        if node.maintenance not in ("", before.node(node.name).maintenance):
            return f"{node.name} was taken down, or put into maintenance"
    known = {own_digest, *(one.digest for one in before.leaders)}
    changed = any(one.digest not in known for one in now.leaders)
    return "a supervisor has started with another cluster.toml" if changed else ""
