"""Asks the checks of every address again and again, for a supervisor."""

from __future__ import annotations

import math
import shlex
from collections import deque
from collections.abc import Callable, Iterable

import anyio
from anyio.abc import TaskGroup
from attrs import Factory, define, field

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import run_program
from orchestrator.remote_command import Command
from orchestrator.subjects.service.health_checks import SMB_PORT, HealthCheck, checked_addresses, health_checks_of
from orchestrator.subjects.service.run_health_checks import run_health_check_round
from orchestrator.subjects.service.section import ServiceSection
from orchestrator.supervisor.observe.stalls import KEPT_STALLS, AddressSilenceDetector
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import CommandExited, Transport
from states.history.records import Pause
from states.model.service_checks import (
    CheckHistory,
    CheckOutcome,
    CheckRound,
    CheckRoute,
    ServiceFault,
    choose_checker_and_server_nodes,
    is_server_lost,
)
from states.watch.cluster_snapshot import ClusterSnapshot

# Stands in for the rounds of a service's checks while the service is well, and starts almost no process.
#
# It can only confirm that all is as at the last full round. If any answer is wrong or late, a full round finds out
# why.


SCRIPT = read_scripts("subjects/service/quick_checks.sh")
PING_SECONDS = 2.5
"""Less than the pause between two rounds, so that a missing answer starts a round no later than it would have come."""
SMBD_LIMIT_SECONDS, SMBD_AT_REST_SECONDS = 1.0, 60.0
"""For smbd's answer, and between two questions while nothing happens on its node."""
RETRY_SECONDS = 300.0
"""Until the shell is started again, if it has ended without any answer, as on a node without bash."""


def can_check_quickly(section: ServiceSection) -> bool:
    """Whether all checks of the service are port checks. Only a full round can judge a URL or a command."""
    return all(one.port for one in health_checks_of(section))


@define(eq=False)
class QuickChecks:
    """The quick checks of one service. One shell on the asking node pings and asks the ports again and again.

    A question costs smbd a new process. So smbd is asked only if something has happened on its node, which
    `activity_of` tells: smbd does not sleep, or a program has started that may have changed the firewall."""

    transport: Transport
    section: ServiceSection
    activity_of: Callable[[str], int | None]
    group: TaskGroup
    _well: CheckRound | None = None
    _asked_route: CheckRoute | None = None
    _asking: anyio.CancelScope = field(factory=anyio.CancelScope)
    _answered: anyio.Event = field(factory=anyio.Event)
    _retry_at: float = -math.inf
    _smbd_asked_at: float = -math.inf
    _activity_then: int | None = None

    def note_full_round(self, found: CheckRound | None) -> None:
        """Remember the result of a full round, and start or stop the shell to match it. `found`: None if no round could
        be made."""
        passed = found is not None and found.pinged and all(one.heard is CheckOutcome.PASSED for one in found.replies)
        self._well = found if passed and can_check_quickly(self.section) else None
        if found is None or found.route != self._asked_route:
            self._asking.cancel()
            self._asked_route = None
        if self._well is None or self._asked_route is not None or anyio.current_time() < self._retry_at:
            return
        if self.activity_of(self._well.route.server) is not None:
            self._asked_route, self._asking = self._well.route, anyio.CancelScope()
            self.group.start_soon(self._keep_asking, self._well.route, self._asking)

    async def wait_for_answer(self, seconds: float) -> bool:
        """Wait for the shell's next answer, or for so many seconds. True if it has come, and the service was well."""
        self._answered = anyio.Event()
        with anyio.move_on_after(seconds):
            await (anyio.sleep_forever() if self._well is None else self._answered.wait())
            return True
        return False

    async def confirm(self, route: CheckRoute) -> CheckRound | None:
        """Return the last full round if its result still holds, else None. Call this after the shell has answered. It
        asks smbd if that is due."""
        if self._well is None or self._well.route != route:
            return None
        smbd = [one for one in health_checks_of(self.section) if one.port == SMB_PORT]
        if not smbd or not self._is_smbd_due(route.server):
            return self._well
        self._smbd_asked_at, self._activity_then = anyio.current_time(), self.activity_of(route.server)
        argv = self._argv(("all_answer",), smbd)
        outcome = await run_program(self.transport, route.asker, argv, limit=SMBD_LIMIT_SECONDS, may_repeat=True)
        if isinstance(outcome, CommandExited) and outcome.code == 0:
            return self._well
        self._activity_then = None
        return None

    def _is_smbd_due(self, server: str) -> bool:
        now, then = self.activity_of(server), self._activity_then
        calm = now is not None and then is not None and now - then in (0, 1)  # one is the process for our question
        return not calm or anyio.current_time() - self._smbd_asked_at >= SMBD_AT_REST_SECONDS

    async def _keep_asking(self, route: CheckRoute, until: anyio.CancelScope) -> None:
        others = (one for one in health_checks_of(self.section) if one.port != SMB_PORT)
        command, heard = Command(route.asker, self._argv(("keep_asking", f"{PING_SECONDS:g}"), others)), False
        with until:
            async with self.transport.stream_lines(command) as lines:
                async for line in lines:
                    if line == "answered":
                        heard = True
                        self._answered.set()
            if until is self._asking:
                self._asked_route, self._retry_at = None, anyio.current_time() + (0.0 if heard else RETRY_SECONDS)

    def _argv(self, call: tuple[str, ...], checks: Iterable[HealthCheck]) -> tuple[str, ...]:
        words = (*call, self.section.address.partition("/")[0], *(word for one in checks for word in one.call[1:]))
        return "bash", "-c", f"{SCRIPT}\n{shlex.join(words)}"


