"""orchestrate-fence: a node that hangs is switched off, seen to be off, and switched on again; who is not off, whoever
says so; and which peer DRBD means."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from tests.fencing.fence_script_support import BAD, GOOD, VICTIM, Fence, fence, joined, sees, uptime

__all__ = ["fence"]


def test_off_and_on_again(fence: Fence) -> None:
    """For a node that hangs: seen to be off before it is switched on, and then it counts as off no more."""
    agent = fence.agent(GOOD)
    assert fence.start("--cycle", VICTIM).wait(30) == 0
    heard = sorted(agent.parent.glob("fence_test.stdin.*"), key=lambda path: path.stat().st_mtime_ns)
    words = [path.read_text().splitlines()[-1] for path in heard]
    assert words == ["action=off", "action=on"]
    assert not (fence.run / f"off.{VICTIM}").exists()
    assert f"{VICTIM} is on again" in fence.told()


def test_who_could_not_be_switched_off_is_not_switched_on(fence: Fence) -> None:
    fence.agent(BAD)
    process = fence.start("--cycle", VICTIM)
    assert process.wait(30) == 1
    assert process.stdout is not None
    assert "Unable to connect" in process.stdout.read()
    assert fence.calls() == 1


def test_who_does_not_come_on_is_off_and_that_is_said(fence: Fence) -> None:
    fence.agent("#!/bin/sh\nif grep -q action=on; then echo 'no power'; exit 1; fi\n")
    process = fence.start("--cycle", VICTIM)
    assert process.wait(30) == 1
    assert process.stdout is not None
    assert "no power" in process.stdout.read()


def test_whom_dlm_had_shot_drbd_need_not_shoot_again(fence: Fence) -> None:
    """The lock manager is quicker where DRBD has still to miss an answer. Shot twice, a node would lose its power as it
    boots."""
    fence.agent(GOOD)
    assert fence.dlm().wait(20) == 0
    assert fence.drbd().wait(20) == 7
    assert fence.calls() == 1
    assert not (fence.run / f"asked.{VICTIM}").exists()


@pytest.mark.parametrize("how", ["--ack", "--node", "--cycle"])
def test_whom_the_cluster_still_hears_is_not_off(fence: Fence, how: str) -> None:
    """Whoever said so, a human or the agent; and it is not switched on into being shot for its silence."""
    fence.agent(GOOD)
    fence.program("sleep", "#!/bin/sh\n")
    sees(fence, "WFConnection", "up")
    process = fence.start(how, VICTIM)
    assert process.wait(20) == 1
    assert process.stdout is not None
    assert f"the cluster still hears {VICTIM}" in process.stdout.read()
    assert not (fence.run / f"off.{VICTIM}").exists()
    assert fence.calls() == (how != "--ack")


def test_drbd_9_has_a_number_for_its_peer_and_no_name(fence: Fence) -> None:
    """So does its kernel call the handler (drbd_nl.c)."""
    fence.agent(GOOD)
    here = Path("/proc/sys/kernel/hostname").read_text().strip()
    fence.nodes(f"2 {here} agent fence_test off 20 0", f"3 {VICTIM} agent fence_test off 20 0")
    assert fence.start("--drbd", DRBD_PEER_NODE_ID="1", DRBD_RESOURCE="r0").wait(20) == 7
    assert f"{VICTIM} is off" in fence.told()


@pytest.mark.parametrize(("later", "code"), [(-60, 7), (60, None)])
def test_promoted_alone_beside_whom_was_back_meanwhile(fence: Fence, later: int, code: int | None) -> None:
    """What is kept of a node that was shot once says nothing about it once it was a member again: DRBD has it fenced
    anew."""
    fence.agent(GOOD, method="manual")
    fence.run.mkdir()
    shot = uptime() - 100
    (fence.run / f"off.{VICTIM}").write_text(f"{shot - 6000}\n")
    (fence.run / "promoting.r0").write_text("1\n")
    joined(fence, shot // 100 - 60 + later)
    handler = fence.drbd()
    if code is None:
        with pytest.raises(subprocess.TimeoutExpired):
            handler.wait(2)
        assert "DRBD r0 asks to fence" in fence.told()
    else:
        assert handler.wait(20) == code


@pytest.mark.parametrize("how", ["--ack", "--node"])
def test_a_helper_that_is_killed_with_its_question_leaves_no_trace(fence: Fence, how: str) -> None:
    """The lock manager asks for the node, is told that it is off, and kills its helper before that one has taken its
    question back."""
    fence.agent(GOOD)
    asked, dlm = fence.run / f"asked.{VICTIM}", fence.root / "dlm"
    fence.program(
        "dlm_tool",
        f"""#!/bin/sh
echo "$1" >>{dlm}
case $1 in status) echo "node 2 X add 1" ;; fence_ack) echo "1 dlm" >{asked} ;; esac
""",
    )
    assert fence.start(how, VICTIM).wait(20) == 0
    assert dlm.read_text().split()[-1] == "fence_ack"
    assert not asked.exists()
