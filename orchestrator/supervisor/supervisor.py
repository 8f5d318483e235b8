"""Watches one cluster and repairs it, one repair at a time.

    Observer --Picture--> judge --Verdict--> repair (an engine's run) and listeners

While nothing is repaired it does not hold the lease, so a command gets it at once. During a repair it yields to a
command.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Protocol

import anyio
from anyio.abc import TaskGroup
from attrs import define, field

from orchestrator.config import Config
from orchestrator.errors import OrchestrateError
from orchestrator.node.lease import SUPERVISOR_SUFFIX, is_holder_dead, is_supervisor_holder
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.run.journal import Journal, Record
from orchestrator.supervisor.listeners.protocols import ListenerThatHandsOver, ListenerWithAlarms, PictureListener
from orchestrator.supervisor.listeners.verify_alarms import VerifyAlarms
from orchestrator.supervisor.repair import (
    RepairEnding,
    RepairResult,
    run_repair,
    step_had_no_effect,
    was_sole_primary_just_lost,
)
from orchestrator.supervisor.service_checker import ServiceChecker
from states.advice.service_status import service_statuses
from states.model.alarm import Alarm, Severity
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import RunLedger, RunState
from states.model.service_checks import facts_with_failed_checks
from states.watch.alarms import IMMEDIATE_ALARMS, cluster_alarms, is_not_served_alarm_disproved, may_be_caused_by_resize
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.history_records import Pause
from states.watch.outage_alarms import NOT_SERVED, is_outage_alarm
from states.watch.repair_limits import RepairAttempt, RepairHistory
from states.watch.supervisor_decision import (
    REPAIR,
    PlannedRepair,
    RepairPolicies,
    SupervisorDecision,
    decide_alarms_and_repair,
)
from states.watch.take_over_alarms import lost_node_and_successor, soften_alarms_during_take_over

LISTENER_RESTART_SECONDS = 5.0
"""Seconds after which a failed listener is started again."""
LOOK_AGAIN_SECONDS = 1.0
"""Seconds between two looks that are requested because something is unknown."""
WAIT_FOR_LOOKS_SECONDS = 10.0
"""Seconds after a repair in which the supervisor waits for new looks."""
STALE_ALARM_HOLD_SECONDS = 2.0
"""Seconds for which an alarm waits until every node that answers was looked at."""
MAX_ALARM_HOLD_SECONDS = 300.0
"""Seconds after which an alarm is raised even while a command runs. No step of a command takes so long."""
OUTAGE_SECONDS, TYPED_OUTAGE_SECONDS = 10.0, 60.0
"""For which clients are not served before that is an alarm. The second one: while a command such as `move` is at
work."""
GROWING_SECONDS = 20.0
"""For which marked blocks are taken for those of a `drbdadm resize`, whose resync is about to start."""
TAKE_OVER_SECONDS = 60.0
"""After which a take-over that is still not finished needs a person."""
SKIP_SILENT_NODE_SECONDS = 5.0
"""Seconds for which a node that did not answer is not asked again."""
JOURNAL_RETRY_SECONDS = 10.0
"""Seconds between two attempts to write to a journal that could not be written."""
AFTER_COMMAND_SECONDS = 2.0
"""Seconds after a command in which no repair is started, because the command's mark may not have been seen yet."""


class ObserverProtocol(Protocol):
    """What the supervisor needs from an observer."""

    @property
    def ledger(self) -> RunLedger:
        """What is known from earlier, kept up to date."""
        ...

    def request_look(self, *nodes: str) -> None:
        """Look at these nodes as soon as can be; at all of them if none is named."""
        ...

    def look_made_ahead(self, node: str) -> NodeReply | None:
        """A recent look with which a take-over may begin."""
        ...

    def suspend_looks(self, seconds: float = ...) -> None:
        """Start no look while a run has work for the nodes, or for so many seconds. 0: go on."""
        ...

    async def run(self, tell: Callable[[ClusterSnapshot], None]) -> None:
        """Watch until this is cancelled. Raises LeaseHeldError if another supervisor watches."""
        ...


