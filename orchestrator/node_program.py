"""Our Python for nodes that have nothing installed: a zip program, which a call brings along."""

from __future__ import annotations

import base64
import gzip
import io
import re
import tempfile
import zipapp
from functools import cache
from pathlib import Path

TOP = Path(__file__).parents[1]
SOURCES = (
    "orchestrator/subjects/backup/on_node/*.py",
    "orchestrator/subjects/clients/holders.py",
    "orchestrator/subjects/contents/on_node/*.py",
    "orchestrator/subjects/move_in/on_node/*.py",
    "orchestrator/subjects/placing/audience.py",
    "orchestrator/subjects/placing/file_rights.py",
    "orchestrator/subjects/placing/finish.py",
    "orchestrator/subjects/placing/on_node.py",
    "orchestrator/subjects/placing/todays_rights.py",
    "orchestrator/subjects/quotas/on_node/*.py",
    "orchestrator/subjects/shares/shares_gid.py",
    "orchestrator/subjects/shares/top_on_node.py",
)
"""These import only each other and the standard library."""
MAIN = "import importlib, sys\nimportlib.import_module(sys.argv[1]).main(*sys.argv[2:])\n"
START = """\
file=$(mktemp /dev/shm/orchestrate.XXXXXX) && exec 3<"$file" 4>"$file" && rm "$file" || exit
printf %s "$1" | base64 -d | gzip -d >&4 && shift && exec python3 -IS -X utf8 /proc/self/fd/3 "$@" 4>&-
"""
"""The program lies in memory and has no name, so it needs no room on a disk, and nothing stays behind."""


IMPORT = re.compile(r"^from (orchestrator\S*) import (.*)", re.MULTILINE)


def _needed_by(module: str) -> set[Path]:
    """The module's folder, and all that it imports. All of SOURCES would not fit into one argument."""
    known = {one for pattern in SOURCES for one in TOP.glob(pattern)}
    pending = [one for one in known if one.parent == TOP.joinpath(*module.split(".")[:-1])]
    needed = set[Path]()
    while pending:
        needed.add(source := pending.pop())
        for package, names in IMPORT.findall(source.read_text()):
            folder = TOP.joinpath(*package.split("."))
            files = {one.with_suffix(".py") for one in (folder, *(folder / name for name in re.findall(r"\w+", names)))}
            pending += (files & known) - needed
    return needed


@cache
def _archive(module: str) -> bytes:
    packed = io.BytesIO()
    with tempfile.TemporaryDirectory() as folder:
        for source in _needed_by(module):
            copy = Path(folder, source.relative_to(TOP))
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(source.read_bytes())
        Path(folder, "__main__.py").write_text(MAIN)
        zipapp.create_archive(folder, packed)
    return gzip.compress(
        packed.getvalue()
    )  # a zip file compresses each module alone, and would not fit into an argument


def node_program_argv(module: str, *words: str) -> tuple[str, ...]:
    """Return the command that calls `main(*words)` of a module on a node. It exits with 127 without python3."""
    return "sh", "-c", START, "sh", base64.b64encode(_archive(module)).decode(), module, *words
