"""How much room the file systems have, in both layouts, and the alarm if it runs out."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

from states.model.facts import ClusterFacts
from states.model.fullness import RELIEVED_PERCENT, Fullness
from states.model.goal import Goal
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_repair
from states.model.size_format import format_size

FILE_SYSTEM_FULL = ProblemKind("file-system-full", Severity.WARNING)


@frozen
class FileSystemRoom:
    """The free space of one file system. `name`: the service or the shared file system. `node`: the node that reported
    it."""

    name: str
    node: str
    room: Fullness

    @property
    def summary(self) -> str:
        """One sentence that says how full the file system is."""
        room = self.room
        free = f"{format_size(room.free_kib)} of {format_size(room.size_kib)} free"
        if room.lacks_inodes:
            free = f"it has too many files for its inodes, with {free}"
        if room.is_full:
            return f"The file system of {self.name} is full: {free}."
        return f"The file system of {self.name} is {room.used_percent} % full: {free}."


def file_system_rooms(goal: Goal, facts: ClusterFacts, off: frozenset[str] = frozenset()) -> Iterator[FileSystemRoom]:
    """Yield the free space of each mounted file system, from the node that reports the least. `off`: machines that are
    left out."""
    for placed in goal.stack.layers if goal.stack is not None else ():
        seen = [
            FileSystemRoom(placed.subject, name, room)
            for name in placed.nodes
            if (room := facts.node(name).layer(placed.name).room) and f"{placed.name} on {name}" not in off
        ]
        if seen:
            yield max(seen, key=lambda one: one.room.used_percent)


def is_still_nearly_full(goal: Goal, facts: ClusterFacts, alarm: Problem) -> bool:
    """Whether the alarm warns of a nearly full file system that has gained only a little room since."""
    if alarm.code != FILE_SYSTEM_FULL.code or alarm.severity is not Severity.WARNING:
        return False
    rooms = (one.room for one in file_system_rooms(goal, facts) if one.name == alarm.about)
    return any(room.used_percent >= RELIEVED_PERCENT for room in rooms)


def full_file_system_alarms(goal: Goal, facts: ClusterFacts, off: frozenset[str] = frozenset()) -> Iterator[Problem]:
    """An alarm for each file system that is nearly full, or full. It stays the same alarm when the service moves."""
    for one in (one for one in file_system_rooms(goal, facts, off) if one.room.is_low):
        full = one.room.is_full
        yield Problem(
            FILE_SYSTEM_FULL,
            one.name,
            f"the file system of {one.name} is {'full, so clients cannot write' if full else 'nearly full'}",
            f"{one.room.used_percent} % of its blocks or inodes are used on {one.node}",
            advise_repair(
                one.node,
                f"on {one.node}, delete files that are not needed, or enlarge the file system. "
                "`orchestrate room` shows what fills it",
            ),
            Severity.CRITICAL if full else Severity.WARNING,
        )
