"""The advice after a failed step names its cause, and the record on the node keeps the evidence for it."""

import subprocess

import pytest

from orchestrator.abilities.symptoms.failed_step import RECORDED_CHARACTERS, shorten_for_record
from states.model.usual_errors import way_on

MASKED = "exit 1: Failed to start nfs-server.service: Unit nfs-mountd.service is masked."
DEPENDENCY = "exit 1: A dependency job for nfs-server.service failed. See 'journalctl -xe' for details."
EARLIER = "Jan 02 06:12:37 linux-nas02 rpc.nfsd[18798]: "


@pytest.mark.parametrize("logged", ["Input/output error", "No space left on device", "Cannot allocate memory"])
@pytest.mark.parametrize(("refusal", "advice"), [(MASKED, "systemctl unmask"), (DEPENDENCY, "systemctl --failed")])
def test_the_log_of_an_earlier_run_does_not_explain_a_unit_that_was_not_started(refusal, advice, logged):
    assert advice in way_on(f"{refusal}\n{EARLIER}{logged}")


@pytest.mark.parametrize("program", ["echo", "printf"])
def test_a_shell_that_cannot_write_is_no_failing_disk_unless_the_kernel_says_so(program):
    said = subprocess.run(["dash", "-c", f"{program} x >/dev/full"], capture_output=True, text=True, check=False).stderr
    assert "I/O error" in said
    assert "df -h" in way_on(said)
    assert "smartctl" in way_on(f"{said}kernel: I/O error, dev sda, sector 2048 op 0x1:(WRITE)")


def test_a_long_message_keeps_its_first_line_and_whole_last_lines():
    logged = [f"{EARLIER}line {number}" for number in range(100)]
    first, gap, *kept = shorten_for_record("\n".join((MASKED, *logged))).splitlines()
    assert (first, gap) == (MASKED, "...")
    assert len(kept) > 10
    assert kept == logged[-len(kept) :]


def test_one_long_line_keeps_both_ends_and_a_short_message_is_unchanged():
    short = shorten_for_record(f"begin{'x' * 5000}end")
    assert short.startswith("begin")
    assert short.endswith("end")
    assert len(short) <= RECORDED_CHARACTERS + len("\n...\n")
    assert shorten_for_record(f"{MASKED}\n{EARLIER}") == f"{MASKED}\n{EARLIER}"
