"""Reads which files lie in a mount point on a node's own disk. Pure. `list_files` in `look.sh` prints them."""

from __future__ import annotations

from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.output_sections import OutputSections
from states.model.mount_point import MountPointFiles
from states.model.remedy import Advice, ManualTask, ManualTaskKind


def parse_mount_point_files(sections: OutputSections, mount: str) -> MountPointFiles | None:
    """Parse the files that a look has seen in a mount point; None if it has seen no file."""
    lines = [line.partition(" ")[::2] for line in (sections.get(f"mount-point {mount}") or "").split("\n")]
    names, said = tuple(sorted(name for kind, name in lines if kind == "file")), dict(lines)
    return MountPointFiles(mount, said.get("folder", mount), names, said.get("login", "")) if names else None


def unprotected_mount_point_notes(text: str, mount: str, node: str) -> tuple[tuple[str, Advice], ...]:
    """One note for `check` if this part of a look shows that `seal` has failed for the mount point."""
    if not any(line.startswith("sealed cannot") for line in text.splitlines()):
        return ()
    words = f"make `chattr +i` work for it on {node}, and delete {RECORD_PATHS['SEALED_FILE']} there"
    advice = Advice(first=ManualTask(ManualTaskKind.REPAIR_NODE, words, node))
    return ((f"{mount} can be written to while nothing is mounted there", advice),)
