"""The set-up that `test_observer.py` shares with other tests."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import anyio

from fixtures.sim.layers.stage import QUICK, Scene, play
from fixtures.sim.transport import SimTransport
from fixtures.sim.world import Tempo
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.observe.observer import Observer
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot, StateTransition


class Watched:
    """An observer beside a scene, and everything it has told."""

    def __init__(self, scene: Scene, holder: str = "supervisor") -> None:
        world = scene.world
        self.transport = SimTransport(world, holder)
        remote = NodeScriptRunner(world.config, self.transport, world.now)
        self.observer = Observer(
            remote, world.config.build_goal(Direction.UP), world.now, holder, is_dead=lambda _: False
        )
        self.snapshots: list[ClusterSnapshot] = []
        self.moves: list[StateTransition] = []
        self.also: Callable[[ClusterSnapshot], None] = lambda _: None

    def tell(self, snapshot: ClusterSnapshot) -> None:
        """Takes a picture, and of its moves those that are new."""
        self.moves += [move for move in snapshot.moves if move.before is not None and move not in self.moves]
        self.snapshots.append(snapshot)
        self.also(snapshot)

    async def run(self) -> None:
        """See Observer."""
        await self.observer.run(self.tell)

    def state(self, machine: str) -> object:
        """As the last picture has it."""
        return self.snapshots[-1].state_of_machine(machine)

    def story(self, machine: str) -> list[str]:
        """The states a machine went through."""
        return [move.after.value for move in self.moves if move.machine == machine]


def watching(act: Callable[[Scene, Watched], Awaitable[None]], seed: int = 1, tempo: Tempo = QUICK) -> Watched:
    """Bring a cluster up, watch it for a while, and do something to it."""
    found: list[Watched] = []

    async def live(scene: Scene) -> None:
        await scene.brought_up()
        watched = Watched(scene)
        found.append(watched)
        async with anyio.create_task_group() as group:
            group.start_soon(watched.run)
            await anyio.sleep(20)
            await act(scene, watched)
            group.cancel_scope.cancel()

    scene = play(seed, live, tempo=tempo)
    assert not scene.unknown()
    return found[0]
