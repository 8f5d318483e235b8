"""Makes the trials of this supervisor's own node again and again, and keeps the result where each look finds it."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import chain
from pathlib import Path
from typing import Any

import anyio
from attrs import Factory, define, frozen

from orchestrator.backoff import backoff_seconds
from orchestrator.config import Config
from orchestrator.durable_files import write_atomically
from orchestrator.node.lease import is_supervisor_holder
from orchestrator.subjects.rehearsal.dependencies import BEGAN, ENDED, DependencyComparer, find_changed_units
from orchestrator.subjects.rehearsal.marker import MarkerComparer, old_copy_failure
from orchestrator.subjects.rehearsal.node_calls import TrialRunner
from orchestrator.subjects.rehearsal.record import format_record, write_record
from orchestrator.subjects.rehearsal.system_changes import SystemChanges
from orchestrator.subjects.rehearsal.trials import Pace, Trial, trials_of_node
from orchestrator.supervisor.system_disk import keep_reserve
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import Transport
from states.diagnosis.take_over_doubts import rehearsal_of
from states.health.data_safety import CopiesState
from states.model.installation import FailedTrial
from states.model.lifetime import Lifetime, next_lifetime
from states.model.state_enums import DiskState, Role
from states.watch.cluster_snapshot import ClusterSnapshot

ROUND_SECONDS, THOROUGH_SECONDS = 50.0, 900.0
CONFIRM_SECONDS = 15.0
"""Before a new failure is tried again. By then a peer that has just died is missed, or has got the same change."""
LOGIN_PAUSES_SECONDS = (0.0, 90.0, 180.0, 600.0)
RENEW_SECONDS, POLL_SECONDS, QUICK_POLL_SECONDS, RECENT_SECONDS = 20.0, 2.0, 0.25, 15.0


@frozen
class Situation:
    """What decides about the trials. `peer_boot`: "" if the peer does not answer."""

    standing_by: frozenset[str]
    running: frozenset[str]
    peer_boot: str


@frozen
class TrialFailure:
    """The failure of one trial. `times`: how often it was seen again. `at`: when it was last seen."""

    said: str
    times: int
    at: float


@define(eq=False)
class Rehearser:
    """Repeats the trials of this supervisor's node, and writes the result to the node's record. `latest`: what this
    supervisor sees, whether it leads or not. `log`: a structlog logger."""

    runner: TrialRunner
    node: str
    latest: Callable[[], ClusterSnapshot | None]
    log: Any
    record: Path = Path(RECORD_PATHS["REHEARSAL_FILE"])
    request: Path = Path(RECORD_PATHS["REHEARSAL_WANTED_FILE"])
    changes: SystemChanges = Factory(SystemChanges)
    lifetime: Path = Path(RECORD_PATHS["LIFETIME_FILE"])
    _inputs: dict[Trial | str, tuple[object, ...]] = Factory(dict)
    """As they were before the last run of each trial, and before the last comparison for each service."""
    _comparers: dict[str, DependencyComparer] = Factory(dict)
    _old_copies: set[str] = Factory(set)
    _failures: dict[Trial, TrialFailure] = Factory(dict)
    _untried: dict[str, FailedTrial] = Factory(dict)
    _rehearsed: Situation | None = None
    _running: frozenset[str] = frozenset()
    _changes_seen: int = 0
    _changes_tried: int = 0
    _unwatched: bool = False
    _round_at: float = -math.inf
    _thorough_at: float = -math.inf
    _rehearsed_anew_at: float = -math.inf
    _started_at: float = Factory(anyio.current_time)

    @property
    def peer(self) -> str:
        return next(name for name in self.runner.config.storage_nodes if name != self.node)

    async def run(self) -> None:
        """Rehearse until cancelled. After a bug this task ends, so that its result goes stale while supervision goes
        on."""
        for name in self.runner.config.service:
            self._comparers[name] = DependencyComparer(self.runner, name, self.node, self.peer)
        try:
            async with anyio.create_task_group() as group:
                group.start_soon(self._renew_forever)
                if self.runner.config.has_gfs2:
                    group.start_soon(self._count_lifetime_forever)
                for name in self.runner.config.service:
                    group.start_soon(self._compare_markers_forever, name)
                while True:
                    await anyio.sleep(QUICK_POLL_SECONDS if self._may_be_awaited() else POLL_SECONDS)
                    await self._rehearse_if_due()
        except Exception as error:
            self.log.warning("rehearsal_broke_off", seen=repr(error), exc_info=error)
        finally:
            self.changes.close()

    def _count_changes(self, *, standing_by: bool) -> None:
        """Update the count of system changes. If the kernel cannot report changes, each round has to assume one."""
        try:
            self._changes_seen, self._unwatched = self.changes.count(standing_by=standing_by), False
        except OSError as error:
            if not self._unwatched:
                self.log.warning("changes_not_followed", seen=str(error), remedy="raise fs.inotify.max_user_watches")
            self._unwatched = True

    def _situation_if_calm(self) -> Situation | None:
        """Return the present situation; None during a repair, a command or a shutdown, or while this node is
        unreachable or disconnected."""
        snapshot = self.latest()
        if snapshot is None or snapshot.repairing or any(holder for _, holder in snapshot.leases):
            return None
        own, peer = map(snapshot.facts.node, (self.node, self.peer))
        if not own.reachable or own.leaving or peer.leaving or not all(side.connected for _, side in own.sides):
            return None
        running = (one.name for one in snapshot.health.serving.services if one.runs and one.node == self.node)
        return Situation(self._standing_by(snapshot), frozenset(running), peer.boot_id if peer.reachable else "")

    def _standing_by(self, snapshot: ClusterSnapshot) -> frozenset[str]:
        own, services = snapshot.facts.node(self.node), self.runner.config.service
        return frozenset(name for name, one in services.items() if own.side(one.resource).role is not Role.PRIMARY)

    async def _rehearse_if_due(self) -> None:
        self._forget_services_under_repair()
        situation, now, requested = self._situation_if_calm(), anyio.current_time(), self.request.exists()
        if requested and situation is not None and self._is_result_still_good(situation):
            with self._logging_os_errors():
                self.request.unlink(missing_ok=True)
            return
        anew = requested or situation != self._rehearsed
        if situation is None or not (anew or now - self._round_at >= ROUND_SECONDS):
            return
        await self._remember_what_has_served(situation)
        self._count_changes(standing_by=bool(situation.standing_by))
        changes = self._changes_seen
        changed = self._unwatched or changes != self._changes_tried
        thorough = anew or changed or now - self._thorough_at >= THOROUGH_SECONDS
        if not await self._rehearse(situation, anew=anew, thorough=thorough):
            return
        self._rehearsed, self._changes_tried, self._round_at = situation, changes, now
        self._thorough_at = now if thorough else self._thorough_at
        self._rehearsed_anew_at = anyio.current_time() if anew else self._rehearsed_anew_at
        self._publish()
        with self._logging_os_errors():
            if requested:
                self.request.unlink(missing_ok=True)
            keep_reserve()

    def _may_be_awaited(self) -> bool:
        """Whether this supervisor has just started or rehearsed, so that an `up` may be waiting for its result."""
        return anyio.current_time() - max(self._started_at, self._rehearsed_anew_at) < RECENT_SECONDS

    def _is_result_still_good(self, situation: Situation) -> bool:
        """Whether all trials have just passed, and nothing has changed since they began. `up` asks for a rehearsal while
        a new supervisor is making its first one."""
        is_recent = anyio.current_time() - self._rehearsed_anew_at < RECENT_SECONDS
        if situation != self._rehearsed or self._failures or self._untried or not is_recent:
            return False
        self._count_changes(standing_by=bool(situation.standing_by))
        return not self._unwatched and self._changes_seen == self._changes_tried

    def _forget_services_under_repair(self) -> None:
        """If a supervisor moves a service away, it has failed here. Only a typed `move` proves the settings."""
        snapshot = self.latest()
        if snapshot is not None and any(is_supervisor_holder(holder) for _, holder in snapshot.leases):
            self._running = frozenset()

    async def _remember_what_has_served(self, situation: Situation) -> None:
        before, self._running = self._running, situation.running
        with self._logging_os_errors():
            for name in sorted(situation.running - before):
                await self._comparers[name].remember_as_working(BEGAN)
            for name in sorted(situation.standing_by & before):
                await self._comparers[name].remember_as_working(ENDED)

    async def _rehearse(self, situation: Situation, *, anew: bool, thorough: bool) -> bool:
        """Run the trials and comparisons that are due, and keep their results. Return False if the pair has changed
        meanwhile, because the results then mean nothing."""
        trials = trials_of_node(self.runner.config, self.node, situation.standing_by)
        inputs = self._read_inputs(trials, situation)
        moved = {one for one, state in inputs.items() if thorough or state != self._inputs.get(one)}
        said = await self._run_all([one for one in trials if anew or self._is_due(one, changed=one in moved)])
        if said is None:
            return False
        compares = self._untried or not moved.isdisjoint(situation.standing_by) or self.changes.may_have_firewall()
        untried = await self._compare(situation, changed=thorough) if compares or thorough else {}
        new = [one for one, words in said.items() if words and one not in self._failures]
        if new or untried.keys() - self._untried.keys():
            await anyio.sleep(CONFIRM_SECONDS)
            if self._situation_if_calm() != situation or (again := await self._run_all(new)) is None:
                return False
            said, untried = said | again, untried and await self._compare(situation, changed=True)
        if self._situation_if_calm() != situation:
            return False
        for trial, words in said.items():
            before = self._failures.pop(trial, None)
            if words:
                self._failures[trial] = TrialFailure(words, before.times + 1 if before else 0, anyio.current_time())
        self._failures = {one: self._failures[one] for one in trials if one in self._failures}
        self._untried, self._inputs = untried, inputs
        return True

    def _read_inputs(self, trials: Sequence[Trial], situation: Situation) -> dict[Trial | str, tuple[object, ...]]:
        patterns: dict[Trial | str, tuple[str, ...]] = {one: one.inputs for one in trials}
        patterns |= {name: self._comparers[name].inputs for name in situation.standing_by}
        states = {one: self.changes.state_of(one) for one in set(chain.from_iterable(patterns.values()))}
        return {key: tuple(states[one] for one in each) for key, each in patterns.items()}

    def _is_due(self, trial: Trial, *, changed: bool) -> bool:
        if (failure := self._failures.get(trial)) is None:
            return changed or trial.pace is Pace.ALWAYS
        pause = backoff_seconds(failure.times, LOGIN_PAUSES_SECONDS) if trial.logs_in else 0.0
        return anyio.current_time() - failure.at >= pause

    async def _run_all(self, trials: Sequence[Trial]) -> dict[Trial, str] | None:
        said: dict[Trial, str] = {}
        while left := [one for one in trials if one not in said]:
            if (more := await self.runner.run_trials(self.node, left)) is None:
                return None
            said |= more
        return said

    async def _compare(self, situation: Situation, *, changed: bool) -> dict[str, FailedTrial]:
        if self.runner.config.has_gfs2:
            is_due = situation.peer_boot and (changed or self._untried)
            found = await find_changed_units(self.runner, self.node, self.peer) if is_due else None
            return {self.node: found} if found else {}
        names = sorted(situation.standing_by) if situation.peer_boot else []
        return {name: found for name in names if (found := await self._comparers[name].compare(changed=changed))}

    async def _compare_markers_forever(self, service: str) -> None:
        """Check whether this standby has an old copy, in each round and as soon as a resync has ended. A result stands
        until DRBD makes a copy that passes."""
        comparer = MarkerComparer(self.runner.config, self.runner.transport, service, self.node, self.peer)
        resource, compared_at = self.runner.config.service[service].resource, -math.inf
        while True:
            await anyio.sleep(POLL_SECONDS)
            if not self._stands_by_up_to_date(resource):
                compared_at = -math.inf
            elif anyio.current_time() - compared_at >= ROUND_SECONDS:
                old, compared_at = await comparer.has_old_copy(), anyio.current_time()
                if old is not None and self._stands_by_up_to_date(resource):
                    self._old_copies = self._old_copies | {resource} if old else self._old_copies - {resource}
                    self._publish()

    async def _count_lifetime_forever(self) -> None:
        """Two Primaries both write, so no marker would stay as it was. A record in memory would go back at a boot."""
        while True:
            await anyio.sleep(RENEW_SECONDS)
            if (snapshot := self.latest()) is not None:
                with self._logging_os_errors():
                    await anyio.to_thread.run_sync(self._count_lifetime, snapshot)

    def _count_lifetime(self, snapshot: ClusterSnapshot) -> None:
        own = Lifetime.parse(self.lifetime.read_text()) if self.lifetime.exists() else None
        installed = snapshot.facts.node(self.peer).installation
        is_in_sync = installed is not None and snapshot.health.data.copies is CopiesState.EQUAL
        line = next_lifetime(own, installed.lifetime if installed else None, is_in_sync=is_in_sync)
        if line is not None and not Path(RECORD_PATHS["IN_MEMORY_DIR"]).exists():
            write_atomically(self.lifetime, f"{line}\n".encode())

    def _stands_by_up_to_date(self, resource: str) -> bool:
        """Whether the peer is Primary, DRBD reports both disks as UpToDate, and no step may want to unmount."""
        snapshot = self.latest()
        if snapshot is None or self._situation_if_calm() is None:
            return False
        side = snapshot.facts.node(self.node).side(resource)
        return side.peer_role is Role.PRIMARY and all(
            one.disk is one.peer_disk is DiskState.UP_TO_DATE for one in side.each
        )

    # -- the record ----------------------------------------------------------------------------------------------------

    async def _renew_forever(self) -> None:
        while True:
            await anyio.sleep(RENEW_SECONDS)
            if self._rehearsed is not None and not self._unwatched:
                self._count_changes(standing_by=bool(self._rehearsed.standing_by))
            self._publish()

    def _publish(self) -> None:
        """Write the present failures to the node's record. A supervisor that cannot see its own node lets the record go
        stale."""
        snapshot = self.latest()
        if snapshot is None or not snapshot.facts.node(self.node).reachable:
            return
        own = snapshot.facts.node(self.node)
        if self._rehearsed is None:  # a restart must not clear an alarm
            earlier = rehearsal_of(own)
            failures = list(earlier.failures) if earlier else []
        else:
            failures = list(self._failures_that_apply(self._standing_by(snapshot)))
        uncopied = (name for name in sorted(self._old_copies) if own.side(name).disk is not DiskState.INCONSISTENT)
        failures = list(dict.fromkeys((*(old_copy_failure(name, self.peer) for name in uncopied), *failures)))
        failures.sort(key=lambda one: one.at_boot)  # the record has room for only a few
        uptime = time.clock_gettime(time.CLOCK_BOOTTIME)
        with self._logging_os_errors():
            line = format_record(uptime, failures, complete=self._rehearsed is not None, changes=self._changes_seen)
            write_record(self.record, line)

    def _failures_that_apply(self, standing_by: frozenset[str]) -> Iterator[FailedTrial]:
        for one in trials_of_node(self.runner.config, self.node, standing_by) if self._failures else ():
            if one in self._failures:
                yield FailedTrial(one.what, self._failures[one].said, one.task, one.freezes, at_boot=one.at_boot)
        yield from (one for name, one in self._untried.items() if name in standing_by or one.at_boot)

    @contextmanager
    def _logging_os_errors(self) -> Iterator[None]:
        """Log an OSError instead of raising it, because a trial already reports a disk that takes no writes."""
        try:
            yield
        except OSError as error:
            self.log.warning("rehearsal_not_written", seen=str(error))


async def rehearse_forever(
    config: Config, transport: Transport, host: str, latest: Callable[[], ClusterSnapshot | None], log: Any
) -> None:
    """Rehearse for as long as this node's supervisor runs, whether it leads or stands by."""
    if config.supervise.rehearses:
        await Rehearser(TrialRunner(config, transport), host, latest, log).run()
