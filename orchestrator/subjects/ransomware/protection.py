"""The part of a node's guard that knows about ransomware. Its methods wait for no disk of the clients.

One thread reads Samba's reports into the audit log, and another one judges them. Further threads lock clients out,
keep the records, and tell the other node.
"""

from __future__ import annotations

import json
import secrets
import threading
import time
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from attrs import Factory, define, evolve

from orchestrator.subjects.audit.events import FileEvent
from orchestrator.subjects.audit.recorder import Recorder
from orchestrator.subjects.ransomware import records
from orchestrator.subjects.ransomware.enforcer import Enforcer, Restrictions
from orchestrator.subjects.ransomware.judge import Finding, Judge, Observations
from orchestrator.subjects.ransomware.samples import read_sample
from orchestrator.subjects.ransomware.watch import Reader
from orchestrator.subjects.versions.background import BackgroundWork, log
from orchestrator.subjects.versions.peer import run_on_peer
from orchestrator.subjects.versions.places import whole_version
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.text.durations import format_utc
from states.subjects.ransomware.damage import FileSample
from states.subjects.ransomware.incident import (
    MARKED_SECONDS,
    Client,
    MassChange,
    RansomwareIncident,
    marked_versions,
    merge_incidents,
)
from states.subjects.ransomware.problems import describe_incident

MOST_EXAMPLES = 10
DECISION_SECONDS = 30.0
"""A command returns when the inbox is empty. So long its decision is given to reach Samba first."""
TELL_AGAIN_SECONDS = 600.0
"""While an incident stands or a version is marked, because the other node may have been off or replaced."""


