"""`up` gives the nodes the limit for GFS2's cache, and `check` misses it where the kernel needs it."""

import json
from unittest import mock

import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.layers.stage import play
from fixtures.sim.transport import SimTransport
from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import call_node
from orchestrator.probes.probe import Question
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.gfs2.cache_limit import CACHE_LIMIT, PROGRAM_PATH, UNIT
from orchestrator.subjects.gfs2.probe import PROBES
from orchestrator.subjects.updates import apt
from tests.sim.jobs_support import APT, on_pair
from tests.support.parts import keep


def remote_with(scene, cached_files):
    config = scene.world.config
    sections = {name: evolve(one, cached_files=cached_files) for name, one in config.filesystem.items()}
    return NodeScriptRunner(evolve(config, filesystem=sections), SimTransport(scene.world, "owner"), scene.world.now)


async def install(remote):
    assert not (await keep(CACHE_LIMIT, remote.config, remote.transport, await look_at_all_nodes(remote))).differences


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


def with_owners_word(config):
    return evolve(config, cluster=evolve(config.cluster, accept_leaking_kernel=True))


def install_kernel(machine, release):
    """It has the same DRBD as the one that runs."""
    usual = machine.tools["modinfo"]
    machine.tools["modinfo"] = lambda call: usual(evolve(call, argv=["modinfo", *call.argv[-3:]]))
    machine.files.makedirs("/boot")
    machine.files.write(f"/boot/vmlinuz-{release}", "")


@pytest.mark.parametrize("is_running", [True, False])
def test_a_new_pair_gets_a_kernel_that_leaks_only_with_the_owners_word(tmp_path, is_running):
    async def act(scene):
        terminal, machine = Terminal(scene.world, scene.world.config, tmp_path), scene.world.machines[1]
        install_kernel(machine, "7.3.8")
        machine.release = "7.3.8" if is_running else machine.release
        for command in ("plan", "up"):
            done = await terminal.type("-c", str(terminal.file), command)
            assert (done.code, "accept_leaking_kernel" in done.out + done.err) == (3, True), done
        assert not machine.files.exists("/etc/drbd.d/r0.res")
        terminal.config = with_owners_word(terminal.config)
        done = await terminal.type("-c", str(terminal.file), "up", "--json")
        assert (done.code, "kernel-leaks" in done.out) == (0, False)

    assert not play(0, act).unknown()


def test_update_takes_no_node_to_a_kernel_that_leaks_without_the_owners_word(tmp_path):
    async def act(pair):
        with mock.patch.object(apt, "SCRIPT", APT.replace("Inst libc6", "Inst linux-image-7.2.7+deb13-amd64")):
            assert "kernel-leaks" in (await pair.type("update", code=3)).err
        install_kernel(pair.scene.world.machines[1], "7.2.7")
        for command in ("update", "restart --rolling --reboot"):
            assert "kernel-leaks" in (await pair.type(*command.split(), code=3)).err
        assert sum("boots next may lose memory" in one["what"] for one in (await pair.status())["alarms"]) == 1
        assert (pair.installed, pair.runs_drbd(0), pair.runs_drbd(1)) == ([], True, True)
        pair.terminal.config = with_owners_word(pair.terminal.config)
        await pair.type("update")
        await pair.assert_updated_and_whole()

    on_pair(tmp_path, "both serve", act)


def test_up_starts_a_pair_that_exists_on_a_kernel_that_leaks_and_warns(tmp_path):
    async def act(scene):
        terminal, machine = Terminal(scene.world, scene.world.config, tmp_path), scene.world.machines[0]
        await scene.brought_up()
        assert (await terminal.type("-c", str(terminal.file), "down")).code == 0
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
