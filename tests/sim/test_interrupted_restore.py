"""A restore that was interrupted is named until it is complete or given up."""

import pytest

from fixtures.sim.clock import sleep
from orchestrator.errors import StepFailedError
from orchestrator.run.job_records import ALIVE_SECONDS
from tests.sim import node_programs_support
from tests.sim.jobs_support import JOBS, both_layouts, cut_off_at, on_pair_with_programs

both_sources = pytest.mark.parametrize("job", ["restore", "backup-restore"])


def after_interruption(tmp_path, layout, job, act):
    async def interrupt_and_act(pair, programs):
        await JOBS[job].prepare(pair, programs)
        with cut_off_at(JOBS[job].steps - 1, after=False):
            await pair.type(*JOBS[job].words, code=None)
        await act(pair, programs)

    on_pair_with_programs(tmp_path, layout, interrupt_and_act)


async def named(pair):
    """The paths of the interrupted restores. The alarm stands as long as there is one."""
    status = await pair.status()
    paths = [one["finish"][3] for one in status.get("jobs", ()) if not one["runs"]]
    assert ("restore-interrupted" in [one["code"] for one in status["alarms"]]) == bool(paths), status
    return paths


async def fail():
    raise StepFailedError("the other node is not in sync yet")


@both_sources
@both_layouts
def test_neither_a_power_cut_nor_a_failed_try_ends_it(tmp_path, layout, job):
    async def act(pair, programs):
        pair.scene.stack.cut(0)
        await sleep(ALIVE_SECONDS)
        pair.scene.world.power_on(0)
        await sleep(30)
        said = await pair.type("up")
        assert ("was interrupted" in said.out, "ends that job" in said.err) == (True, False), said
        programs.meanwhile["begin"] = fail
        await pair.type(*words, code=4)
        assert await named(pair) == [words[2]]
        assert (await pair.type("status", "--plugin", code=None)).code
        await pair.type(*words)
        assert await named(pair) == []

    words = JOBS[job].words
    after_interruption(tmp_path, layout, job, act)


@both_sources
def test_without_a_time_it_goes_on_from_the_same_source(tmp_path, job):
    async def act(pair, programs):
        await sleep(ALIVE_SECONDS)
        said = await pair.type(*JOBS[job].words[:3], "--yes")
        assert said.out.startswith("From the version of 2023-11-1" if job == "restore" else "From the backup of 2026-0")
        assert await named(pair) == []
        if job == "restore":
            assert "continues the restore that was interrupted" in said.err
            await pair.type(*JOBS[job].words[:3], "--yes", code=2)
        else:
            assert not programs.last_plan["must_be_gone"]

    after_interruption(tmp_path, "one serves", job, act)


def test_restores_of_other_folders_do_not_end_it_and_its_owner_can(tmp_path):
    async def act(pair, _):
        await sleep(ALIVE_SECONDS)
        await pair.type("versions", "restore", "files/done", *words[3:])
        assert await named(pair) == [words[2]]
        with cut_off_at(0, after=False):
            await pair.type("versions", "restore", "files/killed", *words[3:], code=None)
        await sleep(ALIVE_SECONDS)
        assert await named(pair) == [words[2], "files/killed"]
        said = (await pair.type("up")).out
        assert (said.count(" up --give-up-restores"), "Nothing to do" in said) == (2, False), said
        assert (await pair.type("up", "--give-up-restores")).err.count("This command ends that job") == 2
        assert await named(pair) == []

    words = JOBS["restore"].words
    after_interruption(tmp_path, "one serves", "restore", act)


@both_sources
def test_it_ends_when_no_file_is_left_out(tmp_path, monkeypatch, job):
    async def act(pair, _):
        await sleep(ALIVE_SECONDS)
        for counts, code, left in (({"new": 1, "failed": 1}, 4, 1), ({"failed": 1}, 4, 1), ({}, 0, 0)):
            monkeypatch.setitem(node_programs_support.CHANGES, "counts", counts)
            await pair.type(*JOBS[job].words, code=code)
            assert len(await named(pair)) == left, counts

    after_interruption(tmp_path, "one serves", job, act)
