"""Watches one cluster and repairs it, one repair at a time.

    Observer --snapshot--> decide --decision--> repair (an engine's run) and listeners

While nothing is repaired it does not hold the lease, so a command gets it at once. During a repair it yields to a
command.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Collection, Iterable
from typing import Any, Protocol

import anyio
from anyio.abc import TaskGroup
from attrs import define, field

from orchestrator.config import Config
from orchestrator.config.digest import config_digest
from orchestrator.config.on_node_paths import NODE_CONFIG
from orchestrator.drbd.forecasts import repair_policies
from orchestrator.errors import OrchestrateError
from orchestrator.node.lease import is_holder_dead, is_supervisor_holder
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.run.journal import Journal, Record
from orchestrator.subjects.service.checker import ServiceChecker
from orchestrator.supervisor.listeners.protocols import (
    ListenerThatHandsOver,
    ListenerWithAlarms,
    ListenerWithFigures,
    ListenerWithVerifyResults,
    SnapshotListener,
)
from orchestrator.supervisor.reboot_notes import RebootNoteKeeper
from orchestrator.supervisor.repair import (
    RepairEnding,
    RepairResult,
    run_repair,
    step_had_no_effect,
    was_sole_primary_just_lost,
)
from orchestrator.supervisor.system_disk import cover_read_only_folders, release_reserve_if_full
from states.health.assessment import Assessment
from states.health.problem_kinds import alarm_from_record
from states.health.unserved import facts_with_probed_outages
from states.history.records import Pause
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import RunLedger
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_repair
from states.model.service_checks import facts_with_answering_addresses, facts_with_failed_checks
from states.model.supervisor_status import SUPERVISOR_SUFFIX
from states.planning.repair.limits import RepairAttempt, RepairHistory
from states.planning.repair.plan import PlannedRepair, RepairPolicies, SupervisorDecision
from states.watch.alarm_timing import (
    AlarmTimer,
    Moment,
    is_explained_by_reboot,
    may_predate_hand_over,
    soften_for_onlooker,
)
from states.watch.cluster_health import alarms_of_leader, alarms_of_look
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.supervisor_decision import decide_alarms_and_repair

JOURNAL_NOT_WRITTEN = ProblemKind("journal-not-written", Severity.WARNING, only_leader_knows=True)
LISTENER_RESTART_SECONDS = 5.0
"""Seconds after which a failed listener is started again."""
LOOK_AGAIN_SECONDS = 1.0
"""Seconds between two looks that are requested because something is unknown."""
WAIT_FOR_LOOKS_SECONDS = 10.0
"""Seconds after a repair in which the supervisor waits for new looks."""
STALE_ALARM_HOLD_SECONDS = 2.0
"""Seconds for which an alarm waits until every node that answers was looked at."""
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
        """The ledger of earlier runs, which the observer keeps up to date."""
        ...

    def request_look(self, *nodes: str) -> None:
        """Look at these nodes as soon as can be; at all of them if none is named."""
        ...

    def look_made_ahead(self, node: str) -> NodeReply | None:
        """A recent look with which a take-over may begin."""
        ...

    def announce_alarms(self, alarms: Collection[Problem]) -> None:
        """Note the alarms on the nodes, for commands and for the supervisors that stand by."""
        ...

    def activity_of(self, node: str) -> int | None:
        """Return the activity counter of the node's last heartbeat."""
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
    listeners: tuple[SnapshotListener, ...]
    holder: str
    clock: Callable[[], float]
    say: Callable[[str, Exception], None]
    history: RepairHistory = field(factory=RepairHistory)
    is_dead: Callable[[str], bool] = is_holder_dead
    alarms: dict[str, Problem] = field(factory=dict)
    outage_since: float | None = None
    _snapshot: ClusterSnapshot | None = None
    _decision: SupervisorDecision = field(factory=SupervisorDecision)
    _doing: str = ""
    _repairing: PlannedRepair | None = None
    _repair_scope: anyio.CancelScope | None = None
    _repair_queued: anyio.Event = field(factory=anyio.Event)
    _lease_holder: str = ""
    _epoch: float = 0.0
    _no_repair_before: float = 0.0
    _look_requested_at: float = -math.inf
    _last_run_ended_at: float = -math.inf
    _journal_tried_at: float = -math.inf
    _stale_since: float = math.inf
    _alarms_of_repair: tuple[Problem, ...] = ()
    _repair_count: int = 0
    _news: anyio.Event = field(factory=anyio.Event)
    _policies: RepairPolicies = field(init=False)
    _with_figures: list[ListenerWithFigures] = field(init=False)
    _alarming: list[ListenerWithAlarms] = field(init=False)
    _verifying: list[ListenerWithVerifyResults] = field(init=False)
    _timer: AlarmTimer = field(init=False)
    _checker: ServiceChecker = field(init=False)

    def __attrs_post_init__(self) -> None:
        section = self.config.supervise
        self._policies = RepairPolicies(section.policy, section.resources, section.layers)
        self._timer = AlarmTimer(self._policies)
        self.listeners = (*self.listeners, RebootNoteKeeper(self.remote.transport))
        self._with_figures = [one for one in self.listeners if isinstance(one, ListenerWithFigures)]
        self._alarming = [one for one in self.listeners if isinstance(one, ListenerWithAlarms)]
        self._verifying = [one for one in self.listeners if isinstance(one, ListenerWithVerifyResults)]
        self._checker = ServiceChecker(
            self.remote,
            lambda: self._snapshot,
            lambda: bool(self._lease_holder) or self._repairing is not None,
            self._steady_epoch_seconds,
            lambda: self._news.set(),  # noqa: PLW0108 - the event is replaced each time
            self.observer.activity_of,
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
                for part in (
                    self._run_observer,
                    self._evaluate_snapshots_forever,
                    self._repair_loop,
                    self._checker.run,
                ):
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

    async def _run_listener_with_restart(self, listener: SnapshotListener) -> None:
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
        await self.observer.run(self._receive_snapshot)

    def _receive_snapshot(self, snapshot: ClusterSnapshot) -> None:
        if (
            self._repair_scope is not None
            and self._snapshot is not None
            and was_sole_primary_just_lost(self._snapshot, snapshot)
        ):
            self._repair_scope.cancel()  # the repair would wait half a minute for its answer, and the take-over for the repair
        self._snapshot = snapshot
        self._news.set()

    # -- thinking ------------------------------------------------------------------------------------------------------

    def _steady_epoch_seconds(self) -> float:
        """Seconds since the epoch, by the clock at the start, so that setting the clock delays nothing."""
        return self._epoch + anyio.current_time()

    async def _evaluate_snapshots_forever(self) -> None:
        while True:
            with anyio.move_on_after(self._seconds_until_evaluation()):
                await self._news.wait()
            self._news = anyio.Event()
            if self._snapshot is not None:
                self._decide_repair_and_alarms(self._snapshot)

    def _seconds_until_evaluation(self) -> float:
        """Seconds until the facts have to be judged again even if no event comes."""
        due = [
            at - self._steady_epoch_seconds()
            for at in (self._decision.again, self._no_repair_before)
            if at is not None and at > self._steady_epoch_seconds()
        ]
        if (
            self._decision.look
            or self._lease_holder
            or any(
                (one.is_outage or one.kind.immediate) and one.key not in self.alarms for one in self._decision.alarms
            )
        ):
            due.append(LOOK_AGAIN_SECONDS)
        return max(0.05, min(due, default=math.inf))

    def _decide_repair_and_alarms(self, snapshot: ClusterSnapshot) -> None:
        now = self._steady_epoch_seconds()
        self._track_other_lease_holders(snapshot, now)
        facts = facts_with_answering_addresses(
            facts_with_maintenance(snapshot), self._checker.unseen_servers_that_answer
        )
        decision = self._decision = decide_alarms_and_repair(
            self._policies,
            snapshot.goal,
            facts,
            self.observer.ledger,
            self.history,
            now,
            self._lease_holder,
            self._checker.lasting_failures,
        )
        self.history = decision.history
        if decision.look:
            self._request_look_throttled(*decision.look)
        ready = now >= self._no_repair_before and self._has_looked_since_last_run(facts) and self._repairing is None
        unsettled = self._may_alarm_be_premature(facts)
        if ready and decision.repair is not None:
            self._alarms_of_repair = tuple(
                one
                for one in decision.alarms
                if not (is_explained_by_reboot(facts, one) or may_predate_hand_over(facts, one))
            )
            self._queue_repair(decision.repair)
        self._publish_snapshot_and_alarms(evolve(snapshot, facts=facts), unsettled=unsettled)

    def _request_look_throttled(self, *nodes: str) -> None:
        """Ask for a look, but not more often than every LOOK_AGAIN_SECONDS."""
        if anyio.current_time() - self._look_requested_at >= LOOK_AGAIN_SECONDS:
            self._look_requested_at = anyio.current_time()
            self.observer.request_look(*nodes)

    def _has_looked_since_last_run(self, facts: ClusterFacts) -> bool:
        """True if every node that answers was looked at since the last repair or command, or if that takes too
        long. Events may have come since; a repair looks again under the lease."""
        seen = all(node.seen_at >= self._last_run_ended_at for node in facts.nodes if node.reachable)
        return seen or anyio.current_time() > self._last_run_ended_at + WAIT_FOR_LOOKS_SECONDS

    def _track_other_lease_holders(self, snapshot: ClusterSnapshot, now: float) -> None:
        """Let a running command finish. Then look at what it has left before a repair starts."""
        mine = self.holder + SUPERVISOR_SUFFIX
        told = {
            holder for node, holder in snapshot.leases if node in snapshot.followed
        }  # of the others that is old news
        seen = {node.lease_holder for node in snapshot.facts.nodes if node.reachable and node.fresh}
        others = sorted(holder for holder in (told | seen) - {"", mine} if not self.is_dead(holder))
        before, self._lease_holder = self._lease_holder, others[0] if others else ""
        if self._lease_holder:
            self._no_repair_before = now + AFTER_COMMAND_SECONDS
            if self._lease_holder not in told:
                # a look that came just then: whether it still is there only another one tells
                self._request_look_throttled()
        elif before:
            if not is_supervisor_holder(before):
                self._count_repairs_anew()
            # what was seen while it was at work is no ground for an alarm, either
            self._last_run_ended_at = anyio.current_time()
            self.observer.request_look()

    def _count_repairs_anew(self) -> None:
        """Reset the count of repairs after a command, and note that in the journal. The next turn takes its count from
        this journal, which lacks a command that was typed on another machine."""
        if self.history.tried:
            self._write_journal(kind="recount")
        self.history = self.history.reset_after_manual_work()

    def _may_alarm_be_premature(self, facts: ClusterFacts) -> bool:
        """True if an alarm may be premature: a command or a repair is at work, or a node was not looked at yet."""
        fresh = all(node.fresh for node in facts.nodes if node.reachable)
        now = anyio.current_time()
        self._stale_since = math.inf if fresh else min(self._stale_since, now)
        return (
            bool(self._lease_holder)
            or self._repairing is not None
            or not self._has_looked_since_last_run(facts)
            or self._stale_since <= now < self._stale_since + STALE_ALARM_HOLD_SECONDS
        )

    def _publish_snapshot_and_alarms(
        self, snapshot: ClusterSnapshot, confirmed: tuple[Problem, ...] = (), *, unsettled: bool
    ) -> None:
        """Give the new snapshot to the listeners, and write raised and cleared alarms to the journal. `confirmed`:
        alarms that are being repaired now. `unsettled`: other new alarms wait."""
        probed = tuple(alarm for one in self._alarming for alarm in one.alarms)
        checked = facts_with_failed_checks(snapshot.goal, snapshot.facts, self._checker.lasting_failures)
        snapshot = evolve(snapshot, facts=facts_with_probed_outages(checked, probed))
        now = self._timer.standing_alarms(
            Moment(snapshot.health, self._decision, anyio.current_time(), bool(self._lease_holder), unsettled),
            self.alarms,
            certain=(*probed, *self._journal_failure_alarms()),
            confirmed=confirmed,
            outage_age=0.0 if self.outage_since is None else max(0.0, self.clock() - self.outage_since),
        )
        self.outage_since = None
        counts = {**snapshot.counts, **{name: count for one in self._alarming for name, count in one.counts.items()}}
        kept = frozenset(node.name for node in snapshot.facts.nodes if node.maintenance)
        verified = tuple(found for one in self._verifying for found in one.last_verify_results)
        told = evolve(
            snapshot,
            alarms=tuple(now.values()),
            maintenance=kept,
            doing=self._doing or self._why_no_repair_runs(kept),
            repairing=self._repairing is not None,
            counts=counts,
            verified=verified,
            figures={key: value for one in self._with_figures for key, value in one.figures.items()},
            stalls=(*snapshot.stalls, *map(self._pause_by_settable_clock, self._checker.silences)),
            failing_since=self._by_settable_clock(self._checker.failing_since),
            checks_passed_at=self._by_settable_clock(self._checker.passed_at),
        )
        changes = [("raised", now[key]) for key in now.keys() - self.alarms.keys()]
        changes += [("cleared", self.alarms[key]) for key in self.alarms.keys() - now.keys()]
        for what, alarm in changes:
            self._journal_alarm_change(what, alarm)
        self.alarms = now
        self.observer.announce_alarms(now.values())
        for listener in self.listeners:
            try:
                listener.on_snapshot(told)
            except Exception as error:  # noqa: BLE001 - whatever a listener does, supervision goes on
                self.say(f"{type(listener).__name__} could not take a picture: {type(error).__name__}: {error}", error)

    def _pause_by_settable_clock(self, pause: Pause) -> Pause:
        ahead = round(self.clock() - self._steady_epoch_seconds(), 1)
        return evolve(pause, at=pause.at + ahead, until=pause.until + ahead)

    def _by_settable_clock(self, at: float | None) -> float | None:
        """Convert a time from the steady clock, which the checker uses, to the settable clock, which snapshots use."""
        return None if at is None else self.clock() - (self._steady_epoch_seconds() - at)

    def _journal_failure_alarms(self) -> tuple[Problem, ...]:
        """An alarm if the journal cannot be written. Watching goes on, but a repair needs the journal."""
        if not self.journal.trouble:
            return ()
        alarm = Problem(
            JOURNAL_NOT_WRITTEN,
            self.config.cluster.name,
            "the journal cannot be written, so nothing is repaired",
            self.journal.trouble,
            advise_repair("", "make room on that disk"),
        )
        if alarm.key in self.alarms and anyio.current_time() - self._journal_tried_at >= JOURNAL_RETRY_SECONDS:
            self._journal_tried_at = anyio.current_time()
            # a healthy cluster writes nothing else that would show that there is room again
            self._journal_alarm_change("raised", alarm)
        return (alarm,) if self.journal.trouble else ()

    def _why_no_repair_runs(self, kept: frozenset[str]) -> str:
        """Why no repair is running although one may be needed."""
        if self._lease_holder:
            return "waiting for another `orchestrate` command to end"
        if self._decision.why:
            return f"waiting: {self._decision.why}"
        return f"in maintenance: {', '.join(sorted(kept))}" if kept else ""

    def _journal_alarm_change(self, change: str, alarm: Problem) -> None:
        self._write_journal(
            kind="alarm",
            name=alarm.code,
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
        self._repair_queued.set()

    async def _repair_loop(self) -> None:
        """Run repairs one at a time. This task always exists, because starting one would delay a repair."""
        while True:
            await self._repair_queued.wait()
            self._repair_queued = anyio.Event()
            if self._repairing is not None:
                self._repair_count += 1
                await self._run_one_repair(
                    self._repairing, f"{int(self.clock() * 1000):x}-{self.holder.split(':')[1]}-{self._repair_count}"
                )

    async def _run_one_repair(self, repair: PlannedRepair, run_id: str) -> None:
        unseen = (
            unreachable_nodes_to_skip(self._snapshot, repair, anyio.current_time())
            if self._snapshot is not None
            else ()
        )
        self.observer.suspend_looks()
        self._repair_scope = anyio.CancelScope()
        await self._make_room_for_take_over(repair)
        result = await run_repair(
            repair,
            self.remote,
            self.journal,
            self.observer.ledger,
            self.holder + SUPERVISOR_SUFFIX,
            run_id,
            self._publish_repair_step,
            self.is_dead,
            unseen,
            self._repair_scope,
            self.observer.look_made_ahead if unseen else None,
        )
        self._record_repair_result(repair, result)
        if result.sent:
            self._checker.note_repair()
        self.observer.suspend_looks(0)
        self.observer.request_look()  # what came of it is seen, not said
        self._news.set()

    async def _make_room_for_take_over(self, repair: PlannedRepair) -> None:
        lost = self._snapshot is not None and not all(node.reachable for node in self._snapshot.facts.nodes)
        if self.config.path == NODE_CONFIG and (lost or repair.hands_over):
            try:
                await cover_read_only_folders()
                release_reserve_if_full()
            except OSError as error:
                self.say(f"no room can be made for the records of a take-over: {error}", error)

    def _publish_repair_step(self, text: str, seen: ClusterFacts) -> None:
        """Publish the repair's current step, and raise the alarms that waited for confirmation. A step is being sent,
        so a look under the lease has confirmed the fault."""
        self._doing, confirmed, self._alarms_of_repair = text, self._alarms_of_repair, ()
        if self._snapshot is not None:
            # a look does not show that checks fail
            waited = any(one.is_outage for one in self._decision.alarms) and not self._checker.lasting_failures
            if waited and all(one.runs for one in Assessment(self._snapshot.goal, seen).serving.services):
                # the run may still wait for a node that is shutting down, until the outage would count as lasting
                self.observer.suspend_looks(0)
                self.observer.request_look()
            facts = facts_with_maintenance(self._snapshot)
            # DRBD's events can come before the news that their node is shutting down
            for name in (node.name for node in seen.nodes if node.leaving):
                facts, confirmed = facts.with_node(evolve(facts.node(name), leaving=True)), ()
            self._publish_snapshot_and_alarms(
                evolve(self._snapshot, facts=facts), confirmed, unsettled=self._may_alarm_be_premature(facts)
            )

    def _record_repair_result(self, repair: PlannedRepair, result: RepairResult) -> None:
        now = self._steady_epoch_seconds()
        self._repairing, self._doing, self._last_run_ended_at = None, "", anyio.current_time()
        self.history = self.history.with_steps_sent(() if repair.hands_over else result.sent, now)
        self._write_journal(
            kind="repaired", end=result.end.value, said=result.said, sent=[key for key, _ in result.sent]
        )
        if result.end is RepairEnding.YIELDED:
            self._no_repair_before = now + AFTER_COMMAND_SECONDS
        elif result.end is RepairEnding.FAILED:
            self.history = self.history.with_repair_outcome(now, result.said)
        elif result.sent or self.history.failures:
            self.history = self.history.with_repair_outcome(now)


def unreachable_nodes_to_skip(snapshot: ClusterSnapshot, repair: PlannedRepair, now: float) -> tuple[NodeFacts, ...]:
    """The nodes that neither a look nor a follower can reach, and that need not be asked again. One that the repair may
    switch off is asked once more, unless it was tried just now. `now`: seconds, monotonic."""
    nodes, off = snapshot.facts.nodes, snapshot.facts.nodes_fenced
    silent = [node for node in nodes if not node.reachable and node.name not in snapshot.followed]
    return tuple(
        node
        for node in silent
        if not repair.goal.fences or node.name in off or now - node.seen_at < SKIP_SILENT_NODE_SECONDS
    )


def facts_with_maintenance(snapshot: ClusterSnapshot) -> ClusterFacts:
    """The facts with the newest maintenance marks, which followers report between looks."""
    facts, marks = snapshot.facts, dict(snapshot.marks)
    for node in facts.nodes:
        mark = marks.get(node.name, "")
        if mark and not node.maintenance:
            facts = facts.with_node(evolve(node, maintenance=mark))
    return facts


def snapshot_with_alarms(config: Config, snapshot: ClusterSnapshot, ledger: RunLedger) -> ClusterSnapshot:
    """Return the snapshot with the alarms that a leading supervisor would raise. No supervisor has to be running."""
    facts = facts_with_maintenance(snapshot)
    kept = frozenset(node.name for node in facts.nodes if node.maintenance)
    snapshot, policies = evolve(snapshot, facts=facts, maintenance=kept), repair_policies(config)
    seen = alarms_of_look(policies, snapshot.goal, facts, ledger, config_digest(config))
    alarms = (*soften_for_onlooker(policies, snapshot, seen), *snapshot.alarms)
    return evolve(snapshot, alarms=(*alarms, *alarms_of_leader(facts, alarms)))


def maintenance_from_journal(past: Iterable[Record]) -> dict[str, str]:
    """The last known maintenance mark of each node. A node that is off cannot be asked."""
    return {record["node"]: record["text"] for record in past if record["kind"] == "marked"}


def alarms_from_journal(past: Iterable[Record]) -> dict[str, Problem]:
    """Alarms that are still raised at the end of the journal. They stay until a look shows that their cause is gone."""
    found: dict[str, Problem] = {}
    for record in past:
        if record["kind"] == "alarm" and "severity" in record:
            alarm = alarm_from_record(record)
            found.pop(alarm.key, None)
            if record["change"] == "raised":
                found[alarm.key] = alarm
    return found


def repair_history_from_journal(past: Iterable[Record], now: float, limit: int, window: float) -> RepairHistory:
    """Repairs that earlier supervisors have sent lately, so that a restart does not reset the count."""
    past, runs = tuple(record for record in past if "job" not in record), set[str]()  # a job is no repair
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
        elif record["kind"] in ("run", "recount") and record["at"] <= now:
            tried = []  # a human has been at work since
        elif (
            record["kind"] == "intent"
            and record["run"] in runs
            and record["run"] not in hand_overs
            and record.get("op") not in nothing
            and abs(now - record["at"]) < window
        ):
            tried.append(RepairAttempt(record["key"], record["at"]))
    return RepairHistory(limit, window, tuple(tried))
