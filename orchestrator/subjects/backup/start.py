"""The job of a backup. Its caller is needed only until the job has its snapshot."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from typing import Any, NamedTuple

import anyio
from attrs import Factory, define, evolve

from orchestrator.config import Config
from orchestrator.config.on_node_paths import NODE_UNIT, STEPS_UNIT
from orchestrator.config.supervise import SuperviseSection
from orchestrator.errors import ConfigError, LeaseHeldError, RefusedError, StepFailedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.run.job import JobSite, RowWork, RunningJob, running_job
from orchestrator.run.job_records import require_no_job
from orchestrator.subjects.backup.nodes import (
    BackupNodes,
    KnownBackups,
    NodeFailedError,
    first_mount,
    has_ctdb_identity,
    nodes_with,
    resources_with_mounts,
    schedule_of,
)
from orchestrator.subjects.backup.on_node.files import pack
from orchestrator.subjects.backup.restore import POLL_SECONDS
from orchestrator.subjects.installation.settings import settings_files
from orchestrator.subjects.snapshots.view import ConsistentView, choose_node, consistent_view
from orchestrator.subjects.versions.files import guard_files
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.job import JobKind
from states.model.remedy import STATUS, Advice
from states.rules.jobs import without_job
from states.subjects.backup.problems import describe_job
from states.subjects.backup.record import BackupRecord, Failure, Stage
from states.subjects.backup.schedule import changes_for_new_attempt
from states.subjects.backup.table import BACKUP, BackupKind, BackupState

KIB_IN_MBIT = 1_000_000 / 8 / 1024
OTHER_START_SECONDS = 60
"""So long a command waits for another backup to begin, or for the record of a killed one to run out."""


class BackupWish(NamedTuple):
    """`trial`: try a restore even if none is due. `is_new_disk`: a blank disk may get a repository."""

    place: str = ""
    trial: bool = False
    is_new_disk: bool = False


class BackupResult(NamedTuple):
    """`has_latest_changes`: False if the backup that runs had begun before the command."""

    known: KnownBackups
    has_latest_changes: bool


def serving_node(config: Config, facts: ClusterFacts) -> str | None:
    """Return a node that has the pair's users. Return None unless each file system is mounted somewhere."""
    if not all(nodes_with(config, facts, f"mount {name}") for name in config.mounts):
        return None
    return next(
        iter(nodes_with(config, facts, f"mount {first_mount(config)}", *["ctdb"] * has_ctdb_identity(config))), None
    )


async def start_backup(site: JobSite, facts: ClusterFacts, known: KnownBackups, wish: BackupWish) -> None:
    """Record the attempt, take the snapshots, and leave the rest to the node that has them. Raises LeaseHeldError, or
    else NodeFailedError, RefusedError or StepFailedError, which the record of the backups then has, too."""
    remote, clock = site.remote, site.clock
    if (server := serving_node(remote.config, facts)) is None:
        raise RefusedError(Refused("layer-needs-lower", "back up", "no node serves", Advice("to see why", STATUS)))
    nodes, resources = BackupNodes.of(remote.transport, remote.config, wish.place), resources_with_mounts(remote.config)
    async with running_job(site, site.new_job(JobKind.BACKUP, server), facts, resources[0]) as running:
        known = await nodes.keep(known, **changes_for_new_attempt(known.current_record, clock()))
        backup = _Backup(running, nodes, known, AsyncExitStack(), wish)
        try:
            reader = choose_node(remote, facts, resources[0], nodes.section.node)
            async with backup.snapshots:
                works = {
                    "open_repository": RowWork(server, backup.open_repository),
                    "take_snapshot": RowWork(reader, backup.take_snapshots),
                    "store_files": RowWork(reader, backup.leave_to_node),
                }
                await running.follow(BACKUP, BackupState.DUE, BackupKind(has_own_program=False), works)
        except NodeFailedError as error:
            await nodes.keep(backup.known, backup_failure=evolve(error.failure, at=clock()), storing_on="")
            raise
        except (RefusedError, StepFailedError) as error:
            why = Failure(clock(), server, Stage.SNAPSHOT, 0, " ".join(str(error).split()))
            await nodes.keep(backup.known, backup_failure=why, storing_on="")
            raise


