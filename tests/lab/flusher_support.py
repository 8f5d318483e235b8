"""One node with a real smbd and flusher, whose file systems are files."""

from __future__ import annotations

import shlex
from unittest import mock

from fixtures.lab.system import wait_until
from orchestrator.subjects.flusher import files, install, samba_lines
from tests.lab.cluster import N1
from tests.shares.samba_support import Samba


class LabNode:
    """What `Samba` needs of a container."""

    name = N1

    def __init__(self, lab):
        self.lab = lab

    def run(self, script, *words, stdin="", check=False):
        return self.lab.run(N1, shlex.join(("sh", "-c", script, "sh", *words)), stdin=stdin, check=check, timeout=1800)


def serve_as_on_gfs2(samba: Samba, shares) -> None:
    """The tests' cluster.toml has no GFS2, so its shares would not report an fsync."""
    with mock.patch.object(samba_lines, "flushes_after_fsync", return_value=True):
        samba.serve(**shares)


def install_flusher(samba: Samba, shares, **settings) -> None:
    """As `up` does, but with these settings."""
    config = samba.config(shares)
    changed = files.flusher_settings(config, N1)._replace(has_gfs2=True, **settings)
    with mock.patch.object(files, "flusher_settings", return_value=changed):
        words = (word for pair in files.flusher_files(config, N1).items() for word in pair)
        call = shlex.join(("install_flusher", files.flusher_unit(config, N1), *words))
    assert not samba.node.run("sh", stdin=f"{install.SCRIPT}\n{call}", check=True).stdout


def mounted_sync(samba: Samba, mounts) -> list[str]:
    rows = (line.split() for line in samba.sh("cat /proc/mounts").splitlines())
    return [row[1] for row in rows if row[1] in mounts and "sync" in row[3].split(",")]


def wait_until_fast(samba: Samba, mounts, seconds: float = 60) -> None:
    is_fast = wait_until(lambda: not mounted_sync(samba, mounts), seconds, interval=0.3)
    assert is_fast, samba.sh(f"journalctl -u {files.UNIT} | tail -n 30")
