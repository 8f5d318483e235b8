"""Which shares report their changes to the flusher, and the lines of smb.conf for that."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.subjects.flusher.on_node import settings
from orchestrator.subjects.flusher.on_node.reports import (
    AUDITED_OPERATIONS,
    FSYNC,
    MARK,
    OPERATIONS,
    UNFLUSHED,
    UNPROVEN,
    WRITE_OPERATIONS,
)
from orchestrator.subjects.shares.section import ShareSection, option_id


def takes_modules(config: Config) -> bool:
    """Whether shares can get our modules. The original stack has an old Samba, and `up` does not edit an smb.conf of
    `own_files`."""
    is_ours = config.samba.clustering != "none" and config.samba.smb_conf not in config.cluster.own_files
    return is_ours and not config.cluster.uses_cman


def is_audited(config: Config, share: ShareSection) -> bool:
    """The guard of the versions keeps the audit log."""
    return config.versions is not None and _can_report(config, share)


def is_flushed(config: Config, share: ShareSection) -> bool:
    """Whether the share's changes wait for the flusher."""
    return share.sync and config.samba.sync_names and _can_report(config, share)


def flushes_after_fsync(config: Config) -> bool:
    """Whether an fsync alone can leave a write in the memory of a thin pool or a cache."""
    return config.has_gfs2 or bool(config.prepare.cache)


def has_flusher(config: Config) -> bool:
    """Whether any share reports to it."""
    return any(is_audited(config, one) or is_flushed(config, one) for one in config.share.values())


def _can_report(config: Config, share: ShareSection) -> bool:
    """A share for which the owner has set `full_audit` up stays the owner's."""
    has_own = any("full_audit" in f"{key} {value}".lower() for key, value in share.options.items())
    return takes_modules(config) and not has_own


def report_lines(config: Config, share: ShareSection) -> tuple[str, ...]:
    """The options of vfs_full_audit(8); none for a share that does not report."""
    waits = is_flushed(config, share)
    if not waits and not is_audited(config, share):
        return ()
    user = f"{UNPROVEN}%U" if "forceuser" in map(option_id, share.options) else "%u"
    prefix = f"{'' if waits else UNFLUSHED}{MARK}|%d|{user}|%I|%m"
    operations = " ".join(
        (*(OPERATIONS if waits else AUDITED_OPERATIONS), *[FSYNC] * (flushes_after_fsync(config) and share.sync))
    )
    failures = " ".join(WRITE_OPERATIONS) if is_audited(config, share) else "none"
    values = {"prefix": prefix, "success": operations, "failure": failures, "syslog": "no"}
    return tuple(f"full_audit:{key} = {value}" for key, value in values.items())


def flusher_global_lines(config: Config) -> tuple[str, ...]:
    """Samba skips a file while it is missing."""
    return tuple(f"include = {one}" for one in (settings.LOG_LEVEL_FILE, settings.HOOK_FILE) if has_flusher(config))
