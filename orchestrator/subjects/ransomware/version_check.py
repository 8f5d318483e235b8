"""Keeps a version from going before it has been compared with what came after it. A part of a node's guard.

That finds damage which Samba does not report, such as that of an NFS client, and damage that is done slowly.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Sequence
from pathlib import Path

from attrs import Factory, asdict, define, frozen

from orchestrator.subjects.ransomware import records
from orchestrator.subjects.ransomware.compare import damage_up_to_alarm
from orchestrator.subjects.ransomware.protection import Protection
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.background import BackgroundWork
from orchestrator.subjects.versions.node_tools import mount_points, read_note, replace_file, run
from orchestrator.subjects.versions.places import on_node_program, version_folder, whole_version
from states.subjects.ransomware.damage import ALARM_WEIGHT, LAST_CHANCE_WEIGHT, SURE
from states.subjects.versions.room import DAY_SECONDS

REST_FACTOR = 50
"""A whole comparison is followed by a rest of so many times its length, and of a day at most."""
SUSPECT_SECONDS = 14 * DAY_SECONDS
"""Damage that is sure adds up over so long."""
LEAST_SAMPLE_SECONDS, MOST_SAMPLE_SECONDS = 3.0, 120.0
HURRY_SECONDS = 60.0
"""If the pool is full so soon, samples begin while older versions still give way."""
FRESH_SECONDS = 3.0
"""A sample lets a version go for so long, or for as long as it took."""


@frozen
class Compared:
    """`at`: this version has no damage that earlier ones lack, but for the `suspects`. Each of those is a path, its
    weight, and the last version in which it was good."""

    at: int = 0
    suspects: tuple[tuple[str, float, int], ...] = ()

    @classmethod
    def read(cls) -> Compared:
        """Without a record, the newest version is taken for good."""
        try:
            found = json.loads(read_note(records.COMPARED_FILE))
            return cls(int(found["at"]), tuple((str(one[0]), float(one[1]), int(one[2])) for one in found["suspects"]))
        except (ValueError, KeyError, TypeError, IndexError):
            return cls()


@define
class VersionCheck:
    """Knows which versions may go."""

    protection: Protection
    compared: Compared = Factory(Compared.read)
    _comparing: BackgroundWork = Factory(lambda: BackgroundWork(600))
    _sampling: BackgroundWork = Factory(lambda: BackgroundWork(1))
    _cleared_until: dict[int, float] = Factory(dict)

    @property
    def failure(self) -> str:
        """Of the last whole comparison."""
        return self._comparing.failure

    def baseline(self, versions: Sequence[int]) -> int | None:
        """Return the version that the next comparison starts from. It does not expire."""
        accepted = max((one.accepted_until for one in self.protection.incidents), default=0.0)
        past = [at for at in versions if at <= time.time()]  # one from a wrong clock would stay the newest
        first = self.compared.at if 0 < self.compared.at <= time.time() else max(past, default=0)
        return min((at for at in past if at >= max(first, accepted)), default=None)

    def turn(self, versions: Sequence[int]) -> None:
        """Compare the newest version, if that is due."""
        old = self.baseline(versions)
        if old is None or self.protection.is_undecided:
            return
        new = max(at for at in versions if at <= time.time())
        restored_at = max((one.restored_at for one in self.protection.incidents), default=0.0)
        if not self.compared.at:
            self._comparing.start(lambda: self._note(Compared(old)))
        elif new > max(old, restored_at):  # a version from before a restore has the damage that was undone
            self._comparing.start(lambda: self._compare(old, new))

    def _note(self, compared: Compared) -> None:
        records.FOLDER.mkdir(0o700, parents=True, exist_ok=True)
        replace_file(records.COMPARED_FILE, json.dumps(asdict(compared)))
        self.compared = compared

    def _compare(self, old: int, new: int) -> None:
        began, request = time.monotonic(), json.dumps({"old": old, "new": new})
        answer = json.loads(
            run("chrt", "--idle", "0", "ionice", "-c", "3", *on_node_program("ransomware"), "compare", request)
        )
        if "error" in answer:
            raise NodeError(f"the versions cannot be compared: {answer['error']}")
        self._comparing.rests_until = time.monotonic() + min(REST_FACTOR * answer["result"]["seconds"], DAY_SECONDS)
        first = self.protection.settings.mounts[0].name
        if {str(version_folder(first, at)) for at in (old, new)} <= mount_points():
            suspects = self._suspects_with(answer["result"]["damaged"], old)
            if not self._raises_alarm(suspects):
                self._note(Compared(new, tuple(one for one in suspects if one[1] >= SURE)))
        else:
            self._comparing.rests_until = began

    def _suspects_with(self, damaged: Iterable[tuple[str, float]], old: int) -> tuple[tuple[str, float, int], ...]:
        decided = max((max(one.restored_at, one.ended_at) for one in self.protection.incidents), default=0.0)
        earlier = {one[0]: one for one in self.compared.suspects if one[2] > max(old - SUSPECT_SECONDS, decided)}
        return tuple(({path: (path, weight, old) for path, weight in damaged} | earlier).values())

    def _raises_alarm(self, suspects: Sequence[tuple[str, float, int]], enough: float = ALARM_WEIGHT) -> bool:
        if sum(weight for _, weight, _ in suspects) < enough:
            return False
        if not self.protection.is_undecided:
            self.protection.raise_incident(min(at for _, _, at in suspects), [path for path, _, _ in suspects])
        return True

    def may_give_way(self, at: int, versions: Sequence[int], seconds_left: float) -> bool:
        """Whether a version may be deleted for room now. If it may be the last good one, a sample of the present files
        is compared with it first. `seconds_left`: until the pool is full."""
        baseline = self.baseline(versions)
        if baseline is None or self.protection.is_undecided or time.monotonic() < self._cleared_until.get(at, 0.0):
            return True
        is_needed = at in (baseline, max(versions))
        if is_needed or seconds_left < HURRY_SECONDS:
            seconds = min(max(seconds_left / 2, LEAST_SAMPLE_SECONDS), MOST_SAMPLE_SECONDS)
            self._sampling.start(lambda: self._sample(at if is_needed else baseline, seconds))
        return not is_needed

    def _sample(self, at: int, seconds: float) -> None:
        began, mounts = time.monotonic(), self.protection.settings.mounts
        mounted = [one for one in mounts if one.real_path in self.protection.mounted]
        try:
            if mounted:
                tops = {one.name: (whole_version(one.name, at), Path(one.real_path)) for one in mounted}
                suspects = self._suspects_with(damage_up_to_alarm(tops, at, began + seconds), at)
                if not self._raises_alarm(suspects):
                    self._raises_alarm([one for one in suspects if one[1] >= SURE and one[2] == at], LAST_CHANCE_WEIGHT)
            else:  # the pool of the node that serves fills in the same way, and that node tells what it finds
                time.sleep(2 * seconds)  # time for its comparison, whose end this node cannot see
        finally:
            self._cleared_until = {at: time.monotonic() + max(FRESH_SECONDS, time.monotonic() - began)}