@define(eq=False)
class Supervisor:
    """Watches and repairs one cluster. `holder`: this process, as the lease names it. `clock`: seconds since the
    epoch. `say`: gets a message about a listener's bug. `alarms`: the raised alarms by their keys, at first those
    of an earlier supervisor. `outage_since`: when an outage began that an earlier supervisor has left."""

    config: Config
    remote: NodeScriptRunner
    journal: Journal
    observer: ObserverProtocol
    listeners: tuple[PictureListener, ...]
    holder: str
    clock: Callable[[], float]
    say: Callable[[str, Exception], None]
    history: RepairHistory = field(factory=RepairHistory)
    is_dead: Callable[[str], bool] = is_holder_dead
    alarms: dict[str, Alarm] = field(factory=dict)
    outage_since: float | None = None
    _picture: ClusterSnapshot | None = None
    _verdict: SupervisorDecision = field(factory=SupervisorDecision)
    _doing: str = ""
    _repairing: PlannedRepair | None = None
    _scope: anyio.CancelScope | None = None
    _wanted: anyio.Event = field(factory=anyio.Event)
    _busy: str = ""
    _epoch: float = 0.0
    _since: dict[str, float] = field(factory=dict)
    _not_before: float = 0.0
    _looked: float = -math.inf
    _ended_at: float = -math.inf
    _tried_to_write: float = -math.inf
    _blurred: float = math.inf
    _pending: tuple[Alarm, ...] = ()
    _count: int = 0
    _calm_until: float | None = None
    _news: anyio.Event = field(factory=anyio.Event)
    _policies: RepairPolicies = field(init=False)
    _checker: ServiceChecker = field(init=False)

    def __attrs_post_init__(self) -> None:
        section = self.config.supervise
        self._policies = RepairPolicies(section.policy, section.resources, section.layers)
        self._checker = ServiceChecker(
            self.remote,
            lambda: self._picture,
            lambda: bool(self._busy) or self._repairing is not None,
            self._steady_epoch_seconds,
            lambda: self._news.set(),  # noqa: PLW0108 - the event is replaced each time
        )

    async def run(self) -> None:
        """Supervise until this is cancelled. Raises LeaseHeldError if another supervisor watches, JournalError if
        the journal cannot be written."""
        ended: list[OrchestrateError] = []
        self._epoch = self.clock() - anyio.current_time()
        handing_over = [one for one in self.listeners if isinstance(one, ListenerThatHandsOver)]
        async with anyio.create_task_group() as lasting:
            async with anyio.create_task_group() as group:
                for listener in self.listeners:
                    (lasting if listener in handing_over else group).start_soon(
                        self._run_listener_with_restart, listener
                    )
                for part in (self._run_observer, self._evaluate_pictures_forever, self._repair_loop, self._checker.run):
                    group.start_soon(self._run_task_or_stop_all, part, group, ended)
            for one in handing_over:
                await one.hand_over()
            lasting.cancel_scope.cancel()
        if ended:
            raise ended[0]

    async def _run_task_or_stop_all(
        self, part: Callable[[], Awaitable[None]], group: TaskGroup, ended: list[OrchestrateError]
    ) -> None:
        """Run one task. If it fails with an OrchestrateError, keep that in `ended` and end all tasks."""
        try:
            await part()
        except OrchestrateError as error:
            ended.append(error)
            group.cancel_scope.cancel()

    async def _run_listener_with_restart(self, listener: PictureListener) -> None:
        """Run a listener. If it fails, log that and start it again."""
        while True:
            try:
                return await listener.run()
            except Exception as error:  # noqa: BLE001 - whatever a listener does, supervision goes on
                self.say(
                    f"{type(listener).__name__} failed and is started again: {type(error).__name__}: {error}", error
                )
            await anyio.sleep(LISTENER_RESTART_SECONDS)

    async def _run_observer(self) -> None:
        await self.observer.run(self._receive_picture)

    def _receive_picture(self, picture: ClusterSnapshot) -> None:
        if self._scope is not None and self._picture is not None and was_sole_primary_just_lost(self._picture, picture):
            self._scope.cancel()  # the repair would wait half a minute for its answer, and the take-over for the repair
        self._picture = picture
        self._news.set()

    # -- thinking ------------------------------------------------------------------------------------------------------

    def _steady_epoch_seconds(self) -> float:
        """Seconds since the epoch, by the clock at the start, so that setting the clock delays nothing."""
        return self._epoch + anyio.current_time()

    async def _evaluate_pictures_forever(self) -> None:
        while True:
            with anyio.move_on_after(self._seconds_until_evaluation()):
                await self._news.wait()
            self._news = anyio.Event()
            if self._picture is not None:
                self._decide_repair_and_alarms(self._picture)

    def _seconds_until_evaluation(self) -> float:
        """Seconds until the facts have to be judged again even if no event comes."""
        due = [
            at - self._steady_epoch_seconds()
            for at in (self._verdict.again, self._not_before)
            if at is not None and at > self._steady_epoch_seconds()
        ]
        if (
            self._verdict.look
            or self._busy
            or any(is_outage_alarm(one) and one.key not in self.alarms for one in self._verdict.alarms)
        ):
            due.append(LOOK_AGAIN_SECONDS)
        return max(0.05, min(due, default=math.inf))

    def _decide_repair_and_alarms(self, picture: ClusterSnapshot) -> None:
        now = self._steady_epoch_seconds()
        self._track_other_lease_holders(picture, now)
        facts = facts_with_maintenance(picture)
        verdict = self._verdict = decide_alarms_and_repair(
            self._policies,
            picture.goal,
            facts,
            self.observer.ledger,
            self.history,
            now,
            self._busy,
            self._checker.lasting_failures,
        )
        self.history = verdict.history
        if verdict.look:
            self._request_look_throttled(*verdict.look)
        ready = now >= self._not_before and self._has_looked_since_last_run(facts) and self._repairing is None
        hazy = self._may_alarm_be_premature(facts)
        if ready and verdict.repair is not None:
            self._pending = verdict.alarms
            self._queue_repair(verdict.repair)
        self._publish_picture_and_alarms(evolve(picture, facts=facts), hazy=hazy)

    def _request_look_throttled(self, *nodes: str) -> None:
        """Ask for a look, but not more often than every LOOK_AGAIN seconds."""
        if anyio.current_time() - self._looked >= LOOK_AGAIN_SECONDS:
            self._looked = anyio.current_time()
            self.observer.request_look(*nodes)

    def _has_looked_since_last_run(self, facts: ClusterFacts) -> bool:
        """True if every node that answers was looked at since the last repair or command, or if that takes too
        long. Events may have come since; a repair looks again under the lease."""
        seen = all(node.seen_at >= self._ended_at for node in facts.nodes if node.reachable)
        return seen or anyio.current_time() > self._ended_at + WAIT_FOR_LOOKS_SECONDS

    def _track_other_lease_holders(self, picture: ClusterSnapshot, now: float) -> None:
        """Let a running command finish. Then look at what it has left before a repair starts."""
        mine = self.holder + SUPERVISOR_SUFFIX
        told = {holder for node, holder in picture.leases if node in picture.followed}  # of the others that is old news
        seen = {node.leased for node in picture.facts.nodes if node.reachable and node.fresh}
        others = sorted(holder for holder in (told | seen) - {"", mine} if not self.is_dead(holder))
        before, self._busy = self._busy, others[0] if others else ""
        if self._busy:
            self._not_before = now + AFTER_COMMAND_SECONDS
            if self._busy not in told:
                # a look that came just then: whether it still is there only another one tells
                self._request_look_throttled()
        elif before:
            self.history = self.history if is_supervisor_holder(before) else self.history.reset_after_manual_work()
            # what was seen while it was at work is no ground for an alarm, either
            self._ended_at = anyio.current_time()
            self.observer.request_look()

    def _may_alarm_be_premature(self, facts: ClusterFacts) -> bool:
        """True if an alarm may be premature: a command or a repair is at work, or a node was not looked at yet."""
        fresh = all(node.fresh for node in facts.nodes if node.reachable)
        now = anyio.current_time()
        self._blurred = math.inf if fresh else min(self._blurred, now)
        return (
            bool(self._busy)
            or self._repairing is not None
            or not self._has_looked_since_last_run(facts)
            or self._blurred <= now < self._blurred + STALE_ALARM_HOLD_SECONDS
        )

    def _publish_picture_and_alarms(
        self, picture: ClusterSnapshot, confirmed: tuple[Alarm, ...] = (), *, hazy: bool
    ) -> None:
        """Give the new picture to the listeners, and write raised and cleared alarms to the journal. `confirmed`:
        alarms that are being repaired now. `hazy`: other new alarms wait."""
        picture = evolve(
            picture, facts=facts_with_failed_checks(picture.goal, picture.facts, self._checker.lasting_failures)
        )
        own = [one for one in self.listeners if isinstance(one, ListenerWithAlarms)]
        own_alarms = (*(alarm for one in own for alarm in one.alarms), *self._journal_failure_alarms())
        alarms = (*self._soften_alarms_in_take_over(picture, self._verdict.alarms, hazy=hazy), *own_alarms)
        confirmed = self._soften_alarms_in_take_over(
            picture, tuple(one for one in confirmed if not is_outage_alarm(one)), hazy=hazy
        )
        counts = {**picture.counts, **{name: count for one in own for name, count in one.counts.items()}}
        kept = frozenset(node.name for node in picture.facts.nodes if node.maintenance)
        at = anyio.current_time()
        unclear = {
            key: since
            for key, since in self._since.items()
            if key.removeprefix(f"{NOT_SERVED}:") in self._verdict.unclear
        }
        began = at if self.outage_since is None else at - max(0.0, self.clock() - self.outage_since)
        self._since = unclear | {
            one.key: self._since.get(one.key, began if is_outage_alarm(one) else at) for one in alarms
        }
        self.outage_since = None
        ripe = tuple(one for one in alarms if one in own_alarms or self._is_alarm_due(picture, one, at, hazy=hazy))
        waits = {one.about for one in alarms if one not in ripe and not is_outage_alarm(one)}
        alarms = (*ripe, *(one for one in confirmed if one.key not in {each.key for each in ripe}))
        alarms = (*alarms, *self._alarms_not_yet_disproved(picture, {one.key for one in alarms}, waits))
        now = {alarm.key: alarm for alarm in alarms}
        verified = tuple(found for one in own if isinstance(one, VerifyAlarms) for found in one.last_verify_results)
        told = evolve(
            picture,
            alarms=alarms,
            maintenance=kept,
            doing=self._doing or self._why_no_repair_runs(kept),
            counts=counts,
            verified=verified,
            stalls=(*picture.stalls, *map(self._pause_by_settable_clock, self._checker.silences)),
            failing_since=self._by_settable_clock(self._checker.failing_since),
            checks_passed_at=self._by_settable_clock(self._checker.passed_at),
        )
        changes = [("raised", now[key]) for key in now.keys() - self.alarms.keys()]
        changes += [("cleared", self.alarms[key]) for key in self.alarms.keys() - now.keys()]
        for what, alarm in changes:
            self._journal_alarm_change(what, alarm)
        self.alarms = now
        for listener in self.listeners:
            try:
                listener.on_picture(told)
            except Exception as error:  # noqa: BLE001 - whatever a listener does, supervision goes on
                self.say(f"{type(listener).__name__} could not take a picture: {type(error).__name__}: {error}", error)

    def _pause_by_settable_clock(self, pause: Pause) -> Pause:
        ahead = round(self.clock() - self._steady_epoch_seconds(), 1)
        return evolve(pause, at=pause.at + ahead, until=pause.until + ahead)

    def _by_settable_clock(self, at: float | None) -> float | None:
        """The checker counts by the steady clock, and a picture by the one that can be set."""
        return None if at is None else self.clock() - (self._steady_epoch_seconds() - at)

    def _is_alarm_due(self, picture: ClusterSnapshot, alarm: Alarm, now: float, *, hazy: bool) -> bool:
        """An outage is told when it has lasted, also during a repair. Other alarms wait only while they may be
        premature."""
        age = now - self._since[alarm.key]
        if alarm.key in self.alarms:
            return True
        if is_outage_alarm(alarm):
            return age >= (TYPED_OUTAGE_SECONDS if self._busy else OUTAGE_SECONDS)
        if may_be_caused_by_resize(picture.goal, picture.facts, alarm):
            return age >= GROWING_SECONDS
        return not hazy or alarm.name in IMMEDIATE_ALARMS or age > MAX_ALARM_HOLD_SECONDS

    def _soften_alarms_in_take_over(
        self, picture: ClusterSnapshot, alarms: tuple[Alarm, ...], *, hazy: bool
    ) -> tuple[Alarm, ...]:
        """The alarms as they are told while a lost node is replaced automatically. If that stops, a person is needed
        from then on."""
        nodes, now = lost_node_and_successor(picture.goal, picture.facts), anyio.current_time()
        if nodes is None:
            if all(node.reachable for node in picture.facts.nodes):
                self._calm_until = None
            return alarms
        verdict = self._verdict
        at_work = hazy or verdict.repair is not None or verdict.look or picture.facts.node(nodes[1]).fencing
        allowed = all(self._policies.of_resource(one.name) == REPAIR for one in picture.goal.resources)
        if not (at_work and allowed) or any(one.name == "repair-failed" for one in verdict.alarms):
            self._calm_until = now
        elif self._calm_until is None:
            self._calm_until = now + TAKE_OVER_SECONDS
        return soften_alarms_during_take_over(alarms, *nodes) if now < self._calm_until else alarms

    def _journal_failure_alarms(self) -> tuple[Alarm, ...]:
        """An alarm if the journal cannot be written. Watching goes on, but a repair needs the journal."""
        if not self.journal.trouble:
            return ()
        alarm = Alarm(
            "journal-not-written",
            self.config.cluster.name,
            Severity.WARNING,
            "the journal cannot be written, so nothing is repaired",
            self.journal.trouble,
            "make room on that disk",
        )
        if alarm.key in self.alarms and anyio.current_time() - self._tried_to_write >= JOURNAL_RETRY_SECONDS:
            self._tried_to_write = anyio.current_time()
            # a healthy cluster writes nothing else that would show that there is room again
            self._journal_alarm_change("raised", alarm)
        return (alarm,) if self.journal.trouble else ()

    def _alarms_not_yet_disproved(self, picture: ClusterSnapshot, seen: set[str], waits: set[str]) -> list[Alarm]:
        """Alarms that are not seen any more but stay, because it is not known whether their cause is gone, or
        because the alarm that replaces them waits for a look."""
        gone = [
            one
            for key, one in self.alarms.items()
            if key not in seen and not is_not_served_alarm_disproved(picture.goal, picture.facts, one)
        ]
        return [
            one
            for one in gone
            if one.about in self._verdict.unclear or (one.about in waits and one.name not in IMMEDIATE_ALARMS)
        ]

    def _why_no_repair_runs(self, kept: frozenset[str]) -> str:
        """Why no repair is running although one may be needed."""
        if self._busy:
            return "waiting for another `orchestrate` command to end"
        if self._verdict.why:
            return f"waiting: {self._verdict.why}"
        return f"in maintenance: {', '.join(sorted(kept))}" if kept else ""

    def _journal_alarm_change(self, change: str, alarm: Alarm) -> None:
        self._write_journal(
            kind="alarm",
            name=alarm.name,
            about=alarm.about,
            change=change,
            what=alarm.what,
            evidence=alarm.evidence,
            severity=alarm.severity.value,
            remedy=alarm.remedy,
        )

    def _write_journal(self, **record: Any) -> None:
        self.journal.write({"run": "supervise", **record}, note=True)

    # -- repairing -----------------------------------------------------------------------------------------------------

    def _queue_repair(self, repair: PlannedRepair) -> None:
        self._repairing, self._doing = repair, f"repairing: {repair.why}"
        self._wanted.set()

    async def _repair_loop(self) -> None:
        """Run repairs one at a time. This task always exists, because starting one would delay a repair."""
        while True:
            await self._wanted.wait()
            self._wanted = anyio.Event()
            if self._repairing is not None:
                self._count += 1
                await self._run_one_repair(
                    self._repairing, f"{int(self.clock() * 1000):x}-{self.holder.split(':')[1]}-{self._count}"
                )

    async def _run_one_repair(self, repair: PlannedRepair, run_id: str) -> None:
        unseen = (
            unreachable_nodes_to_skip(self._picture, repair, anyio.current_time()) if self._picture is not None else ()
        )
        self.observer.suspend_looks()
        self._scope = anyio.CancelScope()
        came = await run_repair(
            repair,
            self.remote,
            self.journal,
            self.observer.ledger,
            self.holder + SUPERVISOR_SUFFIX,
            run_id,
            self._publish_repair_step,
            self.is_dead,
            unseen,
            self._scope,
            self.observer.look_made_ahead if unseen else None,
        )
        self._record_repair_result(repair, came)
        self.observer.suspend_looks(0)
        self.observer.request_look()  # what came of it is seen, not said
        self._news.set()

    def _publish_repair_step(self, text: str, seen: ClusterFacts) -> None:
        """A step is being sent, so a look under the lease has confirmed the fault. Raise the alarms that waited
        for that."""
        self._doing, confirmed, self._pending = text, self._pending, ()
        if self._picture is not None:
            # a look does not show that checks fail
            waited = any(map(is_outage_alarm, self._verdict.alarms)) and not self._checker.lasting_failures
            if waited and all(one.runs for one in service_statuses(self._picture.goal, seen)):
                # the run may still wait for a node that is shutting down, until the outage would count as lasting
                self.observer.suspend_looks(0)
                self.observer.request_look()
            facts = facts_with_maintenance(self._picture)
            # DRBD's events can come before the news that their node is shutting down
            for name in (node.name for node in seen.nodes if node.leaving):
                facts, confirmed = facts.with_node(evolve(facts.node(name), leaving=True)), ()
            self._publish_picture_and_alarms(
                evolve(self._picture, facts=facts), confirmed, hazy=self._may_alarm_be_premature(facts)
            )

    def _record_repair_result(self, repair: PlannedRepair, came: RepairResult) -> None:
        now = self._steady_epoch_seconds()
        self._repairing, self._doing, self._ended_at = None, "", anyio.current_time()
        self.history = self.history.with_steps_sent(() if repair.hands_over else came.sent, now)
        self._write_journal(kind="repaired", end=came.end.value, said=came.said, sent=[key for key, _ in came.sent])
        if came.end is RepairEnding.YIELDED:
            self._not_before = now + AFTER_COMMAND_SECONDS
        elif came.end is RepairEnding.FAILED:
            self.history = self.history.with_repair_outcome(now, came.said)
        elif came.sent or self.history.failures:
            self.history = self.history.with_repair_outcome(now)


