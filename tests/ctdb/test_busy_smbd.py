"""An smbd that does not answer, in a real shell, with other files in place of those of /proc."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.text.read_shell_scripts import read_scripts

BUSY, IDLE = "9.10 8.00 4.00 9/99 7", "0.40 0.30 0.20 1/99 7"


@pytest.mark.parametrize(
    ("loadavg", "smbd", "other", "is_silent"),
    [
        (BUSY, "R", "(sshd) S", False),
        (BUSY, "S", "(smbd[127.0.0.1]) R", False),
        (BUSY, "S", "(ctdbd) R", False),
        (BUSY, "S", "(smbd[10.0.0.40]) R", True),  # it serves another client
        (BUSY, "T", "(ctdbd) R", True),
        (IDLE, "R", "(sshd) S", True),  # it is caught in a loop
    ],
)
def test_waiting_for_a_processor_is_no_hang(tmp_path, loadavg, smbd, other, is_silent):
    (tmp_path / "loadavg").write_text(f"{loadavg}\n")
    (tmp_path / "stat").write_text("cpu 1 2\ncpu0 1 2\n")
    for pid, words in ((5, f"(smbd) {smbd}"), (6, other)):
        (tmp_path / str(pid)).mkdir()
        (tmp_path / f"{pid}/stat").write_text(f"{pid} {words} 1 2\n")
    script = read_scripts("node/load.sh", "subjects/samba/answers.sh").replace("/proc/", f"{tmp_path}/")
    script += f"""
        smbd_answers_within() {{ false; }}; answered_clients() {{ false; }}
        SMBD_SILENT_FILE={tmp_path}/silent smbd_pid=5 smbd_does={smbd}
        smbd_is_silent"""
    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False)
    assert (done.returncode == 0, (tmp_path / "silent").exists(), done.stderr) == (is_silent, is_silent, "")
