"""A GFS2 gets an option that it lacks, also if a version has just frozen it."""

import subprocess

import pytest

from orchestrator.text.read_shell_scripts import read_scripts

MOUNT = """
sleep() { :; }
mount() {
    echo "$*" >>calls
    [ "$(wc -l <calls)" -gt "$refusals" ] || { echo "mount: /srv/files: $why" >&2; return 32; }
}
"""


@pytest.mark.parametrize(
    ("refusals", "why", "code", "calls"),
    [(3, "mount point is busy.", 0, 4), (99, "mount point is busy.", 1, 30), (3, "bad option.", 1, 1)],
)
def test_only_a_freeze_is_waited_for(tmp_path, refusals, why, code, calls):
    (tmp_path / "mounts").write_text("/dev/dm-7 /srv/files gfs2 rw,acl 0 0\n")
    script = read_scripts("subjects/shares/mount_option.sh").replace("/proc/mounts", "mounts")
    argv = ["sh", "-c", f"refusals={refusals} why='{why}'{MOUNT}{script}with_mount_option /srv/files sync true"]
    done = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, why in done.stderr) == (code, bool(code))
    assert (tmp_path / "calls").read_text() == "-o remount,rw,acl,sync /dev/dm-7 /srv/files\n" * calls
