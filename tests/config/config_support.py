"""The set-up that `test_config.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

GOOD = """
[cluster]
name = "c"
[node.a]
address = "10.0.0.1"
[node.b]
address = "10.0.0.2"
[resource.r0]
disk = "/dev/sdb"
"""


def written(folder: Path, text: str) -> Path:
    path = folder / "cluster.toml"
    path.write_text(text)
    return path
