"""Judges what each SMB client does, against the last version before it. Runs on a node."""

from __future__ import annotations

import heapq
from collections import deque
from collections.abc import Callable

from attrs import Factory, define

from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.ransomware.samples import Damage, NewFiles
from states.subjects.ransomware.damage import ALARM_WEIGHT, FileSample, is_in_backup_bundle, weigh_by_size, weigh_damage
from states.subjects.ransomware.incident import MASS_SECONDS, MASS_WEIGHT, Client, Touch
from states.subjects.versions.room import DAY_SECONDS

TRIES_AFTER_SECONDS = (0.1, 0.5, 2.0, 10.0, 60.0)
"""Only the first write to a file counts as an event, so the file is read again until its beginning has changed."""
MOST_TOUCHES = 20_000
LEAD_SECONDS = 60.0
"""What a client has done so long before its first damage belongs to the attack."""


@define
class Reader:
    """`now`: returns the present sample of a path. `before`: its sample in the last version before a time."""

    now: Callable[[str], FileSample | None]
    before: Callable[[str, float], FileSample | None]


@define
class ClientWatch:
    """One client's last day. `client`: as it was seen last. `written`: the present names of the files that it has
    written last. Only those can count against it."""

    client: Client
    reader: Reader
    touches: deque[Touch] = Factory(lambda: deque(maxlen=MOST_TOUCHES))
    damaged: dict[str, tuple[float, Damage]] = Factory(dict)  # by path: since when
    written: set[str] = Factory(set)
    _changed: dict[str, tuple[float, float]] = Factory(dict)  # files of the last version, by path: when, and the weight
    _due: list[tuple[float, int, float, str]] = Factory(list)  # a heap of: when, which try, touched at, path
    _first_names: dict[str, str] = Factory(dict)  # of moved files
    _last_names: dict[str, str] = Factory(dict)
    _new: NewFiles = Factory(lambda self: NewFiles(self.reader.now), takes_self=True)
    _count: int = 0

    def take(self, event: FileEvent) -> None:
        """Note an event. No file is read."""
        self.client, self._count = event.client, self._count + 1
        self.touches.append(Touch(round(event.at, 2), event.path, event.target))
        if self._count % MOST_TOUCHES == 0:
            self._first_names, self._last_names, self._new = {}, {}, NewFiles(self.reader.now)
            self.written = set()
        if is_in_backup_bundle(event.path):
            return
        first = self._first_names.get(event.path, event.path)
        if event.action is FileAction.MOVED:
            self._first_names.pop(event.path, None)
            self._first_names[event.target], self._last_names[first] = first, event.target
        if event.action in (FileAction.CREATED, FileAction.WROTE) or (event.target and event.path in self.written):
            self.written.add(event.target or event.path)
            self._new.add(event.target or event.path)
        for path in {first, event.target or first}:
            if len(self._due) < MOST_TOUCHES:
                heapq.heappush(self._due, (event.at + TRIES_AFTER_SECONDS[0], 0, event.at, path))

    @property
    def next_due(self) -> float | None:
        """When a file is to be read."""
        return self._due[0][0] if self._due else None

    def judge_next(self, now: float) -> bool:
        """Read the file that is due first. Return whether the client has now damaged enough for an alarm."""
        _, tries, at, path = heapq.heappop(self._due)
        if path in self.damaged:
            return False
        damage, is_settled = self._judge(path, at)
        if damage is None or damage.now_at not in self.written:
            if not is_settled and tries + 1 < len(TRIES_AFTER_SECONDS):
                heapq.heappush(self._due, (now + TRIES_AFTER_SECONDS[tries + 1], tries + 1, at, path))
            return False
        self.damaged[path] = at, damage
        return self.has_damaged_enough(now)

    def has_damaged_enough(self, now: float) -> bool:
        """Whether an alarm is due. Only then are the damaged files read again."""
        if self._weight() < ALARM_WEIGHT:
            return False
        # a file may have been in the middle of its save, or may have been repaired
        self.damaged = {path: one for path, one in self.damaged.items() if self._is_still_damaged(*one, now)}
        return self._weight() >= ALARM_WEIGHT

    def take_mass_change(self, now: float) -> float | None:
        """Return when the client began to change many files, if it has. The count then starts again."""
        self._changed = {path: one for path, one in self._changed.items() if now - one[0] < MASS_SECONDS}
        if sum(weight for _, weight in self._changed.values()) < MASS_WEIGHT:
            return None
        changed, self._changed = self._changed, {}
        return min(at for at, _ in changed.values())

    def _weight(self) -> float:
        return sum(damage.weight for _, damage in self.damaged.values())

    def _judge(self, path: str, at: float) -> tuple[Damage | None, bool]:
        """Return the damage, and whether another try would tell nothing new."""
        names = dict.fromkeys((path, self._last_names.get(path, path)))
        present = {name: sample for name in names if (sample := self.reader.now(name))}
        if (before := self.reader.before(path, at)) is None:
            return None, True
        if not present or not self.written.isdisjoint(present):
            self._changed.setdefault(path, (at, weigh_by_size(before.size)))
        for name, after in present.items():
            if weight := weigh_damage(path, before, name, after):
                return Damage(path, name, weight), True
        if not present:
            return self._new.damage_of(path, before) if self._new.has_any_beside(path) else None, False
        return None, all(after.is_ordered and after.head != before.head for after in present.values())

    def _is_still_damaged(self, at: float, damage: Damage, now: float) -> bool:
        path, name = damage.path, self._last_names.get(damage.now_at, damage.now_at)
        before, after = self.reader.before(path, at), self.reader.now(name)
        if now - at > DAY_SECONDS or before is None or after is None:
            return False
        has_come_back = name != path and (own := self.reader.now(path)) and not weigh_damage(path, before, path, own)
        return not has_come_back and weigh_damage(path, before, name, after) > 0

    def touches_since(self, began_at: float) -> tuple[Touch, ...]:
        """Return what belongs to an attack whose first damage was at that time."""
        return tuple(one for one in self.touches if one.at >= began_at - LEAD_SECONDS)
