"""A tool that says nothing, half of it, or only that it fails, makes nothing look better than it is."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.layers.profiles import read_stack_layer_facts
from orchestrator.node.look import node_facts_from_sections
from orchestrator.text.output_sections import OutputSections
from states.model.facts import LayerFact, NodeFacts
from states.model.state_enums import DiskState, Layer
from tests.layers.look_support import CASES, expected, seen
from tests.node.look_support import ABSENT, EXPECTED, HEALTHY, LOST
from tests.support.stack_cluster import CTDB, loaded

COMPLAINTS = (
    "",
    "sh: 1: tool: not found",
    "Speicherzugriffsfehler",
    "code 124",
    "Keine Berechtigung\ncode 1",
    "\ufffd" * 9,
)
NO_TOOL = ("kernel-locks",)
"""The shell itself reads it from /sys. A shell that fails does not print the end of a look."""


def spoilt(found: dict[str, str]) -> Iterator[tuple[str, OutputSections]]:
    """The look with one section after the other spoilt in each way."""
    for name, text in found.items():
        for said in (
            (*COMPLAINTS, text[: len(text) // 2], text[len(text) // 2 :], f"{text}\n{text}")
            if name not in NO_TOOL
            else ()
        ):
            yield f"{name}: {said[:40]!r}", OutputSections({**found, name: said}, True, 1.0)


def up(layers: tuple[LayerFact, ...]) -> set[str]:
    return {fact.name for fact in layers if fact.state is Layer.UP}


@pytest.mark.parametrize(
    ("case", "node", "head"), [one[:3] for one in CASES], ids=[f"{one[0]}-{one[1]}" for one in CASES]
)
def test_no_layer_comes_up(tmp_path: Path, case: str, node: str, head: bytes) -> None:
    config = loaded(tmp_path, CTDB)
    world, _ = seen(tmp_path, config, case, node, head)
    stack = expected(config, node)
    found = world.sections(stack).found
    before = up(read_stack_layer_facts(OutputSections(found, True), stack))
    for how, sections in spoilt(found):
        assert up(read_stack_layer_facts(sections, stack)) <= before, how


def good(node: NodeFacts) -> set[str]:
    """What is well on a node."""
    side = node.side("r0")
    told = {
        "UpToDate": side.disk is DiskState.UP_TO_DATE,
        "connected": side.connected,
        "peer": side.peer_disk is DiskState.UP_TO_DATE,
    }
    return {name for name, holds in told.items() if holds} | up(node.layers)


@pytest.mark.parametrize("text", [HEALTHY, ABSENT, LOST], ids=["healthy", "absent", "lost"])
def test_no_side_gets_better(text: str) -> None:
    found = OutputSections.parse(text).found
    before = good(node_facts_from_sections("linux-nas01", OutputSections(found, True, 1.0), EXPECTED, 7.0))
    for how, sections in spoilt(found):
        assert good(node_facts_from_sections("linux-nas01", sections, EXPECTED, 7.0)) <= before, how
