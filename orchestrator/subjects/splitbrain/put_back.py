"""Prepares to put the files of an archive back: finds each file system's mount, and compares the files with it."""

from __future__ import annotations

import datetime as dt
import hashlib
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from attrs import frozen

from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.job import JobSite, running_job
from orchestrator.subjects.placing.files import Placement
from orchestrator.subjects.placing.on_node import PlacingAction
from orchestrator.subjects.placing.placer import MountOnNode, Placer, Preview, describe_mount, rights_in
from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.assess import assess_resources
from orchestrator.subjects.splitbrain.files_of_volume import FilesOfVolume, read_saved_files
from orchestrator.subjects.splitbrain.manifest import Manifest
from orchestrator.subjects.splitbrain.node_disk import CannotInspectError, NodeDisk, lv_name_from_dm_name
from orchestrator.subjects.splitbrain.saved_files import NoSuchFileError, SavedFiles
from orchestrator.subjects.splitbrain.volume_archives import VolumeArchives
from states.machines.requests import PUT_BACK
from states.model.facts import ClusterFacts
from states.model.goal import RefusalKind, Refused
from states.model.job import JobKind
from states.model.remedy import PROGRAM, STATUS, Advice
from states.model.size_format import format_size
from states.model.state_enums import Direction, Role

Progress = Callable[[str, int, int], None]


@frozen
class SavedVolume:
    """The files of one file system in an archive. `number`: of DRBD's volume."""

    manifest: Manifest
    resource: str
    number: int
    source: FilesOfVolume

    @property
    def label(self) -> str:
        """What the name of a file gets if its own name is taken."""
        day = dt.datetime.fromtimestamp(self.manifest.flushed, dt.UTC).date()
        return f"conflict copy {self.manifest.victim.node.partition('.')[0]} {day}"

    @property
    def workroom(self) -> str:
        """The name of the workroom on the node. It is the same for every copy of this archive, under whatever name."""
        identity = f"{self.manifest.victim.identifiers} {self.manifest.data_sha256} {self.manifest.flushed}"
        return f"put-back-{hashlib.sha256(identity.encode()).hexdigest()[:16]}"


@frozen
class PreparedVolume:
    """One file system, with what would be done there."""

    saved: SavedVolume
    placer: Placer
    preview: Preview


def read_archive(config: Config, folder: Path, progress: Progress) -> list[SavedVolume]:
    """Read and check an archive, and return the saved files of each file system. Raises ConfigError for the archive of
    another cluster, NoSuchFileError, DamagedArchiveError and StepFailedError."""
    several = VolumeArchives.from_folder(folder)
    archives = [one for one in several.opened_archives if one.manifest.files] if several else [Archive.open(folder)]
    if not archives:
        raise NoSuchFileError(f"{folder}: no saved files")
    found = []
    for archive in archives:
        name = archive.manifest.resource
        _require_own_archive(config, archive.manifest)
        saved = SavedFiles.from_folder(archive.folder)
        sources = read_saved_files(saved, name, partial(progress, f"checking the archive of {name}"))
        found += [SavedVolume(archive.manifest, *_resource_and_volume(archive.manifest), one) for one in sources]
    return found


def _resource_and_volume(manifest: Manifest) -> tuple[str, int]:
    resource, _, number = manifest.resource.partition("/")
    return resource, int(number) if number.isdecimal() else 0


def _require_own_archive(config: Config, manifest: Manifest) -> None:
    """Raise ConfigError unless the archive belongs to this cluster. One of the archive's two nodes may have been
    replaced since."""
    (resource, number), nodes = _resource_and_volume(manifest), (manifest.survivor.node, manifest.victim.node)
    known = [node for node in nodes if node in config.storage_nodes and resource in config.resource]
    if not known or all(one.number != number for one in config.resource_placement(resource, known[0]).volumes):
        raise ConfigError(
            f"This archive is not of the cluster in {config.path}.\n"
            f"  It has {manifest.resource} of {' and '.join(nodes)}.\n"
            "  To name another cluster: -c FILE"
        )


def refuse_if_split(config: Config, facts: ClusterFacts, resource: str) -> None:
    """Raise RefusedError if the resource is in split brain, because the next recovery might discard the files again."""
    goal = config.build_goal(Direction.UP)
    if any(one.split for one in assess_resources(goal, facts, (resource,), frozenset())):
        advice = Advice("to repair that first", (PROGRAM, "recover-splitbrain", resource, "--plan"))
        raise _refusal(f"{resource} is in split brain", advice)


