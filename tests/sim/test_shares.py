"""Described shares on the simulator: both nodes get the settings, a change restarts nothing, and no take-over waits."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import WHERE, file_server_config
from fixtures.sim.layers.stage import play, stack_config
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.layers.node_file import OUR_SHARES
from orchestrator.subjects.shares.section import ShareSection
from tests.sim.service_supervised_support import supervised, until_answered
from tests.sim.service_support import ONE, OTHER, on, served

RELOAD = "smbcontrol reload-config"


def test_both_nodes_get_the_settings_and_a_move_tends_the_folders_after_the_address():
    async def act(scene):
        for machine in scene.world.machines:
            assert OUR_SHARES in machine.files.read("/etc/samba/smb.conf")
            assert "[Büro Daten]" in machine.files.read(OUR_SHARES)
        assert scene.stack.share_tools[0].modes[f"{WHERE}/Büro Daten"] == "2770"
        assert (await scene.up()).sent == ()
        since = len(scene.stack.log)
        said = await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
        assert (said.code, said.text) == (0, "")
        done = on(scene, OTHER, since)
        assert done.index("start smbd") < done.index("address add") < done.index(RELOAD)
        assert (await scene.up()).sent == ()
        assert (await scene.down()).code == 0

    served(1, act, file_server_config())


def test_a_change_closes_only_the_share_that_is_gone():
    async def act(scene):
        scene.world.config = file_server_config(kept=ShareSection(), new=ShareSection(read=["bob"]))
        since = len(scene.stack.log)
        assert (await scene.up()).code == 3
        assert (await scene.operator.run(apply_config=True)).code == 0
        assert on(scene, ONE, since) == [RELOAD, "smbcontrol close-share gone", "smbcontrol close-denied-share *"]
        assert all("[new]" in machine.files.read(OUR_SHARES) for machine in scene.world.machines)

    _, gaps = served(1, act, file_server_config(kept=ShareSection(), gone=ShareSection()))
    assert max(gaps) < 0.1


@pytest.mark.parametrize("trouble", ["settings differ", "settings are gone", "folder is a link"])
def test_trouble_with_a_share_keeps_no_node_from_serving(tmp_path, trouble):
    async def act(scene, watchman):
        files = scene.world.machines[1].files
        if trouble == "settings differ":
            files.write(OUR_SHARES, "\tcomment = by hand\n", append=True)
        elif trouble == "settings are gone":
            files.remove(OUR_SHARES)
        else:
            files.symlink("/etc", f"{WHERE}/Büro Daten")
        scene.world.power_off(0)
        await until_answered(scene, 1, 30)
        scene.world.power_on(0)
        await sleep(200)
        assert files.exists(OUR_SHARES)
        assert "stop smbd" not in on(scene, OTHER)

    supervised(tmp_path, act, file_server_config())


def test_on_gfs2_both_nodes_apply_a_share():
    async def act(scene):
        await scene.brought_up()
        assert all(RELOAD in on(scene, node) for node in (ONE, OTHER))
        assert (await scene.up()).sent == ()
        assert (await scene.down()).code == 0

    assert not play(1, act, evolve(stack_config(), share={"team": ShareSection("opt", "team", write=["*"])})).unknown()


def test_a_supervisor_with_an_older_file_takes_no_change_back(tmp_path):
    async def act(scene, watchman):
        scene.world.config = file_server_config(new=ShareSection())
        assert (await scene.operator.run(apply_config=True)).code == 0
        since = len(scene.stack.log)
        await sleep(150)
        assert watchman.told.alarms
        assert on(scene, ONE, since) == []

    supervised(tmp_path, act, file_server_config())
