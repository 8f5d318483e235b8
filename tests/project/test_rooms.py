"""Which room of the code may import which. `make rooms` prints the picture; the test holds it for every module."""

from __future__ import annotations

import re
from functools import cache
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

from tests.project.rooms_support import named

HERE = Path(__file__).parents[2]
ROOMS = {
    # each room imports only what stands above it
    "states": "the pure core",
    "states.model": "the words everybody uses: facts, goals, identifiers, settings",
    "states.handshake": "what DRBD decides when two sides meet",
    "states.machines": "the tables, and what state something is in",
    "states.rules": "what may refuse a step",
    "states.diagnosis": "why it does not go on, and what to type",
    "states.planning": "what to do next",
    "states.health": "what is served, and what is wrong",
    "states.history": "what has happened to a pair",
    "states.watch": "what a supervisor makes of it",
    "orchestrator.text": "text made fit to print",
    "orchestrator": "errors, commands, transport, durable files",
    "orchestrator.subjects": "a folder for each subject",
    "orchestrator.ssh": "how a node is reached",
    "orchestrator.config": "cluster.toml",
    "orchestrator.names": "DNS, hosts file, program",
    "orchestrator.firewall": "whether a node lets a packet in",
    "orchestrator.layers": "the layers around DRBD: looks, files and steps",
    "orchestrator.drbd.definitions": "DRBD's own files: read, compared, changed",
    "orchestrator.drbd": "DRBD: looks, files and steps",
    "orchestrator.node": "round trips to one node, its lease and its records",
    "orchestrator.node.follow": "streams that report a node's changes",
    "orchestrator.run": "one run towards one goal",
    "orchestrator.render": "what people see",
    "orchestrator.supervisor.observe": "what nodes say, as one picture",
    "orchestrator.supervisor.listeners": "log, metrics, alerts, names",
    "orchestrator.web": "the page that shows clusters as they move",
    "orchestrator.probes": "what is asked beside the look, and when it is an alarm",
    "orchestrator.supervisor": "watches and repairs for as long as it runs",
    "orchestrator.cli": "the commands",
}
WINGS = ("states.subjects.", "orchestrator.subjects.")
"""Each folder in these has a part for several rooms, such as its facts, its rules and its plan."""
STARTS = {"orchestrator.__main__", "orchestrator.graph"}
"""Modules that people start: they stand above everything."""


@cache
def modules():
    """Every module of the product, by its full name."""
    files = [path for top in ("states", "orchestrator") for path in sorted((HERE / top).rglob("*.py"))]
    return {".".join(path.relative_to(HERE).with_suffix("").parts).removesuffix(".__init__"): path for path in files}


def room_of(module):
    """The innermost room that a module lies in."""
    return max((room for room in ROOMS if module == room or module.startswith(f"{room}.")), key=len)


@cache
def imports():
    """Pairs of modules: who imports whom."""
    return tuple(_each_import())


def _each_import(*, only_at_top=False):
    known = modules()
    for module, path in known.items():
        for name in named(path, only_at_top=only_at_top):
            target = name
            while target and target not in known:
                target = target.rpartition(".")[0]
            if target:
                yield module, target


def test_imports_point_one_way():
    order = list(ROOMS)
    wrong = [
        f"{one} imports {other}"
        for one, other in imports()
        if one not in STARTS
        and not one.startswith(WINGS)
        and not other.startswith(WINGS)
        and order.index(room_of(one)) < order.index(room_of(other))
    ]
    assert not wrong


def test_only_the_commands_of_a_subject_know_the_command_line():
    """The page is to call the same operations."""
    wrong = {
        module
        for module, path in modules().items()
        if module.startswith(WINGS) and not module.endswith("command")
        for name in named(path)
        if re.match(r"(click|orchestrator\.cli|orchestrator\.subjects\.\w+\.\w*command)(\.|$)", name)
    }
    assert not wrong


def test_no_command_sends_anything_to_a_node_itself():
    sends = re.compile(
        r"\b(call_node|run_on_node|read_on_node|change_on_node|run_program|script_output|NodeShell|ask_each)\b|\.call\(|site\.carry_out"
    )
    subjects = Path(__file__).parents[2] / "orchestrator/subjects"
    assert not [path for path in subjects.glob("*/*command.py") if sends.search(path.read_text())]


@pytest.mark.parametrize(
    ("file", "name", "collector"),
    [
        ("probe", "PROBES", "orchestrator.probes.all_probes"),
        ("findings", "set_up_findings", "orchestrator.probes.set_up"),
        ("steps", "CALLS", "orchestrator.node.steps"),
        ("layers", "SUBJECT", "orchestrator.layers.profiles"),
        ("validate", "mistakes", "orchestrator.config.validate"),
    ],
)
def test_no_subject_is_missing_from_a_list(file, name, collector):
    having = {
        module
        for module, path in modules().items()
        if module.startswith("orchestrator.subjects.") and module.endswith(f".{file}")
        if re.search(rf"(?m)^(async )?(def )?{name}\b", path.read_text())
    }
    assert having
    assert having <= {other for one, other in imports() if one == collector}


@pytest.mark.parametrize("top", ["states", "orchestrator"])
def test_no_modules_import_each_other_in_a_circle(top):
    """Imports inside functions and for type checkers count, too. The error names the modules of a circle."""
    order = TopologicalSorter()
    for one, other in imports():
        if one.startswith(top):
            order.add(one, other)
    order.prepare()


def test_only_commands_import_the_lab_and_nothing_imports_a_test():
    wrong = [
        f"{module} imports {name}"
        for module, path in modules().items()
        for name in named(path)
        if name.startswith("tests.") or (name.startswith("fixtures.") and room_of(module) != "orchestrator.cli")
    ]
    assert not wrong


BUILD_COMMANDS = {
    "orchestrator.node_call",
    "orchestrator.remote_command",
    # looks and steps
    "orchestrator.node.script_runner",
    "orchestrator.node.steps",
    # streams of lines
    "orchestrator.node.follow.event_streams",
    "orchestrator.node.follow.node_follower",
    "orchestrator.subjects.service.checker",
    # they make a command now, and send it later or several times
    "orchestrator.run.history",
    "orchestrator.subjects.splitbrain.node_commands_for_saving",
    "orchestrator.supervisor.reboot_notes",
}


def test_a_node_is_called_in_one_way():
    """Through `orchestrator.node_call`, or as a step."""
    building = {module for module, path in modules().items() if re.search(r"(?<![\w.])Command\(", path.read_text())}
    assert building == BUILD_COMMANDS


def test_every_folder_is_a_room():
    empty = set(ROOMS) - {room_of(module) for module in modules()}
    assert not empty


def picture():
    """Each room, what it is for, and the numbers of the rooms that it imports."""
    order, used = list(ROOMS), {}
    for one, other in imports():
        if room_of(one) != room_of(other) and one not in STARTS:
            used.setdefault(room_of(one), set()).add(order.index(room_of(other)) + 1)
    lines = []
    for number, (room, about) in enumerate(ROOMS.items(), 1):
        below = " ".join(map(str, sorted(used.get(room, ()))))
        lines.append(f"{number:2} {room:33}{about:63}{below}".rstrip())
    return "\n".join(lines)


if __name__ == "__main__":
    print(picture())