async def prepare(
    remote: NodeScriptRunner, facts: ClusterFacts, saved: SavedVolume, progress: Progress
) -> PreparedVolume:
    """Find the mount of a saved file system, and compare the saved files with it. Nothing is changed. Raises
    RefusedError if no node has the file system mounted, and StepFailedError."""
    mount, kind = await find_mount(remote, facts, saved)
    source = saved.source
    if source.saved.rights is None and kind == "gfs2" and mount.has_acls:
        source = source.without_acls()  # releases up to 0.3.0 read a GFS2 without the mount option `acl`
    placer = Placer(mount, source, saved.label, saved.workroom)
    preview = await placer.preview(remote.transport, partial(progress, f"comparing with {mount.path}"))
    return PreparedVolume(saved, placer, preview)


async def find_mount(remote: NodeScriptRunner, facts: ClusterFacts, saved: SavedVolume) -> tuple[MountOnNode, str]:
    """Return the mount of a saved file system, and its type. The mount is found by its device, so it need not be where
    it was."""
    resource, nodes = saved.resource, remote.config.storage_nodes
    for node in sorted(nodes, key=lambda node: node != saved.manifest.survivor.node):
        if not facts.node(node).reachable or facts.node(node).side(resource).role is not Role.PRIMARY:
            continue
        try:
            mounts = await NodeDisk(remote, node, resource, volume=saved.number).list_mounts()
        except CannotInspectError as why:
            raise StepFailedError(f"The mounts of {node} cannot be read: {why}") from why
        for kind, where, mapped, _ in mounts:
            if lv_name_from_dm_name(mapped) == saved.source.volume:
                mount = await describe_mount(remote.transport, node, where, rights_in(saved.source))
                if mount.is_mounted:
                    return mount, kind
    silent = [node for node in nodes if not facts.node(node).reachable]
    seen = f"no node has {saved.source.prefix} mounted"
    raise (
        _refusal(
            f"{seen}, or it is {' or '.join(silent)}, which cannot be reached" if silent else seen,
            Advice("to see how to serve it", STATUS),
            RefusalKind.UNREACHABLE if silent else RefusalKind.RULE,
        )
    )


def refuse_without_room(preview: Preview) -> None:
    """Raises RefusedError if the files would fill the file system."""
    if preview.needed_bytes > preview.usable_bytes:
        needed, usable = format_size(preview.needed_bytes / 1024), format_size(preview.usable_bytes / 1024)
        seen = f"they need {needed}, and {preview.mount.path} can spare {usable}"
    elif preview.lacks_inodes:
        seen = f"they need {preview.new_inodes} inodes, and {preview.mount.path} has {preview.mount.free_inodes} free"
    else:
        return
    raise _refusal(seen, Advice("delete files there, or grow it. To read how", (PROGRAM, "explain", "growing")))


def _refusal(seen: str, advice: Advice, kind: RefusalKind = RefusalKind.RULE) -> RefusedError:
    return RefusedError(Refused("put-back-has-a-place", "put the files back", seen, advice, kind))


Outcomes = list[tuple[PreparedVolume, Sequence[Placement]]]


async def put_files_back(site: JobSite, archive: str, volumes: list[PreparedVolume], progress: Progress) -> Outcomes:
    """Carry out what `prepare` has shown, as a job. Raises RefusedError, LeaseHeldError and StepFailedError."""
    outcomes: Outcomes = []
    job = site.new_job(JobKind.PUT_BACK, volumes[0].preview.mount.node, arguments=(archive,))
    async with running_job(site, job, await look_at_all_nodes(site.remote)) as running:
        for volume in volumes:
            running.resource, running.leaves_work, mount = volume.saved.resource, True, volume.preview.mount
            shown = partial(progress, f"putting files back into {mount.path}")
            place = partial(volume.placer.place, site.remote.transport, volume.preview, shown)
            outcomes.append((volume, await running.take(PUT_BACK, mount.node, place)))
        running.has_left_files_out = any(one.action is PlacingAction.FAILED for _, placed in outcomes for one in placed)
    return outcomes
