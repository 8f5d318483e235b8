"""The job of an update: download on all nodes, and then give each one its turn."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager

import anyio

from orchestrator.config import Config
from orchestrator.errors import RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.next_kernel import fetch_next_kernels, with_kernels
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.reboot import require_no_leak
from orchestrator.run.rolling_job import JobRequest, JobResult, NodeWork, WorkOnNode
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.restart import roll, start_all_before_job
from orchestrator.subjects.updates.apt import ShowPercent, download_updates, install_updates, look_for_updates
from states.health.serving_summary import summarize_serving
from states.machines.rolling import Rolling
from states.model.facts import ClusterFacts
from states.model.job import JobKind
from states.model.state_enums import Direction
from states.rules.jobs import job_to_resume
from states.subjects.updates.plan import NodeUpdates, nodes_to_update, refuse_updates

PercentBar = Callable[[str], AbstractContextManager[ShowPercent]]
"""Shows the progress of the work that it names."""


async def find_updates(remote: NodeScriptRunner) -> list[NodeUpdates]:
    """Return what apt offers on each node. Raises RefusedError if the nodes must not get that, and as
    `look_for_updates`."""
    config = remote.config
    found = [await look_for_updates(remote, node) for node in (*config.storage_nodes, *config.quorum_only_nodes)]
    require_fitting_updates(config, found)
    await _require_kernels_without_leak(remote, found)
    return found


async def _require_kernels_without_leak(remote: NodeScriptRunner, found: Sequence[NodeUpdates]) -> None:
    """The reboot would be refused too, but only after its node was stopped."""
    coming = {one.node: one.new_kernels for one in found}
    for kernel in await fetch_next_kernels(remote, coming if remote.config.refuses_leaking_kernels else ()):
        require_no_leak(with_kernels(kernel, coming[kernel.node]), f"update {kernel.node}")


def require_fitting_updates(config: Config, found: Sequence[NodeUpdates]) -> None:
    """Raises RefusedError if no node may be stopped for these updates."""
    if refused := refuse_updates(found, config.storage_nodes if config.samba.clustering == "ctdb" else ()):
        raise RefusedError(refused)


def update_nodes(typed: Invocation, due: Sequence[NodeUpdates], bar: PercentBar, *, reboot: bool) -> JobResult:
    """Update these nodes, or finish an interrupted update. Raises what `roll` raises."""

    async def download() -> ClusterFacts:
        async with typed.connect() as remote:
            for updates in due:
                if updates.new:
                    with bar(f"{updates.node}: downloading") as show:
                        await download_updates(remote, updates.node, show)
            return await look_at_all_nodes(remote)  # a download can take an hour

    goal, facts = typed.config.build_goal(Direction.UP), anyio.run(download)
    resumed = job_to_resume(facts, JobKind.UPDATE, reboots=reboot)
    before = start_all_before_job(typed, facts, JobKind.UPDATE, resumed)
    in_order = nodes_to_update(due, summarize_serving(goal, before.facts).nodes, reboot=reboot, resumed=resumed) or due
    works = [_work(updates, typed.screen, bar) for updates in in_order]
    done = roll(typed, JobRequest(JobKind.UPDATE, goal, works, reboot, resumed))
    return JobResult(done.outcome.after(before), done.rebooted)


def _work(updates: NodeUpdates, watch: ProgressListener, bar: PercentBar) -> NodeWork:
    async def install(on: WorkOnNode) -> bool:
        watch.show_message(f"Installing the updates on {updates.node}.")
        with bar(f"{updates.node}: installing") as show_here:

            def show(percent: float) -> None:
                show_here(percent)
                on.show_percent(percent)

            return await install_updates(on.remote, updates, show, on.guard)

    return NodeWork(updates.node, {Rolling.OLD_PACKAGES: install} if updates.new else {}, updates.needs_reboot)
