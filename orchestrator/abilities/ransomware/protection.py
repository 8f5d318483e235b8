"""The part of a node's guard that knows about ransomware. Its methods wait for no disk of the clients.

One thread reads Samba's reports into the audit log. Another one judges them, and may hang with the file system.
"""

from __future__ import annotations

import json
import os
import queue
import secrets
import signal
import threading
import time
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from attrs import Factory, define, evolve

from orchestrator.abilities.audit.events import FileEvent
from orchestrator.abilities.audit.recorder import Recorder
from orchestrator.abilities.ransomware import lock_out, places
from orchestrator.abilities.ransomware.records import delivery_script, is_forgotten, read_incidents, write_incidents
from orchestrator.abilities.ransomware.samples import read_sample
from orchestrator.abilities.ransomware.watch import ClientWatch, Reader
from orchestrator.abilities.versions import writers
from orchestrator.abilities.versions.background import Job, log
from orchestrator.abilities.versions.peer import run_on_peer
from orchestrator.abilities.versions.places import version_folder
from orchestrator.abilities.versions.settings import GuardSettings
from orchestrator.text.utc_time import format_utc
from states.abilities.ransomware.damage import FileSample
from states.abilities.ransomware.incident import Client, Incident, merge_incidents
from states.abilities.ransomware.problems import describe_incident
from states.abilities.versions.room import DAY_SECONDS

MOST_QUEUED, MOST_EXAMPLES = 100_000, 10
KILL_AFTER_EVENTS = 60
"""A client that is locked out is disconnected in order, which spares the other users of its smbd. If that takes too
long, its smbd is killed."""
TELL_AGAIN_SECONDS = 600.0
"""While an incident stands, because the other node may have been replaced."""


