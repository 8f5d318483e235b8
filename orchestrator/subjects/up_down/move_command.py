"""`orchestrate move`: moves a service or a node's addresses to the other node, with the shortest possible pause."""

from __future__ import annotations

import json
import time
from functools import partial
from pathlib import Path

import anyio
import click
from attrs import asdict, evolve

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli import completers
from orchestrator.cli.common import (
    connect_to_nodes,
    read_config,
    require_known_node,
    require_known_service,
    verbose_option,
)
from orchestrator.cli.invocation import open_invocation
from orchestrator.config import Config
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.render.addresses import address_lines, addresses_to_json
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.subjects.clients.before_move import (
    OpenFiles,
    open_files_lines,
)
from orchestrator.subjects.comparison.command import warn_of_differences
from orchestrator.subjects.up_down.before_move import look_before_move
from orchestrator.subjects.up_down.clients_get_in import (
    await_clients,
    refusal_to_finish,
    require_shares_to_open_without,
)
from orchestrator.subjects.up_down.move import move_service
from orchestrator.subjects.up_down.reach import run_to_goal
from states.machines.addresses import returning_node
from states.machines.layer_state import node_to_run_service
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Refused, Step
from states.model.profiles import layer_spec_by_name
from states.model.state_enums import Direction, Layer
from states.model.step_kinds import Action


def move_addresses(obj: dict[str, Path | None], config: Config, emptied: str, *, as_json: bool, quiet: bool) -> None:
    """Take the addresses away from the node `emptied`, or give them back if `emptied` is "". Raises the errors of
    `run_to_goal`, and RefusedError if a share or an export does not open afterwards."""
    goal = evolve(config.build_goal(Direction.UP), empties=emptied, cluster="")
    with open_invocation(obj, config, quiet=quiet) as typed:
        if config.share:
            before = anyio.run(typed.look)
            returning = returning_node(before)
            giver = emptied or next((one for one in config.storage_nodes if returning and one != returning), "")
            anyio.run(require_shares_to_open_without, typed, before, giver, f"move addresses from {giver}")
        _, facts, sent = run_to_goal(typed, goal, waits=False)
        takers = [one for one in config.storage_nodes if one != emptied]
        if closed := anyio.run(await_clients, typed, facts, takers, ""):
            click.echo("\n".join(map(add_current_config_flag, address_lines(config, facts))), err=True)
            raise RefusedError(refusal_to_finish("the move of the addresses", closed[0]))
    if as_json:
        click.echo(json.dumps(addresses_to_json(config, facts) | {"steps_sent": sent}))
    elif not quiet:
        nothing = f"{emptied} has given up its addresses already" if emptied else "no addresses have been moved"
        for line in (*([] if sent else [f"Nothing to do: {nothing}."]), *address_lines(config, facts)):
            click.echo(add_current_config_flag(line))


class DowntimeMeasuringScreen(ProgressScreen):
    """A progress screen that also records when the service went away and when it was back. The times are seconds of
    this machine's clock."""

    began: float | None = None
    ended: float = 0.0
    _first: str = ""
    _chores: frozenset[str] = frozenset()
    _chore_seconds: float = 0.0

    def on_step_sent(self, step: Step) -> None:
        """See ProgressListener."""
        super().on_step_sent(step)
        if step.kind is Action.STOP_LAYER and self.began is None:
            self.began, self._first = time.monotonic(), step.key
        if step.kind is Action.START_LAYER and not layer_spec_by_name(step.layer).stop:
            self._chores |= {step.key}

    def on_step_finished(self, key: str, code: int, seconds: float) -> None:
        """See ProgressListener."""
        super().on_step_finished(key, code, seconds)
        if key in self._chores:  # those behind the address do not count, and may be reported together with it
            self._chore_seconds += seconds
            self.ended = min(self.ended, time.monotonic() - self._chore_seconds)
        else:
            self.ended, self._chore_seconds = time.monotonic(), 0.0
        if key == self._first and self.began is not None:  # clients are served until the address is gone
            self.began, self._first = self.began + seconds, ""

    def seconds_away(self, serving: NodeFacts, service: str) -> float | None:
        """Return how long the service was away, or None if nothing was stopped. The node's own record of the address is
        preferred, because steps are reported only after a look."""
        if self.began is None:
            return None
        added = serving.layer(f"address {service}").serves_since
        back = serving.seen_at - (serving.ended - added)
        return round((back if added and self.began < back < self.ended else self.ended) - self.began, 1)


def _print_result(config: Config, service: str, node: str, sent: int, pause: float | None) -> None:
    section = config.service[service]
    what = "The address" if section.address and not section.address_first else "It"
    away = "" if pause is None else f" {what} was away for {pause:.1f} s."
    click.echo(f"{service} runs on {node}.{away}" if sent else f"Nothing to do: {service} runs on {node} already.")


def _other_node(config: Config, name: str) -> str:
    if require_known_node(config, name) not in config.storage_nodes:
        raise ConfigError(f"{name} has no storage. Only {' and '.join(config.storage_nodes)} serve")
    return next(one for one in config.storage_nodes if one != name)


