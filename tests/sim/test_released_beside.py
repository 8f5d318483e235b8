"""An orchestrate of the first release works on the same nodes: its own shell script (`released/act.txt`), and what it
left there."""

from __future__ import annotations

import tarfile
from pathlib import Path

import anyio
import pytest

from fixtures.sim.clock import sleep
from fixtures.sim.machine import Finished
from fixtures.sim.transport import SimTransport
from orchestrator.node import look
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from states.model.facts import ClusterFacts, DrbdGeneration
from tests.sim.bare_pair import Bare, play

STORED = Path(__file__).parents[1] / "splitbrain/released"
OLDER = f"{look.SCRIPT}\n{(STORED / 'act.txt').read_text()}\n"
HOLDER = "2c6b4e4d4e60483b4026531836:6894:42258"


async def older(scene: Bare, index: int, words: str) -> Finished:
    """What the first release does on a node."""
    return await scene.world.machines[index].run(("sh", "-c", f"{OLDER}which_generation\n{words}"), pace=sleep)


async def seen(scene: Bare) -> ClusterFacts:
    return await look_at_all_nodes(
        NodeScriptRunner(scene.world.config, SimTransport(scene.world, "looks"), scene.world.now)
    )


def test_its_lease_is_waited_for_and_not_taken() -> None:
    async def act(scene: Bare) -> None:
        async def works() -> None:
            while True:
                for index in (0, 1):
                    assert (await older(scene, index, f"lease_take {HOLDER} 20 -")).code == 0, (
                        "it never loses its lease"
                    )
                await sleep(3)

        async with anyio.create_task_group() as group:
            group.start_soon(works)
            await sleep(1)
            said = await scene.operator.run()
            assert (said.code, said.sent) == (75, ()), said
            assert HOLDER in said.text
            group.cancel_scope.cancel()
        began = anyio.current_time()
        assert (await scene.operator.run()).code == 0, "it was killed, and its lease has run out"
        assert anyio.current_time() - began > 15

    play(act, generation=DrbdGeneration.V84)


def test_it_waits_for_ours() -> None:
    async def act(scene: Bare) -> None:
        remote = NodeScriptRunner(scene.world.config, SimTransport(scene.world, "one"), scene.world.now)
        assert (await remote.take_lease_and_look("linux-nas01", "new:1:1")).epoch == 1
        refused = await older(scene, 0, f"lease_take {HOLDER} 20 -")
        assert (refused.code, "==lease-held 1 new:1:1 " in refused.stdout) == (75, True)
        await remote.release_lease("linux-nas01", "new:1:1")
        assert "==lease-taken 2" in (await older(scene, 0, f"lease_take {HOLDER} 20 -")).stdout

    play(act, generation=DrbdGeneration.V84)


def test_its_destructive_step_is_waited_for() -> None:
    """It was killed on its own machine, its lease has run out, and what it sent still runs on the node."""

    async def act(scene: Bare) -> None:
        async with anyio.create_task_group() as group:
            group.start_soon(older, scene, 0, f"lease_take {HOLDER} 1 -; once op create-metadata r0 sleep 100")
            await sleep(2)
            assert [claim.running for claim in (await seen(scene)).node("linux-nas01").claims] == [True]
            assert (await scene.operator.run()).code == 0
            assert anyio.current_time() > 100

    assert not play(act, generation=DrbdGeneration.V84).oracles.harms


def test_what_it_left_on_the_nodes_is_in_nobodys_way() -> None:
    """Claims that have ended, a lease that was given back, and records of recoveries that are over."""

    async def act(scene: Bare) -> None:
        for machine in scene.world.machines:
            with tarfile.open(STORED / f"nodes/{machine.name}.tar.gz") as records:
                for member in records:
                    file = records.extractfile(member) if "/var/lib/orchestrate/" in member.name else None
                    if file is not None:
                        machine.files.makedirs(member.name[1:].rpartition("/")[0])
                        machine.files.write(member.name[1:], file.read().decode())
        facts = await seen(scene)
        assert [len(node.claims) for node in facts.nodes] == [5, 3]
        assert {claim.code for node in facts.nodes for claim in node.claims} == {0}
        assert (await scene.operator.run()).code == 0
        assert scene.world.machines[0].files.read("/var/lib/orchestrate/lease").startswith("4 - ")

    assert not play(act, generation=DrbdGeneration.V84).oracles.harms


def test_its_marks_mean_the_same() -> None:
    async def act(scene: Bare) -> None:
        await older(scene, 0, "stand maintenance 'new memory'")
        await older(scene, 1, "stand taken-down down")
        for machine, text in zip(scene.world.machines, ("", "mount:/srv\n"), strict=True):
            machine.files.makedirs("/var/lib/orchestrate/touched")
            machine.files.write("/var/lib/orchestrate/touched/r0", text)
        facts = await seen(scene)
        assert [node.maintenance for node in facts.nodes] == ["new memory", "down"]
        sides = [node.side("r0") for node in facts.nodes]
        assert [(side.volume.touched, side.volume.mounted_behind) for side in sides] == [(True, False), (True, True)]

    play(act, generation=DrbdGeneration.V84)


@pytest.mark.parametrize("format_", ["2\n", ""])
def test_records_of_a_newer_release_are_left_alone(format_: str) -> None:
    async def act(scene: Bare) -> None:
        files = scene.world.machines[1].files
        files.makedirs("/var/lib/orchestrate")
        files.write("/var/lib/orchestrate/format", format_)
        said = await scene.operator.run()
        assert (said.code, said.sent) == (4, ()), said
        assert "A newer orchestrate manages linux-nas02" in said.text
        assert files.names("/var/lib/orchestrate") == ["format"]
        remote = NodeScriptRunner(scene.world.config, SimTransport(scene.world, "one"), scene.world.now)
        marked = await remote.set_maintenance_mark("linux-nas02", "new memory")
        assert (marked.code, b"this orchestrate knows 1" in marked.stderr) == (75, True)

    play(act, generation=DrbdGeneration.V84)
