"""Scripts are joined from several files, so a function or a variable could take the place of another one unnoticed."""

from __future__ import annotations

import re
from collections import Counter
from functools import cache

import pytest

from orchestrator.node.follow import node_follower
from orchestrator.subjects.fencing.arbiter_driver import join_handler
from orchestrator.subjects.snapshots import view
from orchestrator.subjects.splitbrain import node_commands_for_saving
from orchestrator.subjects.versions import take
from orchestrator.text.node_records import RECORD_PATHS, STATE
from orchestrator.text.read_shell_scripts import PACKAGE, read_scripts, strip_shell_comments
from tests.node.shell_variables_support import variables_by_function

FILES = {str(path.relative_to(PACKAGE)): path.read_text() for path in sorted(PACKAGE.rglob("*.sh"))}
HANDLERS = {
    "agents": join_handler("subjects/fencing/handler/agents.sh"),
    "witness": join_handler("subjects/witness/round.sh", "subjects/witness/handler.sh"),
}
PROGRAMS = {
    **HANDLERS,
    "rhcs handler": FILES["subjects/rhcs/fence.sh"],
    "follower": node_follower.SCRIPT,
    "backup": view.SCRIPT,
    "save": node_commands_for_saving.FUNCTIONS,
    "health checks": FILES["node/load.sh"] + FILES["subjects/service/health_checks.sh"],
}
ONLY_IN_PROGRAMS = r"/handler[/.]|rhcs/fence|/follow/|snapshots/view|splitbrain/(files|save)|health_checks"
LOOKS_AND_STEPS = [name for name in FILES if not re.search(ONLY_IN_PROGRAMS, name)]
"""Any of these may be sent together."""
REPLACED_FOR_RHCS = {"running", "look_stack", "pv_rows", "lv_rows", "pvs_of", "service", "create_vg", "create_lv"}
REPLACED_FOR_RHCS |= {"start_active", "stop_active", "start_samba", "stop_samba", "below_mount"}
ONLY_READ = (
    r"look|survey|/follow/|answers|held_addresses|health_checks|open_files|hidden_files|/disk_(counters|progress)"
)
WITHOUT_LOCALS = r"node/lease|/rehearsal/|rhcs/fence"
"""These change a node, and still share their variables. Do not add to them."""
CHANGE_A_NODE = [name for name in FILES if not re.search(rf"{ONLY_READ}|{WITHOUT_LOCALS}|/handler[/.]|/round", name)]
"""A new script is among these. The handlers have a stricter test."""
SET_BY_PYTHON = {"token", "patience", "views", "pool_limit", "text", "timer", "names", "lease_seconds", "grace_seconds"}
SET_BY_PYTHON |= {
    "tied",
    "voter",
    "shares_file_system",
    "unit_path",
    "run_folder",
    "replaced",
    "most_files",
    "other_node",
    "layout_tag",
    "mounts_dir",
    "whole",
}
SET_BY_PYTHON |= {name.lower() for name in take.FILES}
FUNCTION = re.compile(r"^(\w+)\(\) \{(.*; \}$|(?s:.*?)^\})", re.MULTILINE)


def defined_twice(script):
    return {name for name, count in Counter(re.findall(r"^(\w+)\(\)", script, re.MULTILINE)).items() if count > 1}


def assigned(code):
    """The variables that this code sets."""
    code = re.sub(r"""'[^']*'|"(?:\\.|[^"\\])*\"""", "''", code)
    read = " ".join(re.findall(r"\bread -r ([\w ]+)", code)).split()
    return {*re.findall(r"(?:^|[\s;(])([a-z_]+)=(?![*$]\W|\*)", code), *re.findall(r"\bfor (\w+)", code), *read} - {"_"}


@pytest.mark.parametrize("name", PROGRAMS)
def test_no_function_of_a_program_replaces_another(name):
    assert not defined_twice(PROGRAMS[name])