@define
class Protection:
    """`versions`, `mounted`: what the guard has seen last. `limits_room`: writes can be stopped soon. `has_news`: the
    guard's report is out of date."""

    settings: GuardSettings
    node: str
    versions: Sequence[int] = ()
    mounted: Collection[str] = ()
    limits_room: bool = False
    has_news: bool = False
    incidents: list[Incident] = Factory(read_incidents)
    recorder: Recorder = Factory(lambda self: Recorder(self.settings, self._enqueue), takes_self=True)
    _stored: list[Incident] = Factory(lambda self: self.incidents, takes_self=True)
    _events: queue.Queue[FileEvent] = Factory(queue.Queue)
    _watches: dict[str, ClientWatch] = Factory(dict)
    _late_events: int = 0
    _changing: threading.RLock = Factory(threading.RLock)
    _restricted: object = None
    _needs_reload: bool = False
    _told: list[Incident] = Factory(list)
    _told_at: float = 0.0
    _recording: Job = Factory(lambda: Job(5))
    _judging: Job = Factory(lambda: Job(5))
    _applying: Job = Factory(lambda: Job(2))
    _telling: Job = Factory(lambda: Job(10))

    @property
    def failure(self) -> str:
        """Of the watch or the lock-out. It is no failure that the other node is off."""
        return self._judging.failure or self._applying.failure

    @property
    def audit_failure(self) -> str:
        """Why changes are not recorded."""
        return self.recorder.failure if self._recording.is_running else self._recording.failure

    @property
    def is_undecided(self) -> bool:
        """Whether a last good version is kept."""
        return any(one.is_undecided for one in self.incidents)

    def turn(self) -> None:
        """Start what is due. Called at each turn of the guard."""
        if self.settings.invalid_users:  # there are shares
            self._recording.start(self.recorder.run)
            self._judging.start(self._judge_for_ever)
        if self._is_unapplied() or any(places.INBOX_DIR.glob("*.json")):
            self._applying.start(self._apply)
        is_stale = time.monotonic() - self._told_at > TELL_AGAIN_SECONDS and bool(self._standing())
        if self.incidents != self._told or is_stale:
            self._telling.start(self._tell_other_node)

    def raise_incident(self, began_at: float, paths: Sequence[str], client: Client | None = None) -> None:
        """Keep the last version before that time, and lock the client out. `paths`: the damaged files."""
        now, examples = time.time(), tuple(paths[:MOST_EXAMPLES])
        incident = Incident(f"{now:.0f}-{secrets.token_hex(3)}", now, began_at, self.node, client, len(paths), examples)
        log(f"ransomware: {describe_incident(incident, format_utc)}")
        self._adopt([incident])
        self._applying.start(self._apply)
        self._telling.start(self._tell_other_node)

    def last_writer(self, path: str) -> Client | None:
        """Return who has touched this path last, as far as it is remembered."""
        with self._changing:
            watches = self._watches.values()
            found = [(one.at, watch.client) for watch in watches for one in watch.touches if one.path == path]
        return max(found, key=lambda one: one[0])[1] if found else None

    # -- the records and the lock-out ------------------------------------------------------------------------------------

    def _standing(self) -> list[Incident]:
        return [one for one in self.incidents if not one.ended_at]

    def _locked_out(self) -> frozenset[Client]:
        return frozenset(one.client for one in self._standing() if one.client is not None)

    def _adopt(self, copies: Iterable[Incident] = ()) -> None:
        """Merge them with ours, and add what this node has seen their clients do."""
        with self._changing:
            had_ended = {one.name for one in self.incidents if one.ended_at}
            merged = [one for one in merge_incidents((*self.incidents, *copies)) if not is_forgotten(one)]
            for at, one in enumerate(merged):
                watch = self._watches.get(one.client.key) if one.client else None
                if watch is not None and one.is_undecided:
                    merged[at] = one.merged_with(evolve(one, touches=watch.touches_since(one.began_at)))
                elif watch is not None and one.name not in had_ended:
                    del self._watches[watch.client.key]
            self.incidents = merged

    def _wanted_restrictions(self) -> object:
        return self._locked_out(), self.limits_room, self.recorder.samba.invalid_users

    def _is_unapplied(self) -> bool:
        return self.incidents != self._stored or self._wanted_restrictions() != self._restricted

    def _apply(self) -> None:
        """The lock-out comes first, because the records wait for the system disk."""
        inbox = list(places.INBOX_DIR.glob("*.json"))
        for path in inbox:
            self._adopt(map(Incident.from_json, json.loads(path.read_bytes())))
        wanted, clients, limits_room = self._wanted_restrictions(), self._locked_out(), self.limits_room
        if wanted != self._restricted:
            everywhere = self.recorder.samba.invalid_users
            lists = {own: everywhere if own is None else own for own in self.settings.invalid_users}
            self._needs_reload |= lock_out.write_restrictions(lists, clients, limits_room=limits_room)
        try:
            if self._needs_reload:
                writers.reload_shares([one.real_path for one in self.settings.mounts])
                self._needs_reload = False
            if not (clients or limits_room):
                lock_out.remove_idle_files()
            self._restricted = wanted
        finally:
            incidents, self.has_news = self.incidents, True
            if incidents != self._stored:
                write_incidents(incidents, self._stored)
                self._stored = incidents
            for path in inbox:
                path.unlink()

    def _tell_other_node(self) -> None:
        while True:
            incidents = self.incidents
            run_on_peer(self.settings, self.node, delivery_script(incidents))
            self._told, self._told_at = incidents, time.monotonic()
            if incidents == self.incidents:
                return

    # -- the watch -------------------------------------------------------------------------------------------------------

    def _enqueue(self, events: list[FileEvent]) -> None:
        locked = {one.key for one in self._locked_out()}
        self._late_events = self._late_events + sum(one.client.key in locked for one in events) if locked else 0
        for event in events:
            if event.client.key in locked and self._late_events > KILL_AFTER_EVENTS:
                _kill_smbd(event.pid)
            if self._events.qsize() < MOST_QUEUED:
                self._events.put(event)

    def _judge_for_ever(self) -> None:
        reader = Reader(self._sample_now, self._sample_before)
        while True:
            watch = min(list(self._watches.values()), key=lambda one: one.next_due or float("inf"), default=None)
            due = None if watch is None else watch.next_due
            if watch is not None and due is not None and due <= time.time() and watch.judge_next(time.time()):
                self._stop_client(watch)
            self._judging.failure = ""
            self._take_events(reader, None if due is None else min(max(due - time.time(), 0), 60))

    def _take_events(self, reader: Reader, wait_seconds: float | None) -> None:
        try:
            events = [self._events.get(timeout=wait_seconds)]
        except queue.Empty:
            return
        events += [self._events.get() for _ in range(self._events.qsize())]
        with self._changing:
            for key in [key for key, one in self._watches.items() if events[0].at - one.touches[-1].at > DAY_SECONDS]:
                del self._watches[key]
            for event in events:
                if event.client.key not in self._watches:
                    self._watches[event.client.key] = ClientWatch(event.client, reader)
                self._watches[event.client.key].take(event)
        if not {one.key for one in self._locked_out()}.isdisjoint(one.client.key for one in events):
            self._adopt()

    def _stop_client(self, watch: ClientWatch) -> None:
        damaged, watch.damaged = watch.damaged, {}
        own = [one for one in self.incidents if one.client is not None and one.client.key == watch.client.key]
        if not any(not one.ended_at or time.time() < one.accepted_until for one in own):
            self.raise_incident(min(at for at, _ in damaged.values()), list(damaged), watch.client)

    def _sample_now(self, path: str) -> FileSample | None:
        name, _, rest = path.partition("/")
        top = self.recorder.mounts[name]
        return read_sample(Path(top), rest) if top in self.mounted else None

    def _sample_before(self, path: str, at: float) -> FileSample | None:
        name, _, rest = path.partition("/")
        version = max((one for one in self.versions if one <= at), default=None)
        return None if version is None else read_sample(version_folder(name, version), rest)


def _kill_smbd(pid: int) -> None:
    with suppress(FileNotFoundError, ProcessLookupError):  # it has ended
        if Path(f"/proc/{pid}/comm").read_bytes().startswith(b"smbd"):
            os.kill(pid, signal.SIGKILL)
