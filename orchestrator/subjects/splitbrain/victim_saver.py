"""Saves the victim's changes during a recovery from split brain. The engine does the other steps.

The archive is written on this machine. Its name is the same for each run, so a run that was killed continues with what
is there.
"""

from __future__ import annotations

import shutil
import socket
from pathlib import Path

import anyio
from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.durable_files import write_atomically
from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import Leases
from orchestrator.subjects.splitbrain.archive import Archive, SaveFailedError, refuse_if_no_space, translate_disk_errors
from orchestrator.subjects.splitbrain.compare_files import exact_file_report, remove_inspection_mounts
from orchestrator.subjects.splitbrain.file_changes import FileReport
from orchestrator.subjects.splitbrain.manifest import ChangedBlocks
from orchestrator.subjects.splitbrain.node_commands_for_saving import check_victim_down_and_tidy
from orchestrator.subjects.splitbrain.report import archive_folder_name
from orchestrator.subjects.splitbrain.save_blocks import (
    blocks_to_save,
    hash_victim_changes,
    read_survivor_extents,
    read_victim_extents,
    save_victim_blocks,
)
from orchestrator.subjects.splitbrain.save_request import SaveRequest, VictimAndSurvivor, volume_numbers
from orchestrator.subjects.splitbrain.saved_files import (
    FILE_LIST_NAME,
    SavedFiles,
    move_files_into_archive,
    save_changed_files,
)
from orchestrator.subjects.splitbrain.volume_archives import VolumeArchives, partial_or_final_folder
from states.model.consent import NOT_SAVED, Consent
from states.model.facts import ClusterFacts
from states.model.generation_identifiers import Identifiers, same_generation
from states.model.goal import Step
from states.model.state_enums import Layer
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair, node_pair_of_consent

CHANGES_SHA256_FILE = "changes.sha256"
"""Beside saved files: the SHA-256 of what the victim had changed when they were saved."""