def unreachable_nodes_to_skip(picture: ClusterSnapshot, repair: PlannedRepair, now: float) -> tuple[NodeFacts, ...]:
    """The nodes that neither a look nor a follower can reach, and that need not be asked again. One that the repair may
    switch off is asked once more, unless it was tried just now. `now`: seconds, monotonic."""
    nodes, off = picture.facts.nodes, picture.facts.nodes_known_off
    silent = [node for node in nodes if not node.reachable and node.name not in picture.followed]
    return tuple(
        node
        for node in silent
        if not repair.goal.fences or node.name in off or now - node.seen_at < SKIP_SILENT_NODE_SECONDS
    )


def facts_with_maintenance(picture: ClusterSnapshot) -> ClusterFacts:
    """The facts with the newest maintenance marks, which followers report between looks."""
    facts, marks = picture.facts, dict(picture.marks)
    for node in facts.nodes:
        mark = marks.get(node.name, "")
        if mark and not node.maintenance:
            facts = facts.with_node(evolve(node, maintenance=mark))
    return facts


def snapshot_with_alarms(picture: ClusterSnapshot, ledger: RunLedger) -> ClusterSnapshot:
    """The picture with the alarms that a leading supervisor would raise. None has to be running."""
    facts = facts_with_maintenance(picture)
    kept = frozenset(node.name for node in facts.nodes if node.maintenance)
    alarms = cluster_alarms(RunState(picture.goal, facts, ledger), kept, frozenset())
    return evolve(picture, facts=facts, maintenance=kept, alarms=alarms)


