"""Saves the victim's changes during a recovery from split brain. The engine does the other steps.

The archive is written on this machine. Its name is the same for each run, so a run that was killed continues with what is there.
"""

from __future__ import annotations

import shutil
import socket
from pathlib import Path

import anyio
from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.durable import write_whole
from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.node.remote import Remote
from orchestrator.recovery.account import name_of
from orchestrator.recovery.archive import Archive, SaveFailedError, need_room, writing
from orchestrator.recovery.file_report import clear_views, report
from orchestrator.recovery.files import FileReport
from orchestrator.recovery.manifest import Changed
from orchestrator.recovery.nodes import still_down
from orchestrator.recovery.request import SaveRequest, Sides, volumes_of
from orchestrator.recovery.save import save, sum_of_changes, survivor_extents, victim_extents
from orchestrator.recovery.saved_files import LIST, SavedFiles, add_files, save_files
from orchestrator.recovery.volume_archives import VolumeArchives, being_made
from orchestrator.run.executor import Leases
from orchestrator.run.watch import Watch
from states.consent import NOT_SAVED, Consent
from states.facts import ClusterFacts
from states.goal import Step
from states.identifiers import Identifiers, same
from states.links import between, link_of
from states.vocabulary import Layer

SUM = "changes.sha256"
"""Beside saved files: the SHA-256 of what the victim had changed when they were saved."""


@frozen
class Saving:
    """Saves the data that only the victim has, when the engine asks for it. `folder`: where archives go. `waived`: the reason not to save.
    `image`: also read the whole disk, so that the whole image can be restored."""

    config: Config
    remote: Remote
    folder: Path
    consents: tuple[Consent, ...]
    watch: Watch
    waived: str = ""
    image: bool = True

    async def __call__(self, step: Step, facts: ClusterFacts, leases: Leases = ()) -> str:
        """Save, and return the place of the verified archive. If it raises RefusedError or SaveFailedError, nothing may be discarded."""
        consent = next(one for one in self.consents if one.resource == step.resource)
        volumes = volumes_of(self.config, consent.resource, consent.victim)
        for volume in volumes:
            left = Sides(step.resource, consent.victim, consent.survivor, volume)  # by a run that was killed
            await clear_views(self.remote, left)
        if self.waived:
            return f"{NOT_SAVED}{self.waived}"
        into = self.folder / name_of(consent)
        requests = [evolve(request_of(self.config, facts, consent, volume), leases=leases, image=self.image)
                    for volume in volumes]
        if len(requests) == 1:
            await self._volume(requests[0], into)
        else:
            await self._volumes(requests, into)
        return f"{socket.gethostname()}:{into}"

    async def _volumes(self, requests: list[SaveRequest], into: Path) -> None:
        """Save every volume that the victim has changed: the discard is about all of them."""
        folder, saved, unchanged = being_made(into), [], []
        for request in requests:
            number = request.volume or 0
            victim = await victim_extents(self.remote, request)
            if lost_nothing(request, victim):
                self.watch.note(f"{request.name}: {request.victim} has changed nothing there. Nothing has to be saved.")
                await still_down(self.remote, request)
                unchanged.append(number)
            else:
                await self._volume(request, folder / str(number), victim)
                saved.append(number)
        first = requests[0]
        found = VolumeArchives(folder, first.resource, first.victim, first.survivor, tuple(saved), tuple(unchanged))
        await anyio.to_thread.run_sync(found.finish, into)

    async def _volume(self, request: SaveRequest, into: Path, victim: Changed | None = None) -> None:
        """Save one volume into the archive `into`: its changed files by name, then its blocks. `victim`: what it
        changed, if that was read already."""
        beside = into.with_name(f"{into.name}.files.partial")
        if missing := await self._files(request, into, beside, victim):
            self.watch.note(_missing_files_note(request, missing))
        await clear_views(self.remote, request)  # nothing of ours may stand on the disk when DRBD takes it
        await save(self.remote, evolve(request, whole=bool(missing) and self.image), into, self.watch)
        with writing(into):
            await anyio.to_thread.run_sync(add_files, Archive.open(into), beside)

    async def _files(self, request: SaveRequest, into: Path, beside: Path, victim: Changed | None) -> str:
        """Save the changed files by name into the folder `beside`, because users mostly ask for single files. Returns
        why some are missing, "" if none is. Raises RefusedError and SaveFailedError if a node, or the disk here, is not
        as it has to be."""
        with writing(into):
            if (into / LIST).exists():  # a complete archive's
                return "; ".join(SavedFiles.read(into).unmapped)
        victim = victim or await victim_extents(self.remote, request)
        if await self._are_there(request, victim, beside):
            return ""
        self.watch.note(f"{request.name}: looking for files that {request.victim} has changed")
        survivor = await survivor_extents(self.remote, request)
        if not victim.extents:  # a link that was lost while nobody wrote
            return ""
        try:
            found = await report(self.remote, request, victim.extents, survivor.extents)
            size = victim.size if found.unmapped and self.image else (victim.extents | survivor.extents).bytes_of(victim.size)
            names = await self._save(request, found, size, beside) if found.to_save() else ()
        except (RefusedError, SaveFailedError):
            raise
        except OrchestrateError as error:
            await _clear(beside)
            return str(error)
        if names:
            sum_ = await sum_of_changes(self.remote, request, victim, self.watch)
            with writing(into):
                await anyio.to_thread.run_sync(write_whole, beside / SUM, sum_.encode())
            self.watch.note(f"{request.name}: {len(names)} files of {request.victim} saved by name. "
                            "To get them: `orchestrate splitbrain extract`")
        elif not found.unmapped:
            self.watch.note(f"{request.name}: {request.victim} has changed no file that has to be saved by name")
        return "; ".join(found.unmapped)

    async def _are_there(self, request: SaveRequest, victim: Changed, beside: Path) -> bool:
        """True if an interrupted run has saved every changed file, and the victim has written nothing since: it may have served again."""
        with writing(beside):
            if not (beside / LIST).exists() or not (beside / SUM).exists() or SavedFiles.read(beside).unmapped:
                return False  # why files were missing may be corrected by now
            before = (beside / SUM).read_text()
        return before == await sum_of_changes(self.remote, request, victim, self.watch)

    async def _save(self, request: SaveRequest, found: FileReport, size: int, beside: Path) -> tuple[str, ...]:
        """Save the files if there is also room for the blocks, `size` bytes, that are saved after them. Returns the saved names."""
        with writing(beside):
            await _clear(beside)
            await anyio.Path(beside).mkdir(parents=True)
        need_room(beside, found.room() + size, request.name, "the changed files, and the blocks")
        return (await save_files(self.remote, request, found, beside)).names