@frozen
class VictimSaver:
    """Saves the data that only the victim has, when the engine asks for it. `folder`: where archives go. `waived`: the
    reason not to save. `image`: also read the whole disk, so that the whole image can be restored; a large
    disk only with `read_all`. `changed_parts`: of a large file, save only what differs from the survivor's."""

    config: Config
    remote: NodeScriptRunner
    folder: Path
    consents: tuple[Consent, ...]
    watch: ProgressListener
    waived: str = ""
    image: bool = True
    read_all: bool = False
    changed_parts: bool = False

    async def __call__(self, step: Step, facts: ClusterFacts, leases: Leases = ()) -> str:
        """Save, and return the place of the verified archive. If it raises RefusedError or SaveFailedError, nothing may
        be discarded."""
        consent = next(one for one in self.consents if one.resource == step.resource)
        volumes = volume_numbers(self.config, consent.resource, consent.victim)
        for volume in volumes:
            # by a run that was killed
            left = VictimAndSurvivor(step.resource, consent.victim, consent.survivor, volume)
            await remove_inspection_mounts(self.remote, left)
        if self.waived:
            return f"{NOT_SAVED}{self.waived}"
        into = self.folder / archive_folder_name(consent)
        requests = [
            evolve(
                build_save_request(self.config, facts, consent, volume),
                leases=leases,
                image=self.image,
                read_all=self.read_all,
            )
            for volume in volumes
        ]
        if len(requests) == 1:
            await self._save_one_volume(requests[0], into)
        else:
            await self._save_changed_volumes(requests, into)
        return f"{socket.gethostname()}:{into}"

    async def _save_changed_volumes(self, requests: list[SaveRequest], into: Path) -> None:
        """Save every volume that the victim has changed: the discard is about all of them."""
        folder, saved, unchanged = partial_or_final_folder(into), [], []
        for request in requests:
            number = request.volume or 0
            victim = await read_victim_extents(self.remote, request)
            if is_volume_unchanged(request, victim):
                self.watch.show_message(
                    f"{request.volume_name}: {request.victim} has changed nothing there. Nothing has to be saved."
                )
                await check_victim_down_and_tidy(self.remote, request)
                unchanged.append(number)
            else:
                await self._save_one_volume(request, folder / str(number), victim)
                saved.append(number)
        first = requests[0]
        found = VolumeArchives(folder, first.resource, first.victim, first.survivor, tuple(saved), tuple(unchanged))
        await anyio.to_thread.run_sync(found.finish, into)

    async def _save_one_volume(self, request: SaveRequest, into: Path, victim: ChangedBlocks | None = None) -> None:
        """Save one volume into the archive `into`: its changed files by name, then its blocks. `victim`: what it
        changed, if that was read already."""
        beside = into.with_name(f"{into.name}.files.partial")
        if missing := await self._find_and_save_files(request, into, beside, victim):
            self.watch.show_message(_unsaved_files_note(request, missing))
        await remove_inspection_mounts(self.remote, request)  # nothing of ours may stand on the disk when DRBD takes it
        await save_victim_blocks(self.remote, _request_for_blocks(request, files_saved=not missing), into, self.watch)
        with translate_disk_errors(into):
            await anyio.to_thread.run_sync(move_files_into_archive, Archive.open(into), beside)

    async def _find_and_save_files(
        self, request: SaveRequest, into: Path, beside: Path, victim: ChangedBlocks | None
    ) -> str:
        """Save the changed files by name into the folder `beside`, because users mostly ask for single files. Returns
        why some are missing, "" if none is. Raises RefusedError and SaveFailedError if a node, or the disk here, is not
        as it has to be."""
        with translate_disk_errors(into):
            if (into / FILE_LIST_NAME).exists():  # a complete archive's
                return "; ".join(SavedFiles.from_folder(into).unmapped)
        victim = victim or await read_victim_extents(self.remote, request)
        if await self._are_files_already_saved(request, victim, beside):
            return ""
        self.watch.show_message(f"{request.volume_name}: looking for files that {request.victim} has changed")
        survivor = await read_survivor_extents(self.remote, request)
        if request.is_counted and not victim.extents:  # a link that was lost while nobody wrote
            return ""
        try:
            found = await exact_file_report(
                self.remote, request, victim.extents, survivor.extents, is_counted=request.is_counted
            )
            blocks = blocks_to_save(_request_for_blocks(request, files_saved=not found.unmapped), victim, survivor)
            size = blocks.size_bytes(victim.size)
            names = await self._save_files_if_space(request, found, size, beside) if found.changes_to_save() else ()
        except (RefusedError, SaveFailedError):
            raise
        except OrchestrateError as error:
            await _delete_partial_save(beside)
            return str(error)
        if names:
            sum_ = await hash_victim_changes(self.remote, request, victim, self.watch)
            with translate_disk_errors(into):
                await anyio.to_thread.run_sync(write_atomically, beside / CHANGES_SHA256_FILE, sum_.encode())
            self.watch.show_message(
                f"{request.volume_name}: {len(names)} folders and files of {request.victim} saved by name"
            )
        elif not found.unmapped:
            self.watch.show_message(
                f"{request.volume_name}: {request.victim} has changed no file that has to be saved by name"
            )
        return "; ".join(found.unmapped)

    async def _are_files_already_saved(self, request: SaveRequest, victim: ChangedBlocks, beside: Path) -> bool:
        """True if an interrupted run has saved every changed file, and the victim has written nothing since: it may
        have served again."""
        with translate_disk_errors(beside):
            if (
                not (beside / FILE_LIST_NAME).exists()
                or not (beside / CHANGES_SHA256_FILE).exists()
                or SavedFiles.from_folder(beside).unmapped
            ):
                return False  # why files were missing may be corrected by now
            if not self.changed_parts and any(one.needs_base for one in SavedFiles.from_folder(beside).large.values()):
                return False
            before = (beside / CHANGES_SHA256_FILE).read_text()
        return before == await hash_victim_changes(self.remote, request, victim, self.watch)

    async def _save_files_if_space(
        self, request: SaveRequest, found: FileReport, size: int, beside: Path
    ) -> tuple[str, ...]:
        """Save the files if there is also room for the blocks, `size` bytes, that are saved after them. Returns the
        saved names."""
        with translate_disk_errors(beside):
            await _delete_partial_save(beside)
            await anyio.Path(beside).mkdir(parents=True)
        files = found.bytes_to_save(changed_parts=self.changed_parts)
        refuse_if_no_space(beside, files + size, request.volume_name, "the changed files, and the blocks")
        saved = await save_changed_files(
            self.remote, request, found, beside, self.watch, changed_parts=self.changed_parts
        )
        return saved.names


