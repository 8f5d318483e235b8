"""Gives a GFS2 the mount option `sync`, and takes it away."""

from __future__ import annotations

import subprocess
import time
from pathlib import Path

from orchestrator.subjects.flusher.on_node.journals import flush_file_system

MOUNTS_FILE = Path("/proc/self/mounts")
THAW_SECONDS, RETRY_SECONDS = 120.0, 0.2


def _device_and_options(mount: str) -> tuple[str, list[str]]:
    """No options unless a writable GFS2 is mounted there."""
    rows = (line.split() for line in MOUNTS_FILE.read_text(errors="replace").splitlines())
    found = ((row[0], row[3].split(",")) for row in rows if row[1:3] == [mount, "gfs2"] and row[3].startswith("rw"))
    return next(found, ("", []))


def add_sync(mount: str) -> None:
    """A frozen file system refuses a remount, so its thaw is waited for. Raises OSError."""
    deadline = time.monotonic() + THAW_SECONDS
    while (found := _device_and_options(mount))[1] and "sync" not in found[1]:
        try:
            _remount(found[0], mount, [*found[1], "sync"])
        except OSError as error:
            if "busy" not in str(error) or time.monotonic() > deadline:
                raise
            time.sleep(RETRY_SECONDS)
        else:
            flush_file_system(mount)


def remove_sync(mount: str) -> None:
    """What is changed on the node itself then reaches the disks within a second, unless the owner has chosen another
    time. Raises OSError."""
    device, options = _device_and_options(mount)
    if "sync" in options:
        _remount(device, mount, ["commit=1", *options, "async"])


def _remount(device: str, mount: str, options: list[str]) -> None:
    argv = ["mount", "-o", ",".join(["remount", *options]), device, mount]
    done = subprocess.run(argv, capture_output=True, text=True)
    if done.returncode:
        raise OSError(done.stderr.partition("\n")[0])
