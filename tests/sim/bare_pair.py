"""DRBD alone on simulated nodes: a world, somebody who types, and judges. No stack stands on it."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable
from pathlib import Path

import anyio
from attrs import define, field

from fixtures.sim.clock import on_virtual_clock
from fixtures.sim.oracles import Oracles
from fixtures.sim.past import blank
from fixtures.sim.runs import Operator
from fixtures.sim.scratch import scratch
from fixtures.sim.seeds import config_for
from fixtures.sim.world import Tempo, World
from orchestrator.config import Config
from states.model.facts import DrbdGeneration

QUICK = Tempo(meet=(0.02, 0.1), notice=(2.0, 4.0), cell=(0.005, 0.01))


@define(eq=False)
class Bare:
    """What a test works with. `trace`: every line of what happened."""

    world: World
    oracles: Oracles
    operator: Operator
    folder: Path
    trace: list[str] = field(factory=list)

    def wires(self, works: bool) -> None:
        """The cable between the two."""
        for index in (0, 1):
            self.world.wire(index, works)

    def write(self, index: int, cell: int = 0) -> None:
        """An application writes."""
        self.world.write(self.world.drbd.volumes[0], index, cell)


def play(
    act: Callable[[Bare], Awaitable[None]],
    config: Config | None = None,
    generation: DrbdGeneration = DrbdGeneration.V9,
    seed: int = 1,
) -> Bare:
    """Two nodes with blank disks, and what `act` makes of them, on the virtual clock."""
    scenes: list[Bare] = []

    async def live(folder: Path) -> None:
        async with anyio.create_task_group() as group:
            trace: list[str] = []
            world = World(
                config or config_for(),
                generation,
                random.Random(seed),
                group,
                {"r0": blank(9, generation)},
                QUICK,
                lambda line: trace.append(f"{anyio.current_time():9.3f} {line}"),
            )
            scene = Bare(world, Oracles(world), Operator(world, "one", folder), folder, trace)
            scenes.append(scene)
            world.start()
            await act(scene)
            group.cancel_scope.cancel()

    with scratch() as place:
        on_virtual_clock(seed, lambda: live(Path(place)))
    return scenes[0]
