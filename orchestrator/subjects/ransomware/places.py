"""Where a node has its records of ransomware."""

from __future__ import annotations

import hashlib
from pathlib import Path

from orchestrator.text.node_records import RECORD_PATHS, RUN, STATE

FOLDER = Path(STATE, "ransomware")
INCIDENTS_DIR = FOLDER / "incidents"  # /NAME: JSON; until 90 days after its end
UNDECIDED_FILE = Path(RECORD_PATHS["UNDECIDED_FILE"])
COMPARED_FILE = FOLDER / "compared"  # JSON: the newest version that was found undamaged
MASS_CHANGES_FILE = FOLDER / "mass-changes"  # JSON: those of the last two weeks
RUN_FOLDER = Path(RUN, "ransomware")
STANDING_FILE = RUN_FOLDER / "standing"  # empty; while an incident has not ended
INBOX_DIR = Path(RUN, "ransomware-inbox")  # /ANY.json: incidents from a command or the other node, until they are read
OBSERVED_FILE = INBOX_DIR / "observed"  # JSON: what the other node has seen beside that, until it is read
UNFINISHED_NAME = "ransomware-restore"  # in the server's folder of a mount: what a restore has begun to write


def lock_out_folders() -> tuple[Path, Path]:
    """Each has the same parts of smb.conf. The first one outlasts a reboot. Samba reads the second one later, and it
    can be written while the system disk is full."""
    return FOLDER, RUN_FOLDER


def share_file(folder: Path, own_list: str | None) -> Path:
    """Return the file that a share includes, which exists while somebody is locked out or room is limited. `own_list`:
    the `invalid users` of the share's options, which that file repeats."""
    name = "all" if own_list is None else hashlib.sha256(own_list.encode()).hexdigest()[:12]
    return folder / "shares" / f"{name}.conf"


def machine_file(folder: Path, address: str) -> Path:
    """Return the file that exists while this machine may only read."""
    return folder / "machines" / f"{address}.conf"