def _require_addresses_to_move(config: Config, *, is_told_where: bool) -> None:
    if config.has_services:
        raise click.UsageError(f"name the service to move, such as: orchestrate move {next(iter(config.service))}")
    if not config.samba.addresses:
        raise ConfigError(
            "nothing can be moved, because cluster.toml has no [service.NAME], and no `addresses` in [samba]\n"
            "  next: to stop one node: orchestrate down --node NODE"
        )
    if not is_told_where:
        raise click.UsageError(
            f"both nodes serve. To take a node's addresses away: orchestrate move --from {config.storage_nodes[0]}. "
            "To give them back: orchestrate move --back"
        )


@click.command()
@click.argument("service", required=False, shell_complete=completers.complete_service_names)
@click.option("--to", metavar="NODE", help="The node that is to serve. Default: the other one.")
@click.option(
    "--from",
    "source",
    metavar="NODE",
    shell_complete=completers.complete_node_names,
    help="The node that is to be free of clients.",
)
@click.option("--back", is_flag=True, help="Where both nodes serve: give the addresses back.")
@click.option("--open-files", "only_lists", is_flag=True, help="List the open and locked files, and move nothing.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def move(
    obj: dict[str, Path | None],
    service: str | None,
    to: str | None,
    source: str | None,
    back: bool,
    only_lists: bool,
    as_json: bool,
    quiet: bool,
) -> int:
    """Move SERVICE, a [service.NAME] of cluster.toml, or a node's addresses to the other node.

    Clients wait for some seconds meanwhile. If the service cannot start there, or a share or an export does not open
    there, it is started again where it was. It stays on its new node until you move it again.

    Where both nodes serve, `move --from NODE` takes the addresses away from NODE, and `move --back` gives them back.
    Nothing stops. NODE still takes the addresses if the other node fails."""
    if sum(map(bool, (to, source, back))) > 1:
        raise click.UsageError("give only one of --to, --from and --back")
    config = read_config(obj)
    to = _other_node(config, source) if source else to
    if service is None or (config.samba.addresses and not config.has_services):
        _require_addresses_to_move(config, is_told_where=bool(to or back) and not (service or only_lists))
        move_addresses(obj, config, _other_node(config, to) if to else "", as_json=as_json, quiet=quiet)
        return 0
    if back:
        raise click.UsageError(f"--back is for addresses. To move {service} again: orchestrate move {service}")
    return _move_service(obj, config, service, to, only_lists=only_lists, as_json=as_json, quiet=quiet)


def _move_service(
    obj: dict[str, Path | None],
    config: Config,
    service: str,
    to: str | None,
    *,
    only_lists: bool,
    as_json: bool,
    quiet: bool,
) -> int:
    require_known_service(config, service)
    goal = goal_for_service_move(config, service, require_known_node(config, to) if to else "")
    facts, in_use = anyio.run(_look_before_move, config, service, None if only_lists else to)
    listed = {"open_files": list(map(asdict, in_use.files)), "open_files_unread": in_use.unread}
    if only_lists:
        lines = "\n".join(open_files_lines(in_use)) or f"No client of Samba or NFS has a file of {service} open."
        click.echo(json.dumps({"service": service} | listed) if as_json else lines)
        return 0
    if any(node.layer(f"formatted {service}").state is Layer.DOWN for node in facts.nodes):
        raise RefusedError(
            Refused("layer-needs-lower", f"move {service}", "it has no file system yet", "to start it: orchestrate up")
        )
    here = node_to_run_service(goal, facts, goal.resources[0])
    there = to or next(name for name in goal.resources[0].nodes if name != here)
    if there not in goal.resources[0].nodes:
        raise ConfigError(f"{there} has no storage. {service} can run on {' or '.join(goal.resources[0].nodes)}")
    with open_invocation(obj, config, quiet=quiet, kind=DowntimeMeasuringScreen) as typed:
        screen = typed.screen
        assert isinstance(screen, DowntimeMeasuringScreen)  # noqa: S101 - narrows the type
        if there != here and service == config.samba_service:
            anyio.run(require_shares_to_open_without, typed, facts, here, f"move {service} to {there}")
        is_asked = there != here and (as_json or not quiet)
        listed["findings"] = warn_of_differences(config, facts, (service,), quiet=quiet) if is_asked else []
        if not (quiet or as_json) and (lines := "\n".join(open_files_lines(in_use))):
            click.echo(lines, err=True)
        tell = partial(click.echo, err=True)
        reached, after, sent = anyio.run(
            move_service, typed, facts, service, there, lambda: screen.began is not None, tell
        )
    if reached.warnings and not quiet:
        click.echo("\n".join(f"warning: {warning}" for warning in reached.warnings), err=True)
    pause = screen.seconds_away(after.node(there), service)
    if as_json:
        click.echo(json.dumps({"service": service, "node": there, "steps_sent": sent, "pause_seconds": pause} | listed))
    elif not quiet:
        _print_result(config, service, there, sent, pause)
    return 0


async def _look_before_move(config: Config, service: str, to: str | None) -> tuple[ClusterFacts, OpenFiles]:
    async with connect_to_nodes(config) as remote:
        return await look_before_move(remote, service, to)
