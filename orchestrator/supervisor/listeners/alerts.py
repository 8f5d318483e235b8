"""The listener that sends alarms as messages to a command, a webhook and a mailbox, each with its own queue.

A slow endpoint delays only its own queue. A queue has the newest alert of each alarm, at most MAX_QUEUED_ALERTS of
them, and sends all that wait in one message.
"""

from __future__ import annotations

import json
import math
from collections import deque
from collections.abc import Awaitable, Callable, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import anyio
from anyio import to_thread
from attrs import evolve, frozen

from orchestrator.advice_output import add_config_flag_to_commands, advice_to_json
from orchestrator.backoff import backoff_seconds
from orchestrator.durable_files import write_atomically
from states.health.problem_kinds import alarm_from_record, alarm_to_record
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_edit
from states.watch.alert_schedule import (
    CLEAR_DELAY_SECONDS,
    STARTUP_GRACE_SECONDS,
    ActiveAlarm,
    Alert,
    AlertPhase,
    merge_unsent_alerts,
    next_alert_time,
    update_alarms_and_alerts,
)
from states.watch.cluster_snapshot import ClusterSnapshot

ALERTS_NOT_DELIVERED = ProblemKind("alerts-not-delivered", Severity.WARNING, only_leader_knows=True)
MAX_QUEUED_ALERTS = 200
"""Alerts that may wait for one channel. If there are more, the least severe and oldest are dropped, and the next
message says how many."""
MESSAGE_GAP_SECONDS = (1.0, 2.0, 5.0, 10.0, 30.0, 60.0)
"""Seconds between two messages of one channel. They grow with each message, and start again after QUIET_SECONDS
without one."""
QUIET_SECONDS = 300.0
URGENT_MESSAGES_PER_HOUR = 30
"""So often a new critical alarm ends that gap early. Otherwise an outage could be over before it is told."""
PAUSES = (1.0, 2.0, 5.0, 10.0, 30.0, 60.0)
"""Seconds until a failed message is sent again. The last value is repeated."""
STATE_FILE_VERSION = 1
"""Of the file with what outlives a restart. Raise it when an older program could misread what is written."""
LIMIT = 30.0
"""Seconds for one attempt."""
COUNTERS = ("alerts_delivered", "alerts_failures", "alerts_dropped")


class NotDeliveredError(Exception):
    """The receiver did not take a message. The text says why, without secrets."""


class DeliveryUnknownError(NotDeliveredError):
    """The message was sent but not confirmed, so the receiver may have it."""


@frozen
class AlertMessage:
    """One message of a channel. `sent`: seconds since the epoch. `number`: different for each message. `file`: the
    cluster.toml that its commands name."""

    cluster: str
    number: str
    sent: float
    alerts: tuple[Alert, ...]
    dropped: int = 0
    file: Path | None = None

    @property
    def json_body(self) -> bytes:
        """The JSON document that docs/reference/alarms.md describes."""
        told = [
            {
                "id": alert_id(self.cluster, one),
                "status": one.phase.value,
                "since": format_iso_time(one.since),
                "at": format_iso_time(one.at),
                **alarm_to_record(one.alarm),
                "remedy": add_config_flag_to_commands(one.alarm.remedy, self.file),
                "advice": advice_to_json(one.alarm.advice, self.file),
                "corrected": one.corrected,
            }
            for one in self.alerts
        ]
        document = {
            "version": 1,
            "cluster": self.cluster,
            "message": self.number,
            "sent": format_iso_time(self.sent),
            "alerts": told,
            "dropped": self.dropped,
        }
        return json.dumps(document, ensure_ascii=False).encode()


Send = Callable[[AlertMessage], Awaitable[None]]
"""Delivers a message. Raises NotDeliveredError."""


def alert_id(cluster: str, alert: Alert | ActiveAlarm) -> str:
    """The name of one alarm, the same from raised to cleared."""
    return f"{cluster}/{alert.alarm.key}/{alert.since:.0f}"


def format_iso_time(at: float) -> str:
    """A time as people and programs read it, UTC."""
    return datetime.fromtimestamp(at, UTC).isoformat(timespec="seconds")


