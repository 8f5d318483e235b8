"""Two simulated nodes with a resource of two volumes: what was recorded of real kernels, and `orchestrate` on it."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable
from pathlib import Path

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import on_virtual_clock
from fixtures.sim.drbd.kernel import Written
from fixtures.sim.drbd.text import APART
from fixtures.sim.drbd.values import Half
from fixtures.sim.past import blank
from fixtures.sim.runs import Operator
from fixtures.sim.seeds import run_seed, with_two_volumes
from fixtures.sim.supervising import Watchman
from fixtures.sim.world import World
from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection, VolumeSection
from states.machines.resource import classify_pair, worst_pair
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.goal import RunLedger
from states.model.per_volume_facts import facts_per_volume
from states.model.state_enums import Direction, DiskState, Resource
from states.subjects.splitbrain.assessment import build_consent

N1, N2 = "linux-nas01", "linux-nas02"
V84, V9 = DrbdGeneration.V84, DrbdGeneration.V9


def config() -> Config:
    nodes = {name: NodeSection(f"10.99.0.{11 + at}", f"10.98.0.{11 + at}") for at, name in enumerate((N1, N2))}
    section = ResourceSection(disk="/dev/ubdb", minor=1, primaries=1, volume={"1": VolumeSection(2, "/dev/ubdc")})
    return Config(ClusterSection("sim", accept_no_fencing=True), nodes, {"r0": section})


class Scene:
    """Both machines, and somebody who runs `orchestrate`."""

    def __init__(self, world: World, folder: Path) -> None:
        self.world = world
        self.operator = Operator(world, "one", folder)
        self.facts = ClusterFacts()

    async def run(self, direction: Direction = Direction.UP, code: int = 0, *, apply_config: bool = False) -> list[str]:
        """The keys of the steps that a run sent, layers apart."""
        said = await self.operator.run(direction, apply_config=apply_config)
        assert said.code == code, said
        self.facts = said.facts
        return [key for key in said.sent if not key.startswith("start-layer")]

    async def type(self, node: str, command: str) -> str:
        """What a command says on a node."""
        machine = self.world.machines[self.world.index(node)]
        done = await machine.run(("sh", "-c", command))
        assert done.code == 0, done
        return done.stdout

    def write(self, node: str, volume: int, cell: int) -> None:
        """One write through a device."""
        assert self.world.write(self.world.drbd.volumes[volume], self.world.index(node), cell) is Written.DONE

    async def until(self, seen: Callable[[list[Half]], bool]) -> None:
        """Wait until this is true of all halves of all volumes."""
        over = anyio.Event()

        def look(*_: object) -> None:
            if seen([half for volume in self.world.drbd.volumes for half in volume.pair.halves]):
                over.set()

        self.world.drbd.listeners.append(look)
        look()
        await over.wait()

    async def apart(self) -> None:
        """Wait until the kernels have noticed that they are alone."""
        await self.until(lambda halves: not any(half.connected for half in halves))

    def same_data(self) -> bool:
        """Each volume holds the same on both disks."""
        return all(len({half.cells for half in volume.pair.halves}) == 1 for volume in self.world.drbd.volumes)

    def states(self) -> list[Resource]:
        """The resource's state, then that of each volume, as the last run saw them."""
        wanted = self.world.config.wanted_resource_state("r0")
        return [
            classify_pair(worst_pair(facts, wanted, RunLedger()))
            for facts in (self.facts, *facts_per_volume(self.facts, "r0"))
        ]


def play(folder: Path, generation: DrbdGeneration, scene: Callable[[Scene], Awaitable[None]]) -> None:
    """A scene on a virtual clock."""

    async def main() -> None:
        async with anyio.create_task_group() as group:
            pairs = {"r0": blank(16, generation), "r0/1": blank(16, generation)}
            world = World(config(), generation, random.Random(7), group, pairs)
            world.start()
            await scene(Scene(world, folder))
            group.cancel_scope.cancel()

    on_virtual_clock(7, main)


