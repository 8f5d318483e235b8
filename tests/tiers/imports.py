"""Which files of the tests and fixtures a file needs."""

from __future__ import annotations

import ast
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[2]
PACKAGES = ("tests", "fixtures")


def files_behind(file: Path) -> set[Path]:
    """The file itself, and all that it imports from `PACKAGES`, directly or not."""
    found, left = set[Path](), [file]
    while left:
        if (one := left.pop()) not in found:
            found.add(one)
            left += _imported_by(one)
    return found


@cache
def _imported_by(file: Path) -> tuple[Path, ...]:
    modules = []
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.Import):
            modules += [one.name for one in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module:
            modules += [node.module, *(f"{node.module}.{one.name}" for one in node.names)]
    places = (ROOT.joinpath(*module.split(".")) for module in modules if module.partition(".")[0] in PACKAGES)
    return tuple(path for one in places for path in (one.with_suffix(".py"), one / "__init__.py") if path.is_file())
