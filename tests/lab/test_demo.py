"""What `make demo` shows."""

import subprocess
import sys

import pytest

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


def test_a_client_writes_on_when_one_of_two_serving_nodes_loses_its_power(tmp_path):
    argv = [sys.executable, "-m", "orchestrator", "demo", "--both-serve", "--lab", "--down", "--dir", tmp_path / "lab"]
    done = subprocess.run(argv, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "wrote on through linux-nas01. All 10 files are there" in done.stderr