def test_among_looks_and_steps_only_rhcs_replaces_functions():
    assert not defined_twice(read_scripts(*(name for name in LOOKS_AND_STEPS if "/rhcs/" not in name)))
    assert defined_twice(read_scripts(*LOOKS_AND_STEPS)) == REPLACED_FOR_RHCS


@pytest.mark.parametrize("name", HANDLERS)
def test_each_arbiter_defines_what_the_common_files_call(name):
    assert set(re.findall(r"\barbiter_\w+", HANDLERS[name])) <= dict(FUNCTION.findall(HANDLERS[name])).keys()


@pytest.mark.parametrize("name", HANDLERS)
def test_a_variable_of_the_handler_is_local_or_set_at_the_top(name):
    shared = assigned(FUNCTION.sub("", strip_shell_comments(HANDLERS[name])))
    for function, body in FUNCTION.findall(HANDLERS[name]):
        declared = re.sub(r'=("[^"]*"|\S*)', "", " ".join(re.findall(r"\blocal (.*)", body)))
        local = set(declared.split())
        used = assigned(body) | set(re.findall(r"\$\{?([a-z_]+)", body))
        assert used <= local | shared, function
        assert not local & shared, function


@pytest.mark.parametrize("name", CHANGE_A_NODE)
def test_a_variable_is_local_or_named_in_the_comment_of_its_function(name):
    """A function that hands a value over says so, as in "into $seen"."""
    functions = {key: one for key, one in variables_by_function(FILES[name]).items() if key}
    assert not {key: shared for key, one in functions.items() if (shared := one.assigned - one.local - one.mentioned)}


@pytest.mark.parametrize("name", CHANGE_A_NODE)
def test_a_function_reads_only_its_own_variables_and_those_that_are_handed_over(name):
    """Otherwise a `local` elsewhere could take a value away from it unnoticed."""
    known = SET_BY_PYTHON | handed_over()
    functions = variables_by_function(FILES[name])
    assert not {key: foreign for key, one in functions.items() if (foreign := one.read - one.all_set - known)}


@pytest.mark.parametrize("name", CHANGE_A_NODE)
def test_no_exit_trap_reads_a_local_variable(name):
    """It runs after its function has returned."""
    assert not [key for key, one in variables_by_function(FILES[name]).items() if one.read_at_exit & one.local]


@pytest.mark.parametrize("name", FILES)
def test_local_means_the_same_in_every_shell(name):
    """An older dash splits an unquoted value into words, and `local` hides the exit code of a command in it."""
    declarations = re.findall(r"(?:^\t+|[{;] )local ([^;\n]*)", strip_shell_comments(FILES[name]), re.MULTILINE)
    assert not [one for one in declarations if re.search(r"\$\((?!\()", one) or "$" in re.sub(r'"[^"]*"', "", one)]


@cache
def handed_over():
    """What a top level or a script without locals sets, and what a function both sets and names in its comment."""
    names = set()
    for name in (name for name in FILES if not re.search(r"/handler[/.]|rhcs/fence|/follow/", name)):
        for key, one in variables_by_function(FILES[name]).items():
            names |= one.all_set & one.mentioned if key and name in CHANGE_A_NODE else one.assigned - one.local
    return names


def test_scripts_take_the_paths_of_records_from_the_list():
    paths = {form for path in RECORD_PATHS.values() for form in (path, path.replace(STATE, "$STATE"))}
    spelt = re.compile(rf"({'|'.join(map(re.escape, paths))})(?![\w-])")
    assert not [name for name, text in FILES.items() if spelt.search(text)]
    named = set(re.findall(r"\$\{?(\w+_(?:FILE|DIR))\b", "".join(FILES.values())))
    assert named - {"LVM_SYSTEM_DIR"} == set(RECORD_PATHS) - {"WRITTEN_FILE"}  # `write_files` gets its path


def test_no_script_is_read_without_the_paths_of_its_records():
    """The handler for cman finds its own folder, because RHEL 6 has no /run."""
    direct = [path for path in PACKAGE.rglob("*.py") if re.search(r"\.sh.\)\.read_text", path.read_text())]
    assert direct == [PACKAGE / "subjects/rhcs/files.py"]
