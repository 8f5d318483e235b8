"""The stages of a drill: crash the node that serves, time the take-over, and wait until the pair is whole again.

The drill holds no lease and repairs nothing, because the supervisor is what it tests. It only switches a node on that
was switched off.
"""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable
from math import ceil

import anyio
from attrs import define, field

from orchestrator.config.sections import service_records_from_config
from orchestrator.errors import OrchestrateError, StepFailedError
from orchestrator.node.records import format_drill_record
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import call_node, run_program, script_output
from orchestrator.remote_command import CommandEffect
from orchestrator.run.fencing import ALL_OFF_EXIT_CODE, query_power_status
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.subjects.ctdb.files import runs_ctdb
from orchestrator.subjects.service import health_checks
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, CommandNotSent, Outcome
from states.health.data_safety import CopiesState, cluster_data_safety
from states.model.drill_record import DrillRecord
from states.model.facts import ClusterFacts
from states.model.service_checks import CheckOutcome, CheckRoute
from states.model.size_format import format_size
from states.model.state_enums import Direction
from states.subjects.drill.plan import DrillPlan, refuse_unless_whole

SCRIPT = strip_shell_comments(
    read_scripts("node/look.sh", "node/look_records.sh", "node/lease.sh", "node/records.sh", "subjects/drill/drill.sh")
)
BOTH_SERVE_SCRIPT = strip_shell_comments(read_scripts("subjects/samba/answers.sh", "subjects/drill/both_serve.sh"))
COMMAND_SECONDS = 30.0
PROBE_SECONDS, LOOK_SECONDS = 0.2, 2.0
"""Between two questions for the service while the pause is timed, and between two looks afterwards."""
TAKE_OVER_SECONDS = 180.0
"""By so much a take-over may be later than its forecast."""
STANDSTILL_SECONDS = 300.0
"""So long the pair may stay as it is, while it is not whole."""
REMINDER_SECONDS = 15.0
PART_ORDER = ("mount", "units", "address")
"""The parts of a service in the order in which they start."""
PART_STARTED = {
    "mount": "has mounted",
    "units": "has started",
    "address": "has the address",
    "fenced": "has fenced",
    "writes": "writes to",
    "locks": "has recovered",
    "answers": "answers on",
}
PART_LACKING = {"fenced": "it has not fenced {}", "writes": "it cannot write to {}", "locks": "{} has not recovered"}


class DrillDeadlineError(OrchestrateError):
    """The pair did not get to the next stage of a drill in time."""

    code = 5


