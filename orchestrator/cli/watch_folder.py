"""`orchestrate watch` for a folder: the overview of `status`, kept up to date."""

from __future__ import annotations

import json
import sys
from abc import ABC, abstractmethod

import anyio
import click
from attrs import define, field
from rich.live import Live
from rich.text import Text

from orchestrator.cli.common import SUDO_PASSWORD, complete_config_from_nodes, connect_to_nodes, wall_clock
from orchestrator.cli.overview import Overview, row_from_error, row_from_facts
from orchestrator.config import Config
from orchestrator.errors import OrchestrateError
from orchestrator.probes.viewer import ViewerProbes
from orchestrator.render import make_console, unwrapped
from orchestrator.render.dashboard import format_utc_time
from orchestrator.render.overview import LEVEL_STYLES, ClusterRow, overview_screen, print_overview, worst_first
from orchestrator.supervisor.listeners.metrics import MetricsListener, SnapshotBoard
from orchestrator.supervisor.observe.fair_share import FairShareScheduler
from orchestrator.supervisor.observe.observer import Observer
from orchestrator.supervisor.supervisor import facts_with_maintenance, snapshot_with_alarms
from orchestrator.supervisor.unwatched_clusters import NOT_WATCHED
from states.model.goal import RunLedger
from states.model.problem import Problem
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot

MIN_REDRAW_SECONDS = 0.25
"""Shortest time between two judgements of a cluster, so that a storm of events is not judged one by one."""
IDLE_REDRAW_SECONDS = 1.0
"""After which the screen is drawn again without an event, because it shows the time."""
RETRY_SECONDS = 10.0
"""After which the nodes are asked again for what a cluster's file leaves to them."""


@define(eq=False)
class ClusterFollower(ABC):
    """Follows the clusters of an overview. One that cannot be followed does not disturb the others. `complete`: see
    ViewerProbes."""

    overview: Overview
    complete: bool = field(default=False, kw_only=True)
    _turns: FairShareScheduler = field(factory=FairShareScheduler, init=False)

    async def follow_all(self) -> None:
        """Follow all clusters at once, until cancelled."""
        async with anyio.create_task_group() as group:
            for config in self.overview.configs:
                group.start_soon(self._follow_with_retries, config)

    async def _follow_with_retries(self, written: Config) -> None:
        while True:
            try:
                await self._follow(await complete_config_from_nodes(written))
            except Exception as error:  # noqa: BLE001 - it is shown in the cluster's row
                self.on_failure(row_from_error(written.path, written.cluster.name, error))
                if not isinstance(error, OrchestrateError):  # each try of a bug would leave a file
                    return
            await anyio.sleep(RETRY_SECONDS)

    async def _follow(self, config: Config) -> None:
        async with connect_to_nodes(config, compare=False) as remote:
            observer = Observer(remote, config.build_goal(Direction.UP), wall_clock, turns=self._turns)
            probes = ViewerProbes(
                remote, wall_clock, lambda seen: self.on_snapshot(config, seen, observer.ledger), complete=self.complete
            )
            async with anyio.create_task_group() as group:
                group.start_soon(probes.run)
                await observer.run(probes.on_snapshot)

    @abstractmethod
    def on_failure(self, row: ClusterRow) -> None:
        """Handle a cluster that cannot be followed. `row` has the error."""

    @abstractmethod
    def on_snapshot(self, config: Config, snapshot: ClusterSnapshot, ledger: RunLedger) -> None:
        """Handle a new snapshot of a cluster. The snapshot has only the alarms of the probes."""


