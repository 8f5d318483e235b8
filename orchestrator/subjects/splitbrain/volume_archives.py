"""The archive of a resource with several volumes: a folder with an archive for each volume that the victim has changed.

    ARCHIVE/manifest.json      which volumes there are, and which of them the victim did not change; written last
    ARCHIVE/0, ARCHIVE/1, ...  an archive (archive.py) of the volume of that number

Whatever opens an archive opens one of these. Until all of them are verified the folder is called ARCHIVE.partial.
"""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

from attrs import asdict, frozen

from orchestrator.durable_files import fsync_folder, write_atomically
from orchestrator.subjects.splitbrain.archive import Archive, translate_disk_errors
from orchestrator.subjects.splitbrain.manifest import MULTI_VOLUME_FORMAT, DamagedArchiveError
from orchestrator.subjects.splitbrain.saved_files import NoSuchFileError, SavedFiles


@frozen
class VolumeArchives:
    """What a resource's archive says of its volumes. `saved`, `unchanged`: their numbers."""

    folder: Path
    resource: str
    victim: str
    survivor: str
    saved: tuple[int, ...]
    unchanged: tuple[int, ...]

    @classmethod
    def from_folder(cls, folder: Path) -> VolumeArchives | None:
        """None if the folder is no archive of several volumes: then `Archive.open` says what it is."""
        try:
            data = json.loads((folder / "manifest.json").read_text())
        except (OSError, ValueError, RecursionError):
            return None
        if not isinstance(data, dict) or data.get("format") != MULTI_VOLUME_FORMAT:
            return None
        try:
            saved, unchanged = tuple(data["saved"]), tuple(data["unchanged"])
            return cls(folder, data["resource"], data["victim"], data["survivor"], saved, unchanged)
        except (KeyError, TypeError) as error:
            why = f"{type(error).__name__}: {error}"
            raise DamagedArchiveError(f"{folder / 'manifest.json'}: not a manifest of ours: {why}") from error

    @property
    def opened_archives(self) -> tuple[Archive, ...]:
        """The archive of each saved volume. Raises DamagedArchiveError if one is missing."""
        return tuple(Archive.open(self.folder / str(number)) for number in self.saved)

    def manifest_json(self) -> dict[str, Any]:
        """As `manifest.json` has it."""
        return {"format": MULTI_VOLUME_FORMAT, **{key: value for key, value in asdict(self).items() if key != "folder"}}

    def finish(self, into: Path) -> None:
        """Write the manifest, once every volume is verified, and give the archive its final name."""
        with translate_disk_errors(into):
            self.folder.mkdir(parents=True, exist_ok=True)
            write_atomically(
                self.folder / "manifest.json", (json.dumps(self.manifest_json(), indent=1) + "\n").encode()
            )
            if self.folder != into:
                self.folder.rename(into)
                fsync_folder(into.parent)


def partial_or_final_folder(into: Path) -> Path:
    """Where the volumes of the archive `into` are: in itself once it is complete, until then beside it."""
    return into if os.path.lexists(into) else into.with_name(f"{into.name}.partial")


def saved_files_in(folder: Path) -> tuple[SavedFiles, ...]:
    """The saved files of an archive, of each volume that has some. NoSuchFileError if there are none."""
    several = VolumeArchives.from_folder(folder)
    if several is None:
        return (SavedFiles.from_folder(folder),)
    found = tuple(
        SavedFiles.from_folder(one.folder) for one in several.opened_archives if one.manifest.files is not None
    )
    if not found:
        raise NoSuchFileError(f"{folder}: no saved files")
    return found


def saved_files_holding_path(saved: tuple[SavedFiles, ...], path: str) -> SavedFiles:
    """The saved files of the volume that has PATH. NoSuchFileError if none has it, or more than one."""
    found = [one for one in saved if path.strip("/") in one.names] or [one for one in saved if one.matching_names(path)]
    if len(found) != 1:
        names = ", ".join(name for one in found for name in one.matching_names(path))
        lists = "".join(f"\n  To list them: tar -tzf {one.tar}" for one in saved)
        why = f"was saved more than once: {names}" if found else "is not among the saved files"
        raise NoSuchFileError(f"{path} {why}{lists}")
    return found[0]
