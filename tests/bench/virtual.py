"""How near `up` of the whole stack comes to its critical path where nothing else is going on: on the simulator's
virtual clock.

Two real kernels on a busy machine take from each other what they need, and the ratio says as much of that as of the
engine. Here a process costs a node 80 ms, as in the lab, and all else its time; what is left over is the engine's own
waiting.
"""

from __future__ import annotations

from attrs import evolve, frozen

from fixtures.sim.clock import sleep
from fixtures.sim.layers.stage import QUICK, Scene, play
from fixtures.sim.runs import Life, MortalTransport
from orchestrator.cli.plan import plan_to_json
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import read_records
from states.model.state_enums import Direction
from states.planning.plan import build_plan
from tests.bench.critical_path import NODES, durations, longest

FORK = 0.08
"""Seconds a process costs a node: what was measured in the lab's kernels."""


@frozen
class VirtualRun:
    """One `up` from blank disks, virtual seconds, and what it said where it failed."""

    engine: float
    critical: float
    failed: str = ""


def virtual_up(seed: int) -> VirtualRun:
    """Blank disks to serving on both nodes, on simulated nodes of this seed."""
    found: list[VirtualRun] = []

    async def act(scene: Scene) -> None:
        world = scene.world
        remote = NodeScriptRunner(world.config, MortalTransport(world, "plan", {}, life=Life()), world.now)
        facts = await look_at_all_nodes(remote, zeros=True)
        items = plan_to_json(build_plan(world.config.build_goal(Direction.UP), facts), facts)["items"]
        said = await scene.up()
        if said.code:
            found.append(VirtualRun(0.0, 0.0, said.text))
            return
        records = list(read_records(scene.operator.folder / "one.jsonl"))
        logs = {
            node: (await world.machines[index].run(("dmesg",), pace=sleep)).stdout for index, node in enumerate(NODES)
        }
        looks = max(record["ended"] - record["began"] for record in records if record["kind"] == "looked")
        critical = looks + longest(items, durations(records, items, logs))
        found.append(VirtualRun(records[-1]["at"] - records[0]["at"], critical))

    play(seed, act, tempo=evolve(QUICK, fork=FORK))
    return found[0]
