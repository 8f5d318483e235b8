"""Pairs that somebody else has made: left as they are, whatever their files look like."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable
from pathlib import Path

import anyio
import pytest

from fixtures.sim.by_hand import NET, STYLES, ByHand, made_by_hand
from fixtures.sim.clock import on_virtual_clock
from fixtures.sim.drbd import verbs
from fixtures.sim.drbd.values import Pair
from fixtures.sim.oracles import Oracles
from fixtures.sim.past import blank, paired
from fixtures.sim.runs import Operator, Said
from fixtures.sim.seeds import BY_HAND, config_for, situation
from fixtures.sim.world import World
from states.model.facts import DrbdGeneration

Deed = Callable[[World, Operator], Awaitable[Said]]


def play(folder: Path, made: ByHand, pair: Pair, deed: Deed) -> tuple[Said, Oracles, World]:
    """What somebody does with `orchestrate` on such a pair, and what became of it."""
    found: list[tuple[Said, Oracles, World]] = []

    async def live() -> None:
        async with anyio.create_task_group() as group:
            world = World(made.config, pair.generation, random.Random(1), group, {"r0": pair})
            made.write(world)
            oracles = Oracles(world, policies=made.discards)
            world.start()
            found.append((await deed(world, Operator(world, "one", folder, typed=made.typed)), oracles, world))
            group.cancel_scope.cancel()

    on_virtual_clock(1, live)
    return found[0]


async def up(world: World, operator: Operator) -> Said:
    return await operator.run()


@pytest.mark.parametrize("generation", [DrbdGeneration.V84, DrbdGeneration.V9], ids=["8.4", "9"])
@pytest.mark.parametrize("net", NET)
@pytest.mark.parametrize("style", STYLES)
def test_a_healthy_pair_is_left_as_it_is(style: str, net: str, generation: DrbdGeneration, tmp_path: Path) -> None:
    """One Primary, though two are allowed: no step is sent, and no file changes."""
    made = made_by_hand(config_for(), style, net, generation, two=True, primaries=1)
    said, oracles, world = play(tmp_path, made, verbs.promote(paired(blank(9, generation), made.settings), 1), up)
    assert (said.code, said.text, said.sent) == (0, "", ())
    assert (oracles.harms, made.changed_files(world)) == ([], ())
    assert world.drbd.volumes[0].pair.primaries == 1


def test_a_file_that_was_changed_is_noticed(tmp_path: Path) -> None:
    made = made_by_hand(config_for(), "in drbd.conf", "plain", DrbdGeneration.V84, two=False, primaries=1)

    async def write(world: World, operator: Operator) -> Said:
        world.machines[1].files.write("/etc/drbd.d/r0.res", "resource r0 {}\n")
        world.machines[0].files.write("/etc/drbd.conf", "")
        return Said(0)

    _, _, world = play(tmp_path, made, paired(blank(9, DrbdGeneration.V84), made.settings), write)
    assert made.changed_files(world) == ("/etc/drbd.conf on linux-nas01", "/etc/drbd.d/r0.res on linux-nas02")


def test_a_quarter_of_the_seeds_has_such_a_pair() -> None:
    """With every style, options that discard, and 0, 1 and 2 Primaries wanted."""
    found = [one for one in (situation(seed).by_hand for seed in range(400)) if one is not None]
    assert BY_HAND - 0.06 < len(found) / 400 < BY_HAND + 0.06
    assert {tuple(path for path, _ in one.files) for one in found} == {tuple(files) for files in STYLES.values()}
    assert {one.config.resource["r0"].primaries for one in found} == {0, 1, 2}
    assert {one.discards for one in found} == {False, True}


@pytest.mark.parametrize("net", ["plain", "secret"])
def test_a_node_without_the_definition_gets_none_of_ours(net: str, tmp_path: Path) -> None:
    """It would lack what cluster.toml does not know: the secret, and whether two Primaries are allowed."""
    made = made_by_hand(config_for(), "as for 8.3", net, DrbdGeneration.V84, two=True, primaries=1)

    async def set_up_anew(world: World, operator: Operator) -> Said:
        world.machines[1].files.write("/etc/drbd.d/fileserver.res", "")
        return await operator.run()

    alone = verbs.down(verbs.disconnect(verbs.promote(paired(blank(9, DrbdGeneration.V84), made.settings), 0), 1), 1)
    said, _, world = play(tmp_path, made, alone, set_up_anew)
    assert said.refused is not None
    assert (said.refused.rule, said.sent) == ("keep-definition", ("outdate:r0:linux-nas02",)), (
        "only that its copy is the older one"
    )
    assert "r0.res" not in world.machines[1].files.names("/etc/drbd.d")
