"""`orchestrate drill`: rehearses a take-over by crashing the node that serves."""

from __future__ import annotations

import json
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType

import anyio
import click
from attrs import evolve

from orchestrator.cli import completers
from orchestrator.cli.common import (
    confirm_or_abort,
    connect_to_nodes,
    read_config,
    require_known_node,
    require_known_service,
    wall_clock,
)
from orchestrator.cli.invocation import open_invocation
from orchestrator.config import Config
from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.errors import ConfigError, OrchestrateError, RefusedError, UserDeclinedError
from orchestrator.logs import open_log
from orchestrator.node.lease import own_boot_id
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.records import drill_to_json
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.job_records import require_no_job
from orchestrator.subjects.comparison.command import warn_of_differences
from orchestrator.subjects.drill.job import DrillBrokenOffError, DrillJob
from orchestrator.subjects.service.run_health_checks import add_health_check_results
from states.diagnosis.formatting import join_with_and
from states.health.last_tests import last_drill
from states.model.drill_record import DrillRecord, DrillResult
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.job import JobKind
from states.model.remedy import STATUS, Advice, orchestrate_command
from states.model.state_enums import Direction
from states.subjects.drill.plan import DrillPlan, plan_drill, plan_rest_of_drill, refuse_drill
from states.subjects.drill.table import Victim


@click.command()
@click.argument("service", required=False, shell_complete=completers.complete_service_names)
@click.option(
    "--node", metavar="NODE", shell_complete=completers.complete_node_names, help="The node that is to be crashed."
)
@click.option("--yes", is_flag=True, help="Do not ask before the node is crashed.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def drill(obj: dict[str, Path | None], service: str | None, node: str | None, yes: bool, as_json: bool) -> int:
    """Rehearse a take-over: crash the node that serves, and time the pause.

    Clients wait as they would after a real crash. When the node is back and in sync, the service is moved back, and
    `status` shows the result. With several services, the node that serves SERVICE is crashed. Default: the first.

    Where both nodes serve, one of them is crashed, and each address is timed. The drill ends when both serve again.

    If a drill was killed after its crash, this command finishes that one, and crashes nothing."""
    if service and node:
        raise click.UsageError("give either SERVICE or --node")
    config = read_config(obj)
    if not config.above_drbd:
        raise ConfigError(
            f"{config.path} has no [service.NAME] and no [filesystem.NAME], so there is no take-over to rehearse.\n"
            "  To see what each fault would do: orchestrate check"
        )
    name = require_known_service(config, service) if service else next(iter(config.service), "")
    if node and require_known_node(config, node) not in config.storage_nodes:
        raise ConfigError(f"{node} has no storage. A drill crashes {' or '.join(config.storage_nodes)}")
    with open_invocation(obj, config, quiet=False) as typed:
        facts = anyio.run(_look_with_checks, config)
        require_no_job(facts, typed.holder, JobKind.DRILL)
        findings: list[dict[str, object]] = []
        if (plan := plan_rest_of_drill(config.build_goal(Direction.UP), facts)) is not None:
            typed.screen.show_message(f"An earlier drill has crashed {plan.victim}, and was killed. Finishing it.")
            state, record = Victim.CRASHED, last_drill(facts)
        else:
            plan = _plan_or_refuse(config, facts, name, node or "")
            findings = warn_of_differences(config, facts, plan.services)
            typed.screen.show_message(_announcement(plan))
            if not yes:
                confirm_or_abort(f"Crash {plan.victim} now?")
                facts = anyio.run(_look_with_checks, config)
                _refuse_if_changed(plan, _plan_or_refuse(config, facts, name, node or ""), name, node or "")
            state, record = Victim.SERVING, None
        silent = evolve(typed, screen=ProgressScreen(quiet=True, log=open_log(obj["log"])))
        record = record or DrillRecord(int(wall_clock()), DrillResult.BEGUN, plan.victim, plan.standby)
        job = DrillJob(typed, silent, plan, record)
        _run_or_break_off(job, facts, state)
    if as_json:
        click.echo(
            json.dumps({**(drill_to_json(job.record) or {}), "services": list(plan.services), "findings": findings})
        )
    else:
        was = "was " if job.record.result is DrillResult.INTERRUPTED else ""
        click.echo(f"The drill {was}{job.record.summary}.\n{plan.victim} serves again, and both copies are the same.")
    return 0


def _run_or_break_off(job: DrillJob, facts: ClusterFacts, state: Victim) -> None:
    """Raises DrillBrokenOffError after a failure or Ctrl-C, and whatever keeps the drill from beginning."""
    try:
        with _terminate_as_interrupt():
            anyio.run(job.run, facts, state)
    except (KeyboardInterrupt, OrchestrateError) as cause:
        if not job.has_begun:
            raise
        try:
            error = anyio.run(job.break_off, cause if isinstance(cause, OrchestrateError) else None)
        except KeyboardInterrupt:
            seen, steps = "the state of the pair is not known", [Advice("to see how it is", STATUS)]
            error = DrillBrokenOffError("the drill was interrupted", seen, steps, UserDeclinedError.code)
        raise error from cause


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
    except BaseExceptionGroup as errors:  # if SIGINT is ignored, as in the background, the event loop has no handler
        if errors.subgroup(KeyboardInterrupt) is None:
            raise
        raise KeyboardInterrupt from errors
    finally:
        signal.signal(signal.SIGTERM, before)
