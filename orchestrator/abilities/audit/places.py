"""Where Samba reports changes, and where a node keeps them."""

from __future__ import annotations

from pathlib import Path

from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RUN

SPOOL_DIR = Path(RUN, "audit")
SPOOL_FILE = SPOOL_DIR / "spool"  # Samba's log of the class full_audit. The guard takes out what it has read
LOG_LEVEL_FILE = SPOOL_DIR / "samba.conf"  # lines for [global] that send this class there
LOG_DIR = Path(PLACES["AUDIT_FOLDER"])  # /TIME.log: the events from then on
