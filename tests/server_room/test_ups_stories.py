"""A power failure, with the real supervisors on a simulated pair. A client writes all the time."""

from contextlib import contextmanager
from unittest import mock

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.on_nodes.stack import on_nodes_config
from fixtures.sim.supervising import NAME, Watchman
from fixtures.sim.transport import SimTransport
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.subjects.ups import probe, stop
from orchestrator.subjects.ups.section import UpsSection
from orchestrator.supervisor.daemon import create_routine_listeners
from states.subjects.ups.facts import UpsReading
from tests.support import on_nodes_stories
from tests.support.on_nodes_stories import until

UPS = UpsSection("rack@ups.invalid")
SILENT_SECONDS = 100.0


class Room:
    """`flags`: what the UPS says; "" if it is silent. `stops`: how many runs have begun to stop the pair."""

    def __init__(self):
        self.flags, self.stops, self.scene, self.alarms, self.serves = "OL", 0, None, None, None
        self.runtime_seconds = None

    @contextmanager
    def wired(self):
        async def read_ups(_):
            why_silent = "" if self.flags else "no connection"
            return UpsReading(tuple(self.flags.split()), None, self.runtime_seconds, why_silent)

        async def run_and_tell_judge(engine):
            goals = self.scene.world.goals
            before, self.stops = dict(goals), self.stops + 1
            goals |= dict.fromkeys(goals, engine.goal)  # the judge knows a run by its supervisor
            try:
                return await stop.Engine.__base__.run(engine)
            finally:
                goals |= before

        told = type("Engine", (stop.Engine,), {"run": run_and_tell_judge})
        with (
            mock.patch.object(probe, "read_ups", read_ups),
            mock.patch.object(stop, "Engine", told),
            mock.patch.object(probe, "JUST_BOOTED_SECONDS", 0),
            mock.patch("states.subjects.ups.facts.SILENT_SECONDS", SILENT_SECONDS),
        ):
            yield

    def is_stopped(self):
        return not any(half.configured for half in self.scene.world.drbd.volumes[0].pair.halves)

    async def run_out(self):
        self.flags = "OB DISCHRG"
        await until(30, lambda: self.alarms() == {"on-battery"})
        assert self.serves()
        self.flags = "OB LB"
        await until(60, self.is_stopped)
        await until(30, lambda: self.alarms() == {"stopped-for-ups"})

    async def blackout(self):
        for index in (0, 1):
            self.scene.stack.cut(index)
            await sleep(3)
        await sleep(30)
        for index in (1, 0):
            self.scene.world.power_on(index)
            await sleep(3)


async def the_power_returns_before_the_battery_is_empty(room):
    await room.run_out()
    room.flags = "OB"  # without load, the battery seems fuller
    await sleep(30)
    assert room.is_stopped()
    room.flags = "OL CHRG LB"


async def the_runtime_is_short_before_the_battery_is_low(room):
    room.flags, room.runtime_seconds = "OB DISCHRG", 400
    await until(30, lambda: room.alarms() == {"on-battery"})
    assert room.serves()
    room.runtime_seconds = 290
    await until(30, lambda: room.stops)
    room.runtime_seconds = 900  # with less load
    await until(60, room.is_stopped)
    await until(30, lambda: room.alarms() == {"stopped-for-ups"})
    room.flags = "FSD OL"
    await sleep(30)
    assert room.is_stopped()
    room.flags = "OL CHRG"


async def the_battery_runs_out(room):
    await room.run_out()
    room.flags = ""  # NUT never comes back
    await room.blackout()
    await until(240, room.serves)
    room.flags = "OL"


async def the_power_returns_during_the_stop(room):
    room.flags = "OB LB"
    await until(30, lambda: room.stops and not room.serves())
    room.flags = "OL"
    await until(60, room.is_stopped)


async def the_power_ends_during_the_stop(room):
    room.flags = "OB LB"
    await until(30, lambda: room.stops and not room.serves())
    for index in (0, 1):
        room.scene.stack.cut(index)
    await sleep(30)
    room.flags = "OL"
    for index in (0, 1):
        room.scene.world.power_on(index)


async def the_ups_falls_silent_on_battery(room):
    room.flags = ""
    await sleep(40)
    assert (room.alarms(), room.serves()) == ({"ups-unreachable"}, True)
    room.flags = "OB"
    await until(30, lambda: room.alarms() == {"on-battery"})
    room.flags = ""
    await until(90, room.is_stopped)
    await sleep(SILENT_SECONDS / 2)
    assert room.is_stopped()
    await until(300, room.serves)
    room.flags = "OL"


async def a_persons_down_is_not_ended(room):
    assert (await room.scene.down()).code == 0
    room.flags = "OB LB"
    await sleep(30)
    room.flags = "OL"
    await sleep(60)
    assert room.is_stopped()
    assert (await room.scene.up()).code == 0


def on_nodes(story, room, _, *, witness):
    async def told(pair):
        room.scene, room.alarms = pair.scene, lambda: on_nodes_stories.alarms(pair)
        room.serves = lambda: bool(pair.stack.answering)
        await story(room)
        await on_nodes_stories.until_whole(pair)
        assert pair.resets == on_nodes_stories.shots(pair) == []

    with mock.patch.object(on_nodes_stories, "on_nodes_config", lambda **how: evolve(on_nodes_config(**how), ups=UPS)):
        on_nodes_stories.tell(told, witness=witness)


def both_serve(story, room, folder):
    async def live(scene):
        await scene.brought_up()
        world = scene.world
        remote = NodeScriptRunner(world.config, SimTransport(world, NAME), world.now)
        with Journal(folder / "routine.jsonl", world.now) as journal:
            watchman = Watchman(
                scene, folder, more=create_routine_listeners(remote, journal, NAME, world.now, mock.Mock())
            )
            room.scene, room.alarms = scene, lambda: {one.code for one in watchman.told.snapshots[-1].alarms}
            room.serves = lambda: all(scene.stack.volumes.mounts)
            async with anyio.create_task_group() as group:
                group.start_soon(watchman.run)
                for index in (0, 1):
                    group.start_soon(scene.writer, index, index, 1.0)
                await sleep(10)
                try:
                    await story(room)
                    await until(240, lambda: room.serves() and not room.alarms())
                finally:
                    print(*watchman.told.lines, sep="\n")
                group.cancel_scope.cancel()
        assert (watchman.said, scene.stack.shooting.shots, scene.lost(0), scene.lost(1)) == ([], [], [], [])

    scene = play(0, live, evolve(stack_config(), ups=UPS), make=SimStack)
    assert (scene.oracles.harms, scene.unknown()) == ([], [])


PAIRS = {
    "agents": lambda *given: on_nodes(*given, witness=False),
    "witness": lambda *given: on_nodes(*given, witness=True),
    "both serve": both_serve,
}
STORIES = (
    the_power_returns_before_the_battery_is_empty,
    the_runtime_is_short_before_the_battery_is_low,
    the_battery_runs_out,
    the_power_returns_during_the_stop,
    the_power_ends_during_the_stop,
    the_ups_falls_silent_on_battery,
    a_persons_down_is_not_ended,
)
ALWAYS = ((the_power_returns_during_the_stop, "both serve"),)


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("story", "pair"),
    [
        pytest.param(one, pair, marks=() if (one, pair) in ALWAYS else pytest.mark.long)
        for one in STORIES
        for pair in PAIRS
    ],
)
def test_the_pair_serves_again_and_nobody_is_fenced(story, pair, tmp_path):
    room = Room()
    with room.wired():
        PAIRS[pair](story, room, tmp_path)
