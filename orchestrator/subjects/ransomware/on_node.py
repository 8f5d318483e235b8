"""The program on a node that compares versions for its guard, and restores the files of incidents for a command."""

from __future__ import annotations

import sys
import time
from functools import partial
from pathlib import Path
from typing import Any

from attrs import define

from orchestrator.subjects.clients.holders import FileHolders
from orchestrator.subjects.ransomware.compare import damage_up_to_alarm
from orchestrator.subjects.ransomware.records import read_incidents
from orchestrator.subjects.ransomware.undo import Undo
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.answers import NodeError, answer
from orchestrator.subjects.versions.copy_back import Changes, CopyBack
from orchestrator.subjects.versions.node_tools import mount_points
from orchestrator.subjects.versions.on_node import open_store
from orchestrator.subjects.versions.restoring import PoolWatch, changes_to_json, restoring
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.store import VersionStore
from states.subjects.ransomware.incident import RansomwareIncident, kept_versions
from states.subjects.versions.room import DAY_SECONDS


def _protects_its_files(other: RansomwareIncident, restored: list[RansomwareIncident]) -> bool:
    """Whether the owner has yet to decide about it, or has accepted its work since these began."""
    return other.is_undecided or other.accepted_until > min(one.began_at for one in restored) - DAY_SECONDS


@define
class RansomwareCommands:
    """Each method raises NodeError and OSError."""

    settings: GuardSettings
    store: VersionStore

    def undo(self, incidents: list[dict[str, Any]], writes: bool, compares: bool) -> object:
        """Restore the files of these incidents, and return the changes. Each path begins with the name of its mount.
        `compares`: see `Undo.plan`."""
        standing, versions = list(map(RansomwareIncident.from_json, incidents)), self.store.mounted_versions()
        if not versions:
            raise NodeError("it has no version")
        changes, names = Changes(), {one.name for one in standing}
        others = [one for one in read_incidents() if one.name not in names and _protects_its_files(one, standing)]
        with restoring(min(kept_versions(standing, versions), default=versions[0])) as on_progress:
            for mount in (one for one in self.settings.mounts if one.real_path in mount_points()):
                undo, listed = Undo(mount.name, Path(mount.real_path), versions), len(changes.listed)
                undo.plan(standing, others, compares=compares)
                copier = partial(
                    CopyBack,
                    deletes=False,
                    room=PoolWatch(self.store, mount.path) if writes else None,
                    on_progress=on_progress,
                    holder_of=FileHolders(mount.path).holder_of,
                    changes=changes,
                )
                undo.carry_out(changes, copier, writes=writes)
                changes.listed[listed:] = [
                    (kind, f"{mount.name}/{path}", why) for kind, path, why in changes.listed[listed:]
                ]
        return changes_to_json(changes)

    def compare(self, old: int, new: int) -> dict[str, object]:
        """Return the files of one version that are damaged in another one, up to as many as raise the alarm."""
        began = time.monotonic()
        tops = {
            one.name: (places.whole_version(one.name, old), places.whole_version(one.name, new))
            for one in self.settings.mounts
        }
        return {"damaged": damage_up_to_alarm(tops, old), "seconds": time.monotonic() - began}


if __name__ == "__main__":
    sys.exit(answer(getattr(RansomwareCommands(*open_store()), sys.argv[1]), sys.argv[2]))
