"""What a shell completes, the man pages, and `-c` behind a command."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path

import click
import pytest
from click.shell_completion import ShellComplete

from orchestrator.cli import COMMANDS, cli, main
from orchestrator.cli.completion import SCRIPT_PATHS
from orchestrator.cli.manpages import render_man_pages
from tests.support.manual import manual_text

TOML = (
    '[cluster]\nname = "x"\n[node.nas1]\naddress = "127.0.0.1"\n[node.nas2]\naddress = "127.0.0.2"\n[resource.r0]\n'
    'disk = "/dev/vdb"\n'
)
Capture = pytest.CaptureFixture[str]


def completed(words: str) -> list[str]:
    """What a shell would offer for the last of these words."""
    *before, last = words.split(" ")
    return [
        one.value
        for one in ShellComplete(cli, {}, "orchestrate", "_ORCHESTRATE_COMPLETE").get_completions(before, last)
    ]


def test_names_come_from_the_cluster_that_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "a.toml"
    path.write_text(TOML)
    assert completed("wat") == ["watch"]
    assert completed(f"-c {path} fence n") == completed(f"fence -c {path} n") == ["nas1", "nas2"]
    assert completed(f"verify -c {path} ") == ["r0"]
    assert completed(f"recover-splitbrain -c {path} r0 --victim nas2") == ["nas2"]
    assert "split-brain" in completed("explain split")
    monkeypatch.chdir(tmp_path)
    assert completed("fence ") == [], "there is no cluster.toml"
    path.with_name("cluster.toml").write_text("[node.nas")
    assert completed("fence ") == [], "and then one that cannot be read"


def test_the_file_may_be_named_behind_the_command(tmp_path: Path, capsys: Capture) -> None:
    (tmp_path / "a.toml").write_text(TOML)
    for words in (
        ["-c", str(tmp_path / "a.toml"), "check", "--offline"],
        ["check", "--offline", "-c", str(tmp_path / "a.toml")],
    ):
        with pytest.raises(SystemExit):
            main(words)
        assert capsys.readouterr().out.startswith("cluster x: nas1, nas2")


@pytest.mark.parametrize("shell", SCRIPT_PATHS)
def test_one_command_installs_it(shell: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Capture) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    monkeypatch.setenv("SHELL", f"/bin/{shell}")
    with pytest.raises(SystemExit) as end:
        main(["completion"])
    assert end.value.code == 0
    script = tmp_path / SCRIPT_PATHS[shell]
    assert str(script) in capsys.readouterr().out
    assert f"_ORCHESTRATE_COMPLETE={shell}_complete" in script.read_text()
    assert (tmp_path / "man/man1/orchestrate-up.1").exists()
    assert (tmp_path / "man/man5/cluster.toml.5").exists()
    if shutil.which(shell):
        subprocess.run([shell, "-n", str(script)], check=True)


def test_a_man_page_says_what_help_says() -> None:
    pages = render_man_pages()
    commands = {name: cli.get_command(click.Context(cli), name) for name in COMMANDS}
    for name, group in list(commands.items()):
        commands |= {f"{name}-{word}": one for word, one in getattr(group, "commands", {}).items() if not one.hidden}
    assert "versions-restore" in commands
    assert set(pages) == {"orchestrate.1", "cluster.toml.5", *(f"orchestrate-{name}.1" for name in commands)}
    for name, command in commands.items():
        assert command is not None
        text = re.sub(r"\\(.)", lambda found: {"e": "\\"}.get(found[1], found[1]), pages[f"orchestrate-{name}.1"])
        for option in (one for one in command.params if isinstance(one, click.Option) and not one.hidden):
            assert all(word in text for word in option.opts), (name, option.opts)
        assert (command.help or "").strip().splitlines()[0].strip("\b ")[:40] in text.replace("\n", " "), name


def test_the_man_page_of_cluster_toml_has_each_key_of_the_manual() -> None:
    page, listed = render_man_pages()["cluster.toml.5"], manual_text("configuration").partition("<!-- keys")[2]
    assert re.findall(r"^\.B (\w+)$", page, re.MULTILINE) == re.findall(r"^\| `(\w+)`", listed, re.MULTILINE) != []
    assert ".md" not in page


def test_a_folder_that_cannot_be_written_leaves_the_script(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "file"))
    with pytest.raises(SystemExit) as end:
        main(["completion", "bash", "--json"])
    assert end.value.code == 2
    error = json.loads(capsys.readouterr().out)["error"]
    assert error["what"].endswith("cannot be written: Not a directory")
    assert error["type_next"] == "To print the script instead: orchestrate completion bash --print"
