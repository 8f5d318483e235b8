"""The set-up that `test_cli.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

import pytest

from orchestrator.cli import main

UNREACHABLE = """
[cluster]
name = "nas"
journal = "journal.jsonl"
[node.nas1]
address = "127.0.0.1"
port = 1
replication_address = "198.51.100.11"
[node.nas2]
address = "127.0.0.2"
port = 1
replication_address = "198.51.100.12"
[resource.r0]
disk = "/dev/vg0/r0"
primaries = 1
"""


def typed(config: Path, *words: str) -> int:
    """The exit code of one command."""
    with pytest.raises(SystemExit) as end:
        main(["-c", str(config), *words])
    assert isinstance(end.value.code, int)
    return end.value.code
