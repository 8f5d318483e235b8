"""`restart --rolling`, and what every rolling job of a typed command needs."""

from __future__ import annotations

from functools import partial

import anyio

from orchestrator.errors import RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.run.job_records import require_no_job
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.run.reboot import refuse_unfit_boot
from orchestrator.run.rolling_job import JobRequest, JobResult, NodeWork, run_rolling_job
from orchestrator.run.stop_node import NodeStopper
from orchestrator.subjects.up_down.clients_get_in import require_shares_to_open_without
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.reach import reach_goal, run_to_goal
from states.model.facts import ClusterFacts
from states.model.goal import GoalReached
from states.model.job import Job, JobKind
from states.model.profiles import NO_STACK
from states.model.state_enums import Direction
from states.planning.version_hand_over import without_conflicting_layers
from states.rules.jobs import job_to_resume
from states.rules.mixed_versions import refuse_unequal_installations


def restart_nodes(typed: Invocation, *, reboot: bool) -> RunOutcome:
    """Restart one node after the other, or finish an interrupted restart. Raises what `roll` raises."""
    config, goal = typed.config, typed.config.build_goal(Direction.UP)

    async def look() -> ClusterFacts:
        async with typed.connect() as remote:
            await refuse_unfit_boot(remote, config.node_names if reboot else ())
            return await look_at_all_nodes(remote)

    facts = anyio.run(look)
    has_ctdb = goal.stack is not None and config.samba.clustering == "ctdb"
    if has_ctdb and (refused := refuse_unequal_installations(goal.stack or NO_STACK, facts)):
        raise RefusedError(refused)
    resumed = job_to_resume(facts, JobKind.RESTART, reboots=reboot)
    nodes = (*config.storage_nodes, *config.quorum_only_nodes) if resumed is None else resumed.nodes_left
    before = start_all_before_job(typed, facts, JobKind.RESTART, resumed)
    request = JobRequest(JobKind.RESTART, goal, [NodeWork(node) for node in nodes], reboot, resumed)
    return roll(typed, request).outcome.after(before)


def start_all_before_job(typed: Invocation, facts: ClusterFacts, kind: JobKind, resumed: Job | None) -> RunOutcome:
    """Start both nodes, because a node is stopped only if the other one can serve alone. A resumed job sees to
    that itself. Raises LeaseHeldError if another job is in the way."""
    require_no_job(facts, typed.holder, kind)
    if resumed is not None:
        return RunOutcome(GoalReached(), facts, 0)
    return run_to_goal(typed, without_conflicting_layers(typed.config.build_goal(Direction.UP), facts))


def roll(typed: Invocation, request: JobRequest) -> JobResult:
    """Carry out a rolling job. Raises what `run_rolling_job` raises."""

    async def run() -> JobResult:
        async with typed.job_site() as site:
            return await run_rolling_job(site, request, node_stopper(typed))

    return anyio.run(run)


def node_stopper(typed: Invocation) -> NodeStopper:
    """Return a NodeStopper whose runs are those of a typed command."""

    async def require_shares(facts: ClusterFacts, node: str) -> None:
        await require_shares_to_open_without(typed, facts, node, f"stop {node}")

    return NodeStopper(typed.config, typed.screen, partial(reach_goal, typed), require_shares)
