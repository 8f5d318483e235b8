"""`states` is pure, and asyncio stays in its room. Which room may import which: test_rooms.py."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from pathlib import Path

import anyio

HERE = Path(__file__).parents[2]
FOLDERS = ("states", "orchestrator", "fixtures", "tests")
FILES = sorted(path for folder in FOLDERS for path in (HERE / folder).rglob("*.py"))
STATES = [path for path in FILES if path.relative_to(HERE).parts[0] == "states"]
ORCHESTRATOR = [path for path in FILES if path.relative_to(HERE).parts[0] == "orchestrator"]
SIMULATED = [path for path in FILES if path.relative_to(HERE).parts[:2] == ("fixtures", "sim")]

IMPURE = frozenset(
    {
        "time",
        "random",
        "os",
        "sys",
        "io",
        "asyncio",
        "threading",
        "subprocess",
        "socket",
        "logging",
        "datetime",
        "pathlib",
        "tempfile",
        "secrets",
        "uuid",
        "signal",
        "shutil",
        "anyio",
        "asyncssh",
        "structlog",
    }
)

IMPURE_CALLS = frozenset({"open", "print", "input", "exec", "eval"})


@cache
def tree_of(path: Path) -> ast.Module:
    return ast.parse(path.read_text())


def imports(path: Path, *, run: bool = True) -> Iterator[str]:
    """Full names of the modules a file imports; with `run`, not those under TYPE_CHECKING."""
    tree = tree_of(path)
    skipped = {
        id(inner)
        for node in ast.walk(tree)
        if run and isinstance(node, ast.If) and "TYPE_CHECKING" in ast.dump(node.test)
        for inner in ast.walk(node)
    }
    for node in ast.walk(tree):
        if id(node) in skipped:
            continue
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{path}: a relative import"
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def roots(path: Path) -> set[str]:
    """The packages a file imports."""
    return {name.partition(".")[0] for name in imports(path)}


def offenders(paths: list[Path], wrong: Callable[[Path], Iterable[str]]) -> list[str]:
    """What is wrong, each with its file."""
    return [f"{path.relative_to(HERE)}: {words}" for path in paths for words in wrong(path)]


def test_states_are_pure() -> None:
    allowed = {"states", "attrs", *sys.stdlib_module_names} - IMPURE

    def wrong(path: Path) -> Iterator[str]:
        yield from (
            roots(path) - allowed - ({"transitions"} if path.name in ("state_tracker.py", "state_table.py") else set())
        )
        for node in ast.walk(tree_of(path)):
            if isinstance(node, ast.Await | ast.AsyncFunctionDef):
                yield f"line {node.lineno} waits"
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in IMPURE_CALLS:
                yield f"line {node.lineno} calls {node.func.id}"

    assert offenders(STATES, wrong) == []


def test_only_ssh_and_the_simulated_wires_know_asyncio() -> None:
    """All else runs on any clock, the virtual one included."""
    free = [path for path in ORCHESTRATOR if path.relative_to(HERE).parts[1] != "ssh"]
    free += [path for path in SIMULATED if path.name not in ("sshd.py", "sessions.py", "wire.py", "loop.py")]
    assert offenders(free, lambda path: roots(path) & {"asyncio", "asyncssh"}) == []


def test_what_is_installed_needs_nothing_that_is_not() -> None:
    """The packages have these two folders of `fixtures` alone."""
    installed = ("fixtures.lab", "fixtures.sim")
    paths = [path for path in FILES if path.relative_to(HERE).parts[:2] in {("fixtures", "lab"), ("fixtures", "sim")}]
    assert (
        offenders(
            paths,
            lambda path: [
                name
                for name in imports(path, run=False)
                if name.startswith(("fixtures.", "tests.")) and not name.startswith(installed)
            ],
        )
        == []
    )


def test_the_oldest_anyio_that_pip_may_keep_has_what_is_used() -> None:
    limit = re.search(r'"anyio>=([\d.]+)"', (HERE / "pyproject.toml").read_text())
    assert limit is not None

    def wrong(path: Path) -> Iterator[str]:
        for node in ast.walk(tree_of(path)):
            if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "anyio":
                added = re.search(r"\.\. versionadded:: ([\d.]+)", getattr(anyio, node.attr).__doc__ or "")
                if added is not None and numbers(added[1]) > numbers(limit[1]):
                    yield f"anyio.{node.attr} came with {added[1]}"

    assert offenders(ORCHESTRATOR + SIMULATED, wrong) == []


def numbers(version: str) -> list[int]:
    """The first two, for a comparison."""
    return [int(one) for one in version.split(".")[:2]]


def test_no_file_imports_a_test_file():
    """What tests share stands in `tests/support`, or in a file `*_support.py` beside them."""
    imports_test = re.compile(r"^ *(from|import) tests\b.*\btest_", re.MULTILINE)
    assert not [path for path in Path(__file__).parents[1].rglob("*.py") if imports_test.search(path.read_text())]
