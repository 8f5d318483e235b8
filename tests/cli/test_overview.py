"""`status`, `check` and `watch` for a folder, and `status --plugin`, on simulated pairs behind real SSH."""

from __future__ import annotations

import json
import re
import shutil
import signal

import anyio
import httpx
import pytest
from attrs import evolve

from orchestrator.cli import impatient_look
from orchestrator.config import load
from orchestrator.probes import health as health_module
from tests.cli.cli_support import UNREACHABLE
from tests.support.folder_of_pairs import SERVER, STANDBY, exit_code_of, folder_of_pairs, running

WORST_FIRST = [
    ("CRITICAL", "simulated-3"),
    ("UNKNOWN", "wrong.toml"),
    ("WARNING", "simulated-2"),
    ("OK", "simulated-1"),
]


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """One pair is well, one has lost its standby, one its server, and one file is wrong."""
    with folder_of_pairs(tmp_path_factory.mktemp("pairs"), 3) as (well, spare_lost, server_lost):
        spare_lost.power_off(STANDBY)
        server_lost.power_off(SERVER)
        (well.path.parent / "wrong.toml").write_text(well.path.read_text().replace("minor", "minr"))
        yield well.path.parent


@pytest.fixture
def typed(capsys):
    def run(path, *words):
        code = exit_code_of(path, *words)
        return code, capsys.readouterr().out

    return run


@pytest.mark.parametrize("words", [("status",), ("watch", "--once")])
def test_one_line_for_each_cluster_the_worst_first(folder, typed, words):
    code, text = typed(folder, *words)
    _, *rows, total, more = text.splitlines()
    assert [tuple(row.split()[:2]) for row in rows] == WORST_FIRST
    assert rows[1].endswith("resource.r0.minr: unknown key. Did you mean `minor`?")
    assert total == "4 clusters: 1 critical, 1 unknown, 1 warning, 1 ok"
    assert more == f"To see all about simulated-3: orchestrate -c {folder}/pair-3.toml status"
    assert (code, "\x1b" in text) == (2, False)


def test_scripts_get_each_status_with_commands_for_its_own_file(folder, typed):
    lost, wrong, _, well = json.loads(typed(folder, "status", "--json")[1])
    assert (lost["state"], lost["served"], lost["exit_code"]) == ("critical", "unknown", 6)
    assert lost["status"]["advice"]["argv"][:4] == ["orchestrate", "-c", f"{folder}/pair-3.toml", "fence-ack"]
    assert (wrong["cluster"], wrong["error"]["exit_code"]) == (None, 2)
    assert well["status"] == json.loads(typed(folder / "pair-1.toml", "status", "--json")[1])


def test_check_has_the_findings_of_each_cluster(folder, typed):
    code, text = typed(folder, "check", "--json")
    rows = {row["cluster"]: row for row in json.loads(text)}
    assert (code, [row["exit_code"] for row in rows.values()]) == (2, [6, 2, 6, 0])
    assert "linux-nas02: it cannot be reached" in rows["simulated-2"]["summary"]
    assert rows["simulated-1"]["findings"] == json.loads(typed(folder / "pair-1.toml", "check", "--json")[1])


def test_offline_finds_a_name_that_is_taken(tmp_path, typed):
    (tmp_path / "a.toml").write_text(UNREACHABLE)
    assert typed(tmp_path, "check", "--offline")[0] == 0
    assert typed(tmp_path, "status")[0] == 6
    shutil.copy(tmp_path / "a.toml", tmp_path / "b.toml")
    code, text = typed(tmp_path, "check", "--offline")
    assert (code, f"b.toml   cluster.name: 'nas' is also the name in {tmp_path}/a.toml" in text) == (2, True), text


def test_a_folder_without_a_cluster_is_an_error(tmp_path, typed):
    assert typed(tmp_path, "status") == (2, "")
    assert typed(tmp_path, "status", "--plugin") == (3, f"DRBD UNKNOWN - {tmp_path}: the folder has no *.toml\n")


def test_an_adopted_pair_without_a_node_that_answers_is_critical(tmp_path, typed):
    (tmp_path / "a.toml").write_text(UNREACHABLE.replace('disk = "/dev/vg0/r0"', ""))
    for words in (("status",), ("watch", "--once")):
        code, text = typed(tmp_path, *words)
        assert (code, "CRITICAL  nas      unknown  no node answers" in text) == (6, True), text


def test_all_clusters_are_asked_at_once(folder, typed, monkeypatch):
    read, asked = impatient_look.ImpatientLook.read_facts, []

    async def read_when_all_have_begun(look):
        asked.append(anyio.Event())
        if len(asked) == 3:
            asked[0].set()
        with anyio.fail_after(30):
            await asked[0].wait()
        return await read(look)

    monkeypatch.setattr(impatient_look.ImpatientLook, "read_facts", read_when_all_have_begun)
    assert "1 critical, 1 unknown, 1 warning, 1 ok" in typed(folder, "status")[1]


def test_a_bug_in_one_cluster_hides_no_other(folder, typed, monkeypatch, tmp_path):
    judge = health_module.judge_health
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setattr(
        health_module, "judge_health", lambda *given: 1 / 0 if given[1].cluster == "simulated-2" else judge(*given)
    )
    code, text = typed(folder, "status")
    (crash,) = tmp_path.glob("orchestrate-crash-*")
    assert f"simulated-2  -        -          a bug: ZeroDivisionError. Please report it with {crash}" in text
    assert (code, "1 critical, 2 unknown, 1 ok" in text) == (1, True)
    assert typed(folder / "pair-2.toml", "status", "--plugin")[0] == 3