EVERY_SECONDS = 3.0
AFTER_A_FAILURE_SECONDS = 1.0
LONGEST_PAUSE_SECONDS = 3 * EVERY_SECONDS
"""After a longer one, a command or a repair has been at work."""
RECONNECT_SECONDS = 0.5
"""What clients need to come back. A fault is dated so much earlier, so that its outage is as long as theirs."""
SAME_FAULT_SECONDS = 60.0
"""If no round has passed, failures that begin again so soon belong to the same fault."""


@define(eq=False)
class ServiceChecker:
    """Runs the health checks of every address in a loop, and keeps their faults. `snapshot`: the newest one, or None.
    `busy`: a command or a repair is at work. `clock`: seconds, as the supervisor's history counts them. `changed` is
    called after each round that has found a fault, or has ended one. `activity_of`: see QuickChecks."""

    remote: NodeScriptRunner
    snapshot: Callable[[], ClusterSnapshot | None]
    busy: Callable[[], bool]
    clock: Callable[[], float]
    changed: Callable[[], None]
    activity_of: Callable[[str], int | None]
    _records: dict[str, CheckHistory] = field(factory=dict)
    silences: deque[Pause] = field(factory=lambda: deque(maxlen=KEPT_STALLS))
    """The last times at which an address was silent and came back."""
    _first_failed: dict[str, float] = field(factory=dict)
    _answering: dict[str, CheckRoute] = field(factory=dict)
    _began_at: float = -math.inf
    _repairs: int = 0
    _sections: dict[str, ServiceSection] = Factory(lambda self: checked_addresses(self.remote.config), takes_self=True)

    def note_repair(self) -> None:
        """Note that a repair has ended, because the answers of a round that is under way may be from before the
        repair."""
        self._repairs += 1

    @property
    def lasting_failures(self) -> tuple[ServiceFault, ...]:
        """The faults that have lasted, of services that still run where they were asked."""
        found = (record.lasting_fault for record in self._records.values())
        return tuple(one for one in found if one is not None and self._still_applies(one.route))

    def _still_applies(self, route: CheckRoute) -> bool:
        snapshot = self.snapshot()
        if snapshot is None or route != self._current_route(route.service):
            return False
        return route.service in self._answering or not is_server_lost(snapshot.facts, route)

    @property
    def unseen_servers_that_answer(self) -> tuple[str, ...]:
        """Nodes whose service's address has answered in the last round, although they had fallen silent before it."""
        return tuple(one.server for one in self._answering.values() if one == self._current_route(one.service))

    def _note_answer(self, service: str, route: CheckRoute | None) -> None:
        before = self._answering.pop(service, None)
        if route is not None:
            self._answering[service] = route
        if route != before:
            self.changed()

    @property
    def failing_since(self) -> float | None:
        """When the oldest fault that has lasted began."""
        return min((self._first_failed[one.route.service] for one in self.lasting_failures), default=None)

    def _when_fault_began(self, record: CheckHistory, failed_at: float) -> float:
        """Estimate when a fault began: in the middle of the pause before the first round that failed. That pause is
        longer after a slow round or a skipped one, and if this supervisor has just begun."""
        pause = failed_at - max(record.well_at, self._began_at - EVERY_SECONDS)
        return failed_at - (pause if pause <= LONGEST_PAUSE_SECONDS else EVERY_SECONDS) / 2

    @property
    def passed_at(self) -> float | None:
        """When the checks of every service last passed."""
        at = min((record.well_at for record in self._records.values()), default=-math.inf)
        return at if at > -math.inf else None

    async def run(self) -> None:
        """Ask until this is cancelled."""
        self._began_at = self.clock()
        async with anyio.create_task_group() as group:
            for name, section in self._sections.items():
                activity_of = self.activity_of if name in self.remote.config.service else self._no_activity_of
                quick = QuickChecks(self.remote.transport, section, activity_of, group)
                group.start_soon(self._check_service_forever, name, quick)

    def _no_activity_of(self, node: str) -> int | None:
        """Return 0 in place of the node's activity counter, or None if there is none. The counter is ignored because
        ctdb starts processes all the time, and watches smbd itself."""
        return None if self.activity_of(node) is None else 0

    def _current_route(self, service: str) -> CheckRoute | None:
        snapshot = self.snapshot()
        wanted = snapshot.goal.resources.find(self._sections[service].resource) if snapshot is not None else None
        return (
            None
            if snapshot is None or wanted is None
            else choose_checker_and_server_nodes(snapshot.goal, snapshot.facts, service, wanted)
        )

    async def _check_service_forever(self, service: str, quick: QuickChecks) -> None:
        record, silence = CheckHistory(), AddressSilenceDetector()
        while True:
            answered = await quick.wait_for_answer(
                AFTER_A_FAILURE_SECONDS if record.failures and record.lasting_fault is None else EVERY_SECONDS
            )
            before, record = (
                record.lasting_fault,
                await self._run_check_round(service, record, silence, quick, answered=answered),
            )
            self._records[service] = record
            if record.last is not None and record.failures == 1:
                first = self._first_failed.get(service, -math.inf)
                if first <= max(record.well_at, record.last.at - SAME_FAULT_SECONDS):
                    self._first_failed[service] = self._when_fault_began(record, record.last.at) - RECONNECT_SECONDS
            if record.lasting_fault != before:
                self.changed()

    async def _run_check_round(
        self, service: str, record: CheckHistory, silence: AddressSilenceDetector, quick: QuickChecks, *, answered: bool
    ) -> CheckHistory:
        snapshot, route, at = self.snapshot(), self._current_route(service), self.clock()
        if snapshot is None or route is None:
            self._note_answer(service, None)
            silence.forget()
            quick.note_full_round(None)
            return record.with_failures_reset()
        repairs = self._repairs
        found = await quick.confirm(route) if answered and not self.busy() else None
        if found is None:
            if not self.busy():
                found = await run_health_check_round(self.remote, snapshot.facts, route, patience=record.next_patience)
            quick.note_full_round(found)
        silent = route.server in dict(snapshot.silent) or not snapshot.facts.node(route.server).reachable
        self._note_answer(service, route if silent and found is not None and found.address_answered else None)
        if is_server_lost(snapshot.facts, route) and service not in self._answering:
            silence.forget()
            return record.with_failures_reset()
        outdated = self.busy() or (repairs != self._repairs and snapshot.facts.node(route.server).reachable)
        if found is None or outdated:  # a fault that has lasted stays until a round shows that it is gone
            silence.forget()
            return record if record.lasting_fault is not None else record.with_failures_reset()
        if pause := silence.add(found, began=at, ended=self.clock(), failing_since=self._when_fault_began(record, at)):
            self.silences.append(pause)
            self.changed()
        return record.with_round(
            found,
            self._sections[service].check.grace,
            at,
            dark=not snapshot.facts.node(route.server).reachable,
        )
