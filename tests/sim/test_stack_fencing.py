"""Two nodes that serve lose each other: exactly one is switched off, the other goes on, and nothing that was promised
is gone."""

from __future__ import annotations

import pytest

from fixtures.sim.clock import sleep
from fixtures.sim.drbd import kernel
from fixtures.sim.drbd.kernel import Written
from fixtures.sim.layers.fencing.parting import Parting, parting
from fixtures.sim.layers.stage import WHERE, Scene, play, stack_config
from fixtures.sim.seeds import NAMES
from fixtures.sim.transport import SimTransport
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from states.model.remedy import Advice
from states.model.service_checks import facts_with_unserved
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step

SEEDS = 12


def told(seed: int, found: Parting) -> str:
    """A seed and the end of its trace."""
    return "\n".join([f"seed {seed}: {found.on}, {found.lost}, {found.harms}", *found.trace[-80:]])


@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_cut_costs_one_node_and_no_write(seed: int) -> None:
    found = parting(seed)
    assert found.on == (True, False), told(seed, found)  # the first of cluster.toml has the head start
    assert found.written[0] > 0, told(seed, found)
    assert found.gap < 20.0, told(seed, found)
    assert found.runs[-1].code == 0, told(seed, found)
    assert not found.lost, told(seed, found)
    assert not found.harms, told(seed, found)


@pytest.mark.parametrize("seed", range(6))
def test_a_cut_that_heals_by_itself_costs_at_most_one(seed: int) -> None:
    found = parting(seed, heals=True)
    assert sum(found.on) >= 1, told(seed, found)
    assert all(count > 0 for count, on in zip(found.written, found.on, strict=True) if on), told(seed, found)
    assert found.runs[-1].code == 0, told(seed, found)
    assert not found.lost, told(seed, found)
    assert not found.harms, told(seed, found)


@pytest.mark.parametrize("seed", range(6))
def test_a_cut_that_only_drbd_has_noticed_costs_no_node(seed: int) -> None:
    found = parting(seed, stack_config(token=10000), heals=True, heals_within=(6, 9))
    assert any("world:notice" in line for line in found.trace), told(seed, found)
    assert (found.on, found.lost, found.harms) == ((True, True), [], []), told(seed, found)
    assert all(found.written), told(seed, found)


def test_without_the_head_start_some_kill_each_other() -> None:
    """The test above can fail: nothing but the delay keeps two that shoot at once from both dying."""
    ends = [parting(seed, stack_config(fence_delay=0.0), mend=False).on for seed in range(12)]
    assert (False, False) in ends
    assert {(True, False), (False, True)} & set(ends)


def test_without_fencing_promises_are_broken() -> None:
    """The judge of lost writes can fail: where nobody is switched off both go on, and what one side promised the other
    never had."""
    found = parting(1, stack_config(fencing=False))
    assert found.on == (True, True)
    assert all(count > 0 for count in found.written)
    assert found.runs[-1].code != 0
    assert found.lost


def test_a_question_that_was_answered_long_ago_is_nobody_s() -> None:
    """What a killed helper left behind: the node it names is a member and connected. `status` is silent, and `up`
    clears it."""
    config, (one, other) = stack_config(), NAMES
    seen: list[tuple[object, bool]] = []

    async def act(scene: Scene) -> None:
        await scene.brought_up()
        mark = f"/run/orchestrate/asked.{other}"
        files = scene.world.machines[0].files
        files.makedirs("/run/orchestrate")
        for asked in ("100  dlm DRBD r0\n", "100 DRBD\n"):
            files.write(mark, asked)
            facts = await look_at_all_nodes(
                NodeScriptRunner(config, SimTransport(scene.world, "somebody"), scene.world.now)
            )
            seen.append((facts.node(one).fencing, files.exists(mark)))
            assert (await scene.up()).code == 0
            assert not files.exists(mark)

    assert not play(3, act, config).unknown()
    assert seen == [((), True)] * 2


@pytest.mark.parametrize("index", [0, 1])
def test_a_node_whose_disk_has_failed_is_stopped_without_a_fence(index: int) -> None:
    async def act(scene: Scene) -> None:
        await scene.brought_up()
        scene.world.each("world:disk-failed", lambda pair: kernel.fail_disk(pair, index))
        assert (await scene.operator.run(Direction.DOWN, only=NAMES[index])).code == 0
        await sleep(2)
        assert scene.stack.volumes.write(1 - index, WHERE, 0) is Written.DONE
        await sleep(60)
        assert scene.power() == (True, True)
        await scene.brought_up()
        assert not scene.lost(index)

    assert not play(0, act).unknown()


def test_a_share_on_a_withdrawn_gfs2_is_not_blamed_for_refusing_its_clients() -> None:
    config = stack_config()

    async def act(scene: Scene) -> None:
        await scene.brought_up()
        scene.stack.volumes.mounts[0][WHERE].withdrawn = True
        remote = NodeScriptRunner(config, SimTransport(scene.world, "somebody"), scene.world.now)
        facts = await look_at_all_nodes(remote)
        facts = facts_with_unserved(facts, NAMES[0], "samba", ("files", "it refuses"), Advice("correct its options"))
        assert next_step(config.build_goal(Direction.UP), facts).command == ("orchestrate", "fence", NAMES[0])

    assert not play(0, act, config).unknown()
