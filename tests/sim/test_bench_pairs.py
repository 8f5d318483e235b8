"""The benchmark of many pairs runs, both ways, and its figures are of what it says they are."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.bench.many_pairs import main


@pytest.mark.parametrize("way", [["--processes", "2"], ["--direct"]])
def test_pairs_are_brought_up_at_once(way: list[str], tmp_path: Path) -> None:
    profile = tmp_path / "profile"
    done = CliRunner().invoke(
        main, ["--pairs", "3", "--fork", "0.004", "--cell", "0.05", "--profile", str(profile), *way]
    )
    assert done.exit_code == 0, done.output
    rows = {
        name: (float(alone), float(at_once))
        for name, alone, at_once in re.findall(r"^(\S.*?)  +([\d.]+)\b.*?  +([\d.]+)\b", done.output, re.MULTILINE)
    }
    assert rows["pairs brought up at once"] == (1, 3)
    for path, wall in zip(rows["longest critical path"], rows["time for all"], strict=True):
        assert 0.05 * 16 < path <= wall
    assert profile.exists()
