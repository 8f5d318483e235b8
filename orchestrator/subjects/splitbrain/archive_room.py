"""How much room the archive of a victim may take, estimated while both sides still serve."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path

from attrs import evolve, frozen

from orchestrator.errors import RefusedError
from orchestrator.subjects.splitbrain.archive import OTHER_FOLDER_ADVICE, free_bytes, with_spare_room
from orchestrator.subjects.splitbrain.file_changes import FileReport
from orchestrator.subjects.splitbrain.save_request import LARGE_DISK_BYTES
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Refused
from states.model.size_format import format_size
from states.model.state_enums import Layer
from states.subjects.splitbrain.assessment import SplitBrainAssessment


@frozen
class ArchiveRoom:
    """An estimate of the room that a victim's archive needs. Bytes: `disk` of the volumes that are saved; `own` and
    `theirs` of the blocks that the victim and the survivor have changed. `files`: None if they were not listed.
    `image`, `changed_parts`: as in VictimSaver."""

    resource: str
    victim: str
    disk: int
    own: int
    theirs: int
    files: FileReport | None = None
    image: bool = True
    changed_parts: bool = False

    @classmethod
    def of_victim(cls, facts: ClusterFacts, found: SplitBrainAssessment, victim: str) -> ArchiveRoom:
        """Estimate the room from DRBD's counters. A side that is down has no counters, so its changes count only when
        they are saved."""
        own, theirs = sorted(found.sides, key=lambda side: side.node != victim)
        unchanged = {one.number for one in own.volumes if one.changed == 0}
        disk = max(
            sum(one.volume.size or 0 for one in volumes if one.volume.number not in unchanged)
            for volumes in (facts.node(side.node).side(found.resource).each for side in found.sides)
        )
        return cls(found.resource, victim, disk * 1024, (own.changed or 0) * 1024, (theirs.changed or 0) * 1024)

    @property
    def saves_whole_disk(self) -> bool:
        """Whether the whole disk is saved, because some files cannot be listed."""
        return self.image and self.files is not None and bool(self.files.unmapped)

    @property
    def most_bytes(self) -> int:
        """The room that is enough for all files and all blocks."""
        return with_spare_room(2 * self.disk)

    @property
    def needed_bytes(self) -> int:
        """The room that the archive needs if nothing can be compressed."""
        changed = min(self.own + self.theirs, self.disk)
        listed = self.files is None or not self.files.unmapped
        own_only = listed and not self.image and self.disk > LARGE_DISK_BYTES
        blocks = self.disk if self.saves_whole_disk else self.own if own_only else changed
        if self.files is None:
            return with_spare_room(blocks)
        report = self.files.with_victim(self.victim)
        files = report.bytes_to_save()
        if self.changed_parts:  # the bitmaps on the disks lag behind the counters
            files = min(files, report.bytes_to_save(changed_parts=True) + changed)
        return with_spare_room(blocks + files)

    def smaller_ways(self) -> list[tuple[str, int]]:
        """Options that at least halve the room, and the bytes with each."""
        ways = [
            ("--changed-parts", evolve(self, changed_parts=True).needed_bytes),
            ("--no-image", evolve(self, image=False).needed_bytes),
        ]
        both = evolve(self, image=False, changed_parts=True).needed_bytes
        if 2 * both <= min(size for _, size in ways):
            ways.append(("--changed-parts --no-image", both))
        return [(options, size) for options, size in ways if 2 * size <= self.needed_bytes]

    def describe(self) -> str:
        """Describe the needed room, and the options that reduce it."""
        why = ", because files cannot be listed and the whole disk is saved" if self.saves_whole_disk else ""
        more = ", and room for the changed files" if self.files is None and self.own else ""
        ways = "".join(f"; with {options} {format_size(size / 1024)}" for options, size in self.smaller_ways())
        return f"up to {format_size(self.needed_bytes / 1024)}{why}{more}{ways}"


def refuse_if_mount_hides_archives(
    folder: Path, mounts: Mapping[str, str], own_node: NodeFacts, victims: Collection[str]
) -> None:
    """Raise RefusedError if the archives' folder lies in a file system that is not mounted on this node during the
    save. This is for a command that is typed on a node. `mounts`: as `Config.mounts`."""
    for name, mount in mounts.items():
        stays_mounted = own_node.name not in victims and own_node.layer(f"mount {name}").state is Layer.UP
        if not stays_mounted and folder.resolve().is_relative_to(Path(mount).resolve()):
            seen = f"{folder} lies in {mount}, which is not mounted on {own_node.name} during the save"
            advice = f"name a folder outside {mount} with `--archive FOLDER`"
            raise RefusedError(Refused("save-before-discard", "save the victim's changes", seen, advice))


def refuse_if_archives_do_not_fit(rooms: list[ArchiveRoom], folder: Path) -> None:
    """Raise RefusedError (save-before-discard) if the folder has too little room for the archives. Raises
    SaveFailedError if its free room cannot be read."""
    needed, free = sum(one.needed_bytes for one in rooms), free_bytes(folder)
    if needed <= free:
        return
    seen = "; ".join(f"the archive of {one.resource} needs {one.describe()}" for one in rooms)
    fitting = (way for one in rooms for way, size in one.smaller_ways() if needed - one.needed_bytes + size <= free)
    smaller = next((f"add {way} to save less, or " for way in fitting), "")
    raise RefusedError(
        Refused(
            "save-before-discard",
            f"save {' and '.join(one.resource for one in rooms)}",
            f"{folder} has {format_size(free / 1024)} free, and {seen}. Nothing was stopped",
            f"make room there, or {smaller}{OTHER_FOLDER_ADVICE}",
        )
    )
