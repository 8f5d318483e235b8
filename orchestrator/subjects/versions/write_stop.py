"""Follows the table by which a node's guard stops the clients' writes. No method waits for a disk or a process."""

from __future__ import annotations

import json
import shlex
from functools import partial

from attrs import Factory, define

from orchestrator.subjects.ransomware.protection import Protection
from orchestrator.subjects.versions import places, writers
from orchestrator.subjects.versions.background import BackgroundWork, log
from orchestrator.subjects.versions.node_tools import read_note, replace_file, sync_paths
from orchestrator.subjects.versions.peer import run_on_peer
from orchestrator.subjects.versions.settings import GuardSettings
from states.model.state_table import choose_row
from states.subjects.versions.table import WRITE_STOP, StopSigns, Writes

MOST_CUT_FILES = 20


@define
class WriteStop:
    """`cut_files`: the files whose writing was cut off, each with its last writer. `has_news`: the guard's report is out
    of date."""

    settings: GuardSettings
    node: str
    protection: Protection
    state: Writes = Writes.ALLOWED
    cut_files: dict[str, str] = Factory(lambda: json.loads(read_note(places.CUT_FILE) or "{}"))
    has_news: bool = False
    _mounts: list[str] = Factory(lambda self: [one.real_path for one in self.settings.mounts], takes_self=True)
    _closing_shares: BackgroundWork = Factory(lambda: BackgroundWork(2))
    _closing_exports: BackgroundWork = Factory(lambda: BackgroundWork(1))
    _telling: BackgroundWork = Factory(lambda: BackgroundWork(2))
    _other_node_knows: bool = False
    _free_at_last_kill: int | None = None

    @property
    def failure(self) -> str:
        """Why some client can still write; "" if nothing has failed."""
        return self._closing_shares.failure or self._closing_exports.failure or self._telling.failure

    def turn(self, free_bytes: int, *, is_pool_full: bool) -> None:
        """Take each row that applies now. Raises OSError."""
        self._keep_other_node_told(is_pool_full=is_pool_full)
        asked_by = self.node if is_pool_full else read_note(places.STOP_WANTED_FILE)
        for _ in Writes:  # no way passes a state twice
            row = choose_row(WRITE_STOP, self.state, StopSigns(bool(asked_by), bool(writers.stopped_by())))
            if row is None:
                break
            if row.event == "close_shares":
                self._end_writing_sessions()
                self._closing_shares.start(partial(self._close_shares, Writes(row.target)))
                break
            if row.event == "record_stop":
                self._record_stop(asked_by)
            self.state = Writes(row.target)
        if asked_by:
            places.STOP_WANTED_FILE.unlink(missing_ok=True)
        if self.state is Writes.ALLOWED:
            self._closing_shares.failure = ""
            self._closing_exports.failure = ""
        else:
            self._hold_writes(free_bytes)

    def _record_stop(self, asked_by: str) -> None:
        writers.note_stop(asked_by)
        log(f"the clients' writes are stopped, because the pool of {asked_by} is nearly full")
        self.cut_files = {}
        self.has_news = True

    def _close_shares(self, reached: Writes) -> None:
        writers.reload_shares(self._mounts)
        self._free_at_last_kill = None
        self.state = reached
        sync_paths(places.STOPPED_FILE, places.STOPPED_FILE.parent)

    def _hold_writes(self, free_bytes: int) -> None:
        """If the pool still changes, a session has kept a file open. Each start of the NFS server opens the exports again."""
        if self.state is Writes.STOPPED and free_bytes != self._free_at_last_kill:
            self._free_at_last_kill = free_bytes
            self._end_writing_sessions()
        if writers.writable_exports(read_note(writers.EXPORT_TABLE), self._mounts):
            self._closing_exports.start(partial(writers.close_exports, self._mounts))

    def _end_writing_sessions(self) -> None:
        paths = writers.end_writing_sessions(self._mounts)
        for path in paths[: MOST_CUT_FILES - len(self.cut_files)]:
            shown = self.protection.recorder.path_in_mount(path)
            self.cut_files[shown] = str(self.protection.judge.last_writer(shown) or "")
            self.has_news = True
        if paths:
            replace_file(places.CUT_FILE, json.dumps(self.cut_files))

    def _keep_other_node_told(self, *, is_pool_full: bool) -> None:
        """The clients of the other node write to this pool, too, and that node may take over."""
        if not is_pool_full:
            self._other_node_knows = False
            self._telling.failure = ""
        elif not self._other_node_knows:
            self._telling.start(self._tell_other_node)

    def _tell_other_node(self) -> None:
        new = f"{places.STOP_WANTED_FILE}.new"
        script = (
            f"mkdir -p {places.NOTES_DIR} && echo {shlex.quote(self.node)} >{new} && mv {new} {places.STOP_WANTED_FILE}"
        )
        run_on_peer(self.settings, self.node, script)
        self._other_node_knows = True
