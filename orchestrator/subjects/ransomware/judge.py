"""Watches all SMB clients of a node, and counts together with the other node. It may hang with the file system, so it has
a thread of its own in the guard."""

from __future__ import annotations

import json
import queue
import threading
import time
from collections.abc import Callable, Sequence

from attrs import Factory, asdict, astuple, define, frozen

from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.ransomware.samples import Damage
from orchestrator.subjects.ransomware.watch import ClientWatch, Reader
from states.subjects.ransomware.incident import Client, MassChange, Touch
from states.subjects.versions.room import DAY_SECONDS

MOST_QUEUED, MOST_WAIT_SECONDS = 100_000, 60.0


@frozen
class Finding:
    """One file that a client has damaged, before there are enough for an alarm."""

    client: Client
    at: float
    damage: Damage


@frozen
class Observations:
    """What a node tells the other one beside its incidents."""

    findings: frozenset[Finding] = frozenset()
    mass_changes: frozenset[MassChange] = frozenset()

    def to_json(self) -> str:
        """Return the form that `from_json` reads."""
        findings = [[asdict(one.client), one.at, astuple(one.damage)] for one in self.findings]
        return json.dumps({"findings": findings, "mass_changes": sorted(self.mass_changes)})

    @classmethod
    def from_json(cls, text: str) -> Observations:
        """Raises KeyError, TypeError and ValueError."""
        found = json.loads(text)
        return cls(
            frozenset(Finding(Client(**client), at, Damage(*damage)) for client, at, damage in found["findings"]),
            frozenset(MassChange(*one) for one in found["mass_changes"]),
        )


@define
class Judge:
    """`accuse`: gets the time of the first damage, the damaged files, and the client. `note_mass_change` and
    `note_findings` are called in the same thread."""

    reader: Reader
    accuse: Callable[[float, Sequence[str], Client], None]
    note_mass_change: Callable[[MassChange], None]
    note_findings: Callable[[frozenset[Finding]], None]
    _inbox: queue.Queue[FileEvent | Finding] = Factory(queue.Queue)
    _watches: dict[str, ClientWatch] = Factory(dict)
    _changing: threading.Lock = Factory(threading.Lock)

    def hear(self, news: FileEvent | Finding) -> None:
        """Take an event of this node, or a finding of the other one. It does not wait."""
        if self._inbox.qsize() < MOST_QUEUED:
            self._inbox.put(news)

    def last_writer(self, path: str) -> Client | None:
        """Return who has touched this path last, as far as it is remembered."""
        with self._changing:
            watches = self._watches.values()
            found = [(one.at, watch.client) for watch in watches for one in watch.touches if one.path == path]
        return max(found, key=lambda one: one[0])[1] if found else None

    def touches_of(self, client: Client, began_at: float) -> tuple[Touch, ...]:
        """Return what belongs to an attack whose first damage was at that time."""
        with self._changing:
            return watch.touches_since(began_at) if (watch := self._watches.get(client.key)) else ()

    def forget(self, client: Client) -> None:
        """The owner has decided about what this client has done."""
        with self._changing:
            self._watches.pop(client.key, None)

    def turn(self, most_wait_seconds: float = MOST_WAIT_SECONDS) -> None:
        """Read the file that is due first, and then wait for news until the next one is due."""
        watch = min(list(self._watches.values()), key=lambda one: one.next_due or float("inf"), default=None)
        due = None if watch is None else watch.next_due
        if watch is not None and due is not None and due <= time.time():
            self._conclude(watch, is_enough=watch.judge_next(time.time()))
        wait_seconds = most_wait_seconds if due is None else min(max(due - time.time(), 0), most_wait_seconds)
        try:
            news = [self._inbox.get(timeout=wait_seconds)]
        except queue.Empty:
            news = []
        self._take([*news, *(self._inbox.get() for _ in range(self._inbox.qsize()))])
        self.note_findings(self._findings())

    def _findings(self) -> frozenset[Finding]:
        watches = list(self._watches.values())
        return frozenset(Finding(watch.client, *one) for watch in watches for one in watch.damaged.values())

    def _conclude(self, watch: ClientWatch, *, is_enough: bool) -> None:
        if (began_at := watch.take_mass_change(time.time())) is not None:
            self.note_mass_change(MassChange(began_at, str(watch.client)))
        if is_enough:
            damaged, watch.damaged = watch.damaged, {}
            self.accuse(min(at for at, _ in damaged.values()), list(damaged), watch.client)

    def _take(self, news: Sequence[FileEvent | Finding]) -> None:
        told: dict[str, ClientWatch] = {}
        with self._changing:
            self._watches = {key: one for key, one in self._watches.items() if _is_recent(one)}
            for one in news:
                if one.client.key not in self._watches:
                    self._watches[one.client.key] = ClientWatch(one.client, self.reader)
                watch = self._watches[one.client.key]
                if isinstance(one, Finding):
                    watch.damaged.setdefault(one.damage.path, (one.at, one.damage))
                    told[one.client.key] = watch
                    continue
                for other in self._watches.values() if one.action is FileAction.WROTE else ():
                    other.written.discard(one.path)
                watch.take(one)
        for watch in told.values():
            self._conclude(watch, is_enough=watch.has_damaged_enough(time.time()))


def _is_recent(watch: ClientWatch) -> bool:
    times = [watch.touches[-1].at] if watch.touches else [at for at, _ in watch.damaged.values()]
    return time.time() - max(times, default=0.0) < DAY_SECONDS
