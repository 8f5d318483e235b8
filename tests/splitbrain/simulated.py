"""`recover-splitbrain` as somebody types it, on simulated nodes. The assessment, the rules, the steps and the engine
are the real ones."""

import random

import anyio
from attrs import define, evolve, field

from fixtures.sim.clock import on_virtual_clock
from fixtures.sim.oracles import Oracles
from fixtures.sim.runs import Operator
from fixtures.sim.transport import SimTransport
from fixtures.sim.truth import Truth
from fixtures.sim.world import Tempo, World
from fixtures.situations.simulated import furnish, make
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.splitbrain.discard_consent import OperatorChoice, decide_consents
from states.model.state_enums import Direction
from states.subjects.splitbrain.assessment import assess_split_brain, goal_for_single_resource


@define
class Scene:
    """Simulated nodes, somebody who types, and the judges."""

    world: World
    operator: Operator
    oracles: Oracles
    shown: dict = field(factory=dict)

    async def facts(self):
        """What a look sees."""
        return await look_at_all_nodes(
            NodeScriptRunner(self.world.config, SimTransport(self.world, "looks"), self.world.now)
        )

    async def goal(self, resource, facts):
        """What a command for this resource alone wants."""
        return goal_for_single_resource(self.world.config.build_goal(Direction.UP), facts, resource)

    async def plan(self, resource):
        """`recover-splitbrain RESOURCE --plan`."""
        facts = await self.facts()
        found = assess_split_brain(await self.goal(resource, facts), facts, resource)
        self.shown[resource] = found.token
        return found

    async def recover(self, resource, victim=None):
        """`recover-splitbrain RESOURCE [--victim VICTIM]`. Raises RefusedError where it is refused before the run."""
        facts = await self.facts()
        goal = await self.goal(resource, facts)
        said = OperatorChoice("somebody", victim, told=self.shown)
        consents = decide_consents(goal, facts, (assess_split_brain(goal, facts, resource),), said, one=True)
        return await self.operator.go(evolve(goal, consents=consents))

    def pair(self, resource):
        """The truth about a resource."""
        return next(volume.pair for volume in self.world.drbd.volumes if volume.name == resource)

    def records(self):
        """Where a node still has a record of a recovery."""
        return [
            machine.name
            for machine in self.world.machines
            for name in machine.files.names("/var/lib/orchestrate/recovery")
        ]

    async def until(self, condition, within=600.0):
        """Let the world go on until that is so."""
        with anyio.fail_after(within):
            while not condition():  # noqa: ASYNC110 - the world has no bell for everything
                await anyio.sleep(0.05)


def on_stage(situation, folder, story, cell=(0.01, 0.02)):
    """Play a story in a situation's world; what it returns. `cell`: seconds it takes to copy one."""
    made = make(situation)
    told = []

    async def live():
        async with anyio.create_task_group() as group:
            tempo = Tempo(meet=(0.02, 0.1), cell=cell, fork=0.001)
            world = World(made.config, made.generation, random.Random(7), group, dict(made.pairs), tempo)
            await furnish(world, situation)
            operator = Operator(world, "one", folder)
            oracles = Oracles(world, accepts_discard=False)
            operator.archives = oracles.archives
            for name, pair in made.pairs.items():
                oracles.knows(name, Truth.marked(pair))
            world.start()
            scene = Scene(world, operator, oracles)
            told.append(await story(scene, group))
            told.append([*oracles.harms, *(words for machine in world.machines for words in machine.unknown)])
            group.cancel_scope.cancel()

    on_virtual_clock(1, live)
    assert told[1] == [], told[1]
    return told[0]
