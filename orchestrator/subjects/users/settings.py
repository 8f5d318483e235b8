"""Where the pair's identity lies, and how Samba and the scripts are told."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.subjects.shares.section import STATE_FOLDER
from orchestrator.text.config_syntax_helpers import ini_section
from orchestrator.text.node_records import RECORD_PATHS
from states.subjects.users.accounts import NUMBERS, SHARED_SYSTEM_GROUPS

PRIVATE_DIR = "/var/lib/samba/orchestrate"
"""On each node's own disk. Its secrets.tdb is a link to the replicated disk."""

FOLDER_SCRIPT = "subjects/users/server_folder.sh"
SCRIPTS = (FOLDER_SCRIPT, "subjects/users/accounts.sh", "subjects/users/hiding.sh", "subjects/users/act.sh")


def identity_arguments(config: Config) -> tuple[str, ...]:
    """For `use_identity` and `start_users`."""
    clustered = "no" if config.samba_service else "yes"
    constants = PRIVATE_DIR, str(NUMBERS[0]), str(NUMBERS[-1]), " ".join(SHARED_SYSTEM_GROUPS)
    return f"{config.samba_mount}/{STATE_FOLDER}", config.server_name, config.samba.smb_conf, clustered, *constants


def identity_global_lines(config: Config) -> tuple[str, ...]:
    """Lines for [global]. With ctdb the databases are ctdb's, which keeps them on both nodes."""
    if not config.server_name:
        return ()
    folder = f"{config.samba_mount}/{STATE_FOLDER}/samba"
    places = (
        f"passdb backend = tdbsam:{folder}/private/passdb.tdb",
        f"private dir = {PRIVATE_DIR}",
        f"state directory = {folder}",
    )
    return (
        f"netbios name = {config.server_name}",
        "unix password sync = no",  # Debian's yes would set a Unix password, and on one node only
        *(places if config.samba_service else ("passdb backend = tdbsam",)),
    )


def restricting_section(config: Config) -> str:
    """Includes what `hide_folder` and `bar_users` write, behind all shares. Samba skips a file that is missing."""
    lines = (f"include = {RECORD_PATHS[name]}" for name in ("HIDING_FILE", "BARRED_USERS_FILE"))
    return "\n" + ini_section("global", *lines) if config.server_name else ""
