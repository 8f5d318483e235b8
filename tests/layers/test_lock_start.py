"""A volume is activated although lvmlockd is still starting the locks of its group."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.text.read_shell_scripts import read_scripts

STARTING = "  VG vg_files lock skipped: lock start in progress\n  Cannot access VG vg_files due to failed lock."
FAILS_TWICE = """
at_primary() { :; }
lvchange() { printf x >>tries; [ "$(cat tries)" = xxx ] || { printf '%s\\n' "$0" >&2; return 5; }; }
start_active vg_files files 1
"""


@pytest.mark.parametrize(("said", "code", "tries"), [(STARTING, 0, 3), ("  LV locked by other host", 5, 1)])
def test_only_the_start_of_the_locks_is_waited_for(tmp_path, said, code, tries):
    script = read_scripts("node/lease.sh", "layers/act.sh", "subjects/gfs2/act.sh") + FAILS_TWICE
    done = subprocess.run(["sh", "-c", script, said], cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode, len((tmp_path / "tries").read_text())) == (code, tries)
    assert done.stdout == (f"{said}\n" if code else "")
