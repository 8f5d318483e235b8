"""The set-up that `test_long_copy.py` shares with other tests."""

from __future__ import annotations

from contextlib import asynccontextmanager

from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.drbd.kernel import source_of
from fixtures.sim.layers.service.serving import ServiceStack, service_config, with_fencing
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import QUICK, play
from states.model.facts import DrbdGeneration
from tests.sim.service_tickets_support import another_supervisor, shots

SLOW = evolve(QUICK, cell=(55.0, 55.0))
"""Nine cells take eight minutes, and no pause between two of them counts as a stall."""
SERVICE = with_fencing(service_config())


def during_first_copy(tmp_path, act, config=SERVICE, generation=DrbdGeneration.V84):
    """`act` gets the scene and a function that types a command. No confirmed write is lost."""

    async def live(scene):
        terminal = Terminal(scene.world, config, tmp_path)

        async def typed(*words, code=0):
            terminal.config = scene.world.config
            done = await terminal.type("-c", str(terminal.file), *words)
            assert done.code == code, done.err
            return done

        assert "Clients can begin" in (await typed("up", "--no-wait")).err
        assert is_copying(scene)
        await act(scene, typed)
        assert not scene.lost(0)

    make = ServiceStack if config.service else SimStack
    scene = play(1, live, config, tempo=SLOW, cell_kib=64 * 1024, make=make, generation=generation)
    assert (scene.oracles.harms, scene.unknown(), shots(scene)) == ([], [], [])


def is_copying(scene):
    return source_of(scene.world.drbd.volumes[0].pair) == 0


@asynccontextmanager
async def watched(scene, tmp_path):
    async with another_supervisor(scene, tmp_path / "watch") as watchman:
        await sleep(10)
        yield watchman
