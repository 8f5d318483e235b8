"""A pair that an earlier release set up, with supervisors on the nodes and a witness, serves on through the upgrade."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fixtures.lab import LabSpec, notes
from tests.lab.cluster import booted
from tests.lab.service_events import other
from tests.lab.witness_support import WitnessedPair

pytestmark = [pytest.mark.full, pytest.mark.long, pytest.mark.timeout(1800)]

RELEASE = "72230234"
PROCESS = "systemctl show -p MainPID notes"


def released_program(folder):
    packed = subprocess.run(
        ["git", "archive", RELEASE], cwd=Path(__file__).parents[2], capture_output=True, check=False
    )
    if packed.returncode:
        pytest.skip(f"this checkout lacks the commit {RELEASE}")
    folder.mkdir()
    subprocess.run(["tar", "x", "-C", folder], input=packed.stdout, check=True)
    return ("env", f"PYTHONPATH={folder}", sys.executable, "-P", "-m", "orchestrator")


def test_it_serves_through_a_plain_up_and_then_takes_over(tmp_path):
    old = released_program(tmp_path / "release")
    with booted(tmp_path / "lab", LabSpec(nodes=2, disk=48, memory=400, witness=True, flavour="full")) as lab:
        pair = WitnessedPair(lab, tmp_path, on_nodes=True, witnessed=True)
        new, pair.program = pair.program, old
        notes.install(lab)
        pair.up(timeout=900)
        pair.settle()
        first, pair.program = pair.serving(), new
        process = pair.sh(first, PROCESS)
        with pair.resetting(), pair.losing_nothing("upgrade"):
            assert pair.up("--json", timeout=900).json()["steps_sent"] > 0
            pair.settle()
        assert (pair.serves(), pair.sh(first, PROCESS)) == ([first], process)
        assert pair.up("--json").json()["steps_sent"] == 0
        with pair.resetting(first):
            with pair.losing_nothing("power cut after the upgrade"):
                lab.power_off(first, with_bmc=True)
            assert pair.serves() == [other(first)]
