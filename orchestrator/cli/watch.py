"""`orchestrate watch`."""

from __future__ import annotations

import json
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import anyio
import click
from rich.console import Console
from rich.live import Live

from orchestrator.cli.common import SUDO_PASSWORD, connect_to_nodes, read_config, wall_clock
from orchestrator.cli.overview import Overview, exit_code_for_rows
from orchestrator.cli.status_report import status_to_json
from orchestrator.cli.watch_folder import FolderPage, FolderWatch
from orchestrator.config import Config
from orchestrator.config.folder import is_folder
from orchestrator.probes.all_probes import alarms_among, gaps_among
from orchestrator.probes.viewer import ViewerProbes
from orchestrator.render import make_console
from orchestrator.render.dashboard import render_dashboard, state_change_line
from orchestrator.supervisor.observe.observer import Observer
from orchestrator.supervisor.supervisor import snapshot_with_alarms
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot, StateTransition

MIN_REDRAW_SECONDS = 0.1
"""Shortest time between two screens, in seconds, so that a storm of events is not drawn one by one."""
IDLE_REDRAW_SECONDS = 1.0
"""Seconds after which the screen is drawn again without an event, because it shows times."""


@click.command()
@click.option("--once", is_flag=True, help="Print the whole picture once, and end.")
@click.option(
    "--web",
    is_flag=True,
    help="Show it in a browser instead: print the address of a page that only this machine can open.",
)
@click.option(
    "--json", "as_json", is_flag=True, help="Print JSON lines: what `status --json` prints, then every change."
)
@click.pass_obj
def watch(obj: dict[str, Path | None], once: bool, web: bool, as_json: bool) -> int:
    """Show the whole cluster live on one screen. End it with Ctrl-C.

    It changes nothing, and works while other commands run. If the output is not a terminal, it prints the snapshot once,
    then a line for every change. With --once, the exit code is 6 if a node cannot be reached.

    With -c FOLDER, it shows one line for each cluster, the worst first.
    """
    if (once or as_json) and web:
        raise click.UsageError("--once and --json print to the terminal, so they cannot be used with --web")
    path = obj["config"] or Path("cluster.toml")
    if web:
        overview = Overview.read(path) if is_folder(path) else Overview([read_config(obj)])
        with suppress(KeyboardInterrupt):
            anyio.run(_serve_web_page, overview)
        return 0
    if is_folder(path):
        overview = Overview.read(path)
        with suppress(KeyboardInterrupt):
            anyio.run(_watch_folder, overview, once, as_json)
        return (6 if overview.waiting else exit_code_for_rows(overview.rows.values())) if once else 0
    config = read_config(obj)
    shown = JsonLinesDisplay(config) if as_json else WatchDisplay(make_console(sys.stdout))
    with suppress(KeyboardInterrupt):  # the way it is ended
        anyio.run(_watch_in_terminal, config, shown, once)
    seen = shown.snapshot is not None and all(node.reachable for node in shown.snapshot.facts.nodes)
    return 6 if once and not seen else 0


async def _watch_in_terminal(config: Config, shown: WatchDisplay, once: bool) -> None:
    async with connect_to_nodes(config, compare=False) as remote, anyio.create_task_group() as group:
        observer = Observer(remote, config.build_goal(Direction.UP), wall_clock)
        probes = ViewerProbes(remote, wall_clock, shown.set_latest_snapshot, complete=once)
        group.start_soon(probes.run)
        group.start_soon(
            observer.run, lambda seen: probes.on_snapshot(snapshot_with_alarms(config, seen, observer.ledger))
        )
        group.start_soon(_cancel_on_sigterm, group.cancel_scope)
        if once:
            await shown.print_first_snapshot()
        elif shown.is_full_screen:
            await shown.run_full_screen()
        else:
            await shown.print_changes_as_lines()
        group.cancel_scope.cancel()


async def _watch_folder(overview: Overview, once: bool, as_json: bool) -> None:
    watched = FolderWatch(overview, complete=once)
    async with anyio.create_task_group() as group:
        group.start_soon(watched.follow_all)
        group.start_soon(_cancel_on_sigterm, group.cancel_scope)
        if once or as_json or not WatchDisplay(make_console(sys.stdout)).is_full_screen:
            await watched.print_lines(once=once, as_json=as_json)
        else:
            await watched.run_full_screen()
        group.cancel_scope.cancel()


