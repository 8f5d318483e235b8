"""`load.sh` in a real shell, with other files in place of those of /proc."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.text.read_shell_scripts import read_scripts


@pytest.mark.parametrize(
    ("loadavg", "cores", "limit"),
    [
        ("0.40 0.30 0.20 1/99 7", 1, 2),
        ("4.10 2.00 1.00 5/99 7", 1, 8),
        ("4.10 2.00 1.00 5/99 7", 4, 2),
        ("40.00 30.00 9.00 1/99 7", 1, 2),  # they wait for a disk
        ("0.90 0.30 0.20 9/99 7", 1, 2),  # for a moment
    ],
)
def test_only_saturated_processors_lengthen_a_limit(tmp_path, loadavg, cores, limit):
    (tmp_path / "loadavg").write_text(f"{loadavg}\n")
    (tmp_path / "stat").write_text("cpu 1 2\n" + "".join(f"cpu{at} 1 2\n" for at in range(cores)) + "intr 5\n")
    script = read_scripts("node/load.sh").replace("/proc/", f"{tmp_path}/")
    script += '\ntimeout() { echo "$*"; }; patiently 2 dlm_tool status; say_if_busy'
    said = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout
    assert said == f"-k 1 {limit} dlm_tool status\n" + "==busy\n" * (limit > 2)
