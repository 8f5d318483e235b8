"""One example of each document that the program prints or sends as JSON, with every key that it can have."""

from __future__ import annotations

import io
import json
from collections.abc import Callable
from contextlib import redirect_stdout
from pathlib import Path
from types import ModuleType
from typing import Any, TextIO
from unittest import mock

import click
from attrs import evolve
from click.testing import CliRunner

from fixtures.situations import HERE, load
from fixtures.web.month import NOW, month_of_records
from orchestrator.advice_output import finding_to_json
from orchestrator.cli import maintenance
from orchestrator.cli.error_report import ErrorReport
from orchestrator.cli.explain import explain
from orchestrator.cli.graph import graph
from orchestrator.cli.plan import plan_to_json as plan_document
from orchestrator.cli.status_report import status_to_json as status_document
from orchestrator.cli.supervise import dry_run_result_to_json as verdict_document
from orchestrator.config import Config
from orchestrator.subjects.clients.before_move import OpenFiles
from orchestrator.subjects.fencing import command as fence
from orchestrator.subjects.rhcs.migrate_command import show_migration
from orchestrator.subjects.splitbrain.archives_command import extract, show
from orchestrator.subjects.splitbrain.assess import assessment_as_json as assessment_document
from orchestrator.subjects.splitbrain.file_changes import FileChange, FileChangeKind, FileReport
from orchestrator.subjects.splitbrain.file_tree import FileEntry
from orchestrator.subjects.up_down import move_command as move
from orchestrator.subjects.up_down.command import print_run_outcome
from orchestrator.subjects.verify.command import verify_result_to_json as verify_document
from orchestrator.subjects.verify.look import VerifyLogResult
from orchestrator.subjects.verify.run import VerifyOutcome
from orchestrator.supervisor.listeners.alerts import AlertMessage
from orchestrator.web.history_json import history_to_json
from states.health.problem_kinds import SPLIT_BRAIN
from states.history.incidents import history_from_records
from states.model.facts import ClusterFacts, LayerFact, PendingFenceFact
from states.model.goal import GoalReached
from states.model.problem import Problem, ProblemKind, Severity
from states.model.state_enums import Layer
from states.model.verify_record import VerifyResult
from states.planning.plan import build_plan
from states.planning.repair.plan import SupervisorDecision
from states.subjects.splitbrain.assessment import assess_split_brain
from states.watch.alert_schedule import Alert, AlertPhase
from states.watch.cluster_snapshot import StateTransition
from tests.support.stack_cluster import FENCED, OLD_STACK, ONE, OTHER, SERVICE, facts_of, loaded

ARCHIVE = Path(__file__).parents[1] / "splitbrain/released/archives/r0-linux-nas02-cfe0d2b3b1"

SPLIT = ("recover-both-wrote", "recover-saved-by-another-run", "volumes-one-lost-its-disk")
"""Situations: nobody has chosen yet; a recovery is under way; there are several volumes."""


def documents(folder: Path) -> dict[str, Any]:
    """By the command that prints it. `folder`: an empty one, to write into."""
    planned = load(HERE / "blank")
    seven = VerifyLogResult(True, 7, ((0, 7),))
    return {
        "status": _status(loaded(folder, FENCED)) | _status(loaded(folder, SERVICE)),
        "plan": plan_document(build_plan(planned.goal, planned.facts, planned.ledger), planned.facts),
        "plan --to": _printed(lambda out: show_migration(loaded(folder, OLD_STACK), None, as_json=True, stream=out)),
        "check": [finding_to_json(Problem(ProblemKind("any", Severity.NOTICE), "r0", "", "", ""), None)],
        "up": _outcome(loaded(folder)),
        "verify": verify_document(VerifyOutcome("r0", ONE, seven, 28, 1.0, ((0, seven), (1, seven)))),
        "recover-splitbrain --plan": [{**_assessed(name), "files": _files()} for name in SPLIT],
        "splitbrain show": json.loads(_typed(show, str(ARCHIVE), "--json")),
        "move": _moved(loaded(folder, SERVICE)),
        "fence": _answered(fence, fence.fence, loaded(folder), None, OTHER, "--yes"),
        "fence-ack": _answered(fence, fence.fence_ack, loaded(folder), ([ONE], None), OTHER, "--yes"),
        "maintenance": _answered(maintenance, maintenance.maintenance, loaded(folder), {ONE}, "on"),
        "supervise --check": [verdict_document("nas", SupervisorDecision((_alert().alarm,)))],
        "watch": StateTransition(0.0, "r0", None, Layer.UP, None).to_json_dict(),
        "history": {"cluster": "nas", **_history(), "skipped": [{"source": ONE, "why": ""}]},
        "explain": json.loads(_typed(explain, "Diskless", "--json")),
        "graph": json.loads(_typed(graph, "--json")),
        "splitbrain extract": json.loads(_typed(extract, str(ARCHIVE), "--all", "--to", str(folder / "out"), "--json")),
        "error": {"error": ErrorReport("", 3).to_json()},
        "alert": json.loads(AlertMessage("nas", "1", 0.0, (_alert(),)).json_body),
    }