@define
class Protection:
    """`versions`, `mounted`: what the guard has seen last. `limits_room`: the file system's free room would mislead
    clients. `has_news`: the guard's report is out of date."""

    settings: GuardSettings
    node: str
    versions: Sequence[int] = ()
    mounted: Collection[str] = ()
    limits_room: bool = False
    has_news: bool = False
    incidents: list[RansomwareIncident] = Factory(records.read_incidents)
    observed: Observations = Factory(lambda: Observations(mass_changes=records.read_mass_changes()))
    recorder: Recorder = Factory(lambda self: Recorder(self.settings, self._hear), takes_self=True)
    judge: Judge = Factory(
        lambda self: Judge(
            Reader(self._sample_now, self._sample_before), self._accuse, self._note_mass_change, self._note_findings
        ),
        takes_self=True,
    )
    enforcer: Enforcer = Factory(
        lambda self: Enforcer([one.real_path for one in self.settings.mounts], self._note_cut), takes_self=True
    )
    _stored: list[RansomwareIncident] = Factory(lambda self: self.incidents, takes_self=True)
    _stored_changes: frozenset[MassChange] = Factory(lambda self: self.observed.mass_changes, takes_self=True)
    _marks_are_set: bool = False
    _changing: threading.RLock = Factory(threading.RLock)
    _told: tuple[list[RansomwareIncident], Observations] = Factory(lambda: ([], Observations()))
    _told_at: float = 0.0
    _recording: BackgroundWork = Factory(lambda: BackgroundWork(5))
    _judging: BackgroundWork = Factory(lambda: BackgroundWork(5))
    _enforcing: BackgroundWork = Factory(lambda: BackgroundWork(2))
    _storing: BackgroundWork = Factory(lambda: BackgroundWork(2))
    _telling: BackgroundWork = Factory(lambda: BackgroundWork(10))

    @property
    def failure(self) -> str:
        """Of the watch, the lock-out or the records. It is no failure that the other node is off."""
        return self._judging.failure or self._enforcing.failure or self._storing.failure

    @property
    def audit_failure(self) -> str:
        """Why changes are not recorded."""
        return self.recorder.failure if self._recording.is_running else self._recording.failure

    @property
    def is_undecided(self) -> bool:
        """Whether a last good version is kept."""
        return any(one.is_undecided for one in self.incidents)

    def marked(self, versions: Sequence[int]) -> dict[int, MassChange]:
        """Return those of the versions that were the last ones before a mass change."""
        return marked_versions(self.observed.mass_changes, self.incidents, versions, time.time())

    def turn(self) -> None:
        """Start what is due. Called at each turn of the guard."""
        if self.settings.invalid_users:  # there are shares
            self._recording.start(self.recorder.run)
            self._judging.start(self._judge_for_ever)
        if self._is_unstored() or any(records.INBOX_DIR.glob("*.json")) or records.OBSERVED_FILE.exists():
            self._storing.start(self._store)
        self._pass_on()

    def raise_incident(self, began_at: float, paths: Sequence[str], client: Client | None = None) -> None:
        """Keep the last version before that time, and lock the client out. `paths`: the damaged files."""
        now, examples = time.time(), tuple(paths[:MOST_EXAMPLES])
        incident = RansomwareIncident(
            f"{now:.0f}-{secrets.token_hex(3)}", now, began_at, self.node, client, len(paths), examples
        )
        log(f"ransomware: {describe_incident(incident, format_utc)}")
        self._adopt([incident])
        self._pass_on()
        self._storing.start(self._store)

    def _pass_on(self) -> None:
        if not self.enforcer.has_applied(self._restrictions()):
            self._enforcing.start(self._enforce)
        matters = self._standing() or self.observed.mass_changes
        if (self.incidents, self.observed) != self._told or (
            matters and time.monotonic() - self._told_at > TELL_AGAIN_SECONDS
        ):
            self._telling.start(self._tell_other_node)

    # -- the records and the lock-out ------------------------------------------------------------------------------------

    def _standing(self) -> list[RansomwareIncident]:
        return [one for one in self.incidents if not one.ended_at]

    def _incidents_of(self, client: Client) -> list[RansomwareIncident]:
        return [one for one in self.incidents if one.client is not None and one.client.key == client.key]

    def _restrictions(self) -> Restrictions:
        everywhere = self.recorder.samba.invalid_users
        lists = {own: everywhere if own is None else own for own in self.settings.invalid_users}
        return Restrictions(frozenset(one.client for one in self._standing() if one.client), self.limits_room, lists)

    def _adopt(self, copies: Iterable[RansomwareIncident] = ()) -> None:
        """Merge them with ours, and add what this node has seen their clients do."""
        with self._changing:
            was_decided = {one.name for one in self.incidents if not one.is_undecided}
            merged = [one for one in merge_incidents((*self.incidents, *copies)) if not records.is_forgotten(one)]
            for at, one in enumerate(merged):
                if one.client is not None and one.is_undecided:
                    merged[at] = one.merged_with(evolve(one, touches=self.judge.touches_of(one.client, one.began_at)))
                elif one.client is not None and one.name not in was_decided:
                    self.judge.forget(one.client)
            self.incidents = merged

    def _enforce(self) -> None:
        try:
            self.enforcer.apply(self._restrictions())
        finally:
            self._adopt()
            self.has_news = True

    def _note_cut(self, client: Client, paths: list[str]) -> None:
        cut = tuple(filter(None, map(self.recorder.path_in_mount, paths)))
        self._adopt(evolve(one, cut=cut) for one in self._incidents_of(client) if one.is_undecided)

    def _is_unstored(self) -> bool:
        are_stored = self.incidents == self._stored and self.observed.mass_changes == self._stored_changes
        return not (are_stored and self._marks_are_set)

    def _store(self) -> None:
        """The inbox is emptied also if the system disk is full, because what it had holds from then on."""
        inbox = list(records.INBOX_DIR.glob("*.json"))
        for path in inbox:
            self._adopt(map(RansomwareIncident.from_json, json.loads(path.read_bytes())))
        self._hear_other_node()
        self._pass_on()
        incidents, changes, self._marks_are_set = self.incidents, self.observed.mass_changes, False
        try:
            records.set_marks(incidents)
            records.write_incidents(incidents, self._stored)
            if changes != self._stored_changes:
                records.write_mass_changes(changes)
            self._stored, self._stored_changes, self._marks_are_set = incidents, changes, True
        finally:
            self._enforcing.wait(DECISION_SECONDS if inbox else 0)
            self.has_news = True
            for path in inbox:
                path.unlink()

    def _hear_other_node(self) -> None:
        if records.OBSERVED_FILE.exists():
            taken = records.OBSERVED_FILE.rename(records.OBSERVED_FILE.with_suffix(".read"))
            heard = Observations.from_json(taken.read_text())
            self._keep_mass_changes(heard.mass_changes)
            for one in heard.findings:
                if all(0 < incident.ended_at < one.at for incident in self._incidents_of(one.client)):
                    self.judge.hear(one)

    def _tell_other_node(self) -> None:
        while True:
            incidents, observed = told = self.incidents, self.observed
            leave_observed = records.script_that_leaves(records.OBSERVED_FILE, observed.to_json())
            run_on_peer(self.settings, self.node, f"{records.delivery_script(incidents)} && {leave_observed}")
            self._told, self._told_at = told, time.monotonic()
            if told == (self.incidents, self.observed):
                return

    # -- the watch -------------------------------------------------------------------------------------------------------

    def _hear(self, events: list[FileEvent]) -> None:
        """A client that changes a file although it is locked out has a connection that must be ended again."""
        keys = {one.client.key for one in events}
        self.enforcer.held -= {one for one in self.enforcer.held if one.key in keys}
        for event in events:
            self.judge.hear(event)

    def _judge_for_ever(self) -> None:
        while True:
            self.judge.turn()
            self._judging.failure = ""

    def _accuse(self, began_at: float, paths: Sequence[str], client: Client) -> None:
        if not any(not one.ended_at or time.time() < one.accepted_until for one in self._incidents_of(client)):
            self.raise_incident(began_at, paths, client)

    def _note_findings(self, findings: frozenset[Finding]) -> None:
        if findings != self.observed.findings:
            with self._changing:
                self.observed = evolve(self.observed, findings=findings)
            self._telling.start(self._tell_other_node)

    def _note_mass_change(self, change: MassChange) -> None:
        if not marked_versions([change], (), self.versions, time.time()).keys() <= self.marked(self.versions).keys():
            log(
                f"{change.client} has changed many files, so the version before {format_utc(change.began_at)} is marked"
            )
            self._keep_mass_changes([change])

    def _keep_mass_changes(self, changes: Iterable[MassChange]) -> None:
        with self._changing:
            known = (*self.observed.mass_changes, *changes)
            recent = frozenset(one for one in known if time.time() - one.began_at < MARKED_SECONDS)
            self.observed = evolve(self.observed, mass_changes=recent)

    def _sample_now(self, path: str) -> FileSample | None:
        name, _, rest = path.partition("/")
        top = self.recorder.mounts[name]
        return read_sample(Path(top), rest) if top in self.mounted else None

    def _sample_before(self, path: str, at: float) -> FileSample | None:
        name, _, rest = path.partition("/")
        version = max((one for one in self.versions if one <= at), default=None)
        return None if version is None else read_sample(whole_version(name, version), rest)
