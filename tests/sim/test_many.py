"""Many resources on one pair of nodes: their steps go on beside each other, and share the looks that follow them."""

from __future__ import annotations

import random
from collections import Counter
from pathlib import Path

import anyio
import pytest
from attrs import evolve

from fixtures.sim.bringup import QUICK
from fixtures.sim.clock import on_virtual_clock
from fixtures.sim.past import blank
from fixtures.sim.runs import Operator, Said
from fixtures.sim.seeds import config_for
from fixtures.sim.transport import Fault
from fixtures.sim.world import World
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import read_records
from states.model.facts import DrbdGeneration
from states.model.state_enums import Role


def brought_up(folder: Path, count: int, odds: dict[Fault, float], seed: int = 1) -> list[Said]:
    """The runs that it takes until so many blank resources are up."""
    said: list[Said] = []
    first = config_for().resource["r0"]
    section = {f"r{at}": evolve(first, minor=at + 1, port=7789 + at, disk=f"/dev/vdb{at + 1}") for at in range(count)}
    config = evolve(config_for(), resource=section)

    async def live() -> None:
        async with anyio.create_task_group() as group:
            pairs = {name: blank(9, DrbdGeneration.V84) for name in section}
            world = World(config, DrbdGeneration.V84, random.Random(seed), group, pairs, QUICK)
            world.start()
            operator = Operator(world, "one", folder, odds)
            while not said or (said[-1].code and len(said) < 20):
                said.append(await operator.run())
                if len(said) == 10:  # a step that hangs for ever keeps its claim, and only its end can help
                    for job in tuple(world.jobs):
                        job.process.kill()
            group.cancel_scope.cancel()

    on_virtual_clock(seed, live)
    return said


def test_looks_do_not_grow_with_the_resources(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each look reads every resource, so looks for each of them would take the square of their number."""
    looks = Counter[str]()
    look_after = NodeScriptRunner.look_after_steps

    async def counted(self: NodeScriptRunner, node: str, holder: str, *, connected: bool) -> object:
        looks[node] += 1
        return await look_after(self, node, holder, connected=connected)

    monkeypatch.setattr(NodeScriptRunner, "look_after_steps", counted)
    (said,) = brought_up(tmp_path, 12, {})
    steps = [one for one in read_records(tmp_path / "one.jsonl") if one["kind"] == "outcome"]
    assert (said.code, said.text) == (0, "")
    assert all(side.role is Role.PRIMARY for node in said.facts.nodes for _, side in node.sides)
    assert len(steps) == len(said.sent) == 12 * 12
    assert 0 < sum(looks.values()) < len(steps) * 0.7


@pytest.mark.parametrize("seed", range(4))
def test_commands_that_fail_hold_nothing_up_for_good(tmp_path: Path, seed: int) -> None:
    odds = {fault: 0.02 for fault in Fault if fault is not Fault.NONE}
    said = brought_up(tmp_path, 5, odds, seed)
    assert said[-1].code == 0, [one.text for one in said]
    created = Counter(
        one["key"]
        for one in read_records(tmp_path / "one.jsonl")
        if one["kind"] == "outcome" and one["key"].startswith("force-primary") and one.get("code") == 0
    )
    assert set(created.values()) <= {1}
