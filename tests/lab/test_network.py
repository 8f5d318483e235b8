"""The nodes' network cards."""

from __future__ import annotations

import subprocess

from fixtures.lab import Lab
from tests.lab.cluster import N1

PING = "ping -c 1 -W 5 10.98.0.12"


def test_a_card_outlives_a_frame_that_this_machine_refuses(lab: Lab) -> None:
    """A tap that is down refuses each frame."""
    tap = ["ip", "-n", lab.layout.netns, "link", "set", "repl1"]
    subprocess.run([*tap, "down"], check=True)
    try:
        assert lab.run(N1, PING.replace("-W 5", "-W 0.2")).returncode == 1
    finally:
        subprocess.run([*tap, "up"], check=True)
    assert lab.run(N1, f"{PING} || {PING}").returncode == 0
    assert "a frame was lost" in (lab.layout.node(N1) / "console.log").read_text(errors="replace")
