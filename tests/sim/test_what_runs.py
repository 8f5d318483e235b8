"""What runs is the truth, on the simulator: settings in the kernel, and parts of a service that cluster.toml has
dropped."""

from __future__ import annotations

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import ADDRESS, UNITS, WHERE, service_config
from fixtures.sim.seeds import NAMES
from orchestrator.config.service_move_goal import goal_for_service_move
from states.model.state_enums import Direction
from tests.sim.service_quorum_support import replication, voted
from tests.sim.service_supervised_support import supervised, until_answered
from tests.sim.service_support import on, served
from tests.sim.what_runs_support import typed

ONE, OTHER = NAMES
QUORUM_OFF = "drbdsetup resource-options r0 --quorum=off"
RECORD = "/var/lib/orchestrate/started/r0"


def edit(scene, **changes):
    scene.world.config = evolve(scene.world.config, **changes)


def edit_service(scene, **changes):
    edit(scene, service={"files": evolve(scene.world.config.service["files"], **changes)})


async def go(scene, goal):
    said = await scene.operator.go(goal)
    assert said.code == 0, said.text
    return said


async def up(scene, **flags):
    return await go(scene, scene.world.config.build_goal(Direction.UP, **flags))


def alarms(watchman):
    return {alarm.code: alarm for alarm in watchman.told._alarms.values()}


def cut_off(scene):
    scene.stack.alone.add(0)
    scene.world.reach[0] = False
    replication(scene, works=False)


# -- guards ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("change", [QUORUM_OFF, "drbdsetup resource-options r0 --on-no-quorum=suspend-io"])
def test_nothing_is_taken_over_from_a_node_that_was_seen_without_its_quorum(tmp_path, change):
    async def act(scene, watchman):
        await typed(scene, 0, change)
        await sleep(36)  # the settings are read every 30 s
        assert "in place of" in alarms(watchman)["unguarded"].what
        cut_off(scene)
        await sleep(60)
        assert watchman.sent() == [f"note-guards:to-{ONE}:r0:{OTHER}"]
        assert "was last seen" in alarms(watchman)["unguarded"].what
        said = await scene.up()  # with a journal of its own
        assert said.code != 0
        assert not scene.world.drbd.volumes[0].half(1).primary

    supervised(tmp_path, act, voted())


def test_up_puts_the_quorum_back_and_the_other_node_takes_over_again(tmp_path):
    async def act(scene, watchman):
        await typed(scene, 0, QUORUM_OFF)
        await sleep(30)
        assert not scene.world.drbd.volumes[0].half(0).policy, "a supervisor does not undo what an administrator did"
        assert (await up(scene)).sent == (f"adjust-settings:r0:{ONE}", f"note-guards:to-{ONE}:r0:{OTHER}")
        await sleep(40)
        assert not alarms(watchman)
        scene.stack.cut(0)
        await until_answered(scene, 1, 10)

    supervised(tmp_path, act, voted())


# -- settings ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("config", [service_config(), voted()], ids=["8.4", "9"])
def test_changed_options_are_in_force_when_up_ends(config):
    async def act(scene):
        section = config.resource["r0"]
        edit(scene, resource={"r0": evolve(section, ping_timeout=77, resync=evolve(section.resync, rate="7M"))})
        since = len(scene.stack.log)
        await up(scene, apply_config=True)
        for index in (0, 1):
            shown = " ".join((await typed(scene, index, "drbdsetup show r0")).split())
            assert "ping-timeout 77;" in shown
            assert "resync-rate 7168k;" in shown
        assert not {"address del", f"umount {WHERE}"} & set(on(scene, ONE, since))
        assert (await up(scene)).sent == ()

    served(1, act, config)


