"""What `make` makes again."""

from __future__ import annotations

import platform
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


def test_a_checkout_that_was_moved_is_installed_again(tmp_path: Path) -> None:
    """The programs in .venv/bin start with the path of their Python."""
    here = tmp_path.resolve() / "with a blank"
    (here / ".venv/bin").mkdir(parents=True)
    (here / ".venv/bin/python").symlink_to(sys.executable)
    for name in ("pyproject.toml", "Makefile"):
        shutil.copy(ROOT / name, here)
    (here / ".venv/installed").write_text(f"{here} Python {platform.python_version()}\n")
    assert is_installed(here)
    assert not is_installed(here.rename(here.with_name("moved")))


def is_installed(folder: Path) -> bool:
    return (
        subprocess.run(
            ["make", "-q", ".venv/installed"], cwd=folder, env={"PATH": "/usr/bin:/bin"}, check=False
        ).returncode
        == 0
    )
