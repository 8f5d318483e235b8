"""What cluster.toml tells the flusher of one node, what the flusher answers, and where both are kept."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from orchestrator.text.node_records import RECORD_PATHS, RUN

NOT_REPORTED, NOT_SLOWED, STAYS_SYNC = "not-reported", "not-slowed", "stays-sync"
"""The first word of a line of the flusher's state. The rest of the line is the reason."""


class Settings(NamedTuple):
    """`gfs2_mounts`: they have the option `sync` unless the flusher stands in for it. `dirsync_mounts`: their names are
    safe without the flusher. `unflushed_shares`: those with `sync = false`. `audits`: a guard reads the spool.
    `journaled_mounts`: further mounts, whose journal is written only after an fsync. `has_cache`: an SSD takes
    the writes before the disks do."""

    node: str
    smb_conf: str
    gfs2_mounts: list[str]
    dirsync_mounts: list[str]
    unflushed_shares: list[str]
    audits: bool
    journaled_mounts: Sequence[str] = ()
    has_cache: bool = False
    has_gfs2: bool = True


FUSE_DIR = Path(RUN, "flusher")
LOG_FILE = FUSE_DIR / "log"  # Samba's log of the class full_audit
HOOK_FILE = FUSE_DIR / "loading"  # never exists. smb.conf includes it, so each program that loads smb.conf asks for it
LOGINS_FILE = Path(RUN, "logins", "log")  # Samba's log of the class auth_json_audit
STATE_FILE = Path(RECORD_PATHS["FLUSHER_FILE"])
SPOOL_DIR = Path(RUN, "audit")
SPOOL_FILE = SPOOL_DIR / "spool"  # the lines for the audit log. The guard of the versions takes out what it has read
LOG_LEVEL_FILE = SPOOL_DIR / "samba.conf"  # lines for [global] that send the class full_audit to its file
JOURNAL_HANDLE = ".orchestrate/flush-{node}"  # an empty file, whose fsync writes the journal
