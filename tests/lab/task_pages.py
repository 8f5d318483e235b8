"""Types the commands of a page of the manual, as they stand there."""

from __future__ import annotations

import os
import re
import select
import shlex
import subprocess
import textwrap
from contextlib import suppress
from pathlib import Path

import click

from tests.lab.cluster import Cluster, Said
from tests.support.manual import manual_text
from tests.tutorial.page import commands

DOCS = Path(__file__).parents[2] / "docs"
READING_SECONDS = 1.5
"""A question has to stay on the last line for so long."""
FIGURE = re.compile(r"--shown \w+|\d+([.,:]\d+)*( ([KMGT]iB|bytes)\b)?|/dev/[\w/.-]*\w")
ANSWERS = {"[y/N]: ": "y", "New password for bob: ": "his-word", "Repeat for confirmation: ": "his-word"}


def commands_of(page: str) -> list[str]:
    """The indented lines of a page."""
    return re.findall(r"^    (\S.*)$", manual_text(page), re.MULTILINE)


def toml_of(page: str) -> list[str]:
    """The pieces of cluster.toml that a page shows."""
    return re.findall(r"^```toml\n(.*?)^```$", manual_text(page), re.MULTILINE | re.DOTALL)


def _script_and_environment(cluster: Cluster, line: str) -> tuple[str, dict[str, str]]:
    script = f'orchestrate() {{ {shlex.join(cluster.program)} "$@"; }}\n{line}'
    at_home = {"HOME": str(cluster.folder), "XDG_STATE_HOME": str(cluster.folder), "COLUMNS": "200"}
    return script, {**os.environ, **cluster.environment, **at_home}


def type_at_terminal(cluster: Cluster, line: str, answers: dict[str, str], silence: float = 600) -> Said:
    """As `type_here`, on a terminal. `answers`: what is typed if the output ends with that question."""
    script, env = _script_and_environment(cluster, line)
    (ours, theirs), shown = os.openpty(), b""
    argv, streams = ["setsid", "--ctty", "sh", "-c", script], dict.fromkeys(("stdin", "stdout", "stderr"), theirs)
    with (
        subprocess.Popen(argv, cwd=cluster.folder, env=env | {"TERM": "xterm"}, **streams) as typed,
        os.fdopen(ours, "r+b", 0) as terminal,
    ):
        os.close(theirs)
        with suppress(OSError):  # the terminal ends with the command
            while True:
                assert select.select([terminal], [], [], silence)[0], shown.decode()
                shown += terminal.read(65536)
                forms = (shown, re.sub(rb" \[[\d. ]+]: \Z", b": ", shown))  # also without the addresses that it offers
                for question in (one for one in answers if any(form.endswith(one.encode()) for form in forms)):
                    assert not select.select([terminal], [], [], READING_SECONDS)[0], f"written over: {question}"
                    terminal.write(f"{answers[question]}\n".encode())
        return Said(typed.wait(), click.unstyle(shown.decode()), "")


def type_here(cluster: Cluster, line: str, timeout: float = 500) -> Said:
    """Type a line into a shell, in the test's folder, which is also its home."""
    script, env = _script_and_environment(cluster, line)
    done = subprocess.run(
        ["sh", "-c", script],
        cwd=cluster.folder,
        env=env,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    return Said(done.returncode, done.stdout, done.stderr)


def type_well(cluster: Cluster, line: str) -> Said:
    """The same for a line that has to end with 0."""
    said = type_here(cluster, line)
    assert said.code == 0, f"{line}: exit {said.code}\n{said.out}\n{said.err}"
    return said


def _without_figures(text: str) -> str:
    return " ".join(FIGURE.sub("0", text).split())


def shown_blocks(topic: str, language: str) -> list[str]:
    """The fenced blocks of a section."""
    blocks = re.findall(rf"^ *```{language}\n(.*?)^ *```$", manual_text(topic), re.MULTILINE | re.DOTALL)
    assert blocks, topic
    return list(map(textwrap.dedent, blocks))


def assert_prints(cluster: Cluster, line: str, shown: list[str]) -> str:
    """Type the line, and return its output. Each shown line has to be printed, in that order, apart from figures and
    devices. "..." stands for lines that the page leaves out."""
    said = type_at_terminal(cluster, line, ANSWERS)
    print(f"$ {line}\n{said.out}")
    rest = _without_figures(said.out)
    for wanted in (_without_figures(one) for one in shown if one.strip() not in ("", "...")):
        assert wanted in rest, f"`{line}` does not print: {wanted}"
        rest = rest.partition(wanted)[2]
    return said.out


def assert_shown_output(cluster: Cluster, topic: str) -> str:
    """Type the `console` blocks of a section, and return the output of the last command."""
    typed = (one for block in shown_blocks(topic, "console") for one in commands(block))
    return [assert_prints(cluster, one.text, one.shown) for one in typed][-1]
