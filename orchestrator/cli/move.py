"""`orchestrate move`: a service on the other node, with as short a pause as can be."""

from __future__ import annotations

import json
import time
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.cli import completers
from orchestrator.cli.common import connect_and_look_at_nodes, read_config, require_known_node, require_known_service
from orchestrator.cli.up_down import open_journal_and_screen, run_to_goal
from orchestrator.config import Config
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.errors import ConfigError, OrchestrateError, RefusedError, StepFailedError
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.journal import Journal
from states.machines.layer_state import node_to_run_service
from states.model.goal import Refused, Step
from states.model.service_checks import layers_moving_with_service
from states.model.state_enums import Layer
from states.model.step_kinds import Action


class DowntimeMeasuringScreen(ProgressScreen):
    """Also knows when clients began to wait, and when they could go on. Seconds of this machine's clock."""

    began: float | None = None
    ended: float = 0.0
    _first: str = ""

    def on_step_sent(self, step: Step) -> None:
        """See ProgressListener."""
        super().on_step_sent(step)
        if step.do is Action.STOP_LAYER and self.began is None:
            self.began, self._first = time.monotonic(), step.key

    def on_step_finished(self, key: str, code: int, seconds: float) -> None:
        """See ProgressListener."""
        super().on_step_finished(key, code, seconds)
        self.ended = time.monotonic()
        if key == self._first and self.began is not None:  # clients are served until the address is gone
            self.began, self._first = self.began + seconds, ""


def _node_running_service(config: Config, service: str) -> str:
    """The node on which a fresh look shows all of the service Up; "" if there is none."""
    layers = layers_moving_with_service(goal_for_service_move(config, service), config.service[service].resource)
    nodes = anyio.run(connect_and_look_at_nodes, config).nodes
    return next((node.name for node in nodes if all(node.layer(one.name).state is Layer.UP for one in layers)), "")


def _roll_back_failed_move(
    config: Config, service: str, way: tuple[str, str], error: RefusedError, journal: Journal, screen: ProgressScreen
) -> None:
    """After a move that ended with an error: start the service where it was, unless it runs somewhere. `way`: from,
    to."""
    here, there = way
    node = _node_running_service(config, service)
    if node:
        click.echo(f"{service} {'still ' if node == here else ''}runs on {node}.", err=True)
        return
    screen.show_message(f"{service} cannot run on {there}. Starting it again on {here}.")
    back = goal_for_service_move(config, service, here)
    try:
        run_to_goal(
            config, evolve(back, resources=tuple(evolve(one, forced=True) for one in back.resources)), journal, screen
        )
    except OrchestrateError as again:
        if _node_running_service(config, service) != here:
            raise StepFailedError(
                f"{service} was stopped, and may not run on any node now.\n"
                f"  seen: on {there}: {error.refused.evidence}; on {here}: {again}\n"
                "  next: remove these causes; then: orchestrate up"
            ) from error
    click.echo(f"{service} runs on {here} again.", err=True)


@click.command()
@click.argument("service", shell_complete=completers.complete_service_names)
@click.option("--to", metavar="NODE", help="The node that is to serve. Default: the other one.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@click.pass_obj
def move(obj: dict[str, Path | None], service: str, to: str | None, as_json: bool, quiet: bool) -> int:
    """Move SERVICE, a [service.NAME] of cluster.toml, to the other node.

    Clients wait for some seconds meanwhile. If the service cannot start there, it is started again where it was. It
    stays on its new node until you move it again."""
    config = read_config(obj)
    require_known_service(config, service)
    goal = goal_for_service_move(config, service, require_known_node(config, to) if to else "")
    facts = anyio.run(connect_and_look_at_nodes, config)
    if any(node.layer(f"formatted {service}").state is Layer.DOWN for node in facts.nodes):
        raise RefusedError(
            Refused("layer-needs-lower", f"move {service}", "it has no file system yet", "to start it: orchestrate up")
        )
    here = node_to_run_service(goal, facts, goal.resources[0])
    there = to or next(name for name in goal.resources[0].nodes if name != here)
    if there not in goal.resources[0].nodes:
        raise ConfigError(f"{there} has no storage. {service} can run on {' or '.join(goal.resources[0].nodes)}")
    with open_journal_and_screen(obj, config, quiet=quiet, kind=DowntimeMeasuringScreen) as (journal, screen):
        assert isinstance(screen, DowntimeMeasuringScreen)  # noqa: S101 - narrows the type
        try:
            reached, _, sent = run_to_goal(config, goal_for_service_move(config, service, there), journal, screen)
        except RefusedError as error:
            if screen.began is not None:  # else no stop was sent
                _roll_back_failed_move(config, service, (here, there), error, journal, screen)
            raise
    for warning in () if quiet else reached.warnings:
        click.echo(f"warning: {warning}", err=True)
    pause = None if screen.began is None else round(screen.ended - screen.began, 1)
    if as_json:
        click.echo(json.dumps({"service": service, "node": there, "steps_sent": sent, "pause_seconds": pause}))
    elif not quiet:
        waited = "" if pause is None else f" Clients waited for {pause:.1f} s."
        click.echo(
            f"{service} runs on {there}.{waited}" if sent else f"Nothing to do: {service} runs on {there} already."
        )
    return 0
