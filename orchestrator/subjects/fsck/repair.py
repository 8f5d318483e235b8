"""The job that repairs the file systems of a resource: a version, a stop, fsck, and a start."""

from __future__ import annotations

from attrs import Factory, define

from orchestrator.config import Config
from orchestrator.errors import RefusedError, failure
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node_call import complaint_of
from orchestrator.run.job import RowWork, RunningJob, running_job
from orchestrator.subjects.fsck.check import Checked, FsckVerdict, run_checker
from orchestrator.subjects.symptoms.damage import begin_check, forget_damage
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.reach import reach_goal
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.take import take_version
from orchestrator.subjects.versions.validate import versioned_resource
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import CommandExited
from states.model.facts import ClusterFacts
from states.model.job import JobKind
from states.model.state_enums import Direction, Layer
from states.planning.plan import build_plan
from states.rules.supervisor_limits import BEING_REPAIRED, TAKEN_DOWN
from states.subjects.fsck.table import REPAIR, Repair, goals_without_mounts, node_for_repair, serving_goal


def devices_of_mounts(config: Config, resource: str, node: str) -> dict[str, str]:
    """Return the device of each file system on this resource, by its mount point."""
    return {mount: config.device_of(name, node) for name, mount in config.mounts_on(resource).items()}


def can_take_version(config: Config, facts: ClusterFacts, resource: str) -> bool:
    """Whether the resource has versions, and a node has mounted it."""
    mounts = (one for node in facts.nodes for one in node.layers if one.kind == "mount")
    return versioned_resource(config) == resource and any(one.state is Layer.UP for one in mounts)


def require_repairable(config: Config, facts: ClusterFacts, resource: str) -> None:
    """Raises RefusedError if the file system could not be unmounted on each node, before anything is stopped."""
    for goal in goals_without_mounts(config.build_goal(Direction.UP), facts, resource, config.storage_nodes):
        plan = build_plan(goal, facts)
        if plan.refused is not None:
            raise RefusedError(plan.refused)
        facts = plan.after


async def repair_file_systems(typed: Invocation, resource: str, *, takes_version: bool) -> list[Checked]:
    """Raises RefusedError, LeaseHeldError and StepFailedError. Once the stop has begun, a failure leaves the nodes in
    maintenance, and the job unfinished."""
    nodes = typed.config.storage_nodes
    async with typed.job_site() as site:
        facts = await look_at_all_nodes(site.remote)
        node = node_for_repair(facts, resource, nodes)
        job = site.new_job(JobKind.FSCK_REPAIR, node, arguments=(resource,))
        async with running_job(site, job, facts, resource) as running:
            repair, state = _Repair(typed, running), Repair.NEEDS_VERSION if takes_version else Repair.MOUNTED
            stop = {"keep_version": RowWork(node, repair.keep_version), "unmount": RowWork(node, repair.unmount)}
            await running.follow(tuple(row for row in REPAIR if row.event in stop), state, None, stop)
            node = node_for_repair(running.facts, resource, nodes)  # the stop may have made a node Primary
            rest = {"run_fsck": RowWork(node, repair.run_fsck), "serve_again": RowWork(node, repair.serve_again)}
            await running.follow(REPAIR, Repair.UNMOUNTED, None, rest)
    return repair.results


@define
class _Repair:
    typed: Invocation
    running: RunningJob
    results: list[Checked] = Factory(list)

    async def keep_version(self) -> None:
        if (settings := guard_settings(self.typed.config)) is not None:
            self.typed.screen.show_message("Taking a version, which keeps the files that fsck may drop.")
            await take_version(self.running.site, settings, self.running.facts)

    async def unmount(self) -> None:
        config = self.typed.config
        self.running.leaves_work = True
        await self._change_maintenance(("", TAKEN_DOWN), BEING_REPAIRED)
        up = config.build_goal(Direction.UP)
        for goal in goals_without_mounts(up, self.running.facts, self.running.resource, config.storage_nodes):
            await reach_goal(self.typed, goal)
        self.running.facts = await look_at_all_nodes(self.running.site.remote)

    async def run_fsck(self) -> None:
        config, job, transport = self.typed.config, self.running.job, self.running.site.remote.transport
        nodes = [name for name in config.storage_nodes if self.running.facts.node(name).reachable]
        await begin_check(transport, nodes, self.running.resource)
        for mount, device in devices_of_mounts(config, self.running.resource, job.node).items():
            self.typed.screen.show_message(f"Repairing {mount} on {job.node}. With terabytes, that can take hours.")
            checked = await run_checker(transport, job.node, mount, "repair", f"{job.record_name}.job", device)
            if checked.verdict is FsckVerdict.DAMAGED:
                raise failure(
                    f"fsck could not repair {mount}, which stays unmounted",
                    checked.said.splitlines()[-1],
                    f"read {RECORD_PATHS['FSCK_LOG_FILE']} on {job.node}, and then: orchestrate explain fsck",
                )
            self.results.append(checked)
        await forget_damage(transport, nodes, self.running.resource)

    async def serve_again(self) -> None:
        await reach_goal(self.typed, serving_goal(self.typed.config.build_goal(Direction.UP), self.running.facts))
        await self._change_maintenance((BEING_REPAIRED,), "-")

    async def _change_maintenance(self, old: tuple[str, ...], new: str) -> None:
        """A maintenance that the owner has begun stays as it is."""
        remote = self.running.site.remote
        for node in (await look_at_all_nodes(remote)).nodes:
            if node.reachable and node.name in remote.config.storage_nodes and node.maintenance in old:
                outcome = await remote.set_maintenance_mark(node.name, new)
                if not isinstance(outcome, CommandExited) or outcome.code:
                    what = f"{node.name} could not change its maintenance"
                    raise failure(what, complaint_of(outcome), "type the same again")
