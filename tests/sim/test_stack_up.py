"""The whole stack on the simulator: from blank disks to Samba on both nodes, silence, down again; and an orchestrator
that is killed."""

from __future__ import annotations

import random

import anyio
import pytest
from attrs import evolve

from fixtures.sim.layers.stage import Scene, play, stack_config
from fixtures.sim.machine import Call
from fixtures.sim.runs import KILLED, Life, Said
from fixtures.sim.seeds import NAMES
from orchestrator.config.stack_sections import NfsSection

STARTS = (
    "start corosync",
    "start dlm",
    "start lvmlockd",
    "vgchange --lock-start vg_opt",
    "lvchange -asy vg_opt/opt",
    "mount /opt",
    "start smbd",
)
STOPS = (
    "stop smbd",
    "umount /opt",
    "lvchange -an vg_opt/opt",
    "vgchange --lock-stop vg_opt",
    "stop lvmlockd",
    "stop dlm",
    "stop corosync",
)
MADE = (
    "vgcreate --shared -y vg_opt /dev/drbd1",
    "lvcreate -an -Wn -Zn -l 100%FREE -n opt vg_opt",
    "mkfs.gfs2 -q -O -K -p lock_dlm -t sim:opt -j 2 -J 32 /dev/vg_opt/opt",
)
POINTS = 160
"""An `up` from blank disks passes more of the points at which it may be killed than this."""


def on(scene: Scene, node: str, since: int = 0) -> list[str]:
    """What tools have changed on one node, in order."""
    return [one.words for one in scene.stack.log[since:] if one.node == node]


def in_order(log: list[str], wanted: tuple[str, ...]) -> bool:
    """Each of these is there once, in this order."""
    return [words for words in log if words in wanted] == list(wanted)


def serves(scene: Scene, index: int) -> bool:
    """The share's file system is there and takes writes, and smbd runs."""
    volumes = scene.stack.volumes
    return (
        "/opt" in volumes.mounts[index]
        and not volumes.mounts[index]["/opt"].blocked
        and scene.stack.services.running(index, "smbd")
    )


def test_unmounting_may_take_minutes() -> None:
    """All that applications have written goes to both disks first, which may be gigabytes."""

    async def act(scene: Scene) -> None:
        await scene.brought_up()
        tools = scene.world.machines[0].tools
        umount = tools["umount"]

        async def writes_first(call: Call) -> int:
            await call.process.spend(120.0)
            done = umount(call)
            return done if isinstance(done, int) else await done

        tools["umount"] = writes_first
        said = await scene.down()
        assert (said.code, said.text) == (0, "")

    assert not play(1, act).unknown()


@pytest.mark.parametrize("seed", range(3))
def test_up_from_blank_disks_then_silence_then_down(seed: int) -> None:
    said: list[Said] = []
    steps: list[int] = []

    async def act(scene: Scene) -> None:
        said.append(await scene.up())
        assert (said[-1].code, said[-1].text) == (0, "")
        assert all(serves(scene, index) for index in (0, 1))
        for node in NAMES:
            log = on(scene, node)
            starts = [words.replace(MADE[0], STARTS[3]) for words in log]  # vgcreate starts the locks as well
            assert in_order(starts, STARTS), log
            assert log.index("drbdadm primary r0") < min(
                log.index(words) for words in log if words.startswith(("vgc", "vgchange"))
            )
        assert in_order([one.words for one in scene.stack.log], MADE)
        steps.append(len(scene.stack.log))
        said.append(await scene.up())
        assert (said[-1].code, said[-1].sent, len(scene.stack.log)) == (0, (), steps[-1])
        said.append(await scene.down())
        assert (said[-1].code, said[-1].text) == (0, "")
        for node in NAMES:
            log = on(scene, node, steps[-1])
            assert in_order(log, STOPS), log
            assert log.index(STOPS[3]) < log.index("drbdadm secondary r0") < log.index("stop dlm"), log
            assert "drbdadm down r0" in log
        membership, volumes = scene.stack.membership, scene.stack.volumes
        assert not any((*scene.stack.services.units, *membership.spaces, *volumes.active, *volumes.mounts))
        assert not any(half.configured for half in scene.world.drbd.volumes[0].pair.halves)

    scene = play(seed, act)
    assert not scene.oracles.harms
    assert not scene.unknown()
    assert len(said) == 3


def test_what_was_written_is_there_after_down_and_up() -> None:
    async def act(scene: Scene) -> None:
        await scene.brought_up()
        assert all(
            scene.stack.volumes.write(index, "/opt", file).value == "done" for index, file in ((0, 0), (1, 1), (0, 1))
        )
        await scene.down()
        made = [one.words for one in scene.stack.log if one.words in MADE]
        await scene.brought_up()
        assert [one.words for one in scene.stack.log if one.words in MADE] == made
        assert all(serves(scene, index) and not scene.lost(index) for index in (0, 1))

    assert not play(3, act).oracles.harms


def test_nfs_is_started_last_and_stopped_first_on_its_node() -> None:
    async def act(scene: Scene) -> None:
        await scene.brought_up()
        assert "start nfs-server" not in on(scene, NAMES[0])
        assert in_order(on(scene, NAMES[1]), ("mount /opt", "start nfs-server"))
        assert (await scene.up()).sent == ()
        assert (await scene.down()).code == 0
        assert in_order(on(scene, NAMES[1]), ("mount /opt", "start nfs-server", "stop nfs-server", "umount /opt"))

    assert not play(5, act, evolve(stack_config(), nfs=NfsSection(NAMES[1]))).unknown()


@pytest.mark.parametrize("seed", range(12))
def test_up_killed_anywhere_is_finished_by_the_next(seed: int) -> None:
    rng = random.Random(f"{seed}/kill")
    runs: list[Said] = []

    async def act(scene: Scene) -> None:
        for _ in range(rng.choice((1, 2))):
            runs.append(await scene.up(Life(rng.randrange(1, POINTS))))
            await anyio.sleep(rng.uniform(0, 25))
        for _ in range(3):
            runs.append(await scene.up())
            if runs[-1].code == 0:
                break
        assert runs[-1].code == 0, runs[-1].text
        assert all(serves(scene, index) for index in (0, 1))
        made = [one.words for one in scene.stack.log if one.words in MADE]
        assert sorted(made) == sorted(MADE), "each is made once"
        again = await scene.up()
        assert (again.code, again.sent) == (0, ())

    scene = play(seed, act)
    assert runs[0].code == KILLED
    assert not scene.oracles.harms
    assert not scene.unknown()


def test_an_smbd_that_lets_no_client_in_is_not_up() -> None:
    async def act(scene: Scene) -> None:
        await scene.brought_up()
        scene.stack.services.deaf.add(1)
        assert "does not listen on port 445" in str(await scene.up())
        scene.stack.services.deaf.clear()
        assert (await scene.up()).code == 0

    play(1, act)
