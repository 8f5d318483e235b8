"""Two copies and a tie-breaker on simulated nodes: whoever is lost, nothing splits, and nobody has to type anything."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.machine import Call
from fixtures.sim.supervising import Watchman
from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection
from states.model.state_enums import ConnectionState, Direction, Resource
from tests.sim.bare_pair import Bare, play

NAMES = ("linux-nas01", "linux-nas02", "linux-nas03")
CONNECTED = ConnectionState.CONNECTED


def config() -> Config:
    nodes = {
        name: NodeSection(f"10.99.0.{11 + at}", f"10.99.1.{11 + at}", storage=at < 2) for at, name in enumerate(NAMES)
    }
    return Config(ClusterSection("sim"), nodes, {"r0": ResourceSection(disk="/dev/vda3", minor=1, primaries=1)})


def primaries(scene: Bare) -> list[str]:
    return [name for name, half in zip(NAMES, scene.world.drbd.volumes[0].pair.halves, strict=False) if half.primary]


def unknown(scene: Bare) -> list[str]:
    return [words for machine in scene.world.machines for words in machine.unknown]


def test_up_and_down() -> None:
    async def act(scene: Bare) -> None:
        said = await scene.operator.run()
        assert said.code == 0, (said, unknown(scene))
        pair = scene.world.drbd.volumes[0].pair
        assert pair.witness is not None
        assert pair.witness.links == (CONNECTED, CONNECTED)
        assert [half.policy for half in pair.halves] == ["io-error", "io-error"]
        assert all(half.quorum for half in pair.halves)
        again = await scene.operator.run()
        assert (again.code, again.sent) == (0, ())
        assert (await scene.operator.run(Direction.DOWN)).code == 0
        pair = scene.world.drbd.volumes[0].pair
        assert not any(half.configured for half in pair.halves)
        assert pair.witness is not None
        assert not pair.witness.up

    scene = play(act, config())
    assert not unknown(scene)
    assert not scene.oracles.harms


def test_a_primary_without_quorum_gets_it_back_from_the_other_copy() -> None:
    """The tie-breaker was lost, then the other copy. Both are there again."""

    async def act(scene: Bare) -> None:
        assert (await scene.operator.run()).code == 0
        for index in (2, 1):
            scene.world.power_off(index)
            await anyio.sleep(20)
        assert not scene.world.drbd.volumes[0].pair.halves[0].quorum
        for index in (2, 1):
            scene.world.power_on(index)
        await anyio.sleep(20)
        said = await scene.operator.run()
        assert said.code == 0, said
        assert all(half.quorum for half in scene.world.drbd.volumes[0].pair.halves)

    assert not play(act, config()).oracles.harms


def test_a_command_that_drbdadm_gave_up_on_is_sent_again() -> None:
    """Seen on a busy node. drbdadm waits 5 s for each of its commands."""
    late = "Command 'drbdsetup peer-device-options r0 2 0' did not terminate within 5 seconds"

    async def act(scene: Bare) -> None:
        machine = scene.world.machines[1]
        drbdadm, gave_up = machine.tools["drbdadm"], []

        async def slow(call: Call) -> int:
            if call.argv[1:] == ["peer-device-options", f"r0:{NAMES[2]}"] and not gave_up:
                gave_up.append(call.argv)
                call.err(f"{late}\n")
                return 20
            return await drbdadm(call)

        machine.install("drbdadm", slow)
        said = await scene.operator.run()
        assert gave_up
        assert said.code == 0, said
        assert [half.tie for half in scene.world.drbd.volumes[0].pair.halves] == [CONNECTED, CONNECTED]

    play(act, config())


def supervised(act: Callable[[Bare, Watchman], Awaitable[None]]) -> tuple[Bare, list[str]]:
    """What a supervisor tells while something happens; at the end all is well again, and nothing was done that cannot
    be undone."""
    told: list[str] = []

    async def live(scene: Bare) -> None:
        said = await scene.operator.run()
        assert said.code == 0, (said, unknown(scene))
        watchman = Watchman(scene, scene.folder)
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            await anyio.sleep(20)
            assert not watchman.sent()
            await act(scene, watchman)
            with anyio.fail_after(120):
                while (
                    watchman.told.snapshots[-1].state_of_machine("r0") is not Resource.PRIMARY or watchman.told.alarms
                ):
                    await sleep(0.5)
            assert not watchman.destructive()
            group.cancel_scope.cancel()
        told.extend(watchman.told.lines)

    scene = play(live, config())
    assert not unknown(scene)
    assert not scene.oracles.harms
    assert "SplitBrain" not in "".join(told)
    return scene, [line for line in told if line.startswith("r0: ")]


async def serves(scene: Bare, name: str, limit: float = 60) -> float:
    """Seconds until this node alone is Primary."""
    began = anyio.current_time()
    with anyio.fail_after(limit):
        while primaries(scene) != [name]:
            await sleep(0.1)
    return anyio.current_time() - began


def test_the_primary_loses_power() -> None:
    async def act(scene: Bare, watchman: Watchman) -> None:
        scene.world.power_off(0)
        assert await serves(scene, NAMES[1]) < 6, (
            "three seconds of silence, and nobody waits for the lost node once more"
        )
        scene.write(1)
        await anyio.sleep(10)
        assert "repair-failed" not in "".join(watchman.told.lines)
        scene.world.power_on(0)
        await anyio.sleep(5)

    scene, _ = supervised(act)
    assert primaries(scene) == [NAMES[1]]
    one, other = scene.world.drbd.volumes[0].pair.halves
    assert one.cells[:-1] == other.cells[:-1]


@pytest.mark.parametrize("used", [False, True])
def test_the_primary_is_cut_off_from_both(used: bool) -> None:
    async def act(scene: Bare, watchman: Watchman) -> None:
        volume = scene.world.drbd.volumes[0]
        if used:
            scene.world.drbd.become(volume, volume.pair.change(0, opened="tgtd"), "world:opened")
        scene.wires(False)
        scene.world.tie_wire(0, False)
        if used:
            await anyio.sleep(40)
            assert not volume.pair.halves[0].quorum
            assert "frozen:r0" in watchman.told.alarms
        else:
            await serves(scene, NAMES[1])
            scene.write(1)
            assert "repair-failed" not in "".join(watchman.told.lines)
        scene.wires(True)
        scene.world.tie_wire(0, True)
        await anyio.sleep(10)

    scene, _ = supervised(act)
    assert primaries(scene) == [NAMES[0] if used else NAMES[1]]


def test_the_link_between_the_copies_is_cut() -> None:
    async def act(scene: Bare, watchman: Watchman) -> None:
        scene.wires(False)
        await anyio.sleep(30)
        assert primaries(scene) == [NAMES[0]]
        scene.write(0)
        scene.wires(True)
        await anyio.sleep(5)

    scene, _ = supervised(act)
    assert primaries(scene) == [NAMES[0]]


def test_the_tie_breaker_loses_power() -> None:
    async def act(scene: Bare, watchman: Watchman) -> None:
        scene.world.power_off(2)
        await anyio.sleep(30)
        assert primaries(scene) == [NAMES[0]]
        assert (await scene.operator.run()).code == 6
        scene.world.power_on(2)
        await anyio.sleep(5)

    scene, _ = supervised(act)
    witness = scene.world.drbd.volumes[0].pair.witness
    assert witness is not None
    assert evolve(witness).links == (CONNECTED, CONNECTED)