async def _clear(beside: Path) -> None:
    """Delete a half-written save, because its space is needed."""
    await anyio.to_thread.run_sync(shutil.rmtree, beside, True)


def _missing_files_note(request: SaveRequest, missing: str) -> str:
    """Explain what is saved instead if some changed files could not be saved by name."""
    lacks = f"{request.name}: not every changed file of {request.victim} could be saved by name: {missing}"
    if not request.image:
        return f"{lacks}\nOnly its changed blocks are saved, because of --no-image. No file can be read from them alone."
    return (f"{lacks}\nTherefore its whole disk is saved. That takes longer, and as much room as the disk is large.\n"
            "If you can correct the cause, press Ctrl-C, correct it, and type the same command again.\n"
            f"To save only the changed blocks, add --no-image. They are of use only with a copy of the disk of {request.survivor} as it "
            f"is now.")


def lost_nothing(request: SaveRequest, victim: Changed) -> bool:
    """The victim has written nothing to this volume while it was alone, and its record of that goes back to what both
    had."""
    one, other = Identifiers.bare(request.victim_identifiers), Identifiers.bare(request.survivor_identifiers)
    apart = bool(other.bitmap & ~1) and any(same(ours, other.bitmap) for ours in (one.current, one.bitmap))
    return not victim.extents and (same(one.current, other.current) or apart)


def request_of(config: Config, facts: ClusterFacts, consent: Consent, volume: int | None = None) -> SaveRequest:
    """What is to be saved, and from where. Raises KeyError for a resource or a volume that the configuration lacks."""
    name, victim, survivor = consent.resource, consent.victim, consent.survivor
    facts = between(facts, link_of(config.wanted(name), consent))
    here, there = (config.place(name, node).volume(volume) for node in (victim, survivor))
    return SaveRequest(
        name, here.minor, victim, survivor, here.disk, there.disk,
        _numbers(facts, victim, name, volume), _numbers(facts, survivor, name, volume),
        _mount(config, facts, survivor, name), volume=volume, survivor_minor=there.minor,
        third=bool(config.tie_breaker(name) or config.wanted(name).copies),
    )


def _numbers(facts: ClusterFacts, node: str, resource: str, volume: int | None) -> str:
    """The identifiers that the node has now, with the Primary bit. The node is asked later whether it still has them."""
    found = next(one for one in facts.node(node).side(resource).each if volume in (None, one.volume))
    return str(found.identifiers or Identifiers(0, 0, (0, 0), frozenset()))


def _mount(config: Config, facts: ClusterFacts, node: str, resource: str) -> str:
    """Where the node has the resource's file system mounted; "" if nowhere."""
    for name, section in config.filesystem.items():
        if section.resource == resource and facts.node(node).layer(f"mount {name}").state is Layer.UP:
            return section.mount
    return ""
