"""Starts a backup. The caller is needed only until the job has its snapshot."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AsyncExitStack

from attrs import evolve

from orchestrator.abilities.backup.nodes import (
    BackupNodes,
    KnownBackups,
    NodeFailedError,
    first_mount,
    has_ctdb_identity,
    nodes_with,
    schedule_of,
)
from orchestrator.abilities.backup.on_node.files import pack
from orchestrator.abilities.installation.settings import settings_files
from orchestrator.abilities.recovery.backup import ConsistentView, consistent_view
from orchestrator.abilities.versions.files import guard_files
from orchestrator.config import Config
from orchestrator.config.on_node_paths import NODE_UNIT, STEPS_UNIT
from orchestrator.config.supervise import SuperviseSection
from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.progress_listener import ProgressListener
from states.abilities.backup.record import Failure, Stage
from states.model.facts import ClusterFacts

KIB_IN_MBIT = 1_000_000 / 8 / 1024


def serving_node(config: Config, facts: ClusterFacts) -> str | None:
    """Return a node that has the pair's users. Return None unless each file system is mounted somewhere."""
    if not all(nodes_with(config, facts, f"mount {name}") for name in config.mounts):
        return None
    return next(
        iter(nodes_with(config, facts, f"mount {first_mount(config)}", *["ctdb"] * has_ctdb_identity(config))), None
    )


async def start_backup(
    remote: NodeScriptRunner,
    known: KnownBackups,
    server: str,
    holder: str,
    watch: ProgressListener,
    clock: Callable[[], float],
    *,
    trial: bool = False,
) -> None:
    """Record the attempt, take the snapshots, and start the backup job. `server`: see `serving_node`. `trial`: try a
    restore even if none is due. Raises LeaseHeldError, or else NodeFailedError, RefusedError or StepFailedError after
    it has recorded that failure."""
    nodes = BackupNodes(remote.transport, remote.config.backup)
    known = await nodes.keep(known, started=clock(), since=known.record.since or clock())
    try:
        await _start_job(remote, nodes, known, server, holder, watch, clock, trial=trial)
    except NodeFailedError as error:
        await nodes.keep(known, backup_failure=evolve(error.failure, at=clock()))
        raise
    except (RefusedError, StepFailedError) as error:
        failure = Failure(clock(), server, Stage.SNAPSHOT, 0, " ".join(str(error).split()))
        await nodes.keep(known, backup_failure=failure)
        raise


async def _start_job(
    remote: NodeScriptRunner,
    nodes: BackupNodes,
    known: KnownBackups,
    server: str,
    holder: str,
    watch: ProgressListener,
    clock: Callable[[], float],
    *,
    trial: bool,
) -> None:
    config, record = remote.config, known.record
    schedule, first, with_ctdb = schedule_of(config.backup), first_mount(config), has_ctdb_identity(config)
    prepared = await nodes.call(
        server,
        "the backup",
        "prepare_backup",
        mount=config.mounts[first],
        with_ctdb=with_ctdb,
        may_create=record.backup is None,  # a repository that has vanished must not be replaced without a word
    )
    async with AsyncExitStack() as stack:
        views: list[ConsistentView] = []
        for resource in _resources_with_mounts(config):
            wished = views[0].node if views else ""
            views.append(await stack.enter_async_context(consistent_view(remote, resource, holder, watch, node=wished)))
        folders = {mount: folder for view in views for mount, folder in view.folders.items()}
        if lacking := [mount for mount in config.mounts.values() if mount not in folders]:
            raise StepFailedError(f"the snapshot lacks {lacking[0]}, because no node has a file system mounted there")
        state = await nodes.start_job(
            views[0].node,
            "backup",
            at=max(clock(), record.started),
            cluster=config.cluster.name,
            record=record.to_json(),
            pair=prepared["pair"],
            files=prepared["files"] | _config_files(config),
            first=first,
            with_ctdb=with_ctdb,
            views={name: folders[mount] for name, mount in config.mounts.items()},
            view_top=views[0].folder,
            validity_checks=[view.validity_check for view in views],
            upload_kib=round(config.backup.upload_limit * KIB_IN_MBIT),
            trial=trial or schedule.is_trial_due(record, clock()),
            part=schedule.part_to_read(record),
        )
        for view in views:
            await view.leave_to(state["keeper"])


def _resources_with_mounts(config: Config) -> list[str]:
    sections = ((config.service.get(name) or config.filesystem[name]) for name in config.mounts)
    return list(dict.fromkeys(one.resource for one in sections))


def _config_files(config: Config) -> dict[str, str]:
    """cluster.toml with its secrets, and the files that it names."""
    try:
        files = settings_files(config)
    except ConfigError:  # this machine lacks a secret of the alerts, and the files matter more
        files = settings_files(evolve(config, supervise=SuperviseSection(on_nodes=config.supervise.on_nodes)))
    derived = {f"{NODE_UNIT}.service", f"{STEPS_UNIT}.service", *guard_files(config)}
    return {f"config/{one.name}": pack(one.content) for one in files if one.name not in derived}