class AlertChannel:
    """Sends alerts through one channel, and keeps those that wait. `clock`: seconds since the epoch."""

    def __init__(
        self, name: str, cluster: str, send: Send, clock: Callable[[], float], log: Any, file: Path | None = None
    ) -> None:
        self.name = name
        self._file = file
        self.failures = 0
        self.counts = dict.fromkeys(COUNTERS, 0)
        self.why = ""
        self.cluster = cluster
        self._send = send
        self._clock = clock
        self._log = log
        # alarms, by their ids, of which something may have been taken, and the end was not
        self.heard: set[str] = set()
        self._waiting: dict[str, Alert] = {}  # by the same
        self._dropped = 0
        self._number = 0
        self._tried: AlertMessage | None = None
        self._news = anyio.Event()
        self._delivering = anyio.Semaphore(1, fast_acquire=True)
        self._hurried_at: deque[float] = deque([-math.inf], URGENT_MESSAGES_PER_HOUR)
        self.delivered: Callable[[], None] = lambda: None

    @property
    def queued_alerts(self) -> tuple[Alert, ...]:
        """The alerts that are not delivered yet."""
        return tuple(self._waiting.values())

    def enqueue_alerts(self, alerts: tuple[Alert, ...]) -> None:
        """Queue alerts without waiting. Each replaces an older alert about the same alarm. If an alarm comes back, its
        earlier occurrence is dropped unless something of that may have been delivered."""
        for alert in alerts:
            name = alert_id(self.cluster, alert)
            before = self._waiting.pop(name, None)
            self._waiting = {
                key: one for key, one in self._waiting.items() if one.alarm.key != alert.alarm.key or key in self.heard
            }
            self._waiting[name] = alert if before is None else merge_unsent_alerts(before, alert)
        while len(self._waiting) > MAX_QUEUED_ALERTS:
            self._waiting.pop(min(self._waiting, key=lambda name: self._waiting[name].alarm.severity.rank))
            self._dropped += 1
            self.counts["alerts_dropped"] += 1
        if self._waiting:
            self._news.set()

    async def run(self) -> None:
        """Deliver alerts until this is cancelled."""
        gap, last = 0, -math.inf
        while True:
            if not self._waiting:
                await self._news.wait()
            self._news = anyio.Event()
            while self._waiting:
                async with self._delivering:
                    pause = await self._try_delivery()
                if pause is None:
                    now: float = anyio.current_time()
                    gap = 0 if now - last > QUIET_SECONDS else min(gap + 1, len(MESSAGE_GAP_SECONDS) - 1)
                    last = now
                    await self._wait_between_messages(MESSAGE_GAP_SECONDS[gap])
                else:
                    await anyio.sleep(pause)

    async def stop_delivering(self) -> None:
        """Wait for the message that is on its way, and send no other."""
        await self._delivering.acquire()

    async def _wait_between_messages(self, seconds: float) -> None:
        with anyio.move_on_after(seconds):
            await anyio.sleep(MESSAGE_GAP_SECONDS[0])
            while not self._has_new_critical_alert():
                self._news = anyio.Event()
                await self._news.wait()
            await anyio.sleep_until(self._hurried_at[0] + 3600)
            self._hurried_at.append(anyio.current_time())

    def _has_new_critical_alert(self) -> bool:
        return any(
            one.phase is AlertPhase.RAISED and one.alarm.severity is Severity.CRITICAL for one in self._waiting.values()
        )

    async def _try_delivery(self) -> float | None:
        """Send everything that waits as one message. Returns None if it was delivered, else the seconds to wait before
        the next attempt."""
        taken = dict(self._waiting)
        message = self._build_message(tuple(taken.values()))
        new = taken.keys() - self.heard
        self.heard |= new  # from now on it may have arrived
        try:
            with anyio.fail_after(LIMIT):
                await self._send(message)
        except (DeliveryUnknownError, TimeoutError) as error:
            return self._record_failure(str(error) or f"no answer within {LIMIT:.0f} s")
        except NotDeliveredError as error:
            self.heard -= new
            return self._record_failure(str(error))
        if self.failures:
            self._log.info("alerts_delivered_again", channel=self.name, after_failures=self.failures)
        self.failures, self.why, self._tried = 0, "", None
        self._dropped -= message.dropped
        self.counts["alerts_delivered"] += 1
        self._waiting = {key: alert for key, alert in self._waiting.items() if taken.get(key) is not alert}
        self.heard -= {key for key, alert in taken.items() if alert.phase is AlertPhase.CLEARED}
        self.delivered()
        return None

    def _build_message(self, alerts: tuple[Alert, ...]) -> AlertMessage:
        """The message to send now. A repeated message keeps its number, because the first one may have arrived."""
        now = self._clock()
        if self._tried is not None and (self._tried.alerts, self._tried.dropped) == (alerts, self._dropped):
            self._tried = evolve(self._tried, sent=now)
        else:
            self._number += 1
            number = f"{self.cluster}-{self.name}-{now:.3f}-{self._number}"
            self._tried = AlertMessage(self.cluster, number, now, alerts, self._dropped, self._file)
        return self._tried

    def _record_failure(self, why: str) -> float:
        pause = backoff_seconds(self.failures, PAUSES)
        self.failures += 1
        self.counts["alerts_failures"] += 1
        if why != self.why:
            self._log.warning(
                "alerts_not_delivered", channel=self.name, seen=why, waiting=len(self._waiting), again_in=pause
            )
        self.why = why
        return pause

    @property
    def delivery_failure_alarm(self) -> Problem | None:
        """The alarm that this channel fails, for the other channels."""
        if self.failures < 3:
            return None
        return Problem(
            ALERTS_NOT_DELIVERED,
            self.name,
            f"alerts do not get out by {self.name}",
            f"{self.failures} attempts failed, the last: {self.why}",
            advise_edit(f"correct [supervise.alerts] {self.name}"),
        )