@pytest.mark.parametrize(
    ("file", "code", "start", "data"),
    [
        ("pair-1.toml", 0, "OK - simulated-1: files runs on linux-nas01", "nodes=2;;;0;2 served=1;;;0;1 alarms=0;;;0"),
        ("pair-2.toml", 1, "WARNING - simulated-2 (served: yes): linux-nas02 cannot", "nodes=1;;;0;2 served=1;"),
        ("pair-3.toml", 2, "CRITICAL - simulated-3 (served: unknown): clients", "nodes=1;;;0;2 alarms="),
        ("wrong.toml", 3, "UNKNOWN - wrong.toml: line", "time="),
        ("missing.toml", 3, "UNKNOWN - missing.toml", "time="),
        ("", 2, "CRITICAL - 4 clusters", "critical=1;;;0;4 unknown=1;;;0;4 warning=1;;;0;4 ok=1;;;0;4"),
    ],
)
def test_the_plugin_prints_one_line(folder, typed, file, code, start, data):
    found, text = typed(folder / file, "status", "--plugin")
    assert re.fullmatch(rf"DRBD {re.escape(start)}[^|\n]* \|( [a-z_]+=[0-9.]+[sB]?;;;0(;\d+)?)+\n", text), text
    assert (found, f"| {data}" in text) == (code, True), text


@pytest.mark.parametrize("words", [("--jsn",), ("--json",), ("nas1",), ("--timeout", "0"), ("--timeout",)])
def test_wrong_usage_of_the_plugin_is_unknown(folder, typed, words):
    code, text = typed(folder, "status", "--plugin", *words)
    assert (code, text.startswith("DRBD UNKNOWN - "), text.count("\n")) == (3, True, 1)


def test_a_refused_login_is_unknown(folder, typed, tmp_path):
    path = tmp_path / "cluster.toml"
    path.write_text((folder / "pair-1.toml").read_text().replace("../", f"{folder.parent}/").replace('"root"', '"x"'))
    code, text = typed(path, "status", "--plugin")
    assert (code, "refused our key" in text) == (3, True), text


def test_the_plugin_ends_at_its_limit(folder, typed, monkeypatch):
    monkeypatch.setattr(impatient_look, "add_health_check_results", lambda *_: anyio.sleep_forever())
    code, text = typed(folder / "pair-1.toml", "status", "--plugin", "--timeout", "1")
    assert (code, text.partition(" |")[0]) == (3, "DRBD UNKNOWN - simulated-1: no result within 1 s")


def test_a_slow_node_is_waited_for_although_its_peer_has_it_as_off(folder, monkeypatch):
    """It answers to `true`, so it runs again."""
    look_at_node = impatient_look.NodeScriptRunner.look_at_node
    connected = anyio.Event()

    async def look_slowly(remote, node, zeros):
        reply = await look_at_node(remote, node, zeros)
        if node == "linux-nas02":
            connected.set()
            await anyio.sleep(impatient_look.KNOWN_OFF_SECONDS + 1)
            return reply
        await connected.wait()
        return evolve(reply, facts=evolve(reply.facts, off=("linux-nas02",)))

    async def look():
        return await impatient_look.ImpatientLook(load(folder / "pair-1.toml")).read_facts()

    monkeypatch.setattr(impatient_look.NodeScriptRunner, "look_at_node", look_slowly)
    assert anyio.run(look).node("linux-nas02").reachable


def test_watch_has_all_clusters_on_the_screen_and_on_the_page(folder):
    with running(folder, "watch", terminal=True) as watch:
        watch.read_until("4 clusters: 1 critical, 1 unknown, 1 warning, 1 ok")
        watch.process.send_signal(signal.SIGTERM)
        assert watch.read_to_end() == 0
    with (
        running(folder, "watch", "--web", terminal=False) as watch,
        httpx.Client(trust_env=False, timeout=60) as client,
    ):
        watch.read_until("Ctrl-C")
        address, metrics = re.search(r"http://\S+", watch.text)[0], ""
        while len(re.findall(r"^orchestrate_supervised\S+ 1", metrics, re.MULTILINE)) < 3:
            metrics = client.get(f"{address}metrics").text
        assert 'orchestrate_supervised{cluster="wrong.toml"} 0' in metrics


def test_a_node_that_dies_silently(tmp_path, typed):
    with folder_of_pairs(tmp_path, 1) as (pair,):
        with running(pair.path.parent, "watch", "--json", terminal=False) as watch:
            watch.read_until('"state": "ok"')
            pair.power_off(SERVER, silent=True)
            watch.read_until('"state": "critical"')
        with running(pair.path, "status", terminal=True) as status:
            status.read_until("Waiting for linux-nas01 ...")
            assert "linux-nas02 answers" in status.text
            assert "r0 is Secondary, UpToDate, Connecting" in status.text
            assert "cannot be reached" not in status.text
            status.process.send_signal(signal.SIGINT)
            assert status.read_to_end() == 130
        code, text = typed(pair.path, "status", "--plugin", "--timeout", "15")
        assert (code, "nodes=1;" in text) == (2, True), text
        assert exit_code_of(pair.path, "fence-ack", "linux-nas01", "--yes") == 0
        code, text = typed(pair.path, "status")
        assert (code, "did not answer in time: it was fenced earlier" in text) == (6, True), text
