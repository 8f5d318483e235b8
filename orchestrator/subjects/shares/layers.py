"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.config.mount_options import is_sync_unwanted, options_for_quotas, options_for_shares
from orchestrator.layers.layer_driver_types import Call, Subject
from orchestrator.layers.once_per_mount import once_per_mount_driver
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.subjects.samba.vfs_modules import mounts_with_added_modules
from orchestrator.subjects.shares.access import admins_of, has_writers
from orchestrator.subjects.shares.section import SHARES_GROUP, ShareSection, option_id
from orchestrator.subjects.shares.shares_gid import SHARES_GID


def apply_shares_argv(config: Config, node: str, service: str) -> Call:
    """An outer folder comes before those in it, because it gets its rights only while it is empty."""
    version = hashlib.sha256(render_samba_conf(config).encode()).hexdigest()[:16]
    shares = (
        word
        for name, one in sorted(config.share.items(), key=lambda item: item[1].folder_names)
        for word in (name, config.mount_of(one), "/".join(one.folder_names), _care_of_folder(one))
    )
    own = (version, SHARES_GROUP, str(SHARES_GID), config.samba.smb_conf, " ".join(mounts_with_added_modules(config)))
    admins = "".join(f"\n{name}|admin {who}\n" for name, one in config.share.items() for who in admins_of(config, one))
    prefix = *(() if service else _prefix_on_gfs2(config)), *(("with_admins", admins) if admins else ())
    return *prefix, "apply_shares", *own, *shares


def tidy_stock_prefix(config: Config) -> Call:
    """To stand before a call. Nothing if the pair may rely on Debian's smb.conf, for its guests or for homes."""
    mounts = [one.mount for one in config.above_drbd.values()]
    relies = "/home" in mounts or not all(one.is_managed for one in config.share.values())
    return () if relies else ("after_tidying", config.samba.smb_conf)


def _prefix_on_gfs2(config: Config) -> Iterator[str]:
    yield from tidy_stock_prefix(config)
    for name, one in config.filesystem.items():
        for option in (*options_for_shares(config, name), *options_for_quotas(config, name)):
            yield from ("with_mount_option", one.mount, option)
        if is_sync_unwanted(config, name):
            yield from ("with_mount_option", one.mount, "async")


def _care_of_folder(share: ShareSection) -> str:
    if not share.is_managed:
        return "leave"
    if share.private:
        return "private"
    may_be_root = {"forceuser", "adminusers"} & set(map(option_id, share.options))
    return "writable" if has_writers(share) and not may_be_root else "make"


def _needed_modules(config: Config, node: str) -> list[str]:
    """One stands for all, because they are in one package."""
    needed = node in config.storage_nodes and "shares" in config.file_server_layers(config.samba_service)
    return ["samba/vfs/acl_xattr.so"] if needed else []


SCRIPTS = (
    "subjects/samba/modules.sh",
    *(f"subjects/shares/{name}.sh" for name in ("group", "smb_conf", "folders", "mount_option", "act")),
)
SUBJECT = Subject(layers={"shares": once_per_mount_driver(apply_shares_argv, *SCRIPTS)}, programs=_needed_modules)
