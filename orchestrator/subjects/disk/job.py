"""The job that adds the disks and caches of [prepare] to a pair that serves, and lets the pair grow onto them."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from functools import partial

from attrs import define, evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import RefusedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell, ask_each
from orchestrator.run.job import RowWork, RunningJob, running_job
from orchestrator.run.job_records import JOB_SCRIPT
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.disk import look
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.reach import reach_goal
from orchestrator.subjects.up_down.restart import node_stopper
from orchestrator.subjects.versions.places import CHANGED_FILE
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.job import JobKind
from states.model.size_format import format_size
from states.model.sizes import MIB, unused_disk_kib
from states.model.state_enums import Direction
from states.planning.plan import build_plan
from states.rules.backup import primary_nodes
from states.subjects.disk.plan import VolumeGroup, describe_work, first_state, refuse_disks, wanted_volume_kib
from states.subjects.disk.table import TABLE
from states.subjects.preparation.plan import gfs2_kib_in

SCRIPT = "\n".join((look.SCRIPT, f"changed_file={CHANGED_FILE}", read_scripts("subjects/disk/steps.sh"), JOB_SCRIPT))
MOST_SECONDS = 6 * 3600.0
"""A full cache of scattered writes goes to a rotating disk at a few MiB/s."""

Call = Sequence[object]


@frozen
class DiskPlan:
    """`volume_kib`: the size that the volume below DRBD is to have, or 0. `sized`: the configuration with that size."""

    groups: tuple[VolumeGroup, ...]
    volume_kib: int
    sized: Config

    @property
    def lines(self) -> list[str]:
        """What will happen, in sentences."""
        grows = self.volume_kib > min(one.volume_kib for one in self.groups)
        growth = [f"The replicated volume grows to {format_size(self.volume_kib)}."] if grows else []
        return [*(line for one in self.groups for line in describe_work(one)), *growth]

    @property
    def goal(self) -> Goal:
        """It gives no node the configuration with the sizes, which is nobody's cluster.toml."""
        return evolve(self.sized.build_goal(Direction.UP), leaves_installation=True)


async def plan_disk_work(remote: NodeScriptRunner) -> DiskPlan | None:
    """Ask the nodes, and change nothing. None if there can be no work, or a node has no volume of [prepare]. Raises RefusedError and
    StepFailedError."""
    config = remote.config
    if set(config.prepare.disks) != set(config.storage_nodes):
        return None
    groups = tuple((await ask_each(config.storage_nodes, partial(look.read_group, config, remote.transport))).values())
    has_only_first_disk = all(len(one.disks) == 1 and not (one.wanted_cache or one.cache_disk) for one in groups)
    if has_only_first_disk or not all(one.volume_kib for one in groups):  # that disk may have another name by now
        return None
    if refused := refuse_disks(groups):
        raise RefusedError(refused)
    kib = wanted_volume_kib(groups, has_gfs2=config.has_gfs2) if config.grows_with_disks else 0
    return DiskPlan(groups, kib, _with_sizes(config, kib) if kib else config)


def _with_sizes(config: Config, volume_kib: int) -> Config:
    """A GFS2 that is alone on its resource takes all the room. Several have to be told their shares."""
    name, section = next(iter(config.resource.items()))
    resources = config.resource | {name: evolve(section, size=f"{volume_kib // MIB}M")}
    above = [key for key, one in config.filesystem.items() if one.resource == name]
    if len(above) != 1 or config.further_disks(above[0]):
        return evolve(config, resource=resources)
    grown = evolve(config.filesystem[above[0]], size=f"{gfs2_kib_in(volume_kib) // MIB}M")
    return evolve(config, resource=resources, filesystem=config.filesystem | {above[0]: grown})


async def find_disk_work(remote: NodeScriptRunner) -> tuple[DiskPlan, ClusterFacts] | None:
    """Return the work, and the facts for its sizes; None if the disks need nothing. Raises as `plan_disk_work`."""
    plan = await plan_disk_work(remote)
    if plan is None or not (plan.volume_kib or plan.lines):
        return None
    facts = await look_at_all_nodes(remote.with_config(plan.sized))
    is_due = plan.lines or _stops_second(plan, facts) or build_plan(plan.goal, facts).items
    return (plan, facts) if is_due else None