class AlertListener:
    """A listener that sends alerts. The next snapshot includes its `alarms` and `counts`.

    `memory`: the file that keeps raised alarms and unsent alerts over a restart, so that none is sent twice or
    lost. `saved` is called after each change of it.
    """

    def __init__(
        self,
        channels: tuple[AlertChannel, ...],
        clock: Callable[[], float],
        log: Any,
        repeat: float = 0.0,
        memory: Path | None = None,
    ) -> None:
        self._channels = channels
        self._clock = clock
        self._log = log
        self._repeat = repeat
        self._memory = memory
        self._standing, waiting = load_alert_state(memory, clock(), log) if memory is not None else ((), {})
        self._alarms: tuple[Problem, ...] | None = None
        self._news = anyio.Event()
        self._delivered = False
        self._saved_as_gone: list[str] = []
        self._handed_over = memory is not None and was_handed_over(memory)
        self.saved: Callable[[], None] = lambda: None
        self._new = tuple(channel for channel in channels if channel.name not in waiting)
        for channel in channels:
            if channel not in self._new:
                channel.heard |= {alert_id(channel.cluster, one) for one in self._standing}
                # of what was never heard no end waits
                ended = [one for one in waiting[channel.name] if one.phase is AlertPhase.CLEARED]
                channel.heard |= {alert_id(channel.cluster, one) for one in ended}
            channel.enqueue_alerts(waiting.get(channel.name, ()))
            channel.delivered = self._on_delivered

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """An alarm for each channel that fails to deliver."""
        return tuple(
            channel.delivery_failure_alarm for channel in self._channels if channel.delivery_failure_alarm is not None
        )

    @property
    def counts(self) -> dict[str, int]:
        """Totals of all channels."""
        return {name: sum(channel.counts[name] for channel in self._channels) for name in COUNTERS}

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self.set_current_alarms(snapshot.alarms)

    def set_current_alarms(self, alarms: tuple[Problem, ...]) -> None:
        """Store the alarms that are active now, and wake the sender if they have changed."""
        if alarms != self._alarms:
            self._alarms = alarms
            self._news.set()

    async def wait_until_delivered(self) -> None:
        """Wait until every alert of the alarms that stand has been delivered."""
        while self._news.is_set() or any(channel.queued_alerts for channel in self._channels):  # noqa: ASYNC110 - only before the process ends
            await anyio.sleep(0.05)

    def _on_delivered(self) -> None:
        self._delivered = True
        if self._alarms is not None:
            self._news.set()

    async def run(self) -> None:
        """See SnapshotListener."""
        try:
            async with anyio.create_task_group() as group:
                for channel in self._channels:
                    group.start_soon(channel.run)
                await self._news.wait()
                while True:
                    self._news = anyio.Event()
                    await self._queue_alerts_for_changes(self._alarms or ())
                    with anyio.move_on_after(self._seconds_until_due()):
                        await self._news.wait()
        finally:
            if self._delivered:
                self._save_state()

    async def _queue_alerts_for_changes(self, alarms: tuple[Problem, ...]) -> None:
        before, now = self._standing, self._clock()
        for channel in self._new:  # it was not there yet when these were told
            keys = {alarm.key for alarm in alarms}
            channel.enqueue_alerts(
                tuple(Alert(one.alarm, AlertPhase.RAISED, one.since, now) for one in before if one.alarm.key in keys)
            )
        self._new = ()
        self._standing, alerts = update_alarms_and_alerts(before, alarms, now, self._repeat)
        for channel in self._channels:
            channel.enqueue_alerts(alerts)
        if self._memory is not None and (
            alerts or self._delivered or self._handed_over or _gone_keys(self._standing) != self._saved_as_gone
        ):
            await to_thread.run_sync(self._save_state)
            self.saved()

    async def stop_delivering(self) -> None:
        """Wait for the messages that are on their way, and send no others."""
        async with anyio.create_task_group() as group:
            for channel in self._channels:
                group.start_soon(channel.stop_delivering)

    def save_for_next_leader(self) -> None:
        """After `run` has ended: write what is left to send, and that this supervisor will not send it."""
        self._save_state(handed_over=True)
        self.saved()

    def _save_state(self, *, handed_over: bool = False) -> None:
        self._delivered, self._saved_as_gone, self._handed_over = False, _gone_keys(self._standing), handed_over
        if self._memory is not None:
            save_alert_state(
                self._memory,
                self._standing,
                {channel.name: channel.queued_alerts for channel in self._channels},
                self._log,
                handed_over=handed_over,
            )

    def _seconds_until_due(self) -> float:
        """Seconds until something may have to be sent without a new snapshot."""
        at = next_alert_time(self._standing, self._repeat)
        return math.inf if at is None else max(0.1, at - self._clock())