def maintenance_from_journal(past: Iterable[Record]) -> dict[str, str]:
    """The last known maintenance mark of each node. A node that is off cannot be asked."""
    return {record["node"]: record["text"] for record in past if record["kind"] == "marked"}


def alarms_from_journal(past: Iterable[Record]) -> dict[str, Alarm]:
    """Alarms that are still raised at the end of the journal. They stay until a look shows that their cause is gone."""
    found: dict[str, Alarm] = {}
    for record in past:
        if record["kind"] == "alarm" and "severity" in record:
            words = (record[key] for key in ("what", "evidence", "remedy"))
            alarm = Alarm(record["name"], record["about"], Severity(record["severity"]), *words)
            found.pop(alarm.key, None)
            if record["change"] == "raised":
                found[alarm.key] = alarm
    return found


def repair_history_from_journal(past: Iterable[Record], now: float, limit: int, window: float) -> RepairHistory:
    """Repairs that earlier supervisors have sent lately, so that a restart does not reset the count."""
    past, runs = tuple(past), set[str]()
    nothing = {
        record["op"]
        for record in past
        if record["kind"] == "outcome" and step_had_no_effect(record["key"], record.get("code", 0))
    }
    hand_overs = {record["run"] for record in past if record["kind"] == "repair" and record.get("hands_over")}
    tried: list[RepairAttempt] = []
    for record in past:
        if record["kind"] == "run" and is_supervisor_holder(record.get("holder", "")):
            runs.add(record["run"])
        elif record["kind"] == "run" and record["at"] <= now:
            tried = []  # a human has been at work since
        elif (
            record["kind"] == "intent"
            and record["run"] in runs
            and record["run"] not in hand_overs
            and record.get("op") not in nothing
            and abs(now - record["at"]) < window
        ):
            tried.append(RepairAttempt(record["key"], _machine_from_step_key(record["key"]), record["at"]))
    return RepairHistory(limit, window, tuple(tried))


def _machine_from_step_key(key: str) -> str:
    """The machine that a step was for, from its key: do:LAYER:NODE, do:RESOURCE:NODE or do:LAYER:RESOURCE:NODE."""
    do, *names = key.split(":")
    return f"{names[0].replace('-', ' ', 1)} on {names[-1]}" if do.endswith("-layer") and len(names) == 2 else names[-2]
