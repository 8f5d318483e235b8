"""`orchestrate check` for a folder: the worst finding of each cluster."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from pathlib import Path

from orchestrator.advice_output import finding_to_json
from orchestrator.cli.check_offline import offline_findings
from orchestrator.cli.common import complete_config_from_nodes
from orchestrator.cli.overview import Overview, show_overview
from orchestrator.config import Config
from orchestrator.config.errors import ConfigMistakesError
from orchestrator.config.parse_offline import parse_config_offline
from orchestrator.render.overview import ClusterRow
from states.health.assessment import Assessment
from states.health.cluster_findings import exit_code_for_findings
from states.health.serving_summary import ServingState
from states.model.facts import ClusterFacts
from states.model.problem import Problem
from states.model.state_enums import Direction
from states.watch.cluster_health import judge_findings

CollectFindings = Callable[[Config], Awaitable[tuple[tuple[Problem, ...], ClusterFacts]]]


def check_folder(folder: Path, collect: CollectFindings, command: str, as_json: bool) -> int:
    """Check all clusters at once, and return the exit code. `command`: what checks one of them in the same way."""

    async def make_row(written: Config) -> ClusterRow:
        config = await complete_config_from_nodes(written)
        found, facts = await collect(config)
        served = Assessment(config.build_goal(Direction.UP), facts).serving.answer
        return _row_from_findings(config, found, served, exit_code_for_findings(found))

    return show_overview(Overview.read(folder), make_row, command, as_json)


def check_folder_offline(folder: Path, as_json: bool) -> int:
    """Only read the files, and return the exit code."""
    notes: dict[Path, tuple[Problem, ...]] = {}

    def read_file(path: Path) -> Config:
        parsed = parse_config_offline(path)
        if parsed.mistakes:
            raise ConfigMistakesError(path, parsed.mistakes)
        notes[path] = offline_findings(path, parsed)
        return parsed.config

    async def make_row(config: Config) -> ClusterRow:
        return _row_from_findings(config, notes[config.path], None, 0)

    return show_overview(Overview.read(folder, read_file), make_row, "check --offline", as_json)


def _row_from_findings(
    config: Config, found: tuple[Problem, ...], served: ServingState | None, code: int
) -> ClusterRow:
    details: dict[str, object] = {"findings": [finding_to_json(one, config.path) for one in found]}
    return ClusterRow(config.path, config.cluster.name, judge_findings(found, served), code, details)
