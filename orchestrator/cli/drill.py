"""`orchestrate drill`: rehearses a take-over by crashing the node that serves."""

from __future__ import annotations

import json
import signal
import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from types import FrameType
from typing import TypeVar

import anyio
import click
from attrs import define, evolve

from orchestrator.abilities.drill.run import Drill
from orchestrator.abilities.history.on_nodes import NodeHistoryError, append_history_on_node
from orchestrator.cli import completers
from orchestrator.cli.common import (
    confirm_or_abort,
    connect_to_nodes,
    look_at_all_nodes,
    read_config,
    require_known_node,
    require_known_service,
    wall_clock,
)
from orchestrator.cli.differences import warn_of_differences
from orchestrator.cli.move import move
from orchestrator.cli.up_down import up
from orchestrator.config import Config
from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.errors import ConfigError, OrchestrateError, RefusedError, UserDeclinedError
from orchestrator.logs import open_log
from orchestrator.node.lease import describe_this_run, own_boot_id
from orchestrator.node.records import drill_to_json
from orchestrator.node.run_health_checks import add_health_check_results
from orchestrator.render.progress_screen import ProgressScreen
from states.abilities.drill.plan import DrillPlan, describe_pair, plan_drill, refuse_drill, steps_after_unfinished_drill
from states.abilities.history.records import Deed, DeedKind
from states.diagnosis.formatting import join_with_and
from states.model.drill_record import DrillRecord, DrillResult
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.remedy import Advice, orchestrate_command
from states.model.state_enums import Direction

Result = TypeVar("Result")


class DrillBrokenOffError(OrchestrateError):
    """A drill did not come to its end. The message says how the pair is now, and `steps` lead back from there."""

    def __init__(self, what: str, seen: str, steps: list[Advice], code: int) -> None:
        lines = [f"next: {one}" for one in steps] or ["next: nothing, because the pair is as it was"]
        super().__init__("\n  ".join((what, f"seen: {seen}", *lines)))
        self.code, self.advice = code, next(iter(steps), None)


