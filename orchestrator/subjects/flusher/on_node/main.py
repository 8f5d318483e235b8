"""The flusher's two commands: `serve`, and `stand-down`, which systemd runs however the first one has ended."""

from __future__ import annotations

import array
import json
import os
import select
import socket
import sys
import threading
import time
import traceback
from collections.abc import Iterator, Sequence
from pathlib import Path

from orchestrator.subjects.flusher.on_node import fuse, mounts, smbd
from orchestrator.subjects.flusher.on_node.flushing import MountFlusher
from orchestrator.subjects.flusher.on_node.journals import Gfs2Journal, Journal
from orchestrator.subjects.flusher.on_node.keeper import Keeper, replace_text
from orchestrator.subjects.flusher.on_node.listener import ReportListener
from orchestrator.subjects.flusher.on_node.logins import LoginGate
from orchestrator.subjects.flusher.on_node.owners_samba import OwnersSamba
from orchestrator.subjects.flusher.on_node.settings import (
    FUSE_DIR,
    JOURNAL_HANDLE,
    LOG_FILE,
    LOG_LEVEL_FILE,
    LOGINS_FILE,
    SPOOL_DIR,
    SPOOL_FILE,
    STATE_FILE,
    Settings,
)

SIGN_OF_LIFE_SECONDS = 5.0


def serve(settings: Settings) -> None:
    """Serve the log for ever. Raises OSError, also if somebody ends the file system."""
    fuse.unmount(FUSE_DIR)
    SPOOL_DIR.mkdir(0o700, parents=True, exist_ok=True)
    logins = LoginGate()
    keeper = Keeper(settings, logins)
    flushers = list(_mount_flushers(settings))
    files = fuse.LogFileSystem(LOG_FILE, ReportListener(keeper, flushers))
    # While systemd has a copy of the device, the end of this process lets no waiting smbd go on. `stand_down` does that.
    _tell_systemd("FDSTOREREMOVE=1\nFDNAME=fuse")
    _tell_systemd("FDSTORE=1\nFDNAME=fuse", [files.device])
    _tell_systemd("READY=1")
    for run in (keeper.run, logins.run, *(one.run for one in flushers)):
        threading.Thread(target=run, daemon=True).start()
    with mounts.MOUNTS_FILE.open() as table:
        events, told_at = select.poll(), 0.0
        events.register(files.device, select.POLLIN)
        events.register(table, select.POLLPRI)
        while True:
            for descriptor, _ in events.poll(SIGN_OF_LIFE_SECONDS * 1000):
                if descriptor == files.device:
                    files.serve_next()
                elif f" {FUSE_DIR} fuse " in mounts.MOUNTS_FILE.read_text(errors="replace"):
                    keeper.wake.set()
                else:
                    raise OSError(f"{FUSE_DIR} was unmounted")
            if time.monotonic() - told_at > SIGN_OF_LIFE_SECONDS:
                told_at = time.monotonic()
                _tell_systemd("WATCHDOG=1")


def _mount_flushers(settings: Settings) -> Iterator[MountFlusher]:
    handle = JOURNAL_HANDLE.format(node=settings.node)
    for named in (*settings.gfs2_mounts, *settings.journaled_mounts, *settings.dirsync_mounts):
        mount = os.path.realpath(named)
        journal = (Gfs2Journal if settings.has_gfs2 else Journal)(mount, handle)
        yield MountFlusher(mount, journal, has_dirsync=named in settings.dirsync_mounts, has_cache=settings.has_cache)


def stand_down(settings: Settings) -> None:
    """Give each GFS2 `sync`, and only then let the processes go on that wait for the flusher. Samba then writes to the
    spool itself. Raises OSError."""
    try:
        for mount in settings.gfs2_mounts:
            mounts.add_sync(os.path.realpath(mount))
    finally:
        fuse.unmount(FUSE_DIR)
        fuse.unmount(LOGINS_FILE.parent)
        STATE_FILE.unlink(missing_ok=True)
    owner = OwnersSamba.read(Path(settings.smb_conf))
    if replace_text(LOG_LEVEL_FILE, owner.log_lines(SPOOL_FILE if settings.audits else Path(os.devnull))):
        for process in smbd.serving_processes():
            process.reload()


def _tell_systemd(lines: str, descriptors: Sequence[int] = ()) -> None:
    if address := os.environ.get("NOTIFY_SOCKET"):
        rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", descriptors))] if descriptors else []
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as out:
            out.sendmsg([lines.encode()], rights, 0, address.replace("@", "\0", 1))


def _end_with_thread(failure: threading.ExceptHookArgs) -> None:
    """Without one of its threads, the flusher would hold clients up for ever."""
    traceback.print_exception(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


def main(folder: Path, command: str) -> None:
    """`folder`: has the settings."""
    threading.excepthook = _end_with_thread
    settings = Settings(**json.loads((folder / "settings.json").read_bytes()))
    try:
        {"serve": serve, "stand-down": stand_down}[command](settings)
    except OSError as error:
        sys.exit(str(error))