def _request_for_blocks(request: SaveRequest, *, files_saved: bool) -> SaveRequest:
    return evolve(request, whole=request.image and not files_saved, files_saved=files_saved)


async def _delete_partial_save(beside: Path) -> None:
    """Delete a half-written save, because its space is needed."""
    await anyio.to_thread.run_sync(shutil.rmtree, beside, True)


def _unsaved_files_note(request: SaveRequest, missing: str) -> str:
    """Explain what is saved instead if some changed files could not be saved by name."""
    lacks = f"{request.volume_name}: not every changed file of {request.victim} could be saved by name: {missing}"
    if not request.image:
        return (
            f"{lacks}\nOnly its changed blocks are saved, because of --no-image. No file can be read from them alone."
        )
    return (
        f"{lacks}\n"
        "Therefore its whole disk is saved. That takes longer, and as much room as the disk is large.\n"
        "If you can correct the cause, press Ctrl-C, correct it, and type the same command again.\n"
        "To save only the changed blocks, add --no-image. They are of use only with a copy of the disk of "
        f"{request.survivor} as it is now."
    )


def is_volume_unchanged(request: SaveRequest, victim: ChangedBlocks) -> bool:
    """The victim has written nothing to this volume while it was alone, and its record of that goes back to what both
    had."""
    one, other = (
        Identifiers.parse_without_flags(request.victim_identifiers),
        Identifiers.parse_without_flags(request.survivor_identifiers),
    )
    apart = bool(other.bitmap & ~1) and any(same_generation(ours, other.bitmap) for ours in (one.current, one.bitmap))
    return not victim.extents and (same_generation(one.current, other.current) or apart)


def build_save_request(config: Config, facts: ClusterFacts, consent: Consent, volume: int | None = None) -> SaveRequest:
    """What is to be saved, and from where. Raises KeyError for a resource or a volume that the configuration lacks."""
    name, victim, survivor = consent.resource, consent.victim, consent.survivor
    facts = facts_narrowed_to_node_pair(facts, node_pair_of_consent(config.wanted_resource_state(name), consent))
    here, there = (config.resource_placement(name, node).volume_by_number(volume) for node in (victim, survivor))
    return SaveRequest(
        name,
        here.minor,
        victim,
        survivor,
        here.disk,
        there.disk,
        _current_identifiers(facts, victim, name, volume),
        _current_identifiers(facts, survivor, name, volume),
        _active_mount_point(config, facts, survivor, name),
        volume=volume,
        survivor_minor=there.minor,
        third=bool(config.tie_breaker_node(name) or config.wanted_resource_state(name).nodes_if_more_than_two),
    )


def _current_identifiers(facts: ClusterFacts, node: str, resource: str, volume: int | None) -> str:
    """The identifiers that the node has now, with the Primary bit. The node is asked later whether it still has
    them."""
    found = next(one for one in facts.node(node).side(resource).each if volume in (None, one.volume.number))
    return str(found.identifiers or Identifiers(0, 0, (0, 0), frozenset()))


def _active_mount_point(config: Config, facts: ClusterFacts, node: str, resource: str) -> str:
    """Where the node has the resource's file system mounted; "" if nowhere."""
    for name, section in config.filesystem.items():
        if section.resource == resource and facts.node(node).layer(f"mount {name}").state is Layer.UP:
            return section.mount
    return ""
