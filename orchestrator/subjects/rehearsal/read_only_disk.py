"""Lets a node take over although its system disk has become read-only, as ext4 does after an error.

The records that it writes from then on end with its next boot. That is safe: DRBD's metadata says which copy is newer,
and a node that has forgotten that it served alone waits for its peer. `once` in lease.sh refuses to discard data there.
"""

from __future__ import annotations

import errno
import subprocess
import tempfile

import anyio

from orchestrator.text.node_records import STATE
from orchestrator.text.read_shell_scripts import read_scripts

FOLDERS = (STATE, "/var/lib/samba", "/var/cache/samba", "/var/log/samba", "/var/lib/nfs", "/var/tmp", "/tmp")  # noqa: S108 - mount points
"""Ours, those of Samba and NFS, and those that systemd needs for a unit with PrivateTmp."""


def _is_read_only(folder: str) -> bool:
    """After an error, ext4 may refuse writes although its mount's flags allow them, so only a write tells."""
    try:
        with tempfile.TemporaryFile(dir=folder):
            return False
    except OSError as error:
        return error.errno == errno.EROFS


async def cover_read_only_folders() -> None:
    """Does nothing while our records can be written. Raises OSError."""
    if _is_read_only(STATE):
        argv = ("sh", "-c", read_scripts("subjects/rehearsal/read_only_disk.sh"), "sh", *FOLDERS)
        done = await anyio.run_process(argv, stdin=subprocess.DEVNULL, check=False)
        if done.returncode:
            raise OSError(done.stderr.decode(errors="replace").strip())
