"""The schema that editors use says the same of a cluster.toml as the program."""

from __future__ import annotations

import ast
import json
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest

from orchestrator.config.load import parse_config_leniently
from orchestrator.config.schema import cluster_schema
from orchestrator.errors import ConfigError
from tests.config.config_support import GOOD

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def checker() -> Any:
    """What an editor has. `make` installs it; an environment that is older than pyproject.toml does without these
    tests."""
    return pytest.importorskip("jsonschema").Draft7Validator(json.loads(cluster_schema()))


def written() -> set[str]:
    """Every text in the tests, the fixtures and the documentation that may be a cluster.toml."""
    files = [*(ROOT / "tests").rglob("*.py"), *(ROOT / "fixtures").rglob("*.py")]
    found = {
        node.value
        for file in files
        if "[cluster]" in (text := file.read_text())
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Constant) and isinstance(node.value, str)
    }
    for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md")):
        found |= set(re.findall(r"^```toml\n(.*?)^```$", page.read_text(), re.MULTILINE | re.DOTALL))
    return {text for text in found if "[cluster]" in text} | {
        file.read_text() for folder in ("tests", "fixtures") for file in (ROOT / folder).rglob("cluster.toml")
    }


def test_every_good_file_is_accepted(tmp_path: Path, checker: Any) -> None:
    path, good = tmp_path / "cluster.toml", 0
    for text in written():
        path.write_text(text)
        try:
            found = parse_config_leniently(path)
        except ConfigError:
            continue
        if not found.mistakes and not found.notes:  # a note names a better way to write it
            good += 1
            assert [f"{one.json_path}: {one.message}" for one in checker.iter_errors(tomllib.loads(text))] == [], text
    assert good >= 10


@pytest.mark.parametrize(
    ("old", "new", "path", "said"),
    [
        ('disk = "/dev/sdb"', 'dsik = "/dev/sdb"', "$.resource.r0", "'dsik' was unexpected"),
        ("[cluster]", "[clusters]\n[cluster]", "$", "'clusters' was unexpected"),
        ('address = "10.0.0.2"', "port = 22", "$.node.b", "'address' is a required property"),
        ('disk = "/dev/sdb"', 'primaries = "two"', "$.resource.r0.primaries", "'two' is not of type 'integer'"),
        ('disk = "/dev/sdb"', 'protocol = "D"', "$.resource.r0.protocol", "'D' is not one of ['A', 'B', 'C']"),
    ],
)
def test_a_wrong_key_is_named(checker: Any, old: str, new: str, path: str, said: str) -> None:
    (error,) = checker.iter_errors(tomllib.loads(GOOD.replace(old, new)))
    assert error.json_path == path
    assert said in error.message


def test_the_file_is_current() -> None:
    """`make docs` writes it."""
    assert (ROOT / "docs" / "cluster.schema.json").read_text() == cluster_schema()
