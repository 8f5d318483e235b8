"""What `status` sees, whatever happens to a node meanwhile."""

from __future__ import annotations

from fixtures.sim.layers.stage import Scene, play
from fixtures.sim.seeds import NAMES
from fixtures.sim.transport import SimTransport
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from states.model.facts import ClusterFacts
from states.model.state_enums import ConnectionState


def test_a_peer_without_power_is_not_called_connected() -> None:
    """It takes 10 s to give it up, and what the other node said of it was true only at their beginning."""
    seen: list[ClusterFacts] = []

    async def act(scene: Scene) -> None:
        await scene.brought_up()
        scene.world.power_off(1)
        seen.append(
            await look_at_all_nodes(
                NodeScriptRunner(scene.world.config, SimTransport(scene.world, "somebody"), scene.world.now)
            )
        )

    play(0, act)
    survivor, dead = (seen[0].node(name) for name in NAMES)
    assert (survivor.reachable, dead.reachable) == (True, False)
    assert survivor.side("r0").connection is ConnectionState.CONNECTING