async def _serve_web_page(overview: Overview) -> None:
    """Serve the page on a free port of the loopback."""
    from orchestrator.logs import open_log
    from orchestrator.supervisor.listeners.http_server import HttpServer
    from orchestrator.supervisor.listeners.metrics import SnapshotBoard
    from orchestrator.web import PageAccessGuard, StatusWebSite

    board = SnapshotBoard()
    pages = HttpServer(
        "127.0.0.1:0", board, wall_clock, open_log(None), StatusWebSite(board, wall_clock, PageAccessGuard())
    )
    async with anyio.create_task_group() as group:
        group.start_soon(_cancel_on_sigterm, group.cancel_scope)
        _, port = await group.start(pages.run)
        click.echo(f"The page is at http://localhost:{port}/ until you press Ctrl-C.")
        await FolderPage(overview, board).run()


async def _cancel_on_sigterm(scope: anyio.CancelScope) -> None:
    """Cancel `scope` on SIGTERM, so that the terminal is restored as it is after Ctrl-C."""
    with anyio.open_signal_receiver(signal.SIGTERM) as signals:
        async for _ in signals:
            scope.cancel()


class WatchDisplay:
    """Shows the snapshots of one cluster, on a full screen or as lines."""

    def __init__(self, out: Console, now: Callable[[], float] = wall_clock) -> None:
        self.out = out
        self._now = now
        self.snapshot: ClusterSnapshot | None = None
        self._last: StateTransition | None = None
        self._news = anyio.Event()

    @property
    def is_full_screen(self) -> bool:
        """Whether the output is a terminal whose screen can be redrawn."""
        return self.out.is_terminal and not self.out.is_dumb_terminal

    def print_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Print a snapshot whole."""
        self.out.print(render_dashboard(snapshot, self._now(), self.out))

    def print_state_change(self, move: StateTransition) -> None:
        """Print a change."""
        self.out.print(state_change_line(move))

    def set_latest_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Store the observer's newest snapshot, and wake the task that draws it."""
        self.snapshot = snapshot
        self._news.set()

    async def _wait_for_snapshot(self) -> ClusterSnapshot:
        await self._news.wait()
        self._news = anyio.Event()
        if self.snapshot is None:
            raise AssertionError("news without a picture")
        return self.snapshot

    async def print_first_snapshot(self) -> None:
        """Draw the first snapshot there is."""
        snapshot = await self._wait_for_snapshot()
        self.print_snapshot(snapshot)
        self._last = snapshot.moves[-1] if snapshot.moves else None

    async def print_changes_as_lines(self) -> None:
        """Print the first snapshot, and then a line for every state change."""
        await self.print_first_snapshot()
        while True:
            snapshot = await self._wait_for_snapshot()
            for move in snapshot.transitions_after(self._last):
                self.print_state_change(move)
                self._last = move

    async def run_full_screen(self) -> None:
        """Keep the newest snapshot on a full screen, until cancelled."""
        with Live(console=self.out, screen=True, auto_refresh=False) as screen:
            screen.update("Looking at every node ...", refresh=True)
            snapshot = await self._wait_for_snapshot()
            while True:
                if not SUDO_PASSWORD.lock.locked():  # a question stands on the screen
                    screen.update(render_dashboard(snapshot, self._now(), self.out, self.out.size.height), refresh=True)
                await anyio.sleep(MIN_REDRAW_SECONDS)
                with anyio.move_on_after(IDLE_REDRAW_SECONDS - MIN_REDRAW_SECONDS):
                    snapshot = await self._wait_for_snapshot()


class JsonLinesDisplay(WatchDisplay):
    """A display for scripts. It prints the document of `status --json` on one line, and then a line for every
    change."""

    is_full_screen = False

    def __init__(self, config: Config) -> None:
        super().__init__(make_console(sys.stdout))
        self._config = config

    def print_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See WatchDisplay."""
        verified = {one.resource: one for one in snapshot.verified}
        probed = alarms_among(snapshot.alarms, self._config, snapshot.facts) + gaps_among(snapshot.alarms)
        click.echo(json.dumps(status_to_json(self._config, snapshot.facts, verified, probed=probed)))

    def print_state_change(self, move: StateTransition) -> None:
        """See WatchDisplay."""
        click.echo(json.dumps(move.to_json_dict()))
