"""The options of vfs_recycle(8) for a share."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.subjects.shares.section import BIN_NAMES, ShareSection, option_id

NOT_KEPT = ("~$*", "~*.tmp", ".~lock.*#", "Thumbs.db", ".DS_Store")
"""Programs make and delete these all day."""


def recycle_lines(config: Config, share: ShareSection) -> tuple[str, ...]:
    """None for a share without a bin. The bin has the same folders as the mount, and lies outside of every share.
    Time Machine deletes its own old backups to make room."""
    has_own = any(
        option_id(key).startswith("recycle:") or (option_id(key).startswith("vfsobject") and "recycle" in value)
        for key, value in share.options.items()
    )
    if not (config.versions and config.versions.recycle_days and share.is_managed) or share.time_machine or has_own:
        return ()
    folder = "/".join((config.mount_of(share), *BIN_NAMES, *share.folder_names, *["%u"] * share.private))
    return (
        f"recycle:repository = {folder}",
        "recycle:keeptree = yes",
        "recycle:versions = yes",
        "recycle:directory_mode = 2770",
        f"recycle:exclude = {' '.join(NOT_KEPT)}",
    )
