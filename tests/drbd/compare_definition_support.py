"""The set-up that `test_compare_definition.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

from orchestrator.config import Config, load
from orchestrator.drbd.definitions.compare_with_config import DefinitionComparison, DefinitionTexts, compare_definition
from orchestrator.drbd.files import render_resource_file
from states.model.facts import DrbdGeneration

CLUSTER = """
[cluster]
name = "example"
accept_no_fencing = true
[ssh]
agent = true
[node.fs1]
address = "192.0.2.1"
[node.fs2]
address = "192.0.2.2"
[resource.r0]
disk = "/dev/vdb"
minor = 1
"""
ONE = CLUSTER + "primaries = 1\n"


def configured(folder: Path, text: str) -> Config:
    (folder / "cluster.toml").write_text(text)
    return load(folder / "cluster.toml")


def read(
    config: Config, dump: str, file: str = "", refused: str = "", links: dict[str, str] | None = None
) -> DefinitionComparison:
    told = DefinitionTexts(dump, refused, file, links or {})
    return compare_definition(
        "fs1", "r0", told, render_resource_file(config, "r0", DrbdGeneration.V84), config.given["r0"]
    )