async def work_on_disks(typed: Invocation, before: RunOutcome) -> RunOutcome:
    """Do what the disks need, while both nodes run. Raises RefusedError before the first change, and what the engine
    raises."""
    async with typed.job_site() as site:
        if (found := await find_disk_work(site.remote)) is None:
            return before
        plan, facts = found
        sized = typed.with_config(plan.sized)
        for line in plan.lines:
            typed.screen.show_message(line)
        async with running_job(site, site.new_job(JobKind.DISKS, plan.groups[0].node), facts) as running:
            running.leaves_work = True
            job = _DiskJob(typed, sized, plan, running)
            await running.follow(TABLE, first_state(plan.groups), _stops_second(plan, facts), job.works)
    reached = await reach_goal(typed, typed.config.build_goal(Direction.UP))
    return reached._replace(reached=before.reached, sent=before.sent + job.sent + reached.sent)


def _stops_second(plan: DiskPlan, facts: ClusterFacts) -> bool:
    wanted = plan.goal.resources[0]
    device_kib = facts.node(wanted.nodes[0]).side(wanted.name).volume.size or 0
    grows = plan.volume_kib > 0 and unused_disk_kib(plan.volume_kib, device_kib) > 0
    return grows and len(primary_nodes(facts, wanted)) > 1


@define
class _DiskJob:
    typed: Invocation
    sized: Invocation
    plan: DiskPlan
    running: RunningJob
    sent: int = 0

    @property
    def works(self) -> dict[str, RowWork]:
        first, second = (one.node for one in self.plan.groups[:2])
        return {
            "remove_caches": RowWork(first, partial(self._on_each, "remove its cache", _removal)),
            "add_disks": RowWork(first, partial(self._on_each, "add its disks", _addition)),
            "extend_pools": RowWork(first, partial(self._on_each, "extend its pool", _extension)),
            "add_caches": RowWork(first, partial(self._on_each, "add its cache", _caching)),
            "stop_second": RowWork(second, partial(self._stop, second)),
            "grow": RowWork(first, self._grow),
        }

    async def _on_each(self, what: str, call_for: Callable[[VolumeGroup], Call]) -> None:
        """One node after the other, so that a fault in LVM leaves one good copy."""
        for group in self.plan.groups:
            if not (call := call_for(group)):
                continue
            self.typed.screen.show_stage(f"{group.node} is {self.running.job.doing}.")
            await self.running.record(node=group.node)
            mark = shlex.join(("mark_job_work", f"{self.running.job.record_name}.job"))
            shell = NodeShell(self.running.site.remote.transport, group.node, f"{SCRIPT}\n{mark} $$ || exit")
            names = look.group_and_volume(self.typed.config, group.node)
            await shell.call(what, str(call[0]), *names, *map(str, call[1:]), limit=MOST_SECONDS)
            self.sent += 1

    async def _stop(self, node: str) -> None:
        self.typed.screen.show_message(
            f"Stopping {node}, because DRBD grows only while one node serves. Its clients move to the other node, "
            "until the new room has been compared."
        )
        facts = await look_at_all_nodes(self.running.site.remote)
        self.sent += (await node_stopper(self.typed).stop(node, facts)).sent

    async def _grow(self) -> None:
        self.sent += (await reach_goal(self.sized, self.plan.goal)).sent


def _removal(group: VolumeGroup) -> Call:
    return ("remove_cache", group.cache_disk) if group.loses_cache else ()


def _addition(group: VolumeGroup) -> Call:
    return ("add_disks_to_group", *(one.path for one in group.new_disks)) if group.new_disks else ()


def _extension(group: VolumeGroup) -> Call:
    pool = group.larger_pool
    return () if pool is None else ("grow_pool", pool.data_kib, pool.metadata_kib)


def _caching(group: VolumeGroup) -> Call:
    disk = group.wanted_cache
    return ("add_cache", disk.path, group.cache_kib, group.sector_bytes) if disk and group.gets_cache else ()