def _status(config: Config) -> dict[str, Any]:
    """One node hangs, and waits until the other one is off; a verify has ended."""
    seen = facts_of(config)
    hung = evolve(
        seen.node(ONE).with_layer(LayerFact("mount opt", Layer.HUNG, "", 570.0)),
        ended=600.0,
        fencing=(PendingFenceFact(OTHER, 566.0, ""),),
    )
    volumes = load(HERE / "volumes-one-lost-its-disk").facts
    nodes = (node.with_side("r0", volumes.node(node.name).side("r0")) for node in seen.with_node(hung).nodes)
    return status_document(config, ClusterFacts(tuple(nodes)), {"r0": VerifyResult("r0", 1.0, ONE, 0)})


def _history() -> dict[str, Any]:
    return history_to_json(history_from_records(month_of_records(), NOW - 30 * 86400, None, NOW))


def _printed(command: Callable[[TextIO], object]) -> Any:
    out = io.StringIO()
    command(out)
    return json.loads(out.getvalue())


def _typed(command: click.Command, *words: str, **obj: Path | None) -> str:
    ran = CliRunner().invoke(command, words, obj=obj, standalone_mode=False, catch_exceptions=False)
    assert ran.return_value == 0, ran.output
    return ran.stdout


def _outcome(config: Config) -> Any:
    with redirect_stdout(io.StringIO()) as out:
        print_run_outcome(config, GoalReached(), facts_of(config), 1, as_json=True, quiet=False)
    return json.loads(out.getvalue())


def _moved(config: Config) -> Any:
    """Without nodes: what is seen of them is given, and the run does nothing."""

    async def look(*_: object) -> tuple[ClusterFacts, OpenFiles]:
        return facts_of(config), OpenFiles()

    with (
        mock.patch.object(move, "_look_before_move", look),
        mock.patch.object(move, "move_service", return_value=(GoalReached(), facts_of(config), 0)),
        mock.patch.object(move, "warn_of_differences", return_value=[]),
    ):
        return json.loads(_typed(move.move, "files", "--json", config=config.path, log=None))


def _assessed(name: str) -> dict[str, Any]:
    case = load(HERE / name)
    return assessment_document(assess_split_brain(case.goal, case.facts, case.goal.resources[0].name))


def _files() -> Any:
    entry = FileEntry("a", "f", 1)
    return FileReport(OTHER, ONE, (FileChange("", "a", FileChangeKind.CHANGED, OTHER, "", entry, entry),)).as_json()


def _answered(module: ModuleType, command: click.Command, config: Config, answer: object, *words: str) -> Any:
    """What a command prints if the nodes answer so."""
    with mock.patch.object(module, "anyio", mock.Mock(run=mock.Mock(return_value=answer))):
        return json.loads(_typed(command, *words, "--json", config=config.path))


def _alert() -> Alert:
    return Alert(Problem(SPLIT_BRAIN, "r0", ""), AlertPhase.RAISED, 0.0, 0.0)
