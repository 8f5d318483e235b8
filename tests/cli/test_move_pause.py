"""The time that `move` prints ends with the address, and not with the steps behind it."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from orchestrator.logs import open_log
from orchestrator.subjects.up_down import move_command as move
from states.model.facts import LayerFact, NodeFacts
from states.model.goal import Step
from states.model.state_enums import Layer, Node
from states.model.step_kinds import Action


@pytest.mark.parametrize("reported", [(1, 2, 5, 8), (1, 8, 8, 8)], ids=["one by one", "together"])
def test_only_the_time_without_the_address_counts(monkeypatch, reported):
    now = 0
    monkeypatch.setattr(move, "time", SimpleNamespace(monotonic=lambda: now))
    screen = move.DowntimeMeasuringScreen(quiet=True, log=open_log(None))
    steps = [Step(Action.STOP_LAYER, "a", "", "address files")]
    steps += (Step(Action.START_LAYER, "b", "", f"{kind} files") for kind in ("users", "address", "exports"))
    for step in steps:
        screen.on_step_sent(step)
    for step, at, seconds in zip(steps, reported, (1, 1, 3, 3), strict=True):
        now = at
        screen.on_step_finished(step.key, 0, seconds)
    node = NodeFacts("b", Node.REACHABLE, 8, ended=108)
    assert screen.seconds_away(node, "files") == 4
    assert (
        screen.seconds_away(node.with_layer(LayerFact("address files", Layer.UP, serves_since=104.5)), "files") == 3.5
    )
