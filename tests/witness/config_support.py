"""The set-up that `test_config.py` shares with other tests."""

from __future__ import annotations

from orchestrator.config import load
from tests.installation.settings_support import NODES, SERVICE

SECTION = '[witness]\naddress = "router.example.org"\nuser = "nas"\n'
WITNESSED = NODES + SERVICE + SECTION


def loaded(folder, text):
    (folder / "owner").mkdir()
    (folder / "owner/cluster.toml").write_text(text)
    return load(folder / "owner/cluster.toml")
