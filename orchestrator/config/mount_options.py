"""The options of a mount: those of cluster.toml, those that its shares need, and those that a GFS2 must not have."""

from __future__ import annotations

from orchestrator.config.sections import Config

NO_CLUSTER_LOCKS = {"lockproto=lock_nolock": "each node then writes without the other's locks, which destroys the GFS2"}
_READ_ONLY = "the mount is then read-only, so ctdb cannot take its lock"
NO_CTDB_LOCK = {
    "localflocks": "a file's lock then holds only on its own node, so both nodes get ctdb's lock",
    **dict.fromkeys(("ro", "spectator", "norecovery"), _READ_ONLY),
}
"""Options of gfs2(5), each with what it breaks."""
COMMIT_EACH_SECOND = "commit=1"
FLUSH_EACH_NAME = ("dirsync", "sync")
"""The options that make a new name wait for the disks."""


def harmful_gfs2_option(config: Config, name: str, options: str) -> tuple[str, str] | None:
    """The first of these options that this file system must not have, and why."""
    served = any(share.filesystem == name for share in config.share.values())
    harmful = NO_CLUSTER_LOCKS | (NO_CTDB_LOCK if served and config.samba.clustering == "ctdb" else {})
    return next(((one, harmful[one]) for one in options.split(",") if one in harmful), None)


def options_for_shares(config: Config, name: str) -> tuple[str, ...]:
    """Return the mount options that the shares of a service or a file system need. Samba flushes data, but no new,
    renamed or deleted name. `dirsync` does that. GFS2 ignores `dirsync`, so it is mounted with `sync`, which a node's
    flusher removes while it does that work. GFS2 has ACLs only with `acl`."""
    shares = config.shares_in(name).values()
    if config.samba.clustering == "none":
        return ()
    rights = ("acl",) if config.has_gfs2 and any(one.is_managed for one in shares) else ()
    if not any(one.sync for one in shares):
        return rights
    if not config.samba.sync_names:
        return *rights, COMMIT_EACH_SECOND
    return *rights, "sync" if config.has_gfs2 else "dirsync"


def options_for_quotas(config: Config, name: str) -> tuple[str, ...]:
    """Return the mount options that make a service or a file system enforce its quotas."""
    if not config.has_quotas(name):
        return ()
    return ("quota=on", "quota_quantum=10", "suiddir") if config.has_gfs2 else ("usrquota",)


def needs_write_through(config: Config, name: str) -> bool:
    """Whether the disks below this file system have to keep their write cache off."""
    shares = [one for one in config.share.values() if one.filesystem == name]
    is_exported = any(one.filesystem == name for one in config.export.values())
    promises_nothing = bool(shares) and not is_exported and not any(one.sync for one in shares)
    return not (config.filesystem[name].write_cache or promises_nothing or config.cluster.uses_cman)


def is_sync_written(config: Config, name: str) -> bool:
    """Whether the owner has written `sync` or `dirsync` into the options of a service or a file system."""
    return any(one in FLUSH_EACH_NAME for one in _written_options(config, name).split(","))


def is_sync_unwanted(config: Config, name: str) -> bool:
    """Whether a running mount is to lose `sync` or `dirsync`, because the owner has chosen `sync_names = false`."""
    return COMMIT_EACH_SECOND in options_for_shares(config, name) and not is_sync_written(config, name)


def _written_options(config: Config, name: str) -> str:
    return config.above_drbd[name].options


def mount_options(config: Config, name: str) -> str:
    """Return all mount options of a service or a file system, as mount(8) takes them."""
    ours = *options_for_quotas(config, name), *options_for_shares(config, name)
    return ",".join(filter(None, (_written_options(config, name), *ours))) or "defaults"
