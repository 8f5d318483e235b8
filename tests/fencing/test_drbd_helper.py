"""The program that DRBD calls, under real host names."""

import subprocess

import pytest

from orchestrator.subjects.fencing.drbd_helper import helper_text
from tests.support.stack_cluster import ONE, OTHER, loaded


@pytest.mark.parametrize(("host_name", "seen"), [(ONE, ONE), (f"{ONE}.office.example", ONE), (OTHER, OTHER)])
def test_a_handler_runs_under_the_name_of_a_node_and_the_host_keeps_its_own(tmp_path, host_name, seen):
    (tmp_path / "helper").write_text(helper_text(loaded(tmp_path), ONE))
    script = 'echo "$0" >/proc/sys/kernel/hostname; sh helper /bin/sh -c "uname -n; exit 7"; echo $?; uname -n'
    said = subprocess.check_output(["unshare", "-u", "sh", "-c", script, host_name], cwd=tmp_path, text=True)
    assert said.split() == [seen, "7", host_name]
