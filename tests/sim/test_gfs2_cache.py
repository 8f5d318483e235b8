"""`up` gives the nodes the limit for GFS2's cache, and `check` misses it where the kernel needs it."""

import json

import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.layers.stage import play
from fixtures.sim.transport import SimTransport
from orchestrator.abilities.gfs2_cache.install import PROGRAM_PATH, UNIT, install_cache_limit
from orchestrator.abilities.gfs2_cache.probe import PROBES
from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import call_node
from orchestrator.probes.probe import Question
from orchestrator.remote_command import CommandEffect


def remote_with(scene, cached_files):
    config = scene.world.config
    sections = {name: evolve(one, cached_files=cached_files) for name, one in config.filesystem.items()}
    return NodeScriptRunner(evolve(config, filesystem=sections), SimTransport(scene.world, "owner"), scene.world.now)


async def install(remote):
    assert await install_cache_limit(remote.config, remote.transport, await look_at_all_nodes(remote)) == []


async def nodes_with(code, remote):
    answer = await PROBES[0].ask(Question(remote, await look_at_all_nodes(remote), 0.0))
    assert not answer.unheard
    return [one.where for one in answer.problems if one.code == code]


@pytest.mark.parametrize(("release", "is_slow"), [("6.9.12", False), ("6.12.48+deb13-amd64", True), ("7.2", True)])
def test_check_misses_the_limit_until_it_is_installed(release, is_slow):
    async def act(scene):
        await scene.brought_up()
        machine, remote = scene.world.machines[0], remote_with(scene, 5000)
        machine.release = release
        assert await nodes_with("cache-limit-not-applied", remote) == [machine.name] * is_slow
        assert await nodes_with("cache-limit-not-applied", remote_with(scene, 0)) == []
        await install(remote)
        assert await nodes_with("cache-limit-not-applied", remote) == []

    assert not play(0, act).unknown()


def test_the_unit_follows_cluster_toml():
    async def act(scene):
        files = scene.world.machines[1].files
        for limit in (5000, 5000, 20000, 0):
            await install(remote_with(scene, limit))
            assert f"{PROGRAM_PATH}\n" in files.read(f"/etc/systemd/system/{UNIT}")
            assert f" most_files={limit} " in files.read(PROGRAM_PATH)

    assert not play(0, act).unknown()


@pytest.mark.parametrize("release", ["7.2.7+deb14-amd64", "7.3.8+deb13-amd64"])
def test_check_names_a_kernel_that_leaks_also_without_a_limit(release):
    async def act(scene):
        await scene.brought_up()
        first, second = scene.world.machines[:2]
        first.release, second.release = release, "7.20.1"
        assert await nodes_with("kernel-leaks", remote_with(scene, 0)) == [first.name]

    assert not play(0, act).unknown()


def test_up_warns_of_a_kernel_that_leaks(tmp_path):
    async def act(scene):
        terminal, machine = Terminal(scene.world, scene.world.config, tmp_path), scene.world.machines[0]
        machine.release = "7.2.7"
        done = await terminal.type("-c", str(terminal.file), "up", "--json")
        (warning,) = [one for one in json.loads(done.out)["warnings"] if "kernel-leaks" in one]
        assert done.code == 0
        assert f"{machine.name} runs Linux 7.2.7" in warning

    assert not play(0, act).unknown()


def test_the_forecast_includes_the_survivors_recovery_of_locks():
    async def act(scene):
        await scene.brought_up()
        remote, (survivor, lost) = remote_with(scene, 5000), scene.world.machines[:2]

        async def pauses():
            forecaster = build_forecaster(remote.config, await look_at_all_nodes(remote))
            return [forecaster.node_dies(one.name).seconds for one in (survivor, lost)]

        before = await pauses()
        script = "mkdir -p /run/orchestrate-gfs2-cache; echo 40 >/run/orchestrate-gfs2-cache/recovery-seconds"
        await call_node(remote.transport, survivor.name, script, effect=CommandEffect.IDEMPOTENT)
        assert await pauses() == [before[0], before[1] + 40]

    assert not play(0, act).unknown()
