"""A run keeps the lease of a node that answers while it waits for one that hangs."""

from __future__ import annotations

import anyio

from fixtures.sim.transport import SimTransport
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.transport import Outcome, OutcomeUnknown, TransportFailure
from states.model.facts import DrbdGeneration
from states.model.state_enums import Direction
from tests.sim.bare_pair import Bare, play


class Hanging(SimTransport):
    """The second node hangs from the tenth second on."""

    async def run(self, command: Command) -> Outcome:
        if command.host == "linux-nas02" and self.world.now() > 10:
            await anyio.sleep(70)
            return OutcomeUnknown(TransportFailure.TIMEOUT, "no news of the command")
        return await super().run(command)


def test_nobody_else_gets_the_lease_while_a_run_waits_for_a_node_that_hangs() -> None:
    async def act(scene: Bare) -> None:
        world = scene.world

        async def up() -> None:
            remote = NodeScriptRunner(world.config, Hanging(world, "one"), world.now)
            with Journal(scene.folder / "journal", world.now) as journal:
                await Engine(
                    remote, journal, world.config.build_goal(Direction.UP), "one:1:1", "one", SilentProgressListener()
                ).run()

        scene.wires(False)  # so it waits until the nodes are connected
        async with anyio.create_task_group() as group:
            group.start_soon(up)
            await anyio.sleep(60)
            held = (
                await NodeScriptRunner(world.config, SimTransport(world, "other"), world.now).try_take_lease(
                    "linux-nas01", "other:1:1", "-"
                )
            ).held
            group.cancel_scope.cancel()
        assert held is not None
        assert held.holder == "one:1:1"

    play(act, generation=DrbdGeneration.V84)