@define(eq=False)
class FolderPage(ClusterFollower):
    """Keeps the page's board up to date."""

    board: SnapshotBoard
    _listeners: dict[str, MetricsListener] = field(factory=dict, init=False)

    async def run(self) -> None:
        """Put every cluster on the board, and keep the board up to date until cancelled."""
        for row in self.overview.rows.values():
            self.on_failure(row)
        for config in self.overview.configs:
            self.board.publish_snapshot(config.cluster.name, None)
        await self.follow_all()

    def on_failure(self, row: ClusterRow) -> None:
        """See ClusterFollower."""
        alarm = Problem(NOT_WATCHED, row.name, f"{row.name} cannot be shown", row.summary)
        self.board.publish_snapshot(row.name, None)
        self.board.set_unwatched_alarms({**self.board.unwatched, row.name: alarm})

    def on_snapshot(self, config: Config, snapshot: ClusterSnapshot, ledger: RunLedger) -> None:
        """See ClusterFollower."""
        name = config.cluster.name
        if name in self.board.unwatched:
            self.board.set_unwatched_alarms({key: one for key, one in self.board.unwatched.items() if key != name})
        if name not in self._listeners:
            self._listeners[name] = MetricsListener(self.board, config)
        self._listeners[name].on_snapshot(snapshot_with_alarms(config, snapshot, ledger))


@define(eq=False)
class FolderWatch(ClusterFollower):
    """Keeps the overview's rows up to date, and shows them."""

    _unjudged: dict[str, tuple[Config, ClusterSnapshot, RunLedger]] = field(factory=dict, init=False)
    _news: anyio.Event = field(factory=anyio.Event, init=False)

    def on_failure(self, row: ClusterRow) -> None:
        """See ClusterFollower."""
        self._unjudged.pop(row.cluster, None)
        self.overview.rows[row.path] = row
        self._news.set()

    def on_snapshot(self, config: Config, snapshot: ClusterSnapshot, ledger: RunLedger) -> None:
        """See ClusterFollower."""
        self._unjudged[config.cluster.name] = config, snapshot, ledger
        self._news.set()

    async def _update_rows(self) -> None:
        """Wait for news, and judge the clusters that have any."""
        await anyio.sleep(MIN_REDRAW_SECONDS)
        await self._news.wait()
        self._news = anyio.Event()
        while self._unjudged:
            _, (config, snapshot, ledger) = self._unjudged.popitem()
            self.overview.rows[config.path] = row_from_facts(
                config, facts_with_maintenance(snapshot), ledger, snapshot.alarms
            )

    async def run_full_screen(self) -> None:
        """Keep the newest rows on a full screen, until cancelled."""
        out, overview = make_console(sys.stdout), self.overview
        with Live(console=out, screen=True, auto_refresh=False) as screen:
            while True:
                clock = Text(f"{format_utc_time(wall_clock())} UTC", "bold")
                lines = overview_screen(overview.rows.values(), overview.waiting_names, out.height - 1)
                if not SUDO_PASSWORD.lock.locked():  # a question stands on the screen
                    screen.update(unwrapped([clock, *lines]), refresh=True)
                with anyio.move_on_after(IDLE_REDRAW_SECONDS):
                    await self._update_rows()

    async def print_lines(self, *, once: bool, as_json: bool) -> None:
        """Print the overview as soon as every cluster has its row. Then, unless `once`, print each row that changes."""
        rows = self.overview.rows
        while self.overview.waiting:
            await self._update_rows()
        if as_json:
            for row in worst_first(rows.values()):
                _print_changed_row(row, as_json=True)
        else:
            print_overview(rows.values(), "status", sys.stdout)
        while not once:
            before = {path: row.to_json() for path, row in rows.items()}
            await self._update_rows()
            for row in worst_first(row for path, row in rows.items() if row.to_json() != before[path]):
                _print_changed_row(row, as_json=as_json)


def _print_changed_row(row: ClusterRow, *, as_json: bool) -> None:
    if as_json:
        click.echo(json.dumps({"at": wall_clock(), **row.to_json()}))
        return
    level = row.health.level
    line = f"{format_utc_time(wall_clock())} ", (level.name, LEVEL_STYLES[level]), f" {row.name}: {row.summary}"
    make_console(sys.stdout).print(Text.assemble(*line))
