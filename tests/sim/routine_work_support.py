"""The set-up that `test_routine_work.py` shares with other tests."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from fixtures.sim.layers.service.serving import ServiceStack, service_config
from fixtures.sim.layers.stage import Scene, play
from fixtures.sim.routine_work import (
    CELL,
)
from fixtures.sim.seeds import NAMES
from states.model.facts import DrbdGeneration

ONE, OTHER = NAMES
V84, V9 = DrbdGeneration.V84, DrbdGeneration.V9
Act = Callable[[Scene], Awaitable[None]]


def on_a_service(act: Act, generation: DrbdGeneration = V84) -> None:
    judged(play(1, act, service_config(), make=ServiceStack, cell_kib=CELL, generation=generation))


def judged(scene: Scene) -> None:
    assert (scene.unknown(), scene.oracles.harms, scene.lost(0), scene.lost(1)) == ([], [], [], [])


async def refused(scene: Scene, rule: str, words: str) -> None:
    """`up` refuses, and has sent nothing."""
    said = await scene.up()
    assert (said.code, said.refused and said.refused.rule, said.sent) == (3, rule, ()), said.text
    assert words in said.text
