"""No value of a cluster.toml becomes a command on a node: it is refused, or it arrives as the word that it is."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.config import load
from orchestrator.errors import ConfigError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node import steps as node_steps
from orchestrator.node.script_runner import NodeScriptRunner
from states.planning.plan import build_plan
from tests.support.stack_cluster import CTDB, OLD_STACK, SERVICE, blank, goal_of

COMMANDS = (
    "x'; : >MARK; '",
    "$(: >MARK)",
    "`: >MARK`",
    "x;: >MARK",
    "x\n: >MARK\n",
    'x" : >MARK "',
    "/x'$(: >MARK)'",
    "/dev/x;:>MARK",
)
"""Each makes a file where a shell takes it for more than a word."""


def changed(text: str) -> Iterator[str]:
    """The file with such a command in the place of one value, or of one name."""
    for place in re.finditer(r'"[^"\n]*"', text):
        yield from (text[: place.start()] + json.dumps(command) + text[place.end() :] for command in COMMANDS)
    for name in sorted(set(re.findall(r"^\[\w+\.([\w-]+)\]", text, re.MULTILINE))):
        before, *after = re.split(rf"(?<=\.){name}(?=[\].])", text)
        yield from (json.dumps(command).join((before, *after)) for command in COMMANDS)


def sent(path: Path) -> Iterator[str]:
    """What both nodes get behind the scripts: the look, and each step of `up`. Nothing for a file that is refused."""
    try:
        config = load(path)
    except ConfigError:
        return
    remote = NodeScriptRunner(config, None, lambda: 0.0)  # type: ignore[arg-type]  # it reaches nobody
    yield from (remote._build_look_command(name, True, True) for name in config.node_names)
    facts = blank(config)
    for item in build_plan(goal_of(config), facts).items:
        if item.step is not None:
            yield node_steps.step_shell_command(item.step, StepContext(config, facts, ""), "op")


@pytest.mark.parametrize(
    ("text", "some"), [(CTDB, True), (OLD_STACK, True), (SERVICE, False)], ids=["ctdb", "rhcs", "service"]
)
def test_no_value_is_a_command(tmp_path: Path, text: str, some: bool) -> None:
    """`some`: some of them are values that cluster.toml may have, such as a fence agent's password."""
    calls = set()
    for one in changed(text):
        (tmp_path / "cluster.toml").write_text(one)
        calls |= set(sent(tmp_path / "cluster.toml"))
    assert any("MARK" in call for call in calls) is some
    script = tmp_path / "script"
    script.write_text("\n".join(f"( {call} )" for call in sorted(calls)))
    subprocess.run(["/bin/sh", "-n", script], check=True)
    subprocess.run(["/bin/sh", script], cwd=tmp_path, env={"PATH": "/nothing"}, capture_output=True, check=False)
    assert not (tmp_path / "MARK").exists()
    script.write_text(f"look {COMMANDS[1]}")
    subprocess.run(["/bin/sh", script], cwd=tmp_path, env={"PATH": "/nothing"}, capture_output=True, check=False)
    assert (tmp_path / "MARK").exists(), "else nothing above could fail"
