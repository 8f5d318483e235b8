"""Two resources with a file system each, both split: one of them is recovered, and what stands on the other is left as
it is."""

import random
from pathlib import Path

import anyio
from attrs import evolve

from fixtures.sim.clock import on_virtual_clock
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import QUICK, stack_config
from fixtures.sim.oracles import Oracles
from fixtures.sim.past import blank
from fixtures.sim.runs import Operator
from fixtures.sim.seeds import NAMES
from fixtures.sim.world import World
from orchestrator.config import ResourceSection
from orchestrator.config.stack_sections import FilesystemSection
from orchestrator.subjects.shares.section import ShareSection
from states.model.facts import DrbdGeneration
from states.model.state_enums import Layer
from tests.splitbrain.simulated import Scene

ONE, OTHER = NAMES


def two_file_systems():
    plain = stack_config(fencing=False)
    return evolve(
        plain,
        resource={**plain.resource, "r1": ResourceSection(disk="/dev/vda4", minor=2, port=7790)},
        filesystem={**plain.filesystem, "srv": FilesystemSection("r1", "/srv")},
        share={**plain.share, "srv": ShareSection("srv")},
    )


def test_its_own_file_system_serves_again(tmp_path):
    told = []

    async def live():
        async with anyio.create_task_group() as group:
            rng = random.Random("1/stack")
            made = {name: blank(9, DrbdGeneration.V84) for name in ("r0", "r1")}
            world = World(
                two_file_systems(), DrbdGeneration.V84, random.Random(1), group, made, QUICK, lambda _: None, 1024
            )
            stack = SimStack(world, rng, None, None)
            operator = Operator(world, "one", Path(tmp_path))
            scene = Scene(world, operator, Oracles(world))
            scene.oracles.archives = operator.archives
            world.start()
            stack.start()
            for _ in range(3):
                up = await operator.run()
            assert up.code == 0, up.text
            for index in (0, 1):
                world.wire(index, False)
            await anyio.sleep(20)
            for index in (0, 1):
                stack.volumes.write(index, "/opt", index)
                stack.volumes.write(index, "/srv", index)
            world.power_off(1)
            world.power_on(1)
            for index in (0, 1):
                world.wire(index, True)
            await anyio.sleep(20)
            found = await scene.plan("r0")
            assert found.left == ("r1",)
            said = await scene.recover("r0", OTHER)
            told.append((said, await scene.facts(), scene.oracles.harms, scene.records()))
            group.cancel_scope.cancel()

    on_virtual_clock(1, live)
    said, facts, harms, records = told[0]
    assert said.code == 0, said.text
    assert (harms, records) == ([], [])
    assert [facts.node(name).layer("mount opt").state for name in NAMES] == [Layer.UP, Layer.UP]
    assert facts.node(ONE).layer("mount srv").state is Layer.UP
    assert facts.node(OTHER).layer("mount srv").state is Layer.DOWN
