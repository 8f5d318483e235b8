"""The set-up that `test_what_runs.py` shares with other tests."""

from __future__ import annotations

from fixtures.sim.machine import Call


async def typed(scene, index, script):
    machine, said = scene.world.machines[index], []
    code = await machine.execute(Call(machine.begin(), ["sh", "-c", script], "", said.append, said.append))
    assert code == 0, said
    return "".join(said)
