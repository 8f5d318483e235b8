"""Asks all clusters of a folder at once, and makes a row for each. An error of one cluster is shown in its row."""

from __future__ import annotations

import json
import resource
import sys
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path

import anyio
import click
from attrs import define, evolve, field

from orchestrator.advice_output import GIVEN_CONFIG_PATH
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.error_report import ErrorReport
from orchestrator.cli.passing_lines import run_with_passing_lines
from orchestrator.config import Config, load
from orchestrator.config.errors import ConfigMistakesError
from orchestrator.config.folder import load_each
from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.probes.all_probes import gaps_among
from orchestrator.probes.health import cluster_health
from orchestrator.render.overview import ClusterRow, overview_screen, print_overview, worst_first
from states.health.serving_summary import ServingState
from states.model.facts import ClusterFacts
from states.model.goal import RefusalKind, RunLedger
from states.model.problem import Problem
from states.watch.cluster_health import ClusterHealth, HealthLevel, first_and_count

MakeRow = Callable[[Config], Awaitable[ClusterRow]]
EXIT_CODES_FIRST_WINS = (1, 2, 6)
"""A bug, a wrong file, a node that cannot be reached: with these the answer is not complete."""


@define(eq=False)
class Overview:
    """The clusters of a file or a folder, and the rows that are known so far."""

    configs: list[Config] = field(factory=list)
    rows: dict[Path, ClusterRow] = field(factory=dict)

    @classmethod
    def read(cls, path: Path, read_file: Callable[[Path], Config] = load) -> Overview:
        """Read the clusters of a file or a folder. A file that is refused gets its row at once. Raises ConfigError for
        a folder without a cluster."""
        found = cls()
        for file, one in load_each([path], read_file).items():
            if isinstance(one, Config):
                found.configs.append(one)
            else:
                found.rows[file] = row_from_error(file, "", one)
        read = {file.resolve() for file in (*found.rows, *(one.path for one in found.configs))}
        for below in sorted(one for one in path.glob("*/cluster.toml") if one.resolve() not in read):
            click.echo(f"warning: {below} is not read, because it is in a subfolder", err=True)
        allow_many_connections()
        return found

    @property
    def waiting(self) -> list[Config]:
        """The clusters without a row."""
        return [config for config in self.configs if config.path not in self.rows]

    @property
    def waiting_names(self) -> list[str]:
        """The names of the clusters without a row."""
        return [config.cluster.name for config in self.waiting]

    async def ask_all(self, make_row: MakeRow) -> None:
        """Ask all clusters at once, and return when every cluster has its row."""
        async with anyio.create_task_group() as group:
            for config in self.configs:
                group.start_soon(self._ask_one, make_row, config)

    async def _ask_one(self, make_row: MakeRow, config: Config) -> None:
        GIVEN_CONFIG_PATH.set(config.path)  # in this task only
        try:
            self.rows[config.path] = await make_row(config)
        except Exception as error:  # noqa: BLE001 - it is reported in the row, so that it hides no other cluster
            self.rows[config.path] = row_from_error(config.path, config.cluster.name, error)


def allow_many_connections() -> None:
    """Raise the limit of open files. The usual 1024 are too few for some hundred pairs."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


def show_overview(overview: Overview, make_row: MakeRow, command: str, as_json: bool) -> int:
    """Print a row for each cluster, and return the exit code. `command`: what shows one cluster in full."""

    async def ask_with_progress() -> None:
        await run_with_passing_lines(
            lambda height: overview_screen(overview.rows.values(), overview.waiting_names, height),
            lambda: run_with_busy_notice(
                "Asking all clusters",
                lambda: overview.ask_all(make_row),
                quiet=sys.stdout.isatty() or not sys.stderr.isatty(),
            ),
        )

    if as_json:
        anyio.run(overview.ask_all, make_row)
        click.echo(json.dumps([row.to_json() for row in worst_first(overview.rows.values())], indent=2))
    else:
        anyio.run(ask_with_progress)
        print_overview(overview.rows.values(), command, sys.stdout)
    return exit_code_for_rows(overview.rows.values())


def exit_code_for_rows(rows: Iterable[ClusterRow]) -> int:
    """Return one exit code for all rows: the first of EXIT_CODES_FIRST_WINS that occurs, or else the highest."""
    codes = {row.exit_code for row in rows}
    return next((code for code in EXIT_CODES_FIRST_WINS if code in codes), max(codes, default=0))


def row_from_facts(
    config: Config, facts: ClusterFacts, ledger: RunLedger | None = None, probed: tuple[Problem, ...] = ()
) -> ClusterRow:
    """Build the row that `status` and `watch` show for a cluster."""
    health = cluster_health(config, facts, probed, ledger)
    for gap in gaps_among(probed) if health.level is HealthLevel.OK else ():
        health = evolve(health, summary=f"{gap.what}; {gap.evidence}")
    code = 0 if all(node.reachable for node in facts.nodes) else RefusalKind.UNREACHABLE.value
    return ClusterRow(config.path, config.cluster.name, health, code)


def row_from_error(path: Path, cluster: str, error: Exception) -> ClusterRow:
    """The row of a cluster for which a command has no result."""
    if isinstance(error, OrchestrateError):
        report = ErrorReport.from_error(error)
    else:
        from orchestrator.logs import write_traceback_file

        report = ErrorReport(f"a bug: {type(error).__name__}. Please report it with {write_traceback_file(error)}", 1)
    health = ClusterHealth(HealthLevel.UNKNOWN, report.what.removeprefix(f"{path}: "))
    if isinstance(error, ConfigMistakesError):
        health = ClusterHealth(
            HealthLevel.UNKNOWN, first_and_count([str(one).split("\n")[0] for one in error.mistakes])
        )
    elif isinstance(error, RefusedError) and error.refused.kind is RefusalKind.UNREACHABLE:
        health = ClusterHealth(HealthLevel.CRITICAL, report.seen, ServingState.UNKNOWN)
    before = GIVEN_CONFIG_PATH.set(path)
    try:
        return ClusterRow(path, cluster, health, report.exit_code, {"error": report.to_json()})
    finally:
        GIVEN_CONFIG_PATH.reset(before)
