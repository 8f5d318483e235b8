"""The set-up that `test_look.py` shares with other tests."""

from __future__ import annotations

from orchestrator.drbd.look import ExpectedResource
from tests.support.captures import captured

EXPECTED = (ExpectedResource("r0", 1, "/dev/ubdb", None, "10.98.0.12", 7789),)
HEALTHY = captured("drbd-8.4.11/look-healthy.nas01.txt")
ABSENT = captured("drbd-8.4.11/look-module-absent.txt")
LOST = captured("drbd-8.4.11/look-peer-lost.txt")