@pytest.mark.parametrize("config", [service_config(), voted()], ids=["8.4", "9"])
def test_a_changed_port_is_in_force_when_up_ends(config):
    async def act(scene):
        edit(scene, resource={"r0": evolve(config.resource["r0"], port=7790)})
        await up(scene, apply_config=True)
        volume = scene.world.drbd.volumes[0]
        assert [end.rpartition(":")[2] for one in volume.running for end in (one.local, one.remote)] == ["7790"] * 4
        assert all(half.connected for half in volume.pair.halves)

    _, gaps = served(1, act, config)
    assert max(gaps) < 1


# -- leftovers ---------------------------------------------------------------------------------------------------------


def test_the_old_address_goes_before_the_new_one_comes():
    async def act(scene):
        edit_service(scene, address="10.99.0.51/24")
        since = len(scene.stack.log)
        await up(scene)
        assert scene.stack.addresses == ({"10.99.0.51"}, set())
        assert on(scene, ONE, since) == ["address del", "address add"]
        edit_service(scene, address=f"{ADDRESS}/24")
        await up(scene)
        assert scene.stack.addresses == ({ADDRESS}, set())

    served(1, act)


def test_the_old_address_stays_if_the_new_one_cannot_be_added():
    async def act(scene):
        edit_service(scene, address="10.99.0.51/24", interface="eth9")
        assert (await scene.up()).code == 4
        assert scene.stack.answering == [0]

    served(1, act)


def test_an_up_that_is_refused_for_a_lost_node_retires_nothing():
    async def act(scene):
        scene.stack.cut(0)
        edit_service(scene, address="10.99.0.51/24")
        said = await scene.up()
        assert (said.code, said.sent) == (6, ())

    served(1, act)


def test_a_changed_mount_is_mounted_once():
    async def act(scene):
        edit_service(scene, mount="/srv/new", units=[])  # the simulated units need their own mount
        await up(scene)
        assert (list(scene.stack.mounted[0]), scene.stack.running[0]) == (["/srv/new"], set())
        edit_service(scene, mount=WHERE, units=list(UNITS))
        await up(scene)

    served(1, act)


@pytest.mark.parametrize(
    "change", [{"units": [UNITS[0]]}, {"address": "10.99.0.51/24"}, {"mount": "/srv/new", "units": []}], ids=str
)
def test_a_move_leaves_nothing_behind(change):
    async def act(scene):
        before = scene.world.config
        edit_service(scene, **change)
        await go(scene, goal_for_service_move(scene.world.config, "files", OTHER))
        assert not scene.stack.addresses[0] | scene.stack.running[0] | set(scene.stack.mounted[0])
        scene.world.config = before
        await up(scene)

    served(1, act)


def test_a_service_that_was_taken_out_is_stopped():
    async def act(scene):
        edit(scene, service={})
        await up(scene, apply_config=True)
        assert not scene.stack.addresses[0] | scene.stack.running[0] | set(scene.stack.mounted[0])
        assert (await up(scene)).sent == ()

    served(1, act)


def test_the_services_of_another_cluster_on_the_same_nodes_are_left_alone():
    async def act(scene):
        edit(scene, service={}, cluster=evolve(scene.world.config.cluster, name="other"))
        await up(scene, apply_config=True)
        assert scene.stack.answering == [0]

    served(1, act)


def test_a_pair_without_records_gets_them_and_goes_on_serving():
    async def act(scene):
        for index in (0, 1):
            await typed(scene, index, f"rm {RECORD}")
        assert set((await up(scene)).sent) == {f"record-service:r0:{name}" for name in NAMES}
        assert f"mount {WHERE}\n" in scene.world.machines[1].files.read(RECORD)

    _, gaps = served(1, act)
    assert max(gaps) < 1


def test_a_supervisor_with_the_older_file_does_not_bring_the_old_address_back(tmp_path):
    async def act(scene, watchman):
        edit_service(scene, address="10.99.0.51/24")
        await up(scene)
        with anyio.fail_after(400):
            while not any("other-cluster-toml" in alarm.evidence for alarm in alarms(watchman).values()):
                await sleep(1)
        assert scene.stack.addresses == ({"10.99.0.51"}, set())
        assert not watchman.sent()

    supervised(tmp_path, act)
