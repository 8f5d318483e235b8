"""What keeps a resync from being faster, told from a few readings of both nodes. Pure. Sizes are KiB."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import Enum

from attrs import frozen

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.size_format import format_size

RESYNC_SLOW = ProblemKind("resync-slow", Severity.NOTICE)
LONG_SECONDS = 600.0
NEAR = 0.75
"""A rate that reaches this share of a setting is held by that setting."""
BUSY = 0.9
"""A disk that has requests for this share of the time does all that it can."""
QUEUED_KIB = 32
"""With more than this in a socket's queue, a node waits for the other end."""
MOST_RATE = 4 << 20
"""KiB per second: the highest rate that DRBD accepts."""


@frozen
class ResyncReading:
    """The resync counters of one node at one moment.

    `at`: its uptime. `left`: to be copied. `waiting`: requests that DRBD has given to the disk. `finished`, `busy`:
    requests that the disk has finished, and seconds in which it had any. `client_requests`: those that DRBD's device
    has finished. `unsent`, `unread`: in the queues of DRBD's sockets. `settings`: numbers by DRBD's names.
    """

    at: float
    left: int
    waiting: int
    finished: int
    busy: float
    client_requests: int
    unsent: int
    unread: int
    settings: Mapping[str, int]


@frozen
class ResyncEnd:
    """The source or the target of a resync, with at least two readings."""

    node: str
    disk: str
    readings: tuple[ResyncReading, ...]

    def per_second(self, counter: Callable[[ResyncReading], float]) -> float:
        """How fast a counter has grown."""
        first, last = self.readings[0], self.readings[-1]
        return (counter(last) - counter(first)) / (last.at - first.at) if last.at > first.at else 0.0

    def mostly(self, holds: Callable[[ResyncReading], bool]) -> bool:
        """True if this holds for more than half of the readings."""
        return 2 * sum(map(holds, self.readings)) > len(self.readings)

    @property
    def disk_hangs(self) -> bool:
        """Whether the disk had requests all the time, and finished none."""
        return all(one.waiting for one in self.readings) and not self.per_second(lambda one: one.finished)


class LimitKind(Enum):
    """What limits a resync."""

    HUNG_DISK = "a disk that hangs"
    SETTING = "a setting"
    CLIENTS = "the clients"
    DISK = "a disk"
    NETWORK = "the network"
    UNKNOWN = "nothing that was measured"


@frozen
class ResyncLimit:
    """The bottleneck of a resync. `what` names the limit in a sentence. `seconds_left`: at the measured rate; None if
    nothing was copied."""

    resource: str
    kind: LimitKind
    what: str
    evidence: str
    advice: Advice
    seconds_left: float | None

    @property
    def is_long(self) -> bool:
        """Whether the resync needs more than LONG_SECONDS, or stands still."""
        return self.seconds_left is None or self.seconds_left > LONG_SECONDS

    @property
    def problem(self) -> Problem:
        """This limit as a Problem, for `check` and the alarms."""
        severity = Severity.WARNING if self.kind is LimitKind.HUNG_DISK else RESYNC_SLOW.severity
        return Problem(RESYNC_SLOW, self.resource, self.what, self.evidence, self.advice, severity, self.kind.name)


def find_resync_limit(resource: str, source: ResyncEnd, target: ResyncEnd, *, is_drbd_9: bool) -> ResyncLimit:
    """Find what limits the speed of a resync. The settings of the target count, because the target asks for the
    blocks."""
    left, rate = target.readings[-1].left, max(-target.per_second(lambda one: one.left), 0.0)
    settings = target.readings[-1].settings
    cap = "c-max-rate" if settings.get("c-plan-ahead") else "resync-rate"
    floor = settings.get("c-min-rate", 0)
    has_clients = any(end.per_second(lambda one: one.client_requests) for end in (source, target))
    busiest = max((target, source), key=lambda end: end.per_second(lambda one: one.busy))
    page = Advice("to see what helps", orchestrate_command("explain", "slow-resync"))

    def limit(kind: LimitKind, words: str, advice: Advice) -> ResyncLimit:
        seen = f"{format_size(round(rate))}/s, {format_size(left)} left"
        what = f"the resync to {target.node} {words}"
        return ResyncLimit(resource, kind, what, seen, advice, left / rate if rate else None)

    def raising(setting: str, node: str) -> Advice:
        verb = "peer-device-options" if is_drbd_9 else "disk-options"
        faster = min(max(4 * settings[setting], 10240), MOST_RATE)
        command = ("drbdadm", verb, f"--{setting}={faster}K", resource)
        return Advice("to copy faster", command, node, cost="A faster resync leaves less for clients")

    # DRBD also counts a request as waiting while its data is still to arrive, so then the disk's own counter decides
    in_transit = all(one.unsent for one in source.readings) and not any(one.unread for one in target.readings)
    suspects = (end for end in (target, source) if not in_transit or end.per_second(lambda one: one.busy))
    if (hung := next((end for end in suspects if end.disk_hangs), None)) is not None:
        task = ManualTask(ManualTaskKind.REPAIR_NODE, f"on {hung.node}, look for errors of that disk: dmesg", hung.node)
        words = f"waits for {hung.disk} on {hung.node}, which does not answer"
        return limit(LimitKind.HUNG_DISK, words, Advice(first=task))
    if in_transit and not rate:
        return limit(LimitKind.NETWORK, f"waits for the network from {source.node}", page)
    if settings.get(cap) and rate >= NEAR * settings[cap]:
        words = f"is limited by {cap}, which is {format_size(settings[cap])}/s"
        return limit(LimitKind.SETTING, words, raising(cap, target.node))
    if busiest.per_second(lambda one: one.busy) >= BUSY:
        return limit(LimitKind.DISK, f"is limited by {busiest.disk} on {busiest.node}, which is always busy", page)
    if source.mostly(lambda one: one.unsent > QUEUED_KIB) and not target.mostly(lambda one: one.unread > QUEUED_KIB):
        return limit(LimitKind.NETWORK, f"is limited by the network from {source.node}", page)
    if has_clients and floor and rate >= NEAR * floor:
        words = f"gives way to clients, down to c-min-rate, which is {format_size(floor)}/s"
        return limit(LimitKind.CLIENTS, words, raising("c-min-rate", source.node))
    return limit(LimitKind.UNKNOWN, "reaches no limit of its rate, the disks or the network", page)
