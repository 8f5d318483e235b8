"""`orchestrate splitbrain` reads an archive and makes the victim's disk again."""

from __future__ import annotations

import json
from pathlib import Path

from click.testing import CliRunner, Result

from orchestrator.cli import cli
from tests.splitbrain.archive_support import ONE, made, split


def run(*words: str) -> Result:
    return CliRunner().invoke(cli, ["splitbrain", *words], catch_exceptions=False, standalone_mode=False)


def test_show_and_restore(tmp_path: Path) -> None:
    torn, target = split(), tmp_path / "image"
    archive = made(tmp_path / "r0", torn)
    said = run("show", str(archive.folder), "--verify").output
    for word in ("only nas02 had", f"{torn.saved.block_count} blocks", "after a crash", "Every checksum is right", ONE):
        assert word in said
    shown = json.loads(run("show", str(archive.folder), "--json").output)
    assert shown["union"] == [list(run) for run in torn.saved.runs]
    target.write_bytes(torn.survivor)
    assert f"{target} now holds r0 as nas02 had it" in run("restore", str(archive.folder), "--to", str(target)).output
    assert target.read_bytes() == torn.victim
    assert "already" in run("restore", str(archive.folder), "--to", str(target)).output
