"""Where a node has its records of ransomware."""

from __future__ import annotations

import hashlib
from pathlib import Path

from orchestrator.text.node_records import RECORD_PATHS, RUN, STATE

FOLDER = Path(STATE, "ransomware")
INCIDENTS_DIR = FOLDER / "incidents"  # /NAME: JSON; until 90 days after its end
UNDECIDED_FILE = Path(RECORD_PATHS["UNDECIDED_FILE"])
STANDING_FILE = FOLDER / "standing"  # empty; while an incident has not ended
COMPARED_FILE = FOLDER / "compared"  # JSON: the newest version that was found undamaged
SHARES_DIR = FOLDER / "shares"  # /NAME.conf: a part of smb.conf, while somebody is locked out or room is limited
MACHINES_DIR = FOLDER / "machines"  # /ADDRESS.conf: a part of smb.conf, while that machine may only read
INBOX_DIR = Path(
    RUN, "ransomware-inbox"
)  # /ANY.json: incidents from a command or the other node; until the guard has them
UNFINISHED_NAME = "ransomware-restore"  # in the server's folder of a mount: what a restore has begun to write


def share_file(own_list: str | None) -> Path:
    """Return the file that a share includes. `own_list`: the `invalid users` of its options, which that file repeats."""
    return SHARES_DIR / f"{'all' if own_list is None else hashlib.sha256(own_list.encode()).hexdigest()[:12]}.conf"
