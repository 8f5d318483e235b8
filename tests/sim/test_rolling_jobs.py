"""Rolling jobs in both layouts, while a colleague types on another machine with an empty journal."""

import json
from unittest import mock

import pytest

from fixtures.obedient.terminal import BOOT_SECONDS
from fixtures.sim.clock import sleep
from fixtures.sim.layers.stage import NAMES
from orchestrator.run.job_records import ALIVE_SECONDS
from tests.sim.jobs_support import both_layouts, cut_off_at, on_pair

STEPS_OF_AN_UPDATE = 8


@both_layouts
def test_a_colleague_sees_an_update_and_cannot_disturb_it(tmp_path, layout):
    async def act(pair):
        async def colleague(index):
            status = await pair.status()
            (job,) = status["jobs"]
            assert (job["kind"], job["runs"], job["node"], job["percent"]) == ("update", True, NAMES[index], 45)
            assert status["advice"]["task"]["kind"] == "wait"
            words = (await pair.type("status")).out
            assert f"{NAMES[index]} (node 1 of 2) is installing its updates: 45 %" in words
            assert "orchestrate down" not in words
            for command in ("up", "up --degraded", "down", "restart --rolling", "update", "verify r0"):
                assert "The update" in (await pair.type(*command.split(), code=75)).err, command
            assert not pair.runs_drbd(index)
            checked.append(index)

        checked = []
        pair.meanwhile.append(colleague)
        assert sorted(json.loads((await pair.type("update", "--json")).out)["rebooted"]) == list(NAMES)
        assert checked
        await pair.assert_updated_and_whole()
        assert "install-updates" in (tmp_path / "machine-2/orchestrate/sim/journal.jsonl").read_text()

    on_pair(tmp_path, layout, act)


@both_layouts
def test_a_node_that_an_older_release_starts_meanwhile_is_stopped_before_its_reboot(tmp_path, layout):
    async def act(pair):
        async def start(index):
            with (
                mock.patch("orchestrator.run.job_records.seen_jobs", return_value=[]),
                mock.patch("orchestrator.run.lease_holder.seen_jobs", return_value=[]),
            ):
                await pair.type("up")
            assert pair.runs_drbd(index)

        pair.meanwhile.append(start)
        await pair.type("update")
        await pair.assert_updated_and_whole()

    on_pair(tmp_path, layout, act)


@pytest.mark.parametrize("step", [1, *(number for number in range(STEPS_OF_AN_UPDATE) if number != 1)])
@pytest.mark.parametrize("after", [True, False], ids=["after", "before"])
@both_layouts
def test_another_machine_finishes_an_update_that_was_killed(tmp_path, layout, step, after):
    async def act(pair):
        with cut_off_at(step, after=after):
            assert (await pair.type("update", code=None)).code
        await sleep(ALIVE_SECONDS + BOOT_SECONDS)
        status = await pair.status()
        assert (status["jobs"][0]["runs"], status["advice"]["argv"][-1]) == (False, "update")
        await pair.type("update")
        await pair.assert_updated_and_whole()

    on_pair(tmp_path, layout, act)


@both_layouts
def test_a_resumed_restart_reboots_no_node_twice_and_up_gives_a_job_up(tmp_path, layout):
    async def act(pair):
        for finish in (("restart", "--rolling", "--reboot"), ("up",)):
            pair.rebooted.clear()
            with cut_off_at(4, after=True):
                await pair.type("restart", "--rolling", "--reboot", code=None)
            await pair.type("up", code=75)
            await sleep(ALIVE_SECONDS)
            assert (await pair.status())["advice"]["argv"][-3:] == ["restart", "--rolling", "--reboot"]
            said = await pair.type(*finish)
            assert ("This command ends that job" in said.err, "interrupted" in said.out) == (finish == ("up",), False)
            assert pair.rebooted == [(name, False) for name in NAMES]
            assert (await pair.status())["advice"] is None

    on_pair(tmp_path, layout, act)


@both_layouts
def test_the_advice_brings_the_files_back_if_the_serving_node_dies_meanwhile(tmp_path, layout):
    async def act(pair):
        async def cut_other(index):
            lost.append(1 - index)
            pair.scene.stack.cut(1 - index)

        lost = []
        pair.meanwhile.append(cut_other)
        await pair.type("update", code=6)
        assert (await pair.status())["advice"]["task"]["node"] == NAMES[lost[0]]
        pair.scene.world.power_on(lost[0])
        await sleep(BOOT_SECONDS)
        assert (await pair.status())["advice"]["argv"][-1] == "up"
        assert "orchestrate update" in (await pair.type("up")).err.replace(f"-c '{pair.terminal.file}' ", "")
        await pair.type("update")
        await pair.assert_updated_and_whole()

    on_pair(tmp_path, layout, act)
