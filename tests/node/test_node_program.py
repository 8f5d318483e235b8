"""The zip program that a call brings to a node."""

import ast
import shlex
import subprocess
import sys

import pytest

from orchestrator.node_program import SOURCES, TOP, node_program_argv

PATHS = sorted(one for pattern in SOURCES for one in TOP.glob(pattern))
MODULES = {".".join(one.relative_to(TOP).with_suffix("").parts) for one in PATHS}
ABOUT_SINGLE_FILES = ("lookup", "comparison", "file_job", "file_calls", "holders")


@pytest.mark.parametrize("path", PATHS, ids=lambda path: str(path.relative_to(TOP)))
def test_a_module_needs_only_the_program_and_an_old_python(path):
    needs_3_9 = path.stem in ABOUT_SINGLE_FILES or not {"contents", "move_in"}.isdisjoint(path.parts)
    tree = ast.parse(path.read_text(), feature_version=(3, 9 if needs_3_9 else 7))
    sources = [one for one in ast.walk(tree) if isinstance(one, ast.ImportFrom)]
    imported = {one.module for one in sources if f"{one.module}.{one.names[0].name}" not in MODULES}
    imported |= {name.name for one in ast.walk(tree) if isinstance(one, ast.Import) for name in one.names}
    assert {one for one in imported if one.partition(".")[0] not in sys.stdlib_module_names} <= MODULES


@pytest.mark.parametrize("module", sorted(one for one in MODULES if one.endswith("calls")))
def test_a_program_has_its_imports_and_fits_into_one_argument_with_room_for_a_request(module):
    argv = node_program_argv(module, *["too", "many", "words", "for", "any", "program"])
    assert len(shlex.join(argv)) < 100 * 1024
    assert "TypeError: main() takes" in subprocess.run(argv, capture_output=True, text=True, check=False).stderr


def test_a_module_gets_its_words_as_they_are(tmp_path):
    argv = node_program_argv("orchestrator.subjects.contents.on_node.calls", "count_room", '{"$(no such) key": 1}')
    done = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, "$(no such) key" in done.stderr) == (1, True)
