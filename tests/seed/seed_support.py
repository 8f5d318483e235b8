"""The set-up that `test_seed.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

from attrs import define, field

from fixtures.sim.layers.rhcs.stack import RhcsStack
from fixtures.sim.layers.stage import Scene, play
from fixtures.sim.transport import SimTransport
from orchestrator.config import Config, load
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from states.health.boot_facts import BootFacts
from states.model.facts import ClusterFacts

SEED = Path(__file__).parents[2] / "fixtures" / "seed"
CELL_KIB = 112 * 1024
"""Nine such cells hold the volume of 900 MiB."""


@define
class Seen:
    """What a look at both simulated nodes brought."""

    facts: ClusterFacts = field(factory=ClusterFacts)
    boots: tuple[BootFacts, ...] = ()
    codes: list[int] = field(factory=list)
    sizes: list[int] = field(factory=list)


def config() -> Config:
    return load(SEED / "cluster.toml")


def looked(*, up: bool = False) -> Seen:
    seen = Seen()

    async def act(scene: Scene) -> None:
        if up:
            seen.codes.extend([(await scene.up()).code, (await scene.up()).code])
            seen.sizes.extend(active.size for each in scene.stack.volumes.active for active in each.values())
        remote = NodeScriptRunner(config(), SimTransport(scene.world, "somebody"), scene.world.now)
        seen.facts = await look_at_all_nodes(remote, zeros=True)
        seen.boots = tuple([await remote.fetch_boot_facts(name) for name in config().node_names])
        assert not scene.unknown()

    play(1, act, config(), cell_kib=CELL_KIB, make=RhcsStack)
    return seen
