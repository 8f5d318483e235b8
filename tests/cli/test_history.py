"""`orchestrate history` and `journal` as they are typed. The nodes' side is a real shell in a folder of the test."""

from __future__ import annotations

import json
import shutil
import subprocess
import time
from html.parser import HTMLParser
from pathlib import Path

import anyio
import click
import pytest
from attrs import define, field
from click.testing import CliRunner

from orchestrator.cli import common
from orchestrator.cli.history import history
from orchestrator.cli.journal import journal
from orchestrator.cli.moments import parse_moment
from orchestrator.run.history import (
    FULL_BYTES,
    NodeHistoryError,
    append_history,
    append_history_on_node,
    read_history_on_node,
)
from orchestrator.run.journal import STATE, Journal, node_supervisor_journal
from orchestrator.transport import CommandExited, CommandNotSent, TransportFailure
from states.history.records import Deed, DeedKind
from tests.states.incidents_support import ALONE, LOST, MOVED, STOPPED, WELL, watch
from tests.support.stack_cluster import ONE, OTHER, loaded

NOW = 1_800_000_000.0  # 2027-01-15 08:00 UTC
NIGHT = NOW - 5 * 3600
EVIL = "</style></h3><img src=x onerror=alert(1)>\"'&\x1b[2J[red]"


@define
class ShellNodes:
    """A transport to nodes whose /var/lib/orchestrate is a folder here."""

    folder: Path
    dead: set[str] = field(factory=set)

    async def run(self, command):
        if command.host in self.dead:
            return CommandNotSent(TransportFailure.UNREACHABLE, "no route")
        return self._run_here(command)

    def _run_here(self, command):
        argv = [word.replace(str(STATE), str(self.folder / command.host)) for word in command.argv]
        ran = subprocess.run(argv, input=command.stdin or b"", capture_output=True)
        return CommandExited(ran.returncode, ran.stdout, ran.stderr)

    async def aclose(self):
        pass


@define
class Desk:
    config: object
    nodes: ShellNodes
    service: Path

    @property
    def journal(self):
        return common.journal_path(self.config)

    def type(self, command, *words):
        obj = {"config": self.config.path}
        return CliRunner().invoke(command, words, obj=obj, standalone_mode=False, catch_exceptions=False)

    def put_on_node(self, node, records):
        anyio.run(append_history_on_node, self.nodes, node, self.config.cluster.name, records)


@pytest.fixture
def desk(tmp_path, monkeypatch):
    config, nodes = loaded(tmp_path), ShellNodes(tmp_path / "nodes")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "home"))
    monkeypatch.setattr("orchestrator.cli.journal.STATE", tmp_path / "state")
    monkeypatch.setattr(common, "make_transport", lambda _: nodes)
    for module in ("cli.history", "cli.moments"):
        monkeypatch.setattr(f"orchestrator.{module}.wall_clock", lambda: NOW)
    service = tmp_path / "state" / config.cluster.name / "journal.jsonl"
    with monkeypatch.context() as zone, Journal(service, lambda: NIGHT):
        zone.setenv("TZ", "CET-1")
        time.tzset()
        yield Desk(config, nodes, service)
    time.tzset()


def test_one_incident_is_put_together_from_a_service_a_user_and_both_nodes(desk):
    append_history(desk.service, watch("admin1", NIGHT + 100, (NIGHT - 999, WELL), (NIGHT, LOST), ended=True))
    there = node_supervisor_journal(desk.config.cluster.name, desk.nodes.folder / OTHER)
    there.parent.mkdir(parents=True)
    append_history(there, watch("b", NIGHT + 300, (NIGHT + 101, LOST), (NIGHT + 210, ALONE), ended=True))
    desk.put_on_node(ONE, watch("a", NOW, (NIGHT + 301, MOVED)))
    with Journal(desk.journal, lambda: NIGHT + 200) as own:
        own.write({"kind": "fence-ack", "node": "a", "by": "root@desk", "told": ["b"]})
    ran = desk.type(history, "--since", "yesterday", "-v")
    assert ran.stderr == ""
    assert ran.stdout.splitlines()[:5] == [
        "2027-01-15 04:00:00 to 04:05:00  Outage",
        "  a was lost.",
        "  Clients were not served for about 3 min 30 s, until b took over.",
        "  root@desk confirmed that a has no power.",
        "  For 1 min 30 s, only b had the newest data.",
    ]
    assert "    04:01:41  The supervisor on b begins to watch." in ran.stdout
    assert "2027-01-14 00:00 to 2027-01-15 09:00 CET" in ran.stdout


def test_a_node_that_does_not_answer_is_named_and_skipped(desk):
    desk.put_on_node(OTHER, watch("b", NOW, (NIGHT - 999, WELL), (NIGHT, STOPPED), (NIGHT + 8, WELL)))
    desk.nodes.dead.add(ONE)
    ran = desk.type(history, "--json")
    told = json.loads(ran.stdout)
    assert (ran.return_value, ran.stderr) == (0, f"warning: the history of {ONE} is skipped: unreachable: no route\n")
    assert [one["source"] for one in told["skipped"]] == [ONE]
    assert told["incidents"][0]["outages"] == [{"start": NIGHT, "end": NIGHT + 8, "planned": False, "exact": True}]
    offline = desk.type(history, "--offline")
    assert (offline.stderr, "No supervisor has recorded anything" in offline.stdout) == ("", True)


