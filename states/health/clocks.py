"""Finds clocks that are wrong or disagree, and says which one is wrong if the facts show it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from attrs import frozen

from states.diagnosis.formatting import join_with_and
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import STATUS, advise_repair
from states.model.size_format import format_span

CLOCK_WRONG = ProblemKind("clock-wrong", Severity.WARNING, only_leader_knows=True)
SUBJECT = "time"
TOLERATED_SECONDS = 60.0
DATES_MATTER_SECONDS = 3600.0
"""A smaller error makes nothing overdue by much, so it must not stop the backups."""
DOUBT_SECONDS = 24 * 3600.0
"""For which a clock is doubted if no other one can confirm or contradict it."""
DATED_CODES = frozenset(
    {"verify-overdue", "backup-old", "trial-restore-old", "no-new-versions", "versions-short", "updates-not-installed"}
)
"""The alarms that compare a date with the present."""


@frozen
class ClockRecord:
    """What a supervisor has noted on a node in this boot. `booted`: when the node had booted by its clock, while that was
    last found right. `doubted_at`: its uptime when it was last shown to be suspect, and `error`: by how many seconds."""

    booted: int
    doubted_at: int = 0
    error: int = 0


@frozen
class NodeClock:
    """`booted`: its time less its uptime, which changes only if the clock is set. `ahead`: of the clock of whoever asks.
    `is_marked`: its guard is told to doubt it. `is_synchronised`: as its kernel says; None if that is not known."""

    node: str
    booted: int
    uptime: float
    ahead: float
    record: ClockRecord | None = None
    is_marked: bool = False
    is_synchronised: bool | None = None

    @property
    def jump(self) -> int:
        """By how many seconds the clock was set since it was last found right; 0 for a small correction."""
        seconds = 0 if self.record is None else self.booted - self.record.booted
        return seconds if abs(seconds) > TOLERATED_SECONDS else 0

    @property
    def is_doubt_over(self) -> bool:
        """Whether it was doubted long enough without any new fact."""
        return (
            self.record is not None and bool(self.record.error) and self.uptime > self.record.doubted_at + DOUBT_SECONDS
        )


@frozen
class ClockFault:
    """`error`: seconds. `suspects`: the clocks that may be wrong. `is_shown`: the facts show that they are.
    `disagree`: two clocks contradict each other now."""

    error: float
    suspects: tuple[str, ...]
    is_shown: bool
    disagree: bool
    what: str
    seen: str

    @property
    def spoils_dates(self) -> bool:
        """Whether it cannot be told what is due or overdue."""
        return self.error >= DATES_MATTER_SECONDS


def find_clock_fault(clocks: Sequence[NodeClock], outsider: str, *, are_all: bool) -> ClockFault | None:
    """Judge the clocks. `outsider`: the name of the machine that asks; "" if that is one of these nodes. `are_all`: no
    node is missing."""
    ahead = {one.node: one.ahead for one in clocks} | ({outsider: 0.0} if outsider and clocks else {})
    if not _agree(ahead, list(ahead)):
        return _disagreement(clocks, ahead)
    if outsider or not clocks or any(one.is_synchronised or one.is_doubt_over for one in clocks):
        return None
    names = tuple(one.node for one in clocks)
    if all(one.jump for one in clocks):
        what = f"the time on {join_with_and(names)} has jumped, and no time server confirms it"
        return ClockFault(abs(clocks[0].jump), names, False, False, what, "; ".join(map(_describe_jump, clocks)))
    errors = [one.record.error if one.record else 0 for one in clocks]
    if not are_all and all(errors):
        what = f"the clock of {join_with_and(names)} may be wrong"
        seen = f"it differed by {format_span(max(errors))} from that of a node that does not answer now"
        return ClockFault(max(errors), names, False, False, what, seen)
    return None


def _agree(ahead: Mapping[str, float], names: Sequence[str]) -> bool:
    return all(abs(ahead[one] - ahead[other]) <= TOLERATED_SECONDS for one in names for other in names)


def _describe_jump(clock: NodeClock) -> str:
    return (
        f"the clock of {clock.node} was set {'forward' if clock.jump > 0 else 'back'} by {format_span(abs(clock.jump))}"
    )


def _disagreement(clocks: Sequence[NodeClock], ahead: Mapping[str, float]) -> ClockFault:
    first, last = max(ahead, key=ahead.__getitem__), min(ahead, key=ahead.__getitem__)
    error, jumps = ahead[first] - ahead[last], [_describe_jump(one) for one in clocks if one.jump]
    synchronised = [one.node for one in clocks if one.is_synchronised]
    nodes = [one.node for one in clocks]
    majority = [one for one in ahead if 2 * sum(_agree(ahead, (one, other)) for other in ahead) > len(ahead)]
    if _agree(ahead, nodes):  # the nodes mostly have their time from one source, so they do not outvote an outsider
        majority = []
    steady = [one.node for one in clocks if one.record and not one.jump] if jumps else []
    if len(jumps) == len(clocks):
        steady = [one for one in ahead if one not in nodes]
    witnesses = (
        (synchronised, f"a time server confirms the clock of {join_with_and(synchronised)}"),
        (majority, f"{join_with_and(majority)} agree"),
        (steady, ""),
    )
    right, why = next(((names, why) for names, why in witnesses if names and _agree(ahead, names)), ([], ""))
    wrong = tuple(one for one in ahead if not _agree(ahead, (one, *right))) if right else ()
    seen = "; ".join(filter(None, (f"{first} is {format_span(error)} ahead of {last}", *jumps, why)))
    what = (
        f"the time on {join_with_and(wrong)} is wrong"
        if wrong
        else "the clocks disagree, and nothing shows which is right"
    )
    return ClockFault(error, wrong or tuple(ahead), bool(wrong), True, what, seen)


def clock_problem(fault: ClockFault) -> Problem:
    """Return the alarm."""
    paused = ". Backups and verifies are paused" if fault.spoils_dates else ""
    words = f"on {join_with_and(fault.suspects)}, read `timedatectl`, and make its time service reach a time server"
    node = fault.suspects[0] if len(fault.suspects) == 1 else ""
    return Problem(CLOCK_WRONG, SUBJECT, fault.what + paused, fault.seen, advise_repair(node, words, STATUS))


def next_clock_record(clock: NodeClock, fault: ClockFault | None) -> ClockRecord:
    """Return what the node is to remember, so that the next supervisor comes to the same verdict."""
    if fault is None or clock.node not in fault.suspects:
        return clock.record if clock.record and not (clock.jump or clock.record.error) else ClockRecord(clock.booted)
    old = clock.record or ClockRecord(clock.booted)
    return old if old.error and not fault.disagree else ClockRecord(old.booted, int(clock.uptime), int(fault.error))


NO_TIME_SYNC = ProblemKind("no-time-sync", Severity.NOTICE)


def time_sync_findings(clocks: Iterable[NodeClock]) -> Iterator[Problem]:
    """Yield a note for each node whose clock no time server keeps right."""
    for node in (one.node for one in clocks if one.is_synchronised is False):
        yield Problem(
            NO_TIME_SYNC,
            node,
            "no time server keeps its clock right",
            "`timedatectl` says that the clock is not synchronised",
            advise_repair(node, f"on {node}, run systemd-timesyncd or chrony, and let it reach a time server"),
        )
