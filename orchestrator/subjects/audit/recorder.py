"""Turns Samba's reports into events, and writes them to the log. Runs in a thread of a node's guard."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable
from pathlib import Path

from attrs import Factory, define

from orchestrator.subjects.audit.deleters import changes_among
from orchestrator.subjects.audit.events import FileAction, FileEvent, path_in_mount
from orchestrator.subjects.audit.log import LOG_DIR, AuditLog
from orchestrator.subjects.audit.reader import HOLD_SECONDS, EventReader
from orchestrator.subjects.audit.spool import Spool
from orchestrator.subjects.flusher.on_node.owners_samba import OwnersSamba
from orchestrator.subjects.flusher.on_node.settings import SPOOL_DIR, SPOOL_FILE
from orchestrator.subjects.versions.settings import GuardSettings

BATCH_SECONDS = 0.1
SETTINGS_SECONDS = 30.0
"""So soon a change of the owner's smb.conf holds."""
DELETIONS = FileAction.DELETED, FileAction.DELETED_AT_CLOSE


@define
class Recorder:
    """`hear`: gets each batch of changes, and must not wait. `failure`: why the log cannot be written. `deleted`: the
    latest paths that clients have deleted, for the recycle bin's keeper to take out. `rights_changes`: the same for
    `withdrawn_rights.py`, and `failed_writes` for `cut_off.py`."""

    settings: GuardSettings
    hear: Callable[[list[FileEvent]], None]
    samba: OwnersSamba = Factory(lambda self: OwnersSamba.read(Path(self.settings.smb_conf)), takes_self=True)
    mounts: dict[str, str] = Factory(
        lambda self: {one.name: one.real_path for one in self.settings.mounts}, takes_self=True
    )
    failure: str = ""
    deleted: deque[str] = Factory(lambda: deque(maxlen=100_000))
    rights_changes: deque[FileEvent] = Factory(deque)
    failed_writes: deque[FileEvent] = Factory(lambda: deque(maxlen=1000))

    def path_in_mount(self, path: str) -> str:
        """Return an absolute path as an event has it."""
        return path_in_mount(path, self.mounts)

    def run(self) -> None:
        """Record for ever. Raises OSError if the reports cannot be read."""
        SPOOL_DIR.mkdir(0o700, parents=True, exist_ok=True)
        spool, log = Spool(SPOOL_FILE), AuditLog(LOG_DIR, self.settings.rules.audit_days)
        settings_at, reader = -SETTINGS_SECONDS, EventReader(self.mounts, self.rights_changes, self.failed_writes)
        try:
            while True:
                if is_due := time.monotonic() - settings_at >= SETTINGS_SECONDS:
                    settings_at = time.monotonic()
                    self.samba = OwnersSamba.read(Path(self.settings.smb_conf))
                events = reader.read(spool.take_lines(), time.time(), self.samba.guest)
                self.deleted.extend(one.path for one in events if one.action in DELETIONS)
                self.hear(changes_among(events))
                self._write(log, events, trims=is_due)
                time.sleep(BATCH_SECONDS)  # so that a busy smbd does not wake this thread for each line
                spool.wait(HOLD_SECONDS if reader.holds_back else SETTINGS_SECONDS)
        finally:
            spool.close()

    def _write(self, log: AuditLog, events: list[FileEvent], *, trims: bool) -> None:
        try:
            if trims:
                log.trim(time.time())
            log.append(events)
        except OSError as error:  # the watch for ransomware has to go on
            self.failure = f"{LOG_DIR} cannot be written: {error.strerror}"
        else:
            self.failure = "" if events else self.failure