@pytest.mark.parametrize("generation", [V84, V9])
def test_up_and_down(tmp_path: Path, generation: DrbdGeneration) -> None:
    async def scene(on: Scene) -> None:
        steps = await on.run()
        assert {f"create-metadata:volume-{number}:r0:{node}" for number in (0, 1) for node in (N1, N2)} <= set(steps)
        assert on.states() == [Resource.PRIMARY] * 3
        assert await on.run() == []
        await on.run(Direction.DOWN)
        assert all(not half.configured for volume in on.world.drbd.volumes for half in volume.pair.halves)
        await on.run()
        assert on.states() == [Resource.PRIMARY] * 3

    play(tmp_path, generation, scene)


@pytest.mark.parametrize("generation", [V84, V9])
def test_a_volume_without_its_disk_gets_it_back(tmp_path: Path, generation: DrbdGeneration) -> None:
    async def scene(on: Scene) -> None:
        await on.run()
        await on.type(N2, "drbdadm detach r0/1")
        on.write(N1, 1, 3)
        assert await on.run() == [f"attach:volume-1:r0:{N2}"]
        assert on.states() == [Resource.PRIMARY] * 3
        assert on.same_data()

    play(tmp_path, generation, scene)


@pytest.mark.parametrize("generation", [V84, V9])
def test_one_volume_in_split_brain_takes_the_connection_of_all(tmp_path: Path, generation: DrbdGeneration) -> None:
    """Recorded: 8.4.11 d1/05 and 9.2.18 a/07."""

    async def scene(on: Scene) -> None:
        await on.run()
        on.world.wire(0, works=False)
        await on.apart()
        on.write(N1, 1, 3)
        await on.type(N2, "drbdadm primary r0")
        on.write(N2, 1, 4)
        await on.type(N2, "drbdadm secondary r0")
        on.world.wire(0, works=True)
        await on.until(
            lambda halves: not any(half.connected for half in halves) and any(half.link in APART for half in halves)
        )
        for one, other in zip(*(volume.pair.halves for volume in on.world.drbd.volumes), strict=True):
            assert one.link is other.link
        assert await on.run(code=3) == []
        assert on.states()[0] is Resource.SPLIT_BRAIN
        assert on.states()[2] is Resource.SPLIT_BRAIN

    play(tmp_path, generation, scene)


@pytest.mark.parametrize("generation", [V84, V9])
@pytest.mark.parametrize("victim", [N1, N2])
def test_the_split_of_one_volume_is_recovered_for_all(tmp_path: Path, generation: DrbdGeneration, victim: str) -> None:
    async def scene(on: Scene) -> None:
        await on.run()
        on.world.wire(0, works=False)
        await on.apart()
        on.write(N1, 0, 5)
        on.write(N1, 1, 3)
        await on.type(N2, "drbdadm primary r0")
        on.write(N2, 1, 4)
        await on.type(N2, "drbdadm secondary r0")
        on.world.wire(0, works=True)
        await on.run(code=3)
        kept = [volume.half(1 - on.world.index(victim)).cells for volume in on.world.drbd.volumes]
        consent = build_consent(on.world.config.build_goal(Direction.UP), on.facts, "r0", victim, "somebody")
        assert consent is not None
        said = await on.operator.run(consents=(consent,))
        assert said.code == 0, said
        assert on.same_data()
        assert [volume.half(0).cells for volume in on.world.drbd.volumes] == kept
        assert {name for name, _ in on.operator.archives} == {"r0", "r0/1"}

    play(tmp_path, generation, scene)


def test_volumes_newer_on_different_sides_are_copied_in_both_directions(tmp_path: Path) -> None:
    """Recorded with 9.2.18, a/09 and a/10: a Primary refuses, two Secondaries copy."""

    async def scene(on: Scene) -> None:
        await on.run()
        on.world.wire(0, works=False)
        await on.apart()
        on.write(N1, 0, 3)
        await on.type(N1, "drbdadm secondary r0")
        await on.type(N2, "drbdadm primary r0")
        on.write(N2, 1, 4)
        await on.type(N2, "drbdadm secondary r0")
        on.world.wire(0, works=True)
        await on.run()
        assert on.states() == [Resource.PRIMARY] * 3
        assert on.same_data()

    play(tmp_path, V9, scene)