# -- what outlives a restart -------------------------------------------------------------------------------------------


def save_alert_state(
    memory: Path,
    standing: tuple[ActiveAlarm, ...],
    waiting: Mapping[str, tuple[Alert, ...]],
    log: Any,
    *,
    handed_over: bool = False,
) -> None:
    """Write the raised alarms, and what waits for each channel, to the file. If that fails, it is logged, and
    after a restart an alert may come twice or be missing."""
    rows = [{"since": one.since, "told": one.told, **alarm_to_record(one.alarm)} for one in standing]
    queues = {
        name: [
            {"phase": one.phase.value, "since": one.since, "at": one.at, **alarm_to_record(one.alarm)} for one in alerts
        ]
        for name, alerts in waiting.items()
    }
    try:
        memory.parent.mkdir(parents=True, exist_ok=True)
        state = {"version": STATE_FILE_VERSION, "standing": rows, "waiting": queues, "gone": _gone_keys(standing)}
        write_atomically(memory, json.dumps(state | ({"handed_over": True} if handed_over else {})).encode())
    except OSError as error:
        log.warning("alarms_not_remembered", file=str(memory), seen=str(error))


def load_alert_state(
    memory: Path, now: float, log: Any
) -> tuple[tuple[ActiveAlarm, ...], dict[str, tuple[Alert, ...]]]:
    """Read the alarms that were raised when the supervisor ended, and the unsent alerts. An alarm counts as
    cleared after STARTUP_GRACE_SECONDS at the earliest, unless a leader that handed over had seen it gone. If the file
    cannot be read, that is logged and its alarms are sent again."""
    try:
        found = _require_state_file_version(json.loads(memory.read_bytes()))
        standing = tuple(_raised_alarm_from_json(now, **row) for row in found["standing"])
        if found.get("handed_over"):
            standing = tuple(evolve(one, gone=now) if one.alarm.key in found["gone"] else one for one in standing)
        return standing, {
            name: tuple(_alert_from_json(**row) for row in rows) for name, rows in found.get("waiting", {}).items()
        }
    except FileNotFoundError:
        return (), {}
    except (OSError, ValueError, KeyError, TypeError, RecursionError) as error:
        log.warning("alarms_not_recalled", file=str(memory), seen=f"{type(error).__name__}: {error}")
        return (), {}


def load_standing_alarms(memory: Path, log: Any) -> dict[str, Problem]:
    """The alarms of the file that were still seen at the end, by their keys. The end of the others has yet to be told."""
    standing, _ = load_alert_state(memory, 0.0, log)
    gone = json.loads(memory.read_bytes()).get("gone", ()) if standing else ()
    return {one.alarm.key: one.alarm for one in standing if one.alarm.key not in gone}


def alarms_as_last_told(journaled: Mapping[str, Problem], memory: Path, log: Any) -> dict[str, Problem]:
    """Return the journal's alarms, each with the text and severity of its last alert, which the state file has. The
    journal only has those with which the alarm began."""
    told = load_standing_alarms(memory, log) if journaled else {}
    return {key: told.get(key, alarm) for key, alarm in journaled.items()}


def was_handed_over(memory: Path) -> bool:
    """Whether the supervisor that wrote the file has lost the lead, and so sends nothing more."""
    try:
        return json.loads(memory.read_bytes())["handed_over"] is True
    except (OSError, ValueError, KeyError, TypeError, RecursionError):  # `load_alert_state` logs what is damaged
        return False


def _gone_keys(standing: tuple[ActiveAlarm, ...]) -> list[str]:
    return [one.alarm.key for one in standing if one.gone is not None]


def _require_state_file_version(found: dict[str, Any]) -> dict[str, Any]:
    if found["version"] != STATE_FILE_VERSION:
        raise ValueError(f"its version is {found['version']}, and this program knows {STATE_FILE_VERSION}")
    return found


def _alert_from_json(phase: str, since: float, at: float, **alarm: str) -> Alert:
    return Alert(alarm_from_record(alarm), AlertPhase(phase), float(since), float(at))


def _raised_alarm_from_json(now: float, since: float, told: float, **alarm: str) -> ActiveAlarm:
    return ActiveAlarm(
        alarm_from_record(alarm),
        float(since),
        float(told),
        gone=now + STARTUP_GRACE_SECONDS - CLEAR_DELAY_SECONDS,
    )
