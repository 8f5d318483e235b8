"""Two administrators, and one whose machine is lost."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

import orchestrator
from orchestrator import __version__
from orchestrator.config import load
from orchestrator.config.digest import config_digest
from orchestrator.config.on_node_paths import NODE_FOLDER
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.subjects.installation.in_force import (
    describe_difference,
    fetch_config,
    read_file_in_force,
    record_author,
    refuse_undoing,
)
from orchestrator.subjects.installation.settings import settings_files
from orchestrator.subjects.up_down import reach
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.redact import HIDDEN
from orchestrator.transport import CommandExited
from states.model.state_enums import Direction
from tests.installation.settings_support import SERVICE, written
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started

NODES = ("fs1.example.org", "fs2")
MOVED = SERVICE.replace("192.0.2.50", "192.0.2.51").replace("ping_timeout", 'shared_secret = "hush-hush"\nping_timeout')


@pytest.fixture
def pair(tmp_path):
    with started(tmp_path / "machines", NODES) as made:
        yield ContainerTransport(made)


def apply(pair, config, nodes=NODES, now=1e9):
    before = anyio.run(read_file_in_force, config, pair)
    for node in nodes:
        for file in settings_files(config):
            pair.containers[node].write(f"{NODE_FOLDER}/{file.name}", file.content.decode())
        assert anyio.run(record_author, config, pair, node, before, now) == ""
    return anyio.run(read_file_in_force, config, pair)


def test_an_older_copy_is_refused_with_the_difference_and_the_author(pair, tmp_path):
    older, newer = written(tmp_path / "older", SERVICE), written(tmp_path / "newer", MOVED)
    apply(pair, older)
    found = apply(pair, newer, NODES[:1], now=1.0)  # the other node is off, and this clock is wrong
    assert str(newer.path) in refuse_undoing(older, found).evidence
    assert [line.split(" = ")[0] for line in describe_difference(older, found)] == [
        "- [resource.r0] shared_secret",
        "- [service.files] address",
        "+ [service.files] address",
    ]
    assert "hush" not in str(describe_difference(older, found))


def test_the_author_may_change_it_and_anybody_may_apply_the_same(pair, tmp_path):
    own, copy = written(tmp_path / "own", SERVICE), written(tmp_path / "copy", SERVICE)
    assert refuse_undoing(copy, apply(pair, own)) is None
    own.path.write_text(own.path.read_text().replace(SERVICE, MOVED))
    assert refuse_undoing(load(own.path), apply(pair, copy)) is None


def test_the_fetched_file_gives_the_nodes_the_same_files_and_overwrites_none(pair, tmp_path):
    lost, path = written(tmp_path / "lost", MOVED), tmp_path / "new/cluster.toml"
    found = apply(pair, lost)
    anyio.run(fetch_config, pair, found, path)
    assert settings_files(load(path)) == settings_files(lost)
    assert (load(path).ssh.key, load(path).cluster.journal, path.stat().st_mode & 0o777) == ("", "", 0o600)
    path.unlink()
    (path.parent / "bin/tell").write_text("mine")
    with pytest.raises(ConfigError, match="bin/tell exists"):
        anyio.run(fetch_config, pair, found, path)


class Folders:
    """A folder stands for each node, which is quicker than a container."""

    def __init__(self, top):
        self.top = top
        self.containers = {node: SimpleNamespace(write=partial(self.write, node)) for node in NODES}

    def write(self, node, name, text):
        path = self.top / node / Path(name).relative_to(NODE_FOLDER)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    async def run(self, command):
        own = str(self.top / command.host)
        argv = [word.replace(str(NODE_FOLDER), own).replace("/usr/local/lib/orchestrate", own) for word in command.argv]
        done = await anyio.run_process(argv, check=False)
        return CommandExited(done.returncode, done.stdout, done.stderr)


BACKUP = '[backup]\nrepository = "rest:https://nas:hush1@old.example.org/a"\npassword = "hush2"\n'


@pytest.mark.parametrize(
    ("old", "new", "key"),
    [
        ("old.example", "new.example", "[backup] repository"),
        ("hush2", "hush3", "[backup] password"),
        ("192.0.2.21", "192.0.2.22", '[node."fs1.example.org".fence] options'),
    ],
)
def test_a_colleagues_change_of_a_secret_is_not_undone(tmp_path, old, new, key):
    pair = Folders(tmp_path)
    own, colleagues = (written(tmp_path / name, SERVICE + BACKUP) for name in ("own", "colleague"))
    apply(pair, own)
    colleagues.path.write_text(colleagues.path.read_text().replace(old, new))
    assert refuse_undoing(load(colleagues.path), anyio.run(read_file_in_force, own, pair)) is not None
    found = apply(pair, load(colleagues.path))
    assert str(colleagues.path) in refuse_undoing(own, found).evidence
    assert describe_difference(own, found) == [f"{sign} {key} = {HIDDEN}" for sign in "-+"]


def test_a_secret_that_is_unknown_on_either_side_refuses_nothing(tmp_path):
    pair = Folders(tmp_path)
    own, copy = (written(tmp_path / name, SERVICE) for name in ("own", "copy"))
    record = json.dumps({"number": 1, "digest": config_digest(own), "by": "an earlier release", "at": 1})
    for node in NODES:
        pair.containers[node].write(f"{NODE_FOLDER}/cluster.toml", settings_files(own)[0].content.decode())
        pair.containers[node].write(f"{NODE_FOLDER}/applied", record)
    assert refuse_undoing(copy, anyio.run(read_file_in_force, copy, pair)) is None
    found = apply(pair, own)
    assert (found.applied.by, bool(found.applied.with_secrets)) == ("an earlier release", True)
    copy.path.write_text(copy.path.read_text().replace('"https://example.org/hook"', '{file = "missing"}'))
    assert refuse_undoing(load(copy.path), found) is None


def install_release(pair, node, release):
    """With the launcher's line as `copy_program` writes it. A version that is no longer in use may stay for a while."""
    folder = pair.top / node / "version.used"
    (line,) = (one for one in read_scripts("subjects/installation/steps.sh").splitlines() if "export PYTHONP" in one)
    pair.write(node, NODE_FOLDER / "orchestrate", f"#!/bin/sh\n{line.strip().replace('$folder', str(folder))}\n")
    source = Path(orchestrator.__file__).read_text()
    for name, number in (("version.used", release), ("version.left", "99.0.0")):
        pair.write(node, NODE_FOLDER / name / "orchestrator/__init__.py", source.replace(__version__, number))


def begin_up(pair, config, **wishes):
    """The messages before the first step."""
    said, goal = [], evolve(config.build_goal(Direction.UP), **wishes)
    remote = SimpleNamespace(config=config, transport=pair)
    anyio.run(reach._require_own_config, remote, goal, SimpleNamespace(show_message=said.append))
    return said


@pytest.mark.parametrize("node", NODES)
def test_an_earlier_release_replaces_a_later_one_only_if_told_to(tmp_path, node):
    pair, config = Folders(tmp_path), written(tmp_path / "own", SERVICE)
    apply(pair, config)
    for name in NODES:
        install_release(pair, name, "10.0.0" if name == node else __version__)
    with pytest.raises(RefusedError, match=f"{node} has orchestrate 10.0.0"):
        begin_up(pair, config)
    (warning,) = begin_up(pair, config, replaces_config=True)
    assert "10.0.0" in warning


@pytest.mark.parametrize("release", ["0.2.10", __version__, "unknown"])
def test_any_other_release_is_replaced_without_a_word(tmp_path, release):
    pair, config = Folders(tmp_path), written(tmp_path / "own", SERVICE)
    apply(pair, config)
    install_release(pair, NODES[0], release)
    assert begin_up(pair, config) == []
