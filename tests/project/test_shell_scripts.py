"""shellcheck has nothing to say of any shell script, but for what is excused here."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.read_shell_scripts import NEEDS

HERE = Path(__file__).parents[2]
EXCUSED = {
    1091: "a file of the node that is not on this machine",
    2015: "`A && B || C`: C is to run also where B fails",
    2034: "used by another part of the same script: the program sends several files as one",
    2148: "a part of a script has no first line of its own",
    2154: "set by another part of the same script",
    2317: "called by another part of the same script",
    3013: "dash, bash and BusyBox all have `-ef` and `-nt`",
    3043: "dash, bash and BusyBox all have `local`",
}
UNQUOTED = frozenset(
    {
        *RECORD_PATHS,
        "ACCOUNT_HOME",
        "ACCOUNT_SUDO_RULE",
        "KEY_MARK",
        "NODE_ACCOUNT",
        "ON_NODE",
        "PROGRAMS",
        "STATE",
        "UNITS",
        "all",
        "code",
        "device",
        "folders",
        "generation",
        "level",
        "line",
        "link",
        "more",
        "mounts",
        "names",
        "node",
        "old",
        "paths",
        "pids",
        "rule",
        "shared",
        "stat",
        "state",
        "stopped",
        "there",
        "tool",
        "units",
        "victim",
        "wait",
        "3",
    }
)
"""Variables that stand without quotes: constants, numbers, names that were checked, and lists that are to be split."""
HERE_ALONE = {
    ("orchestrator/subjects/cluster/look.sh", 3013): "dash and bash both know `-nt`",
    ("orchestrator/node/follow/follow.sh", 3045): "only where bash runs it",
    ("orchestrator/drbd/look_disk.sh", 2017): "whole sectors are wanted: divided first on purpose",
    ("orchestrator/drbd/look_definition.sh", 2069): "only what goes to stderr is wanted",
    ("orchestrator/subjects/installation/steps.sh", 2016): "another shell is to read the variable",
    ("orchestrator/subjects/splitbrain/files.sh", 2016): "another shell is to read the variable",
    ("orchestrator/subjects/splitbrain/save.sh", 2016): "another shell is to read the variable",
    ("orchestrator/subjects/splitbrain/save.sh", 2046): "a list with colons, to be split at them",
    ("orchestrator/subjects/gfs2/act.sh", 2016): "a word for printf",
    ("orchestrator/subjects/setup/act.sh", 2046): "a list of files, to be split",
    ("orchestrator/subjects/gfs2/act.sh", 2094): "it is appended to, and only its last byte is read",
    ("fixtures/lab/guest/sysv/tools/fence_node.sh", 2046): "options, to be split",
    ("fixtures/lab/guest/sysv/tools/chkconfig.sh", 2231): "a list of run levels, to be split",
}


@pytest.mark.skipif(
    shutil.which("shellcheck") is None and not os.environ.get("CI"),
    reason="shellcheck is not here (Debian: shellcheck)",
)
def test_shellcheck_finds_nothing() -> None:
    scripts = sorted(path for folder in ("orchestrator", "fixtures", "tests") for path in (HERE / folder).rglob("*.sh"))
    of_bash = [path for path in scripts if path.read_text().startswith("#!/bin/bash")]
    notes = []
    for shell, paths in (
        ("bash", of_bash),
        ("sh", [path for path in scripts if path not in of_bash]),
    ):  # a part has no first line
        argv = ["shellcheck", f"--shell={shell}", "--format=json", *(str(path.relative_to(HERE)) for path in paths)]
        notes += json.loads(subprocess.run(argv, cwd=HERE, capture_output=True, text=True, timeout=120).stdout)
    wrong = []
    for one in notes:
        if one["code"] in EXCUSED or (one["file"], one["code"]) in HERE_ALONE:
            continue
        line = (HERE / one["file"]).read_text().splitlines()[one["line"] - 1].expandtabs(8)
        name = line[one["column"] - 1 : one["endColumn"] - 1].strip("${}").partition("%")[0]
        if one["code"] != 2086 or name not in UNQUOTED:
            wrong.append(f"{one['file']}:{one['line']}: SC{one['code']} {one['message']}")
    assert not wrong, "\n".join(wrong)


PRODUCT = HERE / "orchestrator"
WHOLE_PROGRAMS = ("subjects/fencing/handler/", "subjects/witness/handler.sh", "subjects/rhcs/fence.sh")
"""The fence handlers are joined in one way only."""
PARTS = {
    name: path.read_text()
    for path in sorted(PRODUCT.rglob("*.sh"))
    if not (name := str(path.relative_to(PRODUCT))).startswith(WHOLE_PROGRAMS)
}
COMMAND = re.compile(r"(?:^|[;&|({!)]|\b(?:then|do|else|if|elif|while|until)\s)\s*(?=(\w+)(?:\s|[;)]|$))", re.MULTILINE)
NO_COMMANDS = (
    r"\\.",
    r"(?:^|(?<=\s))#[^\n]*",
    r"'[^']*'",
    r'"(?:\\.|(?!\$\()[^"\\])*"',  # a text without a command in it
    r"\$\(\(\(?\w+",  # arithmetic
    r"\(\w+ [-<>*] ",
    r"^\s*\w+(?=\))",  # a case
)


def functions_of(name):
    return set(re.findall(r"^(\w+)\(\)", PARTS[name], re.MULTILINE))


def commands_of(name):
    return set(COMMAND.findall(re.sub("|".join(NO_COMMANDS), " _ ", PARTS[name], flags=re.DOTALL | re.MULTILINE)))


def needs_of(name):
    return " ".join(NEEDS.findall(PARTS[name])).split()


@pytest.mark.parametrize("name", PARTS)
def test_a_script_declares_the_scripts_whose_functions_it_calls(name):
    calls = commands_of(name) & set().union(*map(functions_of, PARTS)) - functions_of(name)
    declared = {need: functions_of(need) for need in needs_of(name)}
    assert not calls - set().union(*declared.values())
    assert not [need for need, functions in declared.items() if not functions & calls]


LVM_COMMAND = re.compile(
    r"lvm|lvmconfig|(?:lv|vg|pv)(?:s|change|convert|create|extend|move|reduce|remove|rename|resize)"
)
RUN_LVM = ("subjects/disk/", "subjects/gfs2/", "subjects/rhcs/", "subjects/service/", "subjects/setup/")


def test_only_the_disk_and_the_stacks_run_lvm():
    words = {
        name: re.sub("|".join(NO_COMMANDS), " ", text, flags=re.DOTALL | re.MULTILINE) for name, text in PARTS.items()
    }
    running = {name for name, text in words.items() if re.search(rf"(?<![\w/.-])(?:{LVM_COMMAND.pattern}) +-", text)}
    calls = re.compile(rf'\w\(\s*"(?:{LVM_COMMAND.pattern})",')
    running |= {str(path.relative_to(PRODUCT)) for path in PRODUCT.rglob("*.py") if calls.search(path.read_text())}
    assert "subjects/disk/thin_pool.py" in running
    assert not {name for name in running if not name.startswith(RUN_LVM)}
