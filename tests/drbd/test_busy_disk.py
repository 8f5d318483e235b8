"""A step meets the drbdmeta of a look, which has the disk to itself for a moment."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.node.look import SCRIPT as LOOK
from orchestrator.node.steps import SCRIPT as STEPS

BUSY = (20, "open(/dev/ubdb) failed: Device or resource busy\nOperation canceled.")
NOT_OPENED = (10, "1: Failure: (104) Can not open backing device.")
DAMAGED = (255, "No valid meta data found")
ATTACH, OUTDATE = "attach r0 1 yes yes", "outdate_volume r0 1 /dev/ubdb -"


def run_step(tmp_path, step, refusal, times, old="no"):
    """Returns the exit code, the output, and how often DRBD's tool was asked to open the disk."""
    calls, (code, said) = tmp_path / "calls", refusal
    script = f"""{LOOK}\n{STEPS}
    tool() {{
        [ "$1" != syncer ] || return 0
        echo >>{calls}
        [ "$(wc -l <{calls})" -gt {times} ] || {{ echo '{said}' >&2; return {code}; }}
    }}
    drbdmeta() {{ tool; }}; sleep() {{ :; }}; drop_ticket() {{ :; }}; link_now() {{ seen='cs:StandAlone ds:Diskless/'; }}
    generation=8 old={old} adm=tool
    {step}"""
    done = subprocess.run(["sh"], input=script, capture_output=True, text=True, check=False, timeout=20)
    return done.returncode, done.stdout + done.stderr, len(calls.read_text())


@pytest.mark.parametrize("old", ["no", "yes"])
@pytest.mark.parametrize(("step", "refusal"), [(ATTACH, BUSY), (ATTACH, NOT_OPENED), (OUTDATE, BUSY)])
def test_the_step_tries_again(tmp_path, step, refusal, old):
    assert run_step(tmp_path, step, refusal, 2, old) == (0, "", 3)


@pytest.mark.parametrize(("refusal", "tries"), [(BUSY, 10), (DAMAGED, 1)])
def test_a_refusal_that_lasts_is_reported(tmp_path, refusal, tries):
    assert run_step(tmp_path, ATTACH, refusal, 99) == (refusal[0], f"{refusal[1]}\n", tries)
