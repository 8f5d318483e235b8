"""The advice after a failed step names its cause, and the record on the node keeps the evidence for it."""

import subprocess

import pytest

from orchestrator.subjects.symptoms.failed_step import RECORDED_CHARACTERS, shorten_for_record
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.usual_errors import way_on

MASKED = "exit 1: Failed to start nfs-server.service: Unit nfs-mountd.service is masked."
DEPENDENCY = "exit 1: A dependency job for nfs-server.service failed. See 'journalctl -xe' for details."
FAILED = "Job for nfs-server.service failed because the control process exited with error code."
STATE = "x nfs-server.service - NFS server and services\n     Active: failed (Result: exit-code)"
LOGGED = "[   46.166116] linux-nas02 rpc.nfsd[18798]: "


def fail_unit(verb, uptime, refusal, *log):
    """What a step says if systemctl refuses `verb` at that uptime of the node."""
    stand_ins = f"""
now() {{ uptime={uptime}; }}
systemctl() {{ if [ "$1" = status ]; then printf '%s\\n' "$STATUS"; return 3; else echo "$REFUSAL"; return 1; fi; }}
LEAVING_FILE=/nonexistent
service {verb} nfs-server
"""
    env = {"REFUSAL": refusal, "STATUS": "\n".join((STATE, "", *log))}
    script = read_scripts("layers/act.sh") + stand_ins
    done = subprocess.run(["/bin/sh", "-c", script], env=env, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (1, "")
    return done.stdout


def entry(uptime, text):
    """A line of `systemctl status --output=short-monotonic`."""
    return f"[{uptime:12.6f}] linux-nas02 rpc.nfsd[18798]: {text}"


@pytest.mark.parametrize("uptime", [9.08, 46.05, 31536000.09])
@pytest.mark.parametrize("verb", ["start", "stop"])
def test_a_unit_that_fails_is_explained_by_its_log_since_the_step_began(verb, uptime):
    old = (entry(uptime - 0.005, "Input/output error"), "        and a second line: No space left on device")
    new = (entry(uptime + 0.005, r"bind [::]:2049 \n $(x) *"), "        Address already in use")
    said = fail_unit(verb, uptime, FAILED, *old, *new)
    assert said.splitlines() == [FAILED, *STATE.splitlines(), "", *new]
    assert "ss -tulpn" in way_on(said)


def test_a_unit_that_systemd_has_given_up_is_explained_by_its_earlier_tries():
    log = (entry(44, "Address already in use"), entry(46.1, "nfs-server.service: Start request repeated too quickly."))
    assert "ss -tulpn" in way_on(fail_unit("start", 46.05, FAILED, *log))


def test_a_start_limit_of_the_past_does_not_bring_old_lines_back():
    old = (entry(8, "Input/output error"), entry(9, "nfs-server.service: Start request repeated too quickly."))
    assert "ss -tulpn" in way_on(fail_unit("start", 46.05, FAILED, *old, entry(46.1, "Address already in use")))


@pytest.mark.parametrize(("refusal", "advice"), [(MASKED, "systemctl unmask"), (DEPENDENCY, "systemctl --failed")])
def test_an_earlier_run_does_not_explain_a_unit_that_was_not_started(refusal, advice):
    log = ("    Process: 873 ExecStart=/usr/sbin/rpc.nfsd (code=exited, status=203/EXEC)", entry(9, "I/O error"))
    assert advice in way_on(fail_unit("start", 46.05, refusal, *log))


def test_a_failing_disk_below_a_mount_unit_counts_before_the_failed_dependency():
    assert "smartctl" in way_on(f"{DEPENDENCY}\nkernel: I/O error, dev sda, sector 2048 op 0x0:(READ)")


@pytest.mark.parametrize("program", ["echo", "printf"])
def test_a_shell_that_cannot_write_is_no_failing_disk_unless_the_kernel_says_so(program):
    said = subprocess.run(["dash", "-c", f"{program} x >/dev/full"], capture_output=True, text=True, check=False).stderr
    assert "I/O error" in said
    assert "df -h" in way_on(said)
    assert "smartctl" in way_on(f"{said}kernel: I/O error, dev sda, sector 2048 op 0x1:(WRITE)")


def test_a_long_message_keeps_its_first_line_and_whole_last_lines():
    logged = [f"{LOGGED}line {number}" for number in range(100)]
    first, gap, *kept = shorten_for_record("\n".join((MASKED, *logged))).splitlines()
    assert (first, gap) == (MASKED, "...")
    assert len(kept) > 10
    assert kept == logged[-len(kept) :]


def test_one_long_line_keeps_both_ends_and_a_short_message_is_unchanged():
    short = shorten_for_record(f"begin{'x' * 5000}end")
    assert short.startswith("begin")
    assert short.endswith("end")
    assert len(short) <= RECORDED_CHARACTERS + len("\n...\n")
    assert shorten_for_record(f"{MASKED}\n{LOGGED}") == f"{MASKED}\n{LOGGED}"
