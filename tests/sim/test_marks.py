"""What `down` tells a supervisor through the nodes arrives, even if a connection breaks just then."""

from __future__ import annotations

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


def test_down_does_not_end_before_each_node_knows_that_it_is_to_stay_down() -> None:
    lost: set[str] = set()

    class Breaking(SimTransport):
        """Each node's connection breaks once, when the mark is to be written."""

        async def run(self, command: Command) -> Outcome:
            if "\nstand taken-down " in command.argv[-1] and command.host not in lost:
                lost.add(command.host)
                return OutcomeUnknown(TransportFailure.LOST, "connection lost")
            return await super().run(command)

    async def act(scene: Bare) -> None:
        world = scene.world
        remote = NodeScriptRunner(world.config, Breaking(world, "one"), world.now)
        with Journal(scene.folder / "journal", world.now) as journal:
            await Engine(
                remote, journal, world.config.build_goal(Direction.DOWN), "one:1:1", "one", SilentProgressListener()
            ).run()
        assert lost == set(world.config.node_names)
        assert [machine.files.read("/var/lib/orchestrate/taken-down") for machine in world.machines] == [
            "down\n",
            "down\n",
        ]

    play(act, generation=DrbdGeneration.V84)
