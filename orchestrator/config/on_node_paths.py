"""Where a node has what `on_nodes` installs. The scripts in `orchestrator/abilities/installation` have the same paths."""

from __future__ import annotations

from pathlib import Path

NODE_FOLDER = Path("/etc/orchestrate/node")
NODE_CONFIG = NODE_FOLDER / "cluster.toml"
NODE_JOURNALS = Path("/var/lib/orchestrate/supervisor")
NODE_UNIT = "orchestrate-node"
STEPS_UNIT = "orchestrate-steps"
