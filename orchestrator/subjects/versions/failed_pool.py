"""Makes the failed thin pool of one node again, and fills it from the other node. The node's start makes the copy, as
it does for a new disk."""

from __future__ import annotations

import json

from attrs import evolve, frozen

from orchestrator.errors import RefusedError, failure
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell
from orchestrator.run.rolling_job import JobRequest, NodeWork, WorkOnNode
from orchestrator.subjects.disk.failed_disk import remake_group, require_disks_for_new_group
from orchestrator.subjects.disk.look import CACHE_TAG
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.files import volume_of_disk
from orchestrator.subjects.versions.pair import VersionedPair
from orchestrator.subjects.versions.take import node_shell
from orchestrator.subjects.versions.validate import versioned_resource
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.machines.rolling import Rolling
from states.model.goal import Refused
from states.model.job import JobKind
from states.model.state_enums import Direction
from states.rules.jobs import ERASE_RULE, refuse_erasing_without_other_copy, seen_job
from states.subjects.versions.failed_pool import PoolOnDisk, refuse_to_erase

SCRIPT = (
    f"layout_tag={places.LAYOUT_TAG} mounts_dir={places.MOUNTS_DIR} whole={places.WHOLE}\n"
    f"{read_scripts('subjects/disk/rebuild_pool.sh')}"
)
BACKUP_TAG = "orchestrate-backup-"
"""Begins the tag that `snapshots/view.sh` gives the snapshot of a backup. A power cut leaves that snapshot behind."""
BROKEN = ("failed", "metadata_read_only")
REBUILD_SECONDS = 1800.0
"""LVM fills the metadata and its spare with zeros, and each can have 16 GiB."""


@frozen
class PoolRebuild:
    """`erased`: the pool that the job erases; None if an interrupted job has done that. `evidence`: LVM's words about its
    failure. `lost`: its versions that the other node lacks."""

    request: JobRequest
    erased: PoolOnDisk | None = None
    evidence: str = ""
    lost: tuple[int, ...] = ()


async def plan_rebuild(pair: VersionedPair, node: str) -> PoolRebuild:
    """Ask the node's LVM, and change nothing. Raises RefusedError and StepFailedError."""
    config, report = pair.remote.config, pair.reports.get(node)
    found = await read_pool(pair.remote, node)

    def request(work: NodeWork) -> JobRequest:
        return JobRequest(JobKind.POOL, config.build_goal(Direction.UP), [work], arguments=(node,))

    earlier = seen_job(pair.facts, JobKind.POOL)
    if found.works and earlier is not None and earlier.job.node == node:
        return PoolRebuild(request(NodeWork(node, needs_stop=False)))
    if refused := refuse_to_erase(found, report):
        raise RefusedError(refused)
    wanted = config.wanted_resource_state(versioned_resource(config))
    if why := refuse_erasing_without_other_copy(pair.facts, wanted, node):
        raise RefusedError(Refused(ERASE_RULE, f"rebuild the pool on {node}", *why))
    if found.remakes_group:
        await require_disks_for_new_group(pair.remote, node)
    job = request(_rebuilding_work(found))
    if found.is_half_rebuilt:
        return PoolRebuild(job)
    elsewhere = {at for one in pair.reports.values() if one.node != node for at in one.versions}
    lost = tuple(at for at in found.versions if at not in elsewhere)
    evidence = report.activation_failure if report and not found.is_active else "it takes no more writes"
    evidence = "one of its disks is missing" if found.lacks_disk else evidence
    return PoolRebuild(job, found, evidence, lost)


