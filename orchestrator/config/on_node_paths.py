"""Where a node has what `on_nodes` installs. The scripts in `orchestrator/subjects/installation` have the same paths."""

from __future__ import annotations

from pathlib import Path

from orchestrator.text.node_parts import PLACES

NODE_FOLDER = Path(PLACES["SETTINGS_FOLDER"])
NODE_CONFIG = NODE_FOLDER / "cluster.toml"
NODE_JOURNALS = Path("/var/lib/orchestrate/supervisor")
NODE_UNIT = PLACES["SUPERVISOR_UNIT"]
STEPS_UNIT = PLACES["STEPS_UNIT"]
