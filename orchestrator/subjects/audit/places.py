"""Where a node keeps the audit log."""

from __future__ import annotations

from pathlib import Path

from orchestrator.text.node_parts import PLACES

LOG_DIR = Path(PLACES["AUDIT_FOLDER"])  # /TIME.log: the events from then on
