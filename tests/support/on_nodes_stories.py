"""The frame of each story about a simulated pair that looks after itself."""

from __future__ import annotations

import itertools

import anyio

from fixtures.sim.clock import sleep
from fixtures.sim.on_nodes.stack import on_nodes_config, play_on_nodes
from states.model.state_enums import DiskState


def tell(story, *, witness, seed=0):
    """One `up`, after which node 0 serves, and then the story while a client writes. The judge must find nothing at
    any time. When all is repaired, the pair has to become whole without a person."""

    async def act(pair):
        try:
            said = await pair.scene.up()
            assert said.code == 0, said.text
            await until_whole(pair)
            assert pair.stack.answering == [0]
            async with anyio.create_task_group() as group:
                group.start_soon(write_and_judge, pair)
                await sleep(pair.scene.rng.uniform(1, 4))
                await story(pair)
                await repair(pair)
                group.cancel_scope.cancel()
        finally:  # pytest shows it after a failure
            print(*(line for line in pair.scene.trace if " write:" not in line), *pair.faults(), sep="\n")

    return play_on_nodes(seed, act, on_nodes_config(witness=witness))


async def write_and_judge(pair):
    """The judge comes first, because a later write could hide a lost one."""
    for file in itertools.count():
        assert not pair.faults(), pair.faults()
        pair.stack.write(file)
        await sleep(0.25)


async def until(seconds, holds):
    """TimeoutError if it does not hold in time."""
    with anyio.fail_after(seconds):
        while not holds():
            await sleep(0.2)


async def throughout(seconds, holds):
    for _ in range(seconds * 5):
        assert holds()
        await sleep(0.2)


def serves(pair, index):
    """Only this node answers, and it confirms a write."""
    assert not pair.faults(), pair.faults()
    return pair.stack.answering == [index] and pair.stack.write(0)


def half(pair, index):
    return pair.world.drbd.volumes[0].half(index)


def record(pair, index, name):
    """The words of a file in /run/orchestrate."""
    files, path = pair.world.machines[index].files, f"/run/orchestrate/{name}"
    return files.read(path).split() if files.exists(path) else []


def leaders(pair):
    return [one.index for one in pair.supervisors if one.leads]


def alarms(pair):
    """The codes of those that the leaders show."""
    return {alarm.code for one in pair.supervisors if one.leads and one.snapshot for alarm in one.snapshot.alarms}


def shots(pair):
    return [victim for _, victim, _ in pair.stack.shooting.shots]


def is_whole(pair):
    """One node serves, and the other one leads and could take over."""
    rounds = [record(pair, index, "round")[:2] for index in (0, 1)]
    return (
        all(half(pair, index).connected and half(pair, index).disk is DiskState.UP_TO_DATE for index in (0, 1))
        and all(record(pair, index, "ticket.r0") for index in (0, 1))
        and (pair.world.config.witness is None or (rounds[0] == rounds[1] and rounds[0][1:] == ["open"]))
        and all(
            one.snapshot and len(one.snapshot.followed) == 2 and not one.snapshot.alarms for one in pair.supervisors
        )
        and any(leaders(pair) == [1 - index] and serves(pair, index) for index in (0, 1))
    )


async def until_whole(pair):
    await until(180, lambda: is_whole(pair))
    assert pair.scene.lost(0) == pair.scene.lost(1) == []


async def repair(pair):
    """All cables are in, and all machines have power."""
    pair.scene.wires(True)
    pair.witness.plugged = True
    pair.witness.machine.power_on()
    for index in (0, 1):
        pair.front_cable(index, works=True)
        pair.world.power_on(index)
    await until_whole(pair)
