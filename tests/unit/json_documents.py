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
from orchestrator.advised import finding_document
from orchestrator.cli import fence, maintenance, service
from orchestrator.cli.explain import explain
from orchestrator.cli.extract import extract
from orchestrator.cli.graph import graph
from orchestrator.cli.move import show_move
from orchestrator.cli.plan import as_document as plan_document
from orchestrator.cli.refusal import Refusal
from orchestrator.cli.run import tell
from orchestrator.cli.splitbrain import show
from orchestrator.cli.status import as_document as status_document
from orchestrator.cli.supervise import as_document as verdict_document
from orchestrator.cli.verify import as_document as verify_document
from orchestrator.config import Config
from orchestrator.probes.verify import Compared
from orchestrator.recovery.assessed import as_document as assessment_document
from orchestrator.recovery.files import Change, Entry, FileChange, FileReport
from orchestrator.run.verify import Verified
from orchestrator.supervisor.tell.alerts import Message
from states.advice.finding import Finding, Weight
from states.alarm import Alarm, Severity
from states.facts import ClusterFacts, FencingFact, LayerFact
from states.goal import Reached
from states.planning.assessment import assess
from states.planning.plan import plan
from states.rules.verify import Verification
from states.vocabulary import Layer
from states.watch.alert import Alert, Phase
from states.watch.picture import Move
from states.watch.supervise import Verdict
from tests.unit.stack_cluster import FENCED, OLD_STACK, ONE, OTHER, SERVICE, facts_of, loaded

ARCHIVE = Path(__file__).parents[1] / "recovery/released/archives/r0-linux-nas02-cfe0d2b3b1"

SPLIT = ("recover-both-wrote", "recover-saved-by-another-run", "volumes-one-lost-its-disk")
"""Situations: nobody has chosen yet; a recovery is under way; there are several volumes."""


def documents(folder: Path) -> dict[str, Any]:
    """By the command that prints it. `folder`: an empty one, to write into."""
    planned = load(HERE / "blank")
    seven = Compared(True, 7, ((0, 7),))
    return {
        "status": _status(loaded(folder, FENCED)) | _status(loaded(folder, SERVICE)),
        "plan": plan_document(plan(planned.goal, planned.facts, planned.ledger), planned.facts),
        "plan --to": _printed(lambda out: show_move(loaded(folder, OLD_STACK), None, as_json=True, stream=out)),
        "check": [finding_document(Finding(Weight.NOTE, "r0", "", "", ""), None)],
        "up": _outcome(loaded(folder)),
        "verify": verify_document(Verified("r0", ONE, seven, 28, 1.0, ((0, seven), (1, seven)))),
        "recover-splitbrain --plan": [{**_assessed(name), "files": _files()} for name in SPLIT],
        "splitbrain show": json.loads(_typed(show, str(ARCHIVE), "--json")),
        "move": _moved(loaded(folder, SERVICE)),
        "fence": _answered(fence, fence.fence, loaded(folder), None, OTHER, "--yes"),
        "fence-ack": _answered(fence, fence.fence_ack, loaded(folder), ([ONE], None), OTHER, "--yes"),
        "maintenance": _answered(maintenance, maintenance.maintenance, loaded(folder), {ONE}, "on"),
        "supervise --check": [verdict_document("nas", Verdict((_alert().alarm,)))],
        "watch": Move(0.0, "r0", None, Layer.UP, None).document(),
        "explain": json.loads(_typed(explain, "Diskless", "--json")),
        "graph": json.loads(_typed(graph, "--json")),
        "splitbrain extract": json.loads(_typed(extract, str(ARCHIVE), "--all", "--to", str(folder / "out"), "--json")),
        "error": {"error": Refusal("", 3).document()},
        "alert": json.loads(Message("nas", "1", 0.0, (_alert(),)).body),
    }


def _status(config: Config) -> dict[str, Any]:
    """One node hangs, and waits until the other one is off; a verify has ended."""
    seen = facts_of(config)
    hung = evolve(seen.node(ONE).with_layer(LayerFact("mount opt", Layer.HUNG, "", 570.0)),
                  ended=600.0, fencing=(FencingFact(OTHER, 566.0, ""),))
    volumes = load(HERE / "volumes-one-lost-its-disk").facts
    nodes = (node.with_side("r0", volumes.node(node.name).side("r0")) for node in seen.replace(hung).nodes)
    return status_document(config, ClusterFacts(tuple(nodes)), {"r0": Verification("r0", 1.0, ONE, 0)})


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
        tell(config, Reached(), facts_of(config), 1, as_json=True, quiet=False)
    return json.loads(out.getvalue())


def _moved(config: Config) -> Any:
    """Without nodes: what is seen of them is given, and the run does nothing."""
    async def look(_: Config) -> ClusterFacts:
        return facts_of(config)

    with mock.patch.object(service, "look_once", look), mock.patch.object(service, "go", return_value=(None, None, 0)):
        return json.loads(_typed(service.move, "files", "--json", config=config.path, log=None))


def _assessed(name: str) -> dict[str, Any]:
    case = load(HERE / name)
    return assessment_document(assess(case.goal, case.facts, case.goal.resources[0].name))


def _files() -> Any:
    entry = Entry("a", "f", 1)
    return FileReport(OTHER, ONE, (FileChange("", "a", Change.CHANGED, OTHER, "", entry, entry),)).document()


def _answered(module: ModuleType, command: click.Command, config: Config, answer: object, *words: str) -> Any:
    """What a command prints if the nodes answer so."""
    with mock.patch.object(module, "anyio", mock.Mock(run=mock.Mock(return_value=answer))):
        return json.loads(_typed(command, *words, "--json", config=config.path))


def _alert() -> Alert:
    return Alert(Alarm("split-brain", "r0", Severity.CRITICAL, ""), Phase.RAISED, 0.0, 0.0)
