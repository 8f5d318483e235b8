"""`orchestrate test-alert`."""

from __future__ import annotations

import json
import socket
import sys
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import anyio
import click

from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_to_nodes, wall_clock
from orchestrator.config import Config, load
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.node_call import ask_each
from orchestrator.render import make_console, print_wrapped
from orchestrator.subjects.installation.alerts_from_nodes import adopt_supervisor_environment, send_from_node
from orchestrator.supervisor.listeners.alert_channels import senders_by_channel
from orchestrator.supervisor.listeners.alerts import LIMIT, AlertMessage, NotDeliveredError
from orchestrator.supervisor.listeners.heartbeat import heartbeat_receiver, send_heartbeat
from orchestrator.text.did_you_mean import did_you_mean_hint
from orchestrator.text.sanitize import sanitize_text
from states.model.problem import Problem, ProblemKind, Severity
from states.watch.alert_schedule import Alert, AlertPhase

TEST_ALERT = ProblemKind("test-alert", Severity.NOTICE)
HEARTBEAT = "heartbeat"
Attempt = Callable[[], Awaitable[None]]


class Delivery(NamedTuple):
    """`node`: the sender; "" for this process. `why`: it has failed; None if it was delivered."""

    channel: str
    node: str
    why: str | None


@click.command()
@click.argument("channels", nargs=-1, metavar="[CHANNEL]...")
@click.option(
    "--severity",
    type=click.Choice([one.value for one in Severity]),
    default=Severity.NOTICE.value,
    show_default=True,
    help="The severity of the alert.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result of each channel as JSON.")
@click.pass_obj
def test_alert(obj: dict[str, Path | None], channels: tuple[str, ...], severity: str, as_json: bool) -> int:
    """Send a test alert through each channel of [supervise.alerts], or through each CHANNEL, as `supervise` would.

    A heartbeat is sent only if you name `heartbeat`, because it tells your monitor that the cluster is watched.

    With on_nodes, each node sends one, too. The exit code is 4 if a channel did not take an alert."""
    only_here = adopt_supervisor_environment()
    config = load(obj["config"] or Path("cluster.toml"))
    attempts = _chosen_attempts(config, channels, Severity(severity))
    failures = anyio.run(run_with_busy_notice, f"sending by {', '.join(attempts)}", partial(_attempt_all, attempts))
    results = [Delivery(name, "", failures.get(name)) for name in attempts]
    if config.supervise.on_nodes and not only_here:
        ask = partial(_attempt_from_nodes, config, tuple(attempts), severity)
        results += anyio.run(run_with_busy_notice, "sending from the nodes", ask)
    _print_results(results, as_json=as_json)
    if failed := dict.fromkeys(one.channel for one in results if one.why is not None):
        cause = "[supervise.alerts]" if failures else "that on the node"
        error = StepFailedError(
            f"the test alert was not delivered by {', '.join(failed)}\n"
            f"  Correct {cause}, then type: `orchestrate test-alert {' '.join(failed)}`"
        )
        error.in_result = as_json
        raise error
    return 0


def _print_results(results: list[Delivery], *, as_json: bool) -> None:
    if as_json:
        rows = [
            {"channel": channel, "delivered": why is None, "why": why, **({"node": node} if node else {})}
            for channel, node, why in results
        ]
        click.echo(json.dumps(rows, indent=2))
        return
    out = make_console(sys.stdout)
    for channel, node, why in results:
        name = f"{channel} from {node}" if node else channel
        if why is None:
            print_wrapped(out, f"{name}: delivered", "green")
        else:
            print_wrapped(out, f"{name}: not delivered: {why}", "red")


async def _attempt_from_nodes(config: Config, channels: tuple[str, ...], severity: str) -> list[Delivery]:
    results: list[Delivery] = []
    async with connect_to_nodes(config) as remote:
        for node in config.storage_nodes:
            found = await send_from_node(remote.transport, node, channels, severity)
            if isinstance(found, str):
                print_wrapped(make_console(sys.stderr), f"warning: not tested from {node}: {found}", "yellow")
            else:
                results += [Delivery(channel, node, why) for channel, why in found.items()]
    return results


def _chosen_attempts(config: Config, names: tuple[str, ...], severity: Severity) -> dict[str, Attempt]:
    """What to send, by channel. Raises ConfigError for a name that is no channel, or if there is nothing to send."""
    known: dict[str, Attempt] = {
        name: partial(send, _test_message(config, name, severity)) for name, send in senders_by_channel(config).items()
    }
    chosen = names or tuple(known)
    if config.supervise.alerts.heartbeat:
        known[HEARTBEAT] = partial(send_heartbeat, heartbeat_receiver(config.supervise.alerts.heartbeat))
    if not chosen or not known:
        raise ConfigError(
            f"{config.path} has no channel for alerts in [supervise.alerts]\n"
            "  To see how to add one: `orchestrate explain 'chat, pagers and mail servers'`"
        )
    for name in chosen:
        if name not in known:
            raise ConfigError(
                f"there is no channel {name} in {config.path}. It has: {', '.join(known)}."
                f"{did_you_mean_hint(name, known)}"
            )
    return {name: known[name] for name in chosen}


def _test_message(config: Config, channel: str, severity: Severity) -> AlertMessage:
    now, cluster = wall_clock(), config.cluster.name
    alarm = Problem(
        TEST_ALERT,
        cluster,
        "This is a test of the alerts. It says nothing about the cluster",
        f"test-alert ran on {socket.gethostname()}",
        severity=severity,
    )
    alerts = (Alert(alarm, AlertPhase.RAISED, now, now),)
    return AlertMessage(cluster, f"{cluster}-{channel}-{now:.3f}-test", now, alerts, file=config.path.absolute())


async def _attempt_all(attempts: dict[str, Attempt]) -> dict[str, str]:
    """Try each channel once, all at the same time. Returns those that failed, each with the reason."""
    failures: dict[str, str] = {}

    async def attempt(name: str) -> None:
        try:
            with anyio.fail_after(LIMIT):
                await attempts[name]()
        except (NotDeliveredError, TimeoutError) as error:
            failures[name] = sanitize_text(str(error)) or f"no answer within {LIMIT:.0f} s"

    await ask_each(attempts, attempt)
    return {name: failures[name] for name in attempts if name in failures}
