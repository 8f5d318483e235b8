"""Scripts are joined from several files, so a function or a variable could take the place of another one unnoticed."""

from __future__ import annotations

import re
from collections import Counter

import pytest

from orchestrator.abilities.recovery import backup, node_commands_for_saving
from orchestrator.arbiters.handler import join_handler
from orchestrator.node.follow import node_follower
from orchestrator.node.strip_comments import strip_shell_comments
from orchestrator.text.node_records import RECORD_PATHS, STATE
from orchestrator.text.read_shell_scripts import PACKAGE, read_scripts

FILES = {str(path.relative_to(PACKAGE)): path.read_text() for path in sorted(PACKAGE.rglob("*.sh"))}
HANDLERS = {
    "agents": join_handler("arbiters/agents/handler.sh"),
    "witness": join_handler("arbiters/witness/round.sh", "arbiters/witness/handler.sh"),
}
PROGRAMS = {
    **HANDLERS,
    "rhcs handler": FILES["layers/rhcs/fence.sh"],
    "follower": node_follower.SCRIPT,
    "backup": backup.SCRIPT,
    "save": node_commands_for_saving.FUNCTIONS,
    "health checks": FILES["layers/service/health_checks.sh"],
}
ONLY_IN_PROGRAMS = r"/handler[/.]|rhcs/fence|/follow/|recovery/(backup|files|save)|health_checks"
LOOKS_AND_STEPS = [name for name in FILES if not re.search(ONLY_IN_PROGRAMS, name)]
"""Any of these may be sent together."""
REPLACED_FOR_RHCS = {"running", "look_stack", "pv_rows", "lv_rows", "pvs_of", "service", "create_vg", "create_lv"}
REPLACED_FOR_RHCS |= {"start_active", "stop_active", "start_samba", "stop_samba"}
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


def test_scripts_take_the_paths_of_records_from_the_list():
    paths = {form for path in RECORD_PATHS.values() for form in (path, path.replace(STATE, "$STATE"))}
    spelt = re.compile(rf"({'|'.join(map(re.escape, paths))})(?![\w-])")
    assert not [name for name, text in FILES.items() if spelt.search(text)]
    named = set(re.findall(r"\$\{?(\w+_(?:FILE|DIR))\b", "".join(FILES.values())))
    assert named - {"LVM_SYSTEM_DIR"} == set(RECORD_PATHS)


def test_no_script_is_read_without_the_paths_of_its_records():
    """The handler for cman finds its own folder, because RHEL 6 has no /run."""
    direct = [path for path in PACKAGE.rglob("*.py") if re.search(r"\.sh.\)\.read_text", path.read_text())]
    assert direct == [PACKAGE / "layers/rhcs/files.py"]
