"""The benchmark of repairs runs, and answers every event: decided first, then sent."""

from __future__ import annotations

import re
import subprocess
import sys


def test_every_event_is_answered() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "tests.bench.repair_latency", "--events", "3"],
        capture_output=True,
        text=True,
        check=False,
    )
    found = [float(median) for median in re.findall(r"^  \S.*?  +([\d.]+) ms", done.stdout, re.MULTILINE)]
    assert done.stdout.startswith("3 faults;"), done.stderr
    news, decided, ours, first, step, work = found
    assert 0 < news < decided < first < step < 5000
    assert 0 < ours < decided
    assert 0 < work < first
