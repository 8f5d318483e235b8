"""Reads which files lie in a mount point on a node's own disk. Pure. `list_files` in `look.sh` prints them."""

from __future__ import annotations

from orchestrator.text.output_sections import OutputSections
from states.model.mount_point import MountPointFiles


def parse_mount_point_files(sections: OutputSections, mount: str) -> MountPointFiles | None:
    """None if no file was seen."""
    lines = [line.partition(" ")[::2] for line in (sections.get(f"mount-point {mount}") or "").split("\n")]
    names, said = tuple(sorted(name for kind, name in lines if kind == "file")), dict(lines)
    return MountPointFiles(mount, said.get("folder", mount), names, said.get("login", "")) if names else None
