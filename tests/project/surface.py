"""Everything that scripts and monitoring can rely on, a line for each: from commands and keys to metrics and JSON.

`python -m tests.project.surface` adds what is new to `released_surface.txt`. A line leaves that list only by hand.
"""

from __future__ import annotations

import inspect
import json
import re
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, get_args, get_origin

import anyio
import attrs
import click

import fixtures.lab
from orchestrator import errors
from orchestrator.cli import cli
from orchestrator.config import Config
from orchestrator.documentation_search import read_manual_pages
from orchestrator.run.journal import JournalError
from orchestrator.subjects.splitbrain.manifest import DamagedArchiveError
from orchestrator.supervisor.listeners.http_server import HttpRequest, HttpResponse, HttpServer
from orchestrator.supervisor.listeners.metrics import COUNTERS, GAUGES, SnapshotBoard
from orchestrator.supervisor.listeners.prometheus_format import process_metrics
from orchestrator.web import PageAccessGuard, StatusWebSite
from states.model.goal import RefusalKind
from tests.project.json_documents import documents

RELEASED = Path(__file__).with_name("released_surface.txt")
TABLES = (
    ("commands", "exit", r"^\| (\d+) \|"),
    ("alarms", "alarm", r"^\| `([\w-]+)` \|"),
    ("safety", "rule", r"^\| `([\w-]+)` \|"),
)
"""Other tests hold these pages to what the program does."""
ROUTES = ("/", "/metrics", "/healthz", "/readyz")
EXITS = {
    "a bug": errors.OrchestrateError.code,
    "wrong usage or configuration": errors.ConfigError.code,
    "an archive that is damaged": DamagedArchiveError.code,
    "refused by a safety rule": RefusalKind.RULE.value,
    "a step failed on a node": RefusalKind.FAILED.value,
    "the journal cannot be used": JournalError.code,
    "a deadline passed": RefusalKind.DEADLINE.value,
    "a node cannot be reached": RefusalKind.UNREACHABLE.value,
    "another command is running": errors.LeaseHeldError.code,
    "somebody answered no": errors.UserDeclinedError.code,
}
NAMED = frozenset({"nodes", "resources", "sides", "volumes", "layers", "not_up", "hung", "services"})
"""Objects in JSON whose keys are names."""


def commands(command: click.Command, path: str) -> Iterator[str]:
    """A command with its arguments, options and what they accept, and those below it."""
    yield f"command {path}"
    for one in command.params:
        if not isinstance(one, click.Option):
            yield f"argument {path} {one.name}"
            continue
        for name in (*one.opts, *one.secondary_opts):
            yield f"option {path} {name} {'flag' if one.is_flag else one.type.name}"
            for choice in getattr(one.type, "choices", ()):
                yield f"choice {path} {name} {getattr(choice, 'value', choice)}"
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from commands(command.get_command(context, name), f"{path} {name}")


def keys(section: type, path: str) -> Iterator[str]:
    """`key resource.NAME.disk`, and whether it may be left out."""
    for one in attrs.fields(attrs.resolve_types(section)):
        at = f"{path}{one.name}"
        inner = [kind for kind in (one.type, *get_args(one.type)) if attrs.has(kind)]
        if inner:
            yield from keys(inner[-1], f"{at}.NAME." if get_origin(one.type) is dict else f"{at}.")
        else:
            yield f"key {at}"
            if one.default is not attrs.NOTHING:
                yield f"key {at} may be left out"


def tables() -> Iterator[str]:
    """What the manual lists: exit codes, alarms and rules."""
    for page, word, pattern in TABLES:
        yield from (f"{word} {name}" for name in re.findall(pattern, read_manual_pages()[page], re.MULTILINE))


def metrics() -> Iterator[str]:
    """Each metric and its labels."""
    counters = {f"orchestrate_{name}_total": ("cluster",) for name in COUNTERS}
    own = {one.name: one.labels for one in process_metrics()}
    for name, labels in ({name: labels for name, (_, labels) in GAUGES.items()} | counters | own).items():
        yield f"metric {name}"
        yield from (f"label {name} {label}" for label in labels)


async def routes() -> list[str]:
    """What the supervisor's address answers to."""
    board = SnapshotBoard()
    pages = HttpServer("127.0.0.1:0", board, float, None, StatusWebSite(board, float, PageAccessGuard()))
    asked = {
        path: await pages.route_request(HttpRequest(b"GET", path, headers={b"host": b"localhost"})) for path in ROUTES
    }
    return [
        f"route {path}" for path, answer in asked.items() if isinstance(answer, HttpResponse) and answer.status == 200
    ]


def python() -> Iterator[str]:
    """The functions of `fixtures.lab` that the lab's page shows, with their parameters."""
    example = re.search(r"^## From Python\n(.*?)^## ", read_manual_pages()["lab"], re.MULTILINE | re.DOTALL)
    assert example is not None
    for name in sorted({"__init__", *re.findall(r"\blab\.(\w+)\(", example[1])}):
        parameters = list(inspect.signature(getattr(fixtures.lab.Lab, name)).parameters)[1:]
        yield f"python fixtures.lab.Lab.{name}"
        yield from (f"python fixtures.lab.Lab.{name} {one}" for one in parameters)
    yield from (f"python fixtures.lab.LabSpec {one.name}" for one in attrs.fields(fixtures.lab.LabSpec))


def paths(value: Any, at: str) -> Iterator[str]:
    """`nodes.NAME.state` for every value in a JSON document."""
    if not at.endswith(("[]", ".NAME")):
        yield at
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from paths(inner, f"{at}.NAME" if at.rpartition(".")[2] in NAMED else f"{at}.{key}")
    elif isinstance(value, list):
        for one in value:
            yield from paths(one, f"{at}[]")


def json_keys() -> Iterator[str]:
    """What `--json` prints, and the document of an alert."""
    with TemporaryDirectory() as folder:
        for name, document in documents(Path(folder)).items():
            found = paths(json.loads(json.dumps(document, default=str)), "")
            yield from (f"json {name} {path.lstrip('.')}" for path in found if path)


def offered() -> set[str]:
    """All of it."""
    exits = (f"exit {code} {meaning}" for meaning, code in EXITS.items())
    return {
        *commands(cli, "orchestrate"),
        *keys(Config, ""),
        *tables(),
        *metrics(),
        *exits,
        *anyio.run(routes),
        *python(),
        *json_keys(),
    }


if __name__ == "__main__":
    RELEASED.write_text("".join(f"{line}\n" for line in sorted(offered() | set(RELEASED.read_text().splitlines()))))
