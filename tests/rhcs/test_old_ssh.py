"""What `check` says of `legacy`: a note for each node it is said of, whichever section says it."""

from __future__ import annotations

from pathlib import Path

import pytest

from orchestrator.config import load
from orchestrator.probes.set_up import legacy_ssh_findings
from states.model.problem import Severity

SEED = (Path(__file__).parents[2] / "fixtures" / "seed" / "cluster.toml").read_text()
WITHOUT = SEED.replace("legacy = true ", "# ")
ONE = WITHOUT.replace('address = "192.168.0.19"', 'address = "192.168.0.19"\nlegacy = true')


@pytest.mark.parametrize(
    ("text", "nodes", "section"),
    [
        (SEED, ["linux-nas01", "linux-nas02"], "[ssh]"),
        (ONE, ["linux-nas02"], "[node.linux-nas02]"),
        (WITHOUT, [], ""),
    ],
)
def test_each_node_by_the_section_that_says_so(tmp_path: Path, text: str, nodes: list[str], section: str) -> None:
    (tmp_path / "cluster.toml").write_text(text)
    found = list(legacy_ssh_findings(load(tmp_path / "cluster.toml")))
    assert [one.where for one in found] == nodes
    assert all(one.severity is Severity.NOTICE and one.evidence == f"legacy = true in {section}" for one in found)