@define
class _Backup:
    """The work of each row. `prepared`: what the node that serves has handed over."""

    running: RunningJob
    nodes: BackupNodes
    known: KnownBackups
    snapshots: AsyncExitStack
    wish: BackupWish
    prepared: dict[str, Any] = Factory(dict)
    views: list[ConsistentView] = Factory(list)

    @property
    def config(self) -> Config:
        return self.running.site.remote.config

    async def open_repository(self) -> None:
        self.prepared = await self.nodes.call(
            self.running.job.node,
            "the backup",
            "prepare_backup",
            mount=self.config.mounts[first_mount(self.config)],
            with_ctdb=has_ctdb_identity(self.config),
        )
        await self.nodes.call(
            self.nodes.section.node or self.running.job.node,
            "the backup",
            "open_for_backup",
            pair=self.prepared["pair"],
            may_create=self.known.record.backup is None,  # one that has vanished must not be replaced without a word
            is_new_disk=self.wish.is_new_disk,
        )

    async def take_snapshots(self) -> None:
        for resource in resources_with_mounts(self.config):
            self.views.append(await self.snapshots.enter_async_context(consistent_view(self.running, resource)))

    async def leave_to_node(self) -> None:
        config, views, now = self.config, self.views, self.running.site.clock()
        folders = {mount: folder for view in views for mount, folder in view.folders.items()}
        if lacking := [mount for mount in config.mounts.values() if mount not in folders]:
            raise StepFailedError(f"the snapshot lacks {lacking[0]}, because no node has a file system mounted there")
        self.known = await self.nodes.keep(self.known, storing_on=views[0].node)
        record, section = self.known.record, self.nodes.section
        schedule = schedule_of(section)
        state = await self.nodes.start_job(
            views[0].node,
            "backup",
            at=max(now, record.started),
            cluster=config.cluster.name,
            record=record.to_json(),
            pair=self.prepared["pair"],
            files=self.prepared["files"] | _config_files(config),
            first=first_mount(config),
            with_ctdb=has_ctdb_identity(config),
            views={name: folders[mount] for name, mount in config.mounts.items()},
            mounts=config.mounts,
            view_top=views[0].folder,
            validity_checks=[view.validity_check for view in views],
            upload_kib=round(section.upload_limit * KIB_IN_MBIT),
            download_kib=round((section.download_limit or section.upload_limit) * KIB_IN_MBIT),
            most_read_bytes=round(section.trial_gigabytes * 1e9),
            trial=self.wish.trial or schedule.is_trial_due(record, now),
            part=schedule.part_to_read(record),
            keep_days=0 if self.known.is_paused else section.keep_days,
            keep_months=section.keep_months,
        )
        for view in views:
            await view.leave_to(state["keeper"])
        await self.running.works_as(state["pid"])
        await self.running.record(is_left_to_node=True)


async def make_backup(
    site: JobSite, known: KnownBackups, follow: Callable[[str], Awaitable[object]] | None, wish: BackupWish
) -> BackupResult:
    """Back up the files as they are now. `follow`: waits for the backup on a node; None to return when it has begun.
    One that is running already lacks the latest changes, so another one follows it. Raises as `start_backup`."""
    nodes, is_second = BackupNodes.of(site.remote.transport, site.remote.config, wish.place), False
    while True:
        if known.job is not None and known.job.runs and known.job.restores:
            raise LeaseHeldError(f"{describe_job(known.job)}.\n  To follow it: orchestrate up")
        running = known.job if known.job is not None and known.job.runs else None
        has_started = running is None and await _start_unless_overtaken(site, nodes, known, wish)
        known = await nodes.read(known.copies)
        if known.job is not None and known.job.runs:
            if follow is None:
                return BackupResult(known, has_latest_changes=has_started)
            running = running or known.job
            await follow(known.job.node)
        known = await nodes.keep(await nodes.read(known.copies))
        if has_started or running is None or running.place == wish.place:
            if known.lost is not None:
                raise NodeFailedError("the backup", known.lost, place=wish.place)
            _raise_if_failed(known.record, wish.place)
            if has_started or is_second:  # a second one has begun after this command, whoever has started it
                return BackupResult(known, has_latest_changes=True)
            is_second = True
        site.watch.show_message("The backup that was running has ended. Another one begins, for the latest changes.")


async def _start_unless_overtaken(site: JobSite, nodes: BackupNodes, known: KnownBackups, wish: BackupWish) -> bool:
    """Return False if another backup has begun, as that of a supervisor does right after the first `up`."""
    facts = await look_at_all_nodes(site.remote)
    site.watch.show_message("Opening the repository, and taking a snapshot.")
    deadline = anyio.current_time() + OTHER_START_SECONDS
    while True:
        try:
            await start_backup(site, facts, known, wish)
        except LeaseHeldError:
            now = await nodes.read(known.copies)  # a backup that has already ended shows in the changed record
            if (now.job is not None and now.job.runs) or now.record.backup != known.record.backup:
                return False
            facts = await look_at_all_nodes(site.remote)
            require_no_job(without_job(facts, JobKind.BACKUP.value), site.holder, JobKind.BACKUP)
            if anyio.current_time() > deadline:
                raise
            known = now
            await anyio.sleep(POLL_SECONDS)
        else:
            return True


def _raise_if_failed(record: BackupRecord, place: str) -> None:
    """Raise an error if the last backup or its trial restore has failed. Only the last attempt counts, because the
    record keeps an earlier failure until the same work succeeds."""
    if record.backup_failure is not None and record.backup_failure.at >= record.started:
        raise NodeFailedError("the backup", record.backup_failure, place=place)
    if record.backup is None or record.backup.at < record.started:
        raise StepFailedError("The backup was interrupted.\n  next: type the same again")
    if record.trial_failure is not None:
        raise NodeFailedError("the backup is stored, but its trial restore", record.trial_failure, place=place)
    if record.expiry_failure is not None and record.expiry_failure.at >= record.started:
        raise NodeFailedError("the backup is stored, but the deletion of old ones", record.expiry_failure, place=place)


def _config_files(config: Config) -> dict[str, str]:
    """cluster.toml with its secrets, and the files that it names."""
    try:
        files = settings_files(config)
    except ConfigError:  # this machine lacks a secret of the alerts, and the files matter more
        files = settings_files(evolve(config, supervise=SuperviseSection(on_nodes=config.supervise.on_nodes)))
    derived = {f"{NODE_UNIT}.service", f"{STEPS_UNIT}.service", *guard_files(config)}
    return {f"config/{one.name}": pack(one.content) for one in files if one.name not in derived}
