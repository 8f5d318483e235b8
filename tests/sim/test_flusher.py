"""`up` gives the nodes the flusher, and the probe names what it says."""

import pytest
from attrs import evolve

from fixtures.sim.layers.stage import play
from fixtures.sim.transport import SimTransport
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.probe import Question
from orchestrator.subjects.flusher.files import FOLDER, UNIT_PATH
from orchestrator.subjects.flusher.install import FLUSHER
from orchestrator.subjects.flusher.on_node.settings import STATE_FILE
from orchestrator.subjects.flusher.probe import PROBES
from tests.support.parts import keep


def remote_of(scene, **samba):
    config = evolve(scene.world.config, samba=evolve(scene.world.config.samba, **samba))
    return NodeScriptRunner(config, SimTransport(scene.world, "owner"), scene.world.now)


async def install(remote):
    found = await keep(FLUSHER, remote.config, remote.transport, await look_at_all_nodes(remote))
    assert not (*found.problems, *found.differences)


async def problems(remote):
    answer = await PROBES[0].ask(Question(remote, await look_at_all_nodes(remote), 0.0))
    assert not answer.unheard
    return answer.problems


def test_the_flusher_comes_and_goes_with_cluster_toml():
    async def act(scene):
        await scene.brought_up()
        remote, files = remote_of(scene), scene.world.machines[1].files
        assert [one.code for one in await problems(remote)] == ["flusher-missing"] * 2
        await install(remote)
        assert not await problems(remote)
        assert '"gfs2_mounts": ["/opt"]' in files.read(f"{FOLDER}/settings.json")
        await scene.down()
        await install(remote_of(scene, sync_names=False))
        assert not files.exists(UNIT_PATH)

    assert not play(0, act).unknown()


@pytest.mark.parametrize(
    ("state", "code"),
    [("not-reported why", "flusher-failed"), ("not-slowed why", "flusher-failed"), ("stays-sync why", "mounted-sync")],
)
def test_its_reason_is_told(state, code):
    async def act(scene):
        await scene.brought_up()
        remote, machine = remote_of(scene), scene.world.machines[0]
        await install(remote)
        machine.files.makedirs(str(STATE_FILE.parent))
        machine.files.write(str(STATE_FILE), f"{state}\n")
        assert [(one.code, one.where, one.evidence) for one in await problems(remote)] == [(code, machine.name, "why")]

    assert not play(0, act).unknown()
