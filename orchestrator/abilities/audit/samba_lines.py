"""The lines of smb.conf that make Samba report changes."""

from __future__ import annotations

from orchestrator.abilities.audit import places
from orchestrator.abilities.audit.events import OPERATIONS, samba_prefix
from orchestrator.config import Config
from orchestrator.config.share import ShareSection
from orchestrator.config.validate_shares import option_id


def is_audited(config: Config, share: ShareSection) -> bool:
    """The guard of the versions reads the reports. A share for which the owner has set `full_audit` up stays the
    owner's."""
    has_own = any("full_audit" in f"{key} {value}".lower() for key, value in share.options.items())
    return config.versions is not None and share.is_managed and not has_own


def audit_share_lines(config: Config, share: ShareSection) -> tuple[str, ...]:
    """The options of vfs_full_audit(8); none for a share that is not audited."""
    if not is_audited(config, share):
        return ()
    prefix = samba_prefix(forces_user="forceuser" in map(option_id, share.options))
    values = {"prefix": prefix, "success": OPERATIONS, "failure": "none", "syslog": "no"}
    return tuple(f"full_audit:{key} = {value}" for key, value in values.items())


def audit_global_lines(config: Config) -> tuple[str, ...]:
    """Samba skips the file while it is missing."""
    has_audit = any(is_audited(config, share) for share in config.share.values())
    return (f"include = {places.LOG_LEVEL_FILE}",) if has_audit else ()