class Parsed(HTMLParser):
    def __init__(self, page):
        super().__init__()
        self.tags, self.attributes, self.text = set(), [], ""
        self.feed(page)

    def handle_starttag(self, tag, attrs):
        self.tags.add(tag)
        self.attributes += attrs

    def handle_data(self, data):
        self.text += data


def test_names_from_users_and_nodes_stay_text(desk, tmp_path):
    broken = STOPPED | {"why": EVIL, "alarms": (EVIL,)}
    records = watch(EVIL, NOW, (NIGHT - 999, WELL), (NIGHT, broken), (NIGHT + 8, WELL | {"nodes": (EVIL,)}))
    desk.put_on_node(ONE, [*records, *(Deed(NIGHT + 1, kind, EVIL, EVIL, EVIL) for kind in DeedKind)])
    desk.type(history, "--html", str(tmp_path / "report.html"))
    page, shown = Parsed((tmp_path / "report.html").read_text()), EVIL.replace("\x1b", "\ufffd")
    assert not page.tags & {"img", "script", "link"}
    assert not {name for name, _ in page.attributes} & {"src", "onerror"}
    assert ("title", f"Outage: {shown}") in page.attributes
    assert f"{shown} confirmed that {shown} has no power" in page.text
    assert f"The verify of {shown} on {shown} found no difference." in page.text
    assert f"  {shown}\n" in desk.type(history).stdout


def test_the_journal_of_a_released_version_is_read(desk):
    desk.journal.parent.mkdir(parents=True)
    shutil.copy(Path(__file__).parents[1] / "splitbrain/released/journal.jsonl", desk.journal)
    ran = desk.type(history, "--since", "2020-01-01")
    assert (ran.stderr, "loses its changes of r0." in ran.stdout) == ("", True)


def test_a_damaged_journal_is_named_and_the_history_is_told(desk):
    append_history(desk.service, watch("x", NOW, (NIGHT, WELL)))
    desk.service.write_text("damaged\nlines\n")
    ran = desk.type(history)
    assert f"{desk.service} is skipped: The journal is damaged" in ran.stderr
    assert "Availability: 100 %" in ran.stdout


@pytest.mark.parametrize("words", [("--since", "soon"), ("--since", "2030-01-01"), ("--since", "1h", "--until", "2h")])
def test_a_period_that_is_none_is_refused(desk, words):
    with pytest.raises(click.UsageError, match=r"--since|no time"):
        desk.type(history, *words)


def test_times_are_local_unless_they_name_a_zone(desk):
    typed = ("90min", "today", "2027-01-15 08:00", "2027-01-15T08:00Z")
    assert [NOW - parse_moment(one, NOW) for one in typed] == [5400, 9 * 3600, 3600, 0]


def test_the_copy_on_a_node_is_bounded_and_a_newer_format_is_left_alone(desk):
    name, folder = desk.config.cluster.name, desk.nodes.folder / ONE
    first, second = (Deed(NOW, DeedKind.FENCE, by) for by in "ab")
    desk.put_on_node(ONE, [first])
    with (folder / "history" / f"{name}.history").open("ab") as file:
        file.write(b"x" * FULL_BYTES)
    desk.put_on_node(ONE, [second])
    assert (folder / "history" / f"{name}.history").stat().st_size < 200
    assert anyio.run(read_history_on_node, desk.nodes, ONE, name) == [first, second]
    (folder / "format").write_text("2\n")
    with pytest.raises(NodeHistoryError, match="newer format"):
        desk.put_on_node(ONE, [first])


def test_journal_finds_the_journal_of_the_service(desk):
    for path, times in ((desk.journal, (NIGHT, NOW - 10)), (desk.service, (NOW - 60,))):
        with Journal(path, lambda: 0) as one:
            one.write(*({"at": at, "kind": "marked", "node": "a", "text": ""} for at in times))

    def times(*words):
        return [json.loads(line)["at"] for line in desk.type(journal, "--json", *words).stdout.splitlines()]

    assert times() == [NIGHT, NOW - 60, NOW - 10]
    assert times("-n", "2") == times("--since", "1h") == [NOW - 60, NOW - 10]
    assert desk.type(journal, "--since", "1s").stdout == "The journal has no record since then.\n"


def test_a_journal_that_the_user_may_not_read_is_named(desk, monkeypatch):
    real = Path.open

    def closed(path, *given, **more):
        if path == desk.service:
            raise PermissionError(13, "Permission denied")
        return real(path, *given, **more)

    monkeypatch.setattr(Path, "open", closed)
    assert f"{desk.service}. To include it, use sudo." in desk.type(journal).stderr
