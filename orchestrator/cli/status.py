"""`orchestrate status`. All that a look of its own needs is imported only if the supervisors have no verdict."""

from __future__ import annotations

import math
import os
import shutil
import sys
import time
from datetime import timedelta, timezone
from pathlib import Path

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.common import load_named_config, own_transport
from orchestrator.config import Config
from orchestrator.config.folder import is_folder
from orchestrator.errors import ConfigError
from orchestrator.node.verdict import PublishedVerdict, StatusTexts, own_utc_offset, read_verdict
from orchestrator.text.sanitize import sanitize_text
from orchestrator.text.wrap_text import wrap_to_width

SHARE_OF_TIMEOUT = 0.2
"""Of the plugin's time limit, for asking the supervisors."""


class PluginCommand(click.Command):
    """With --plugin, wrong usage is UNKNOWN, because exit code 2 would mean CRITICAL."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """See click.Command."""
        plugin = "--plugin" in args
        try:
            rest = super().parse_args(ctx, args)
            if not ctx.resilient_parsing:
                _require_fitting_options(ctx)
        except click.UsageError as error:
            if not plugin:
                raise

            from orchestrator.cli.status_plugin import print_unknown

            ctx.exit(print_unknown(error.format_message()))
        return rest


def _require_fitting_options(ctx: click.Context) -> None:
    given = {name for name, value in ctx.params.items() if value}
    if "plugin" in given and given & {"nodes", "as_json", "why"}:
        raise click.UsageError("--plugin cannot be used with NODE, --json or --why", ctx)
    if "timeout" in given and "plugin" not in given:
        raise click.UsageError("--timeout can only be used with --plugin", ctx)


@click.command(cls=PluginCommand)
@click.argument("nodes", nargs=-1, metavar="[NODE]...")
@click.option("--json", "as_json", is_flag=True, help="Print facts, states and diagnoses as JSON.")
@click.option("--why", is_flag=True, help="Also print what each diagnosis is based on.")
@click.option(
    "--layers", is_flag=True, help="Print the tables of DRBD and of what runs on it, even if nothing is wrong."
)
@click.option("--plugin", is_flag=True, help="For Nagios, Icinga and the like: print one line, and exit with 0 to 3.")
@click.option(
    "--timeout", type=click.IntRange(1, 86400), metavar="SECONDS", help="The limit for --plugin. Default: 30."
)
@click.pass_obj
def status(
    obj: dict[str, Path | None],
    nodes: tuple[str, ...],
    as_json: bool,
    why: bool,
    layers: bool,
    plugin: bool,
    timeout: int | None,
) -> int:
    """Show whether files are served, the state of both nodes, what is wrong, and what to type.

    With NODE, as you type it for `ssh`, no cluster.toml is needed. With -c FOLDER, it prints one line for each
    cluster, the worst first.

    If the supervisors on the nodes see nothing wrong, it shows their verdict at once, with its age. --why, --layers and
    --json always look at the nodes.

    It changes nothing. The exit code is 6 if a node cannot be reached, and else 10 if there is a danger."""
    path, began = obj["config"] or Path("cluster.toml"), time.monotonic()
    may_ask = not (nodes or as_json or why or layers or is_folder(path))
    verdict = _ask_supervisors(obj, SHARE_OF_TIMEOUT * (timeout or math.inf)) if may_ask else None
    if verdict is not None and verdict.texts is not None:
        click.echo(_plugin_line(verdict.texts, verdict.age, began) if plugin else _lines(verdict.texts, verdict))
        return 0
    if plugin:
        from orchestrator.cli.status_plugin import run_plugin

        return run_plugin(path, timeout, began)
    from orchestrator.cli.status_report import look_and_print

    return look_and_print(obj, nodes, as_json=as_json, why=why, layers=layers)


def _ask_supervisors(obj: dict[str, Path | None], seconds: float) -> PublishedVerdict | None:
    async def ask(config: Config) -> PublishedVerdict | None:
        async with own_transport(config) as transport:
            with anyio.move_on_after(seconds):
                return await read_verdict(config, transport)
        return None

    try:
        config = load_named_config(obj)
        return anyio.run(ask, config) if config.supervise.on_nodes else None
    except ConfigError:  # the look names it, in the form that was asked for
        return None


def _plugin_line(texts: StatusTexts, age: float, began: float) -> str:
    text, _, data = sanitize_text(texts.plugin).partition(" | ")
    return f"{text} (seen {age:.0f} s ago) | {data} age={age:.0f}s;;;0 time={time.monotonic() - began:.3f}s;;;0"


def _lines(texts: StatusTexts, verdict: PublishedVerdict) -> str:
    zone = timezone(timedelta(seconds=verdict.utc_offset))
    times = f" Its times are in {zone}." * (verdict.utc_offset != own_utc_offset())
    age = f"The supervisors saw this {verdict.age:.0f} s ago.{times} To look again: orchestrate status --why"
    lines = [(add_current_config_flag(sanitize_text(line)), style) for line, style in (*texts.lines, (age, ""))]
    if not sys.stdout.isatty():
        return "\n".join(line for line, _ in lines)
    width, has_colour = shutil.get_terminal_size().columns, "NO_COLOR" not in os.environ
    return "\n".join(
        click.style(
            wrap_to_width(line, width), "yellow" if has_colour and "yellow" in style else None, bold="bold" in style
        )
        for line, style in lines
    )