def _rebuilding_work(shown: PoolOnDisk) -> NodeWork:
    async def rebuild(on: WorkOnNode) -> bool:
        if await read_pool(on.remote, shown.node) != shown:
            seen = "LVM describes it differently than at the beginning of this command"
            raise failure(f"The pool on {shown.node} is not erased", seen, "type the same again")
        words = filter(None, (*shown.volume.split("/"), shown.pool))
        shell = _shell(on.remote.transport, shown.node, on.guard)
        if shown.remakes_group:
            await remake_group(on.remote, shell, "unmount_versions")
            return False
        await shell.call("make its pool again", "rebuild_pool", *words, limit=REBUILD_SECONDS)
        return False

    return NodeWork(shown.node, {Rolling.FAILED_POOL: rebuild})


def _shell(transport: Transport, node: str, guard: str = "") -> NodeShell:
    shell = node_shell(transport, node)
    return evolve(shell, script="\n".join((shell.script, SCRIPT, guard)))


async def read_pool(remote: NodeScriptRunner, node: str) -> PoolOnDisk:
    """Ask a node's LVM about the pool below DRBD. Raises StepFailedError."""
    disk = remote.config.backing_disk_of(versioned_resource(remote.config), node)
    if not (volume := volume_of_disk(disk)):
        return PoolOnDisk(node, disk)
    shell, group = _shell(remote.transport, node), volume.partition("/")[0]
    listed, tags = [await shell.call("ask LVM", word, group) for word in ("describe_group", "layout_tags")]
    try:
        return parse_pool(node, volume, listed, tags, is_prepared=node in remote.config.prepare.disks)
    except (ValueError, LookupError, TypeError) as error:
        raise failure(f"The answer of LVM on {node} cannot be read", repr(error), f"type `lvs -a` on {node}") from error


def parse_pool(node: str, volume: str, listed: str, tags: str, *, is_prepared: bool = False) -> PoolOnDisk:
    """Parse the output of the shell functions `describe_group` and `layout_tags`. `is_prepared`: [prepare] names the
    node's disks."""
    rows, name = json.loads(listed)["report"][0]["lv"], volume.partition("/")[2]
    found = PoolOnDisk(node, volume, lacks_disk=any(row["vg_missing_pv_count"] != "0" for row in rows))
    own = next((row for row in rows if row["lv_name"] == name), None)
    if (
        own is None
        and is_prepared
        and all(row["lv_name"] in (CACHE_TAG, "[lvol0_pmspare]") for row in rows)
        and not tags
    ):
        return evolve(found, is_half_rebuilt=True, remakes_group=True)
    if own is None:
        return evolve(found, is_half_rebuilt=tags.startswith(f"{places.LAYOUT_TAG}={name}="))
    if not (pool := own["pool_lv"]):
        return found
    others = [row for row in rows if row["pool_lv"] == pool and row is not own]
    times = {row["lv_name"]: _time_of_snapshot(name, row["lv_name"]) for row in others}
    strangers = (row for row in others if times[row["lv_name"]] is None and not row["lv_tags"].startswith(BACKUP_TAG))
    parts = (row for row in rows if row["lv_name"] in (f"[{pool}_tdata]", f"[{pool}_tmeta]"))
    remakes_group = is_prepared and (found.lacks_disk or any(CACHE_TAG in row["lv_name"] for row in rows))
    ours = {name, pool, CACHE_TAG, *times}
    beside = (row for row in rows if remakes_group and row["lv_name"] not in ours and row["lv_name"][0] != "[")
    return evolve(
        found,
        pool=pool,
        is_active=bool(own["lv_active_locally"]),
        is_broken=any(row["lv_name"] == pool and row["lv_health_status"] in BROKEN for row in rows),
        versions=tuple(sorted(at for one, at in times.items() if at and not one.endswith(places.UNFINISHED))),
        strangers=tuple(dict.fromkeys(row["lv_name"] for row in (*strangers, *beside))),
        remakes_group=remakes_group,
        is_plain=all(row["segtype"] == "linear" for row in parts),
    )


def _time_of_snapshot(volume: str, name: str) -> int | None:
    origin, _, stamp = name.removesuffix(places.UNFINISHED).rpartition(places.INFIX)
    return places.time_of(stamp) if origin == volume else None
