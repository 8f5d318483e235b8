"""What the flusher keeps on a node."""

from __future__ import annotations

from pathlib import Path

from orchestrator.text.node_records import RECORD_PATHS, RUN

FUSE_DIR = Path(RUN, "flusher")
LOG_FILE = FUSE_DIR / "log"  # Samba's log of the class full_audit
HOOK_FILE = FUSE_DIR / "loading"  # never exists. smb.conf includes it, so each program that loads smb.conf asks for it
LOGINS_FILE = Path(RUN, "logins", "log")  # Samba's log of the class auth_json_audit
STATE_FILE = Path(RECORD_PATHS["FLUSHER_FILE"])
SPOOL_DIR = Path(RUN, "audit")
SPOOL_FILE = SPOOL_DIR / "spool"  # the lines for the audit log. The guard of the versions takes out what it has read
LOG_LEVEL_FILE = SPOOL_DIR / "samba.conf"  # lines for [global] that send the class full_audit to its file
JOURNAL_HANDLE = ".orchestrate/flush-{node}"  # an empty file on each GFS2
