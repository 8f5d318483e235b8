"""The program in an environment that also has PyPI's package `fixtures`."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

LOOK = """
import json
from importlib.metadata import files
import fixtures
from fixtures.lab import Lab, LabSpec
with fixtures.TempDir() as made:
    Lab(made.path).layout
print(json.dumps([[str(file) for file in files(name)] for name in ("drbd-orchestrate", "fixtures")]))
"""


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The program as a user has it: made by pip from a git URL, in an environment of its own that also has PyPI's
    `fixtures`."""
    folder = tmp_path_factory.mktemp("installed")
    (folder / "source").mkdir()
    pip = [sys.executable, "-m", "pip", "--disable-pip-version-check"]
    for argv in (
        [
            "sh",
            "-c",
            f"git ls-files -zco --exclude-standard | tar c --null --ignore-failed-read -T - | tar x -C {folder}/source",
        ],
        ["git", "init", "-q", f"{folder}/source"],
        ["git", "-C", f"{folder}/source", "add", "-A"],
        [
            "git",
            "-C",
            f"{folder}/source",
            "-c",
            "user.name=test",
            "-c",
            "user.email=test",
            "commit",
            "-qm",
            "as it is here",
        ],
        [*pip, "wheel", "-q", "--no-deps", "-w", f"{folder}", f"git+file://{folder}/source"],
        [sys.executable, "-m", "venv", "--without-pip", f"{folder}/venv"],
    ):
        subprocess.run(argv, check=True, timeout=300, cwd=Path(__file__).parents[2])
    install = [*pip, "--python", folder / "venv", "install", "-q", "--no-compile", *folder.glob("*.whl"), "fixtures"]
    subprocess.run(install, check=True, timeout=300, cwd=folder)
    return folder / "venv/bin/orchestrate"


def test_fixtures_of_pypi_stays_whole(installed: Path, tmp_path: Path) -> None:
    """No file belongs to both, so each can be installed first, and removed without the other."""
    done = subprocess.run(
        [installed.with_name("python"), "-I", "-c", LOOK], cwd=tmp_path, capture_output=True, text=True, timeout=60
    )
    assert done.returncode == 0, done.stderr
    ours, theirs = json.loads(done.stdout)
    assert "fixtures/__init__.py" in theirs
    assert not set(ours) & set(theirs)
    assert {file.split("/")[1] for file in ours if file.startswith("fixtures/")} == {"lab", "sim"}
    assert {file.split("/")[0] for file in ours if file.endswith(".py")} == {"fixtures", "orchestrator", "states"}


def test_demo(installed: Path, tmp_path: Path) -> None:
    done = subprocess.run([installed, "demo", "--simulated"], cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("DualPrimary") == 2  # `up` ends with it, `status` sees it


def test_a_power_cut_without_the_lab_extra_is_refused_before_a_node_boots(installed: Path, tmp_path: Path) -> None:
    argv = [installed, "demo", "--power-cut", "--lab", "--down"]
    done = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode == 4
    assert "pipx inject drbd-orchestrate pyghmi" in done.stderr
    assert not list(tmp_path.iterdir())