@click.command()
@click.argument("service", required=False, shell_complete=completers.complete_service_names)
@click.option(
    "--node", metavar="NODE", shell_complete=completers.complete_node_names, help="The node that is to be crashed."
)
@click.option("--yes", is_flag=True, help="Do not ask before the node is crashed.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_context
def drill(ctx: click.Context, service: str | None, node: str | None, yes: bool, as_json: bool) -> int:
    """Rehearse a take-over: crash the node that serves, and time the pause.

    Clients wait as they would after a real crash. When the node is back and in sync, the service is moved back, and
    `status` shows the result. With several services, the node that serves SERVICE is crashed. Default: the first.

    Where both nodes serve, one of them is crashed, and each address is timed. The drill ends when both serve again."""
    if service and node:
        raise click.UsageError("give either SERVICE or --node")
    config = read_config(ctx.obj)
    if not (config.service or config.filesystem):
        raise ConfigError(
            f"{config.path} has no [service.NAME] and no [filesystem.NAME], so there is no take-over to rehearse.\n"
            "  To see what each fault would do: orchestrate check"
        )
    name = require_known_service(config, service) if service else next(iter(config.service), "")
    if node and require_known_node(config, node) not in config.storage_nodes:
        raise ConfigError(f"{node} has no storage. A drill crashes {' or '.join(config.storage_nodes)}")
    screen = ProgressScreen(quiet=False, log=open_log(ctx.obj["log"]))
    facts = anyio.run(_look_with_checks, config)
    plan = _plan_or_refuse(config, facts, name, node or "")
    findings = warn_of_differences(config, facts, plan.services)
    screen.show_message(_announcement(plan))
    if not yes:
        confirm_or_abort(f"Crash {plan.victim} now?")
        now = _plan_or_refuse(config, anyio.run(_look_with_checks, config), name, node or "")
        _refuse_if_changed(plan, now, name, node or "")
    rehearsal = Rehearsal(
        config, plan, screen, DrillRecord(int(wall_clock()), DrillResult.BEGUN, plan.victim, plan.standby)
    )
    try:
        with _terminate_as_interrupt():
            rehearsal.run(
                lambda one: ctx.invoke(move, service=one, to=plan.victim, quiet=True),
                lambda: ctx.invoke(up, quiet=True),
            )
    except KeyboardInterrupt as interrupt:
        raise rehearsal.break_off(None) from interrupt
    except OrchestrateError as error:
        raise rehearsal.break_off(error) from error
    if as_json:
        click.echo(
            json.dumps(
                {**(drill_to_json(rehearsal.record) or {}), "services": list(plan.services), "findings": findings}
            )
        )
    else:
        click.echo(f"The drill {rehearsal.record.summary}.\n{plan.victim} serves again, and both copies are the same.")
    return 0


@define
class Rehearsal:
    """A drill from its first change to its end. `record`: how far it has come."""

    config: Config
    plan: DrillPlan
    screen: ProgressScreen
    record: DrillRecord

    def run(self, move_back: Callable[[str], object], start_victim: Callable[[], object]) -> None:
        """Crash the victim, wait until it is back and in sync, and move the services back. Raises OrchestrateError and
        KeyboardInterrupt."""
        self._stage(self._crash)
        self._stage(Drill.wait_for_victim)
        self.screen.show_message(f"{self.plan.victim} is back. Waiting until it has all data.")
        if not self.plan.supervised:
            start_victim()
        self._stage(_wait_until_whole)
        for service in self.plan.services:
            self.screen.show_message(f"Moving {service} back to {self.plan.victim}.")
            move_back(service)
        self._stage(_wait_until_whole)
        self.record = evolve(self.record, result=DrillResult.PASSED)
        self._stage(partial(self._keep_record, nodes=(self.plan.standby, self.plan.victim)))

    def break_off(self, cause: OrchestrateError | None) -> OrchestrateError:
        """Record the end, and return the error that says how the pair is now. `cause`: None after Ctrl-C."""
        why = "" if cause is None else str(cause).splitlines()[0].rstrip(".")
        self.record = evolve(self.record, result=DrillResult.FAILED if why else DrillResult.INTERRUPTED, why=why)
        what = f"the drill failed: {why}" if why else "the drill was interrupted"
        try:
            self.screen.show_message("Looking at the pair once more.")
            facts = self._stage(self._look_and_record)
        except KeyboardInterrupt:
            seen, steps = (
                "the state of the pair is not known",
                [Advice("to see how it is", orchestrate_command("status"))],
            )
        else:
            goal, early = self.config.build_goal(Direction.UP), cause is None and self.record.pause_seconds is None
            seen, steps = describe_pair(goal, facts), steps_after_unfinished_drill(goal, facts, self.plan, early=early)
        return DrillBrokenOffError(what, seen, steps, UserDeclinedError.code if cause is None else cause.code)

    def _stage(self, work: Callable[[Drill], Awaitable[Result]]) -> Result:
        """Run one stage of the drill on new connections, because a connection to the crashed node may take long to
        fail."""

        async def connected() -> Result:
            async with connect_to_nodes(self.config) as remote:
                return await work(Drill(remote, self.plan, self.screen))

        return anyio.run(connected)

    async def _crash(self, drill: Drill) -> None:
        for node in (self.plan.standby, self.plan.victim):
            await drill.keep_record(node, self.record)
        await drill.prepare_victim()
        await self._tell_history(drill, Deed(round(wall_clock(), 3), DeedKind.COMMAND, about="drill"))
        self.screen.show_message(f"Crashing {self.plan.victim}.")
        pause = round(await drill.crash_and_time_take_over(), 1)
        self.record = evolve(
            self.record, result=DrillResult.TAKEN_OVER, pause_seconds=pause, address_pauses=drill.address_pauses
        )
        self.screen.show_message(f"{self.plan.standby} serves after {pause:.1f} s.")
        await self._keep_record(drill, (self.plan.standby,))

    async def _tell_history(self, drill: Drill, deed: Deed) -> None:
        """Add a deed to the history on the standby, so that `history` can tell the drill from a real fault."""
        deed = evolve(deed, by=describe_this_run("drill", self.record.at).split()[1])
        try:
            await append_history_on_node(drill.remote.transport, self.plan.standby, self.config.cluster.name, [deed])
        except NodeHistoryError as error:
            self.screen.show_message(f"warning: the history on {self.plan.standby} lacks this command: {error}")

    async def _keep_record(self, drill: Drill, nodes: tuple[str, ...]) -> None:
        """Store the drill's record on these nodes. A failure is only a warning, because after the crash it must not
        keep the pair from recovering."""
        if self.record.result is not DrillResult.TAKEN_OVER and self.plan.standby in nodes:
            until = round(wall_clock(), 3) if self.record.result is DrillResult.PASSED else 0.0
            await self._tell_history(
                drill, Deed(self.record.at, DeedKind.DRILL, about=self.record.summary, until=until)
            )
        for node in nodes:
            try:
                await drill.keep_record(node, self.record)
            except OrchestrateError as error:
                self.screen.show_message(f"warning: {error}")

    async def _look_and_record(self, drill: Drill) -> ClusterFacts:
        facts = await look_at_all_nodes(drill.remote)
        await self._keep_record(drill, tuple(one for one in self.config.storage_nodes if facts.node(one).reachable))
        if facts.node(self.plan.victim).reachable:
            try:
                await drill.release_victim()
            except OrchestrateError as error:
                self.screen.show_message(f"warning: {error}")
        return facts


async def _wait_until_whole(drill: Drill) -> None:
    await drill.wait_until_whole(partial(look_at_all_nodes, drill.remote))


async def _look_with_checks(config: Config) -> ClusterFacts:
    async with connect_to_nodes(config) as remote:
        return await add_health_check_results(remote, await look_at_all_nodes(remote))


def _plan_or_refuse(config: Config, facts: ClusterFacts, service: str, node: str) -> DrillPlan:
    plan = plan_drill(build_forecaster(config, facts), service, own_boot_id(), node)
    if isinstance(plan, Refused):
        raise RefusedError(plan)
    return plan


def _refuse_if_changed(agreed: DrillPlan, now: DrillPlan, service: str, node: str) -> None:
    """Refuse the drill if its plan has changed since the question, because the answer may have come much later."""
    if (now.victim, now.boot_id, now.services) != (agreed.victim, agreed.boot_id, agreed.services):
        seen = "a service has moved, or the node has booted, since the question was asked"
        chosen = ("--node", node) if node else filter(None, [service])
        raise RefusedError(refuse_drill(seen, Advice("to begin again", orchestrate_command("drill", *chosen))))


def _announcement(plan: DrillPlan) -> str:
    services, wait = (
        join_with_and(plan.services) if plan.services else "",
        f"wait for about {plan.expected_seconds:.0f} s",
    )
    during = (
        f"takes over {services}. Clients {wait}" if services else f"goes on alone. The clients of both nodes {wait}"
    )
    back = f"the drill moves {services} back" if services else f"{plan.victim} serves again"
    return (
        f"This drill crashes {plan.victim}, as its reset button would.\n"
        f"  {plan.standby} {during}.\n"
        f"  All programs on {plan.victim} lose what they have not written to disk.\n"
        f"  Until {plan.victim} is back and in sync, the data has only one copy.\n"
        f"  Then {back}, and clients wait once more."
    )


@contextmanager
def _terminate_as_interrupt() -> Iterator[None]:
    """Treat SIGTERM as Ctrl-C, so that `kill` and `timeout` end a drill in the same way. Only the main thread can
    handle signals."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return

    def interrupt(number: int, frame: FrameType | None) -> None:
        on_ctrl_c = signal.getsignal(signal.SIGINT)  # that of the event loop, while one runs
        (on_ctrl_c if callable(on_ctrl_c) else signal.default_int_handler)(number, frame)

    before = signal.signal(signal.SIGTERM, interrupt)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, before)
