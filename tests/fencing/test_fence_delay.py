"""How long the first node's head start lasts: it ends as soon as that node is off."""

from __future__ import annotations

import pytest

from tests.fencing.fence_script_support import GOOD, RECORDS, VICTIM, Fence, fence, until, uptime

__all__ = ["fence"]


@pytest.mark.parametrize("caller", ["dlm", "drbd"])
def test_the_delay_ends_when_the_other_caller_or_a_human_says_that_the_node_is_off(fence: Fence, caller: str) -> None:
    fence.agent(GOOD, delay="3600")
    process = fence.dlm() if caller == "dlm" else fence.drbd()
    until(lambda: "asks to fence" in fence.told())
    (fence.run / "new").write_text(f"{uptime() + 1}\n")
    (fence.run / "new").replace(fence.run / f"off.{VICTIM}")
    assert process.wait(20) == (0 if caller == "dlm" else 7)
    assert "is off (fence_test off)" not in fence.told()


@pytest.mark.parametrize("caller", ["dlm", "drbd"])
def test_after_a_power_cut_there_is_no_delay(fence: Fence, caller: str) -> None:
    """The power switch says that the first node is off, so that one cannot shoot first. It is switched off all the
    same."""
    fence.agent(RECORDS + 'grep -q action=off "$0.stdin.$$" || { echo "Status: OFF"; exit 2; }\n', delay="3600")
    process = fence.dlm() if caller == "dlm" else fence.drbd()
    assert process.wait(20) == (0 if caller == "dlm" else 7)
    assert f"{VICTIM} is off (fence_test off)" in fence.told()
    assert fence.calls() == 2