@define
class Drill:
    """One drill, over the connections of `remote`."""

    remote: NodeScriptRunner
    plan: DrillPlan
    watch: ProgressListener
    _began: float = 0.0
    _seconds_until: dict[str, float] = field(factory=dict)  # each part ran
    _error: OrchestrateError | None = None

    async def keep_record(self, node: str, record: DrillRecord) -> None:
        """Write the record to a node's disk. Raises StepFailedError."""
        await self._must(node, f"{node} cannot keep the record of the drill", "keep_drill", format_drill_record(record))

    async def prepare_victim(self) -> None:
        """Keep the victim's next boot from ending before the take-over. Raises StepFailedError."""
        victim, seconds = self.plan.victim, ceil(2 * self.plan.expected_seconds) + 10
        await self._must(victim, f"{victim} cannot be crashed", "hold_next_boot", str(seconds))

    async def release_victim(self) -> None:
        """Undo `prepare_victim`. Raises StepFailedError."""
        await self._must(self.plan.victim, f"the next boot of {self.plan.victim} is still held", "release_next_boot")

    async def crash_and_time_take_over(self) -> float:
        """Crash the victim, and return the seconds until the standby answered for all services of the victim. Raises
        StepFailedError if the victim does not crash or serves again by itself, DrillDeadlineError if the standby does
        not take over."""
        standby, limit = self.plan.standby, self.plan.expected_seconds + TAKE_OVER_SECONDS
        lacking = f"{standby} does not answer"
        await self._running_parts(standby)  # the login is no part of the pause
        self._began = anyio.current_time()
        with anyio.move_on_after(limit):
            async with anyio.create_task_group() as group:
                group.start_soon(self._crash_and_watch_victim)
                group.start_soon(self._remind, f"{standby} to take over")
                while self._error is None:
                    if not (lacking := await self._why_standby_does_not_serve()):
                        break
                    await anyio.sleep(PROBE_SECONDS)
                group.cancel_scope.cancel()
        if self._error is not None:
            raise self._error
        if lacking:
            if self.plan.victim in self.remote.config.nodes_with_fence_agent:
                lacking = (await query_power_status(self.remote, standby, self.plan.victim)).trouble or lacking
            raise DrillDeadlineError(f"{standby} did not take over within {limit:.0f} s: {lacking}")
        return anyio.current_time() - self._began

    @property
    def address_pauses(self) -> tuple[tuple[str, float], ...]:
        """The seconds until each address of both nodes served again. They are known after
        `crash_and_time_take_over`."""
        return tuple((one, round(self._seconds_until[one], 1)) for one in sorted(self.plan.addresses))

    async def wait_for_victim(self) -> None:
        """Wait until the victim has booted, and switch it on if it is off. Raises DrillDeadlineError."""
        victim = self.plan.victim
        may_switch = victim in self.remote.config.nodes_with_fence_agent
        self._began = anyio.current_time()
        self.watch.show_message(f"Waiting for {victim} to boot.")
        limit = self.remote.config.cluster.boot_timeout
        with anyio.move_on_after(limit) as deadline:
            async with anyio.create_task_group() as group:
                group.start_soon(self._remind, f"{victim} to boot")
                while True:
                    if may_switch and await self._is_victim_off():
                        may_switch = False  # if it goes off again, something else has a reason for that
                        await self._switch_victim_on()
                    if (await self._running_parts(victim))[0] not in ("", self.plan.boot_id):
                        break
                    await anyio.sleep(LOOK_SECONDS)
                group.cancel_scope.cancel()
        if deadline.cancelled_caught:
            raise DrillDeadlineError(f"{victim} did not come back within {limit:.0f} s (cluster.boot_timeout)")

    async def wait_until_whole(self, look_at_pair: Callable[[], Awaitable[ClusterFacts]]) -> None:
        """Wait until the pair has recovered, for as long as it makes progress, such as in a resync. Raises
        StepFailedError at a split brain, DrillDeadlineError at a standstill."""
        goal = self.remote.config.build_goal(Direction.UP)
        seen, changed = set[tuple[str, int]](), anyio.current_time()
        while (refused := refuse_unless_whole(goal, facts := await look_at_pair())) is not None:
            if cluster_data_safety(goal, facts).copies is CopiesState.DIFFER:
                raise StepFailedError(f"{self.plan.victim} came back with a split brain")
            left = sum(side.out_of_sync or 0 for _, side in facts.node(self.plan.standby).sides)
            copying = cluster_data_safety(goal, facts).copies is CopiesState.COPYING
            # Clients make `left` grow while nothing is copied, and that is no progress.
            if (state := (refused.evidence, left if copying else 0)) not in seen:
                seen.add(state)
                changed = anyio.current_time()
                self.watch.show_message(f"  {refused.evidence}{f': {format_size(left)} left' if copying else ''}.")
            if anyio.current_time() - changed > STANDSTILL_SECONDS:
                raise DrillDeadlineError(f"the pair did not recover: nothing changed for {STANDSTILL_SECONDS:.0f} s")
            await anyio.sleep(LOOK_SECONDS)

    async def _crash_and_watch_victim(self) -> None:
        """Crash the victim and watch it, and set `_error` if the drill cannot go on. An answer to the crash command
        means that the victim still runs."""
        victim = self.plan.victim
        outcome = await self._call(victim, CommandEffect.IDEMPOTENT, "crash", self.plan.boot_id)
        if isinstance(outcome, CommandExited | CommandNotSent):
            self._error = StepFailedError(f"{victim} did not crash: {_last_words(outcome)}")
        while self._error is None:
            await anyio.sleep(LOOK_SECONDS)
            boot_id, running = await self._running_parts(victim)
            if boot_id == self.plan.boot_id:
                self._error = StepFailedError(f"{victim} did not crash: {_last_words(outcome)}")
            elif boot_id and len(running) == len(self._parts):
                self._error = StepFailedError(f"{victim} served again before {self.plan.standby} took over")

    async def _why_standby_does_not_serve(self) -> str:
        """Return what the standby still lacks, or "" once all parts of the services run there and their checks pass."""
        standby = self.plan.standby
        boot_id, running = await self._running_parts(standby)
        for (kind, name), line in zip(self._parts, running, strict=False):
            if name not in self._seconds_until:
                age = 0.0 if self.plan.services else int(line.rpartition(" ")[2]) / 100
                seconds = self._seconds_until[name] = anyio.current_time() - self._began - age
                self.watch.show_message(f"  {seconds:5.1f} s: {standby} {PART_STARTED[kind]} {name}")
        if not boot_id:
            return f"{standby} does not answer"
        if len(running) < len(self._parts):
            kind, name = self._parts[len(running)]
            return PART_LACKING.get(kind, "it lacks {}").format(name)
        for service in self.plan.services:
            if failing := await self._why_checks_fail(service):
                return failing
        return ""

    async def _why_checks_fail(self, service: str) -> str:
        """Run the service's health checks, and return the first failure, or "". The standby asks its own address,
        because the node that usually asks is gone."""
        section, standby = self.remote.config.service[service], self.plan.standby
        checks = health_checks.health_checks_of(section) if section.address else ()
        if not checks:
            return ""
        lines = (
            health_checks.SCRIPT,
            f"address={shlex.quote(section.address.partition('/')[0])} limit={section.check.timeout}",
            "printf '==asking\\n'",
            *(shlex.join((one.call[0], str(number), *one.call[1:])) for number, one in enumerate(checks)),
            "printf '==asked\\n'",
        )
        limit = health_checks.health_check_limit_seconds(section)
        said = await script_output(self.remote.transport, standby, "\n".join(lines), limit=limit)
        route = CheckRoute(service, section.resource, standby, standby)
        found = health_checks.parse_health_check_round(said, section, route)
        if found is None:
            return f"{standby} does not answer"
        failed = (one for one in found.replies if one.heard not in (CheckOutcome.PASSED, CheckOutcome.NOT_ASKED))
        return next((f"{one.check} {one.said}" for one in failed), "")

    async def _is_victim_off(self) -> bool:
        return (await query_power_status(self.remote, self.plan.standby, self.plan.victim)).code == ALL_OFF_EXIT_CODE

    async def _switch_victim_on(self) -> None:
        victim, standby = self.plan.victim, self.plan.standby
        self.watch.show_message(f"{victim} was switched off. Switching it on.")
        limit = self.remote.config.fence_timeout_seconds(victim)
        outcome = await run_program(
            self.remote.transport,
            standby,
            (FENCE_PATH, "--cycle", victim),
            effect=CommandEffect.IDEMPOTENT,
            limit=limit,
        )
        if not isinstance(outcome, CommandExited) or outcome.code != 0:
            self.watch.show_message(f"Its fence agent failed: {_last_words(outcome)}\nSwitch {victim} on by hand.")

    async def _remind(self, awaited: str) -> None:
        while True:
            await anyio.sleep(REMINDER_SECONDS)
            self.watch.show_message(f"  {anyio.current_time() - self._began:5.1f} s: still waiting for {awaited}")

    @property
    def _parts(self) -> list[tuple[str, str]]:
        """The kind and the name of each part of the victim's services. Where both nodes serve, of what clients wait for."""
        config = self.remote.config
        if not self.plan.services:
            return [
                ("fenced", self.plan.victim),
                *(("writes", mount) for mount in config.mounts.values()),
                *([("locks", "ctdb")] if runs_ctdb(config, self.plan.standby) else []),
                *(("answers", one) for one in self.plan.addresses),
            ]
        records = [one for one in service_records_from_config(self.remote.config) if one.service in self.plan.services]
        return [(kind, part.name) for kind in PART_ORDER for one in records for part in one.parts if part.kind == kind]

    async def _running_parts(self, node: str) -> tuple[str, list[str]]:
        """The node's boot id, "" if it does not answer; and the first of `_parts`, as far as they run. This costs a
        small node much less than a look, so it does not slow the take-over that it times."""
        function = "running_parts" if self.plan.services else "recovered_parts"
        outcome = await self._call(node, CommandEffect.READ, function, *(word for one in self._parts for word in one))
        said = decode_and_sanitize(outcome.stdout) if isinstance(outcome, CommandExited) and outcome.code == 0 else ""
        boot_id, *running = said.splitlines() or [""]
        return boot_id, running

    async def _must(self, node: str, otherwise: str, *words: str) -> None:
        outcome = await self._call(node, CommandEffect.IDEMPOTENT, *words)
        if not isinstance(outcome, CommandExited) or outcome.code != 0:
            raise StepFailedError(f"{otherwise}: {_last_words(outcome)}")

    async def _call(self, node: str, effect: CommandEffect, *words: str) -> Outcome:
        script = "\n".join((SCRIPT, *([] if self.plan.services else [BOTH_SERVE_SCRIPT]), shlex.join(words)))
        return await call_node(self.remote.transport, node, script, effect=effect, limit=COMMAND_SECONDS)


def _last_words(outcome: Outcome) -> str:
    if not isinstance(outcome, CommandExited):
        return str(outcome)
    return (decode_and_sanitize(outcome.stderr).strip().splitlines() or [f"exit {outcome.code}"])[-1]
