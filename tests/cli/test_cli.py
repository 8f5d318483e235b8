"""What the commands say, and their exit codes, where nothing can be reached or what was typed cannot be meant. Real
connections, to ports of this machine that nobody listens on: no command gets as far as a node."""

from __future__ import annotations

import io
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from unittest.mock import ANY, Mock

import click
import pytest

from orchestrator.cli import COMMANDS, TEST_NODE_COMMANDS, cli, main
from orchestrator.render.progress_screen import ProgressScreen
from tests.cli.cli_support import UNREACHABLE, typed

Capture = pytest.CaptureFixture[str]
FILE_SYSTEM = '[filesystem.data]\nresource = "r0"\nvg = "vg"\nlv = "lv"\nsize = "900M"\nmount = "/srv/data"\n'
FENCING = '[node.nas1.fence]\nmethod = "manual"\n[node.nas2.fence]\nmethod = "manual"\n'


@pytest.fixture(autouse=True)
def no_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO())


@pytest.fixture
def config(tmp_path: Path) -> Path:
    path = tmp_path / "cluster.toml"
    path.write_text(UNREACHABLE)
    return path


@pytest.mark.parametrize(
    "words",
    [
        ("check",),
        ("plan",),
        ("up",),
        ("down",),
        ("down", "--node", "nas1"),
        ("restart", "--rolling"),
        ("status",),
        ("status", "--json"),
        ("verify", "r0"),
        ("maintenance", "on"),
        ("maintenance", "off", "nas1"),
        ("recover-splitbrain", "r0"),
        ("recover-splitbrain", "--all"),
        ("recover-splitbrain", "r0", "--plan"),
        ("recover-splitbrain", "r0", "--victim", "nas1"),
        ("watch", "--once"),
    ],
)
def test_a_node_that_cannot_be_reached_is_exit_6_and_is_named(
    config: Path, words: tuple[str, ...], capsys: Capture
) -> None:
    assert typed(config, *words) == 6
    said = capsys.readouterr()
    assert "nas1 (root@127.0.0.1:1): Connection refused" in said.out + said.err
    assert "Traceback" not in said.err
    assert "Why." not in said.err, "no name of ours, but words"


def test_what_was_not_seen_is_not_called_no_split_brain(config: Path, capsys: Capture) -> None:
    assert typed(config, "recover-splitbrain", "r0", "--plan", "--json") == 6
    assert json.loads(capsys.readouterr().out)[0]["split_brain"] is None
    assert typed(config, "recover-splitbrain", "r0", "--plan") == 6
    said = capsys.readouterr()
    assert "whether it is split brain is not known: identifiers were not read on nas1 and nas2" in said.out
    assert "refused: recover r0 (rule unknown-is-not-down)\n  seen: nas1 cannot be reached" in said.err


def test_where_nobody_can_be_told_that_a_node_is_off_none_is_told_to_say_so(config: Path, capsys: Capture) -> None:
    typed(config, "down")
    said = capsys.readouterr().err
    assert "Without fencing, `orchestrate` cannot continue" in said
    assert "fence-ack" not in said


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("down", "--node", "nas3"), "there is no node nas3"),
        (("maintenance", "on", "nas3"), "there is no node nas3"),
        (("fence", "nas3", "--yes"), "there is no node nas3"),
        (("fence-ack", "nas3", "--yes"), "there is no node nas3"),
        (("fence", "nas1", "--yes"), "has no [filesystem.NAME] and no [service.NAME]"),
        (("recover-splitbrain", "r0", "--victim", "nas3"), "there is no node nas3"),
        (("recover-splitbrain", "r1"), "there is no resource r1"),
        (("recover-splitbrain",), "name one resource, or give --all"),
        (("recover-splitbrain", "r0", "--plan", "--forget"), "--forget cannot be combined with --plan"),
        (("verify", "r1"), "there is no resource r1"),
        (("verify", "r0", "--repair", "nas3"), "there is no node nas3"),
        (("journal", "-n", "0"), "x>=1"),
        (("graph", "nothing"), "is not one of"),
        (("--log", "/dev/null/log", "up"), "--log /dev/null/log: cannot be written: Not a directory"),
        (("nothing",), "No such command"),
        (("statsu",), "Did you mean 'status'?"),
        (("splitbrain", "shwo"), "Did you mean 'show'?"),
        (("status", "--jsno"), "Did you mean '--json'?"),
        (("down", "--node", "nsa1"), "Did you mean 'nas1'?"),
        (("down", "--node", "nas3"), "Did you mean 'nas1' or 'nas2'?"),
        (("verify", "R0"), "Did you mean 'r0'?"),
        (("verify", "r0", "--repair", "nas_1"), "Did you mean 'nas1'?"),
        (("explain", "splt-brain"), "Did you mean 'split-brain'?"),
        (("lab", "uo"), "Did you mean 'up'?"),
        (("lab", "stauts"), "Did you mean 'status'?"),
        (("recover", "r0"), "Did you mean 'recover-splitbrain'?"),
        (("maint", "on"), "Did you mean 'maintenance'?"),
        (("start",), "Did you mean 'up'?"),
        (("stop", "nas1"), "Did you mean 'down'?"),
        (("version",), "Did you mean '--version'?"),
        (("--json", "status"), " status --json"),
        (("splitbrain", "--verify", "show"), " splitbrain show --verify"),
    ],
)
def test_what_cannot_be_meant_is_exit_2_and_named(
    config: Path, words: tuple[str, ...], said: str, capsys: Capture
) -> None:
    assert typed(config, *words) == 2
    assert said in capsys.readouterr().err


