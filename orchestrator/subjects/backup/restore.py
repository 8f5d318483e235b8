"""The job of a rebuild: restores a backup onto mounted, blank file systems. If it is interrupted, the next call goes on."""

from __future__ import annotations

from collections.abc import Callable

import anyio

from orchestrator.config import Config
from orchestrator.config.mount_options import FLUSH_EACH_NAME, options_for_shares
from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.run.job import JobSite, RowWork, running_job
from orchestrator.subjects.backup.nodes import (
    BackupNodes,
    NodeFailedError,
    first_mount,
    has_ctdb_identity,
    nodes_with,
    resources_with_mounts,
)
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.sanitize import sanitize_text
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.job import JobKind
from states.model.layer_names import layer_id
from states.model.profiles import FILE_SERVER_LAYERS
from states.model.remedy import UP, advise_edit
from states.model.state_enums import Layer
from states.rules.jobs import seen_job
from states.subjects.backup.record import JobOnNode
from states.subjects.backup.restore import RestoreTarget, is_restored, refuse_restore, refuse_unfit_targets
from states.subjects.backup.table import REBUILD, Rebuild, rebuild_state
from states.watch.leadership import supervisor_status_of_nodes

POLL_SECONDS = 2.0
SILENT_POLLS = 30


async def follow_job(
    nodes: BackupNodes, node: str, show: Callable[[JobOnNode], None], *, about_files: bool = False
) -> JobOnNode | None:
    """Wait until the job on that node has ended, and return it if it is a restore that has failed. Raises
    StepFailedError if the node stays silent. `about_files`: as for `BackupNodes.read`."""
    silent = 0
    while silent < SILENT_POLLS:
        known = await nodes.read([node], about_files=about_files)
        if known.copies and (known.job is None or not known.job.runs):
            return known.job
        if known.job is not None:
            show(known.job)
        silent = 0 if known.copies else silent + 1
        await anyio.sleep(POLL_SECONDS)
    raise StepFailedError(
        f"{node} has stopped answering in the middle of its work. If it still runs, that work goes on.\n  next: type the same again"
    )


async def restore_backup(site: JobSite, facts: ClusterFacts, show: Callable[[JobOnNode], None]) -> bool:
    """Restore the backup that cluster.toml names, or follow the restore that runs. Return False if the backup was
    restored before. Raises RefusedError, ConfigError, LeaseHeldError and StepFailedError."""
    config = site.remote.config
    nodes, time = BackupNodes.of(site.remote.transport, config, config.backup.restore_from), config.backup.restore
    homes = {name: nodes_with(config, facts, f"mount {name}") for name in config.mounts}
    if unmounted := [name for name, found in homes.items() if not found]:
        raise StepFailedError(f"no node has mounted {unmounted[0]}.\n  next: orchestrate status")
    on_node = (await nodes.read(node.name for node in facts.nodes if node.reachable)).job
    targets = await _inspect(config, nodes, homes)
    state = rebuild_state(time, on_node, targets)
    if state is Rebuild.RESTORED and seen_job(facts, JobKind.REBUILD) is None:
        return False
    if on_node is not None and state is Rebuild.FILLING:
        node = on_node.node
    else:
        node = _choose_node(config, facts, targets) if state is Rebuild.UNFILLED else homes[first_mount(config)][0]

    async def start() -> None:
        await running.works_as(await _start(config, nodes, node, targets))

    def show_everywhere(job: JobOnNode) -> None:
        show(job)
        running.show_percent(100 * job.done / max(job.total, 1))

    async def follow() -> None:
        running.leaves_work = True
        if (failed := await follow_job(nodes, node, show_everywhere)) is not None and failed.failure is not None:
            raise NodeFailedError("the restore", failed.failure)
        filled = await _inspect(config, nodes, homes)
        if not is_restored(time, filled):
            raise StepFailedError(f"The restore on {node} was interrupted.\n  next: type the same again")
        for target in filled:
            for path in target.left_out:
                place = sanitize_text(f"{config.mounts[target.name]}{path}")
                site.watch.show_message(f"warning: Not restored, because Linux allows a path 4,095 bytes: {place}")

    job, resource = site.new_job(JobKind.REBUILD, node), resources_with_mounts(config)[0]
    async with running_job(site, job, facts, resource) as running:
        works = {"start_restore": RowWork(node, start), "restore_files": RowWork(node, follow)}
        await running.follow(REBUILD, state, None, works)
    return state is not Rebuild.RESTORED


async def _inspect(config: Config, nodes: BackupNodes, homes: dict[str, list[str]]) -> list[RestoreTarget]:
    return [
        RestoreTarget(**await nodes.call(homes[name][0], "the restore", "inspect_mount", name=name, mount=mount))
        for name, mount in config.mounts.items()
    ]


def _choose_node(config: Config, facts: ClusterFacts, targets: list[RestoreTarget]) -> str:
    """Return the node that is to restore. Raises RefusedError unless the restore may begin."""
    time = config.backup.restore
    servers = (
        one for node in facts.nodes for one in node.layers if layer_id(one.name).kind in (*FILE_SERVER_LAYERS, "units")
    )
    is_served = any(one.state is Layer.UP for one in servers) or supervisor_status_of_nodes(facts, "").watched
    if refused := refuse_restore(time, targets, is_served=bool(is_served)):
        raise RefusedError(refused)
    only = config.backup_places[config.backup.restore_from].node
    homes = nodes_with(config, facts, *(f"mount {name}" for name in config.mounts))
    node = next((one for one in homes if only in ("", one)), None)
    if node is None:
        advice = advise_edit("delete `prefer` from each service, and type `orchestrate down`", UP)
        seen = f"{only} has the backup, but not all file systems" if only else "no node has all file systems"
        raise RefusedError(Refused("restore-onto-blank", f"restore the backup of {time}", seen, advice))
    return node


async def _start(config: Config, nodes: BackupNodes, node: str, targets: list[RestoreTarget]) -> int:
    """Start the restore, if the backup fits into the file systems, and return its process on the node."""
    time, listed = config.backup.restore, await nodes.list_backups(node)
    chosen = next((one for one in listed if one.time == time), None)
    if chosen is None:
        raise ConfigError(
            f"the repository has no backup of {time}.\n  To see those that it has: orchestrate backups list"
        )
    if refused := refuse_unfit_targets(chosen, {one.name: one.total_bytes for one in targets}):
        raise RefusedError(refused)
    state = await nodes.start_job(
        node,
        "restore",
        backup=listed[chosen],
        mounts=config.mounts,
        flushing_options={
            mount: option
            for name, mount in config.mounts.items()
            for option in options_for_shares(config, name)
            if option in FLUSH_EACH_NAME
        },
        first=first_mount(config),
        ctdb_number=config.storage_nodes.index(node) if has_ctdb_identity(config) else None,
        ctdb_name_file=RECORD_PATHS["CTDB_NAME_FILE"],
    )
    return int(state["pid"])
