"""The files of tests on real kernels that a change can affect."""

from __future__ import annotations

import re
import subprocess
import tomllib
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from tests.tiers.imports import ROOT, files_behind

PRODUCT = ("orchestrator", "states")
OF_EVERY_LAB = ("fixtures/lab", "pyproject.toml", "tests/conftest.py", "tests/lab/conftest.py")


def changed_since(commit: str) -> list[Path]:
    """Also the files that are not committed, or not yet known to git. Raises subprocess.CalledProcessError."""
    commands = (("diff", "--name-only", "--no-renames", "-z", commit, "--"), ("ls-files", "-zo", "--exclude-standard"))
    said = (subprocess.run(["git", *one], cwd=ROOT, capture_output=True, text=True, check=True) for one in commands)
    return [Path(name) for one in said for name in one.stdout.split("\0") if name]


@cache
def topics() -> dict[str, list[str]]:
    """The subjects and other folders of the product that each file is about."""
    listed = tomllib.loads(Path(__file__).with_name("topics.toml").read_text())
    return {f"tests/{folder}/test_{name}.py": about for folder in listed for name, about in listed[folder].items()}


def affected_files(changed: Iterable[Path]) -> set[str]:
    """Of those that `topics` has."""
    return {file for path in changed for file in topics() if _affects(path, file)}


def topic_of(path: Path) -> str:
    """The subject of a file of the product, or else its folder."""
    return path.parts[2] if path.parts[1] == "subjects" else path.parts[1]


def _affects(path: Path, file: str) -> bool:
    if path.parts[0] in PRODUCT:
        is_core = not any(topic_of(path) in about for about in topics().values())
        return is_core or topic_of(path) in topics()[file]
    if any(map(path.is_relative_to, OF_EVERY_LAB)):
        return True
    sources = files_behind(ROOT / file)
    if path.suffix == ".py":
        return ROOT / path in sources
    return any(_names(source, path) for source in sources)


def _names(source: Path, data: Path) -> bool:
    """A page of the manual, a script or recorded output is found by its own name, or by that of its folder."""
    by_folder = "" if data.parts[0] == "docs" or len(data.parts) < 3 else rf'|"{re.escape(data.parent.name)}"'
    return re.search(rf'["/]{re.escape(data.stem)}({re.escape(data.suffix)}|#){by_folder}', _text(source)) is not None


@cache
def _text(source: Path) -> str:
    return source.read_text()