def test_another_system_than_linux_is_no_bug(config: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.platform", "darwin")
    assert typed(config, "status") == 2
    assert "`status` runs on Linux only" in capsys.readouterr().err
    assert typed(config, "explain", "StandAlone") == 0


def test_help_may_be_a_word(capsys: Capture) -> None:
    for words, name in (
        (("help",), " [OPTIONS] COMMAND"),
        (("help", "status"), " status [OPTIONS]"),
        (("lab", "help", "cut"), " lab cut [OPTIONS]"),
    ):
        with pytest.raises(SystemExit) as end:
            main(list(words))
        assert end.value.code == 0
        assert name in capsys.readouterr().out.splitlines()[0]


def test_a_folder_with_a_cluster_toml_is_named_with_it(config: Path, capsys: Capture) -> None:
    path = config.rename(config.with_name("cluster.toml"))
    assert typed(path.parent, "plan") == 2
    assert f"orchestrate -c {path} ..." in capsys.readouterr().err


def test_a_name_that_is_like_none_is_not_guessed(config: Path, capsys: Capture) -> None:
    assert typed(config, "down", "--node", "mail") == 2
    said = capsys.readouterr().err
    assert "It has: nas1, nas2" in said
    assert "Did you mean" not in said


def leaves(command: click.Command, *path: str) -> Iterator[tuple[tuple[str, ...], click.Command]]:
    """Every command that does something, with what is typed for it."""
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            if name not in TEST_NODE_COMMANDS:
                yield from leaves(command.get_command(context, name), *path, name)
    else:
        yield path, command


COMMANDS_FOR_SCRIPTS = dict(leaves(cli))


@pytest.mark.parametrize("path", COMMANDS_FOR_SCRIPTS, ids=" ".join)
def test_every_command_has_json_also_for_what_it_refuses(config: Path, path: tuple[str, ...], capsys: Capture) -> None:
    assert any("--json" in one.opts for one in COMMANDS_FOR_SCRIPTS[path].params)
    assert typed(config, *path, "--json", "--qqqqqq") == 2
    said = capsys.readouterr()
    assert json.loads(said.out) == {
        "error": {
            "rule": None,
            "what": "No such option '--qqqqqq'.",
            "seen": None,
            "advice": ANY,
            "exit_code": 2,
            "type_next": json.loads(said.out)["error"]["type_next"],
        }
    }
    assert json.loads(said.out)["error"]["type_next"].endswith(f" {' '.join(path)} --help")
    assert "Error: No such option" in said.err


@pytest.mark.parametrize(
    "words",
    [
        ("up",),
        ("down",),
        ("restart", "--rolling"),
        ("verify", "r0"),
        ("maintenance", "on"),
        ("recover-splitbrain", "r0"),
    ],
)
def test_a_refusal_is_a_document_with_its_message_in_parts(
    config: Path, words: tuple[str, ...], capsys: Capture
) -> None:
    assert typed(config, *words, "--json") == 6
    said = capsys.readouterr()
    (error,) = json.loads(said.out).values()
    assert list(error) == ["rule", "what", "seen", "type_next", "exit_code", "advice"]
    assert error["exit_code"] == 6
    assert f"refused: {error['what']} (rule {error['rule']})\n  seen: {error['seen']}\n  next: " in said.err
    assert error["type_next"]


def test_a_plan_that_is_refused_has_the_refusal_in_its_document(config: Path, capsys: Capture) -> None:
    assert typed(config, "plan", "--json") == 6
    found = json.loads(capsys.readouterr().out)
    assert found["error"]["rule"] in found["refused"]
    assert found["error"]["exit_code"] == 6


def test_mistakes_in_the_file_are_listed_as_what_was_seen(config: Path, capsys: Capture) -> None:
    config.write_text(UNREACHABLE.replace("port = 1", "prot = 1"))
    assert typed(config, "status", "--json") == 2
    error = json.loads(capsys.readouterr().out)["error"]
    assert error["what"] == f"{config}: 2 mistakes"
    assert error["seen"].count("Did you mean `port`?") == 2


def test_a_bug_and_an_interruption_are_documents(
    config: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    for raised, code, what in (
        (ValueError("oh"), 1, "a bug: ValueError: oh"),
        (KeyboardInterrupt(), 130, "interrupted"),
    ):
        monkeypatch.setattr("orchestrator.cli.journal.read_config", Mock(side_effect=raised))
        monkeypatch.setenv("XDG_STATE_HOME", str(config.parent))
        assert typed(config, "journal", "--json") == code
        error = json.loads(capsys.readouterr().out)["error"]
        assert (error["what"], error["exit_code"]) == (what, code)
        assert error["type_next"]


@pytest.mark.parametrize("command", ["fence", "fence-ack"])
def test_a_script_is_not_asked(config: Path, command: str, capsys: Capture) -> None:
    config.write_text(UNREACHABLE + FENCING + FILE_SYSTEM)
    assert typed(config, command, "nas1") == 2
    said = capsys.readouterr().err
    assert "stdin is no terminal" in said
    assert "--yes" in said


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_explains_itself(config: Path, command: str, capsys: Capture) -> None:
    assert typed(config, command, "--help") == 0
    assert f" {command} " in capsys.readouterr().out


@pytest.mark.parametrize("words", [("graph",), ("status",), ("--help",)])
def test_a_full_stdout_is_no_bug(config: Path, words: tuple[str, ...]) -> None:
    """A process of its own, for Python writes what is left on its way out."""
    with Path("/dev/full").open("w") as full:
        done = subprocess.run(
            [sys.executable, "-m", "orchestrator", "-c", str(config), *words],
            stdout=full,
            stderr=subprocess.PIPE,
            text=True,
            check=False,
        )
    assert done.returncode == 74, done.stderr
    assert "stdout cannot be written: No space left on device" in done.stderr
    assert "bug" not in done.stderr
    assert "Traceback" not in done.stderr
    assert "Exception ignored" not in done.stderr


@pytest.mark.parametrize("words", [("explain", "hazards"), ("graph",), ("status", "--help")])
def test_a_reader_that_has_gone_is_no_bug(config: Path, words: tuple[str, ...]) -> None:
    """`orchestrate journal | head -1`, where the shell looks at more than the last code."""
    reader, writer = os.pipe()
    os.close(reader)
    done = subprocess.run(
        [sys.executable, "-m", "orchestrator", "-c", str(config), *words],
        stdout=writer,
        stderr=subprocess.PIPE,
        text=True,
        check=False,
    )
    os.close(writer)
    assert (done.returncode, done.stderr) == (141, "")


def test_without_a_stdout_there_is_nowhere_to_print_to(config: Path) -> None:
    words = [sys.executable, "-m", "orchestrator", "-c", str(config), "explain", "hazards"]
    done = subprocess.run(["sh", "-c", 'exec "$@" >&-', "sh", *words], stderr=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 74
    assert "stdout is closed" in done.stderr


@pytest.mark.parametrize("full", [True, False], ids=["a full disk", "a reader that has gone"])
def test_a_run_goes_on_when_its_progress_cannot_be_printed(monkeypatch: pytest.MonkeyPatch, full: bool) -> None:
    """`ssh admin1 orchestrate restart --rolling`, and the connection is lost while a node is down."""
    reader, writer = (-1, os.open("/dev/full", os.O_WRONLY)) if full else os.pipe()
    if not full:
        os.close(reader)
    went_on = False
    with suppress(OSError), os.fdopen(writer, "w", buffering=1) as stderr:
        monkeypatch.setattr(sys, "stderr", stderr)
        screen = ProgressScreen(quiet=False, log=Mock())
        screen.show_message("the first line")
        screen.show_message("the second line")
        went_on = True
    assert went_on
