"""ext4 gets room for large ACLs and streams, with the real e2fsprogs on a file."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.text.read_shell_scripts import read_scripts

SCRIPT = read_scripts("node/look.sh", "subjects/service/ext4_features.sh")


@pytest.mark.parametrize(
    ("make", "call", "code", "gets_it"),
    [("mkfs.ext4", "true", 0, True), ("mkfs.ext4", "false", 1, False), ("mkfs.ext3", "true", 0, False)],
)
def test_only_an_ext4_that_was_unmounted_gets_it(tmp_path, make, call, code, gets_it):
    def run(line):
        script = f"{SCRIPT}\nPATH=$PATH:/usr/sbin:/sbin\n{line}"
        return subprocess.run(["sh", "-c", script], cwd=tmp_path, capture_output=True, text=True, check=False)

    assert run(f"truncate -s 8M disk && {make} -q disk && with_large_attributes disk {call}").returncode == code
    assert ("ea_inode" in run("tune2fs -l disk").stdout) is gets_it
    assert (run("lacks_large_attributes disk").returncode == 0) is (code == 1)
