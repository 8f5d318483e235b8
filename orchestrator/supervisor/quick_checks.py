"""Stands in for the rounds of a service's checks while the service is well, and starts almost no process.

It can only confirm that all is as at the last full round. If any answer is wrong or late, a full round finds out why.
"""

from __future__ import annotations

import math
import shlex
from collections.abc import Callable, Iterable

import anyio
from anyio.abc import TaskGroup
from attrs import define, field

from orchestrator.config.service import ServiceSection
from orchestrator.node_call import run_program
from orchestrator.remote_command import Command
from orchestrator.subjects.service.health_checks import SMB_PORT, HealthCheck, health_checks_of
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import CommandExited, Transport
from states.model.service_checks import CheckOutcome, CheckRound, CheckRoute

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
