"""What [versions] adds to the files of a node."""

from __future__ import annotations

import re

from orchestrator.config import Config
from orchestrator.subjects.preparation.section import LOGICAL_VOLUME
from orchestrator.subjects.ransomware.records import lock_out_folders, share_file
from orchestrator.subjects.shares.section import ShareSection, option_id
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.settings import GuardSettings, VersionedMount
from orchestrator.subjects.versions.validate import versioned_resource
from orchestrator.text.read_shell_scripts import read_scripts


def volume_of_mapper_name(name: str) -> str:
    """Return "GROUP/VOLUME" for a device mapper name, without the suffix of an LVM layer such as "-tpool"."""
    return "/".join(part.replace("--", "-") for part in re.split(r"(?<!-)-(?!-)", name)[:2])


def volume_of_disk(disk: str) -> str:
    """Return "GROUP/VOLUME" if the path is that of a logical volume, else an empty string."""
    if found := LOGICAL_VOLUME.fullmatch(disk):
        return f"{found[1]}/{found[2]}"
    volume = volume_of_mapper_name(disk.removeprefix("/dev/mapper/")) if disk.startswith("/dev/mapper/") else ""
    return volume if "/" in volume else ""


def guard_settings(config: Config) -> GuardSettings | None:
    """Return the settings of the pool's guard; None without [versions]."""
    resource = versioned_resource(config)
    if config.versions is None or not resource:
        return None
    mounts = (
        VersionedMount(name, mount, config.logical_volume_of(name), _nested_shares(config, name))
        for name, mount in config.mounts_on(resource).items()
    )
    volumes = {node: volume_of_disk(config.backing_disk_of(resource, node)) for node in config.storage_nodes}
    lists = tuple(dict.fromkeys(map(_own_invalid_users, config.share.values())))
    return GuardSettings(config.versions, volumes, tuple(mounts), resource, lists, config.samba.smb_conf)


def _nested_shares(config: Config, mount: str) -> tuple[tuple[str, ...], ...]:
    """A client can move a file from one share to another only through a share that has both."""
    folders = {one.folder_names for one in config.shares_in(mount).values()}
    return tuple(sorted(one for one in folders if any(one[:depth] in folders for depth in range(len(one)))))


def guard_files(config: Config) -> dict[str, str]:
    """The text of each file that is installed with the supervisor's settings."""
    if (settings := guard_settings(config)) is None:
        return {}
    unit = f"{places.UNIT}.service"
    return {places.SETTINGS_FILE.name: settings.to_json(), unit: read_scripts(f"subjects/versions/{unit}")}


def shadow_copy_lines(config: Config, share: ShareSection) -> tuple[str, ...]:
    """The options of vfs_shadow_copy2(8); none without [versions]."""
    if config.versions is None:
        return ()
    folder = places.MOUNTS_DIR / (share.service or share.filesystem)
    return f"shadow:snapdir = {folder}", f"shadow:mountpoint = {config.mount_of(share)}", "shadow:sort = desc"


def stopping_lines(config: Config, share: ShareSection) -> tuple[str, ...]:
    """The last lines of a share: they lock one client out, or stop all. Samba skips a file while it is missing."""
    files = *(share_file(one, _own_invalid_users(share)) for one in lock_out_folders()), places.STOPPED_FILE
    return () if config.versions is None else tuple(f"include = {one}" for one in files)


def _own_invalid_users(share: ShareSection) -> str | None:
    return {option_id(key): value for key, value in share.options.items()}.get("invalidusers")