@pytest.mark.parametrize("generation", [V84, V9])
def test_after_a_power_cut_both_volumes_are_copied(tmp_path: Path, generation: DrbdGeneration) -> None:
    async def scene(on: Scene) -> None:
        await on.run()
        on.world.power_off(1)
        await on.apart()
        on.write(N1, 0, 3)
        on.write(N1, 1, 4)
        on.world.power_on(1)
        await on.run()
        assert on.states() == [Resource.PRIMARY] * 3
        assert on.same_data()

    play(tmp_path, generation, scene)


@pytest.mark.parametrize("generation", [V84, V9])
def test_a_supervisor_brings_both_volumes_back(tmp_path: Path, generation: DrbdGeneration) -> None:
    async def scene(on: Scene) -> None:
        await on.run()
        watchman = Watchman(on, tmp_path)
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            on.world.power_off(1)
            await on.apart()
            on.write(N1, 0, 3)
            on.write(N1, 1, 4)
            on.world.power_on(1)
            await on.until(lambda halves: all(half.disk is DiskState.UP_TO_DATE and half.connected for half in halves))
            watchman.scope.cancel()
        assert on.same_data()
        assert {f"attach:volume-{number}:r0:{N2}" for number in (0, 1)} <= set(watchman.sent())
        assert watchman.destructive() == []
        assert watchman.said == []

    play(tmp_path, generation, scene)


@pytest.mark.parametrize("generation", [V84, V9])
def test_a_volume_is_added(tmp_path: Path, generation: DrbdGeneration) -> None:
    async def scene(on: Scene) -> None:
        whole = on.world.config
        section = whole.resource["r0"]
        on.world.config = evolve(whole, resource={"r0": evolve(section, volume={})})
        await on.run()
        assert on.states() == [Resource.PRIMARY] * 2
        on.world.config = whole
        assert await on.run(code=3, apply_config=True) == [], "it is copied before the resource serves"
        assert len(on.states()) == 3
        await on.run(Direction.DOWN)
        steps = await on.run(apply_config=True)
        assert {f"create-metadata:volume-1:r0:{node}" for node in (N1, N2)} <= set(steps)
        assert "force-primary:r0:linux-nas01" in steps
        assert on.states() == [Resource.PRIMARY] * 3

    play(tmp_path, generation, scene)


@pytest.mark.parametrize("generation", [V84, V9])
def test_a_first_copy_can_be_skipped_for_each(tmp_path: Path, generation: DrbdGeneration) -> None:
    async def scene(on: Scene) -> None:
        config = on.world.config
        on.world.config = evolve(config, resource={"r0": evolve(config.resource["r0"], skip_initial_sync=True)})
        steps = await on.run()
        assert [step for step in steps if "primary" in step or "bitmap" in step] == [
            f"clear-bitmap:volume-{number}:r0:{N1}" for number in (0, 1)
        ]
        assert on.states() == [Resource.PRIMARY] * 3

    play(tmp_path, generation, scene)


@pytest.mark.parametrize("seed", range(8))
def test_no_fault_harms_either_volume(seed: int) -> None:
    assert run_seed(seed, made=with_two_volumes).harms == ()


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_no_fault_of_very_many_does() -> None:
    harmed = {seed: found for seed in range(8, 1000) if (found := run_seed(seed, made=with_two_volumes).harms)}
    assert harmed == {}


def test_a_secondary_with_one_failed_volume_leaves_without_any_disk(tmp_path: Path) -> None:
    """DRBD marks all volumes as Outdated or none, and the handler spares only a peer that has no disk at all."""

    async def scene(on: Scene) -> None:
        await on.run()
        await on.type(N2, "drbdadm detach r0/1")
        assert (await on.operator.run(Direction.DOWN, only=N2)).code == 0
        ends = [line for line in on.world.machines[0].kernel_log if "-> DUnknown" in line]
        assert ends
        assert all("pdsk( Diskless -> DUnknown )" in line for line in ends)
        await on.run()
        assert on.states() == [Resource.PRIMARY] * 3

    play(tmp_path, V84, scene)
