"""The options of vfs_recycle(8) for a share."""

from __future__ import annotations

from orchestrator.config.sections import Config
from orchestrator.subjects.shares.section import BIN_NAMES, ShareSection, option_id

NOT_KEPT = ("~$*", "~*.tmp", "????????.tmp", "???????.tmp", ".~lock.*#", "Thumbs.db", ".DS_Store")
"""Programs make and delete these all day. At each save, Excel and PowerPoint give the old file a name such as 3F2A91C0.tmp."""
PLACE_OPTIONS = ("recycle:repository", "recycle:keeptree", "recycle:versions", "recycle:touch", "recycle:touch_mtime")
"""They decide where a deleted file goes, and as what. All other options of the owner hold in our bin, too."""


def has_own_bin(share: ShareSection) -> bool:
    """Whether the owner has chosen the rights of a bin. With Samba's default, a bin belongs to the first user who deletes
    a file, and the files of all others are deleted for good."""
    return "recycle:directory_mode" in map(option_id, share.options)


def has_our_bin(config: Config, share: ShareSection) -> bool:
    """Time Machine deletes its own old backups to make room."""
    is_on = bool(config.versions and config.versions.recycle_days and share.is_managed)
    return is_on and not share.time_machine and not has_own_bin(share)


def recycle_lines(config: Config, share: ShareSection) -> tuple[str, ...]:
    """None for a share without our bin. The bin has the same folders as the mount, and lies outside of every share."""
    if not has_our_bin(config, share):
        return ()
    folder = "/".join((config.mount_of(share), *BIN_NAMES, *share.folder_names, *["%u"] * share.private))
    not_kept = (*NOT_KEPT, *(value for key, value in share.options.items() if option_id(key) == "recycle:exclude"))
    return (
        f"recycle:repository = {folder}",
        "recycle:keeptree = yes",
        "recycle:versions = yes",
        "recycle:directory_mode = 2770",
        f"recycle:exclude = {' '.join(not_kept)}",
    )


def bin_warning(config: Config, share: ShareSection) -> str:
    """Return what the owner has to know if the share's `options` and our bin meet, or ""."""
    if not (config.versions and config.versions.recycle_days and share.is_managed):
        return ""
    if has_own_bin(share):
        return "with `recycle:directory_mode`, this share has your bin, so `versions restore` does not find its deleted files"
    if has_our_bin(config, share) and (replaced := [key for key in share.options if option_id(key) in PLACE_OPTIONS]):
        return (
            f"deleted files go to the pair's bin, so {', '.join(f'`{one}`' for one in replaced)} is not used. Remove that. "
            'To keep a bin of your own, also set "recycle:directory_mode", or it takes the files of only one user'
        )
    return ""
