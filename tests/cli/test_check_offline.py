"""`check --offline`: the cluster as the file describes it, then its mistakes. No connection is made."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from orchestrator.cli import cli
from tests.support.stack_cluster import CTDB, FENCED, ONE, OTHER


def checked(path: Path, text: str, *options: str) -> Result:
    path.write_text(text)
    return CliRunner().invoke(cli, ["-c", str(path), "check", "--offline", *options], standalone_mode=False)


@pytest.fixture(autouse=True)
def nothing_connects(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("orchestrator.cli.check.connect_to_nodes", None)


def test_a_good_file_is_shown_as_it_is_understood(tmp_path: Path) -> None:
    done = checked(tmp_path / "cluster.toml", FENCED)
    assert done.return_value == 0
    for part in (
        f"node {ONE}: SSH to",
        "switched off by fence_ipmilan",
        "resource r0: /dev/drbd",
        "file system opt: GFS2 at /opt, on resource r0",
        f"share public: /opt/public, served by {ONE} and {OTHER}",
        "fencing: a lost node is switched off automatically",
        "has no mistakes",
    ):
        assert part in done.output


def test_without_fencing_it_says_why(tmp_path: Path) -> None:
    done = checked(tmp_path / "cluster.toml", CTDB.split(f"[node.{OTHER}.fence]")[0])
    assert f"fencing: none, because there is no [node.{OTHER}.fence]" in done.output


@pytest.mark.parametrize(
    ("fences", "said"),
    [
        ("", "a lost node is switched off by hand"),
        (
            "".join(f'[node.{name}.fence]\nmethod = "agent"\nagent = "fence_ipmilan"\n' for name in (ONE, OTHER)),
            "a supervisor, or the command `fence`, switches a lost node off",
        ),
    ],
)
def test_fencing_of_a_service_is_shown(tmp_path: Path, fences: str, said: str) -> None:
    nodes = "".join(f'[node.{name}]\naddress = "192.0.2.{number}"\n' for number, name in enumerate((ONE, OTHER), 1))
    resource = '[resource.r0]\ndisk = "/dev/vg0/r0"\nprimaries = 1\n'
    service = '[service.files]\nresource = "r0"\nmount = "/srv/files"\naddress = "192.0.2.50/24"\n'
    done = checked(tmp_path / "cluster.toml", f'[cluster]\nname = "nas"\n{nodes}{fences}{resource}{service}')
    assert done.return_value == 0, done.output
    assert f"fencing: {said}\n" in done.output


def test_mistakes_follow_what_was_understood(tmp_path: Path) -> None:
    path, text = tmp_path / "cluster.toml", FENCED.replace("[resource.r0]", '[resourse.r0]\nport = "7791"')
    done = checked(path, text)
    line = text[: text.index("[resourse")].count("\n") + 1
    assert done.return_value == 2
    assert done.output.index("port 7791") < done.output.index(f"line {line}: resourse: unknown section")
    found = json.loads(checked(path, text, "--json").output)
    assert [(one["weight"], one["where"]) for one in found] == [
        ("problem", f"{path}: line {line}"),
        ("note", f"{path}: line {line + 1}"),
    ]
    assert set(found[0]) == {"code", "weight", "where", "what", "evidence", "remedy", "advice"}
