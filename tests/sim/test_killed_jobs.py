"""`make crash` for jobs: each one is killed before and after each of its steps, in both layouts. A machine with an
empty journal then types what `status` names. tests/sim/test_rolling_jobs.py has the update."""

import json

import pytest

from fixtures.obedient.terminal import BOOT_SECONDS
from fixtures.sim.clock import sleep
from orchestrator.run.job_records import ALIVE_SECONDS
from tests.sim.jobs_support import JOBS, both_layouts, cut_off_at, on_pair_with_programs

POINTS = [(job, step) for job, about in JOBS.items() for step in range(about.steps) if job != "update"]


@pytest.mark.parametrize(("job", "step"), sorted(POINTS, key=lambda point: point != ("restore", 4)))
@pytest.mark.parametrize("after", [False, True], ids=["before", "after"])
@both_layouts
def test_another_machine_finishes_a_killed_job_or_cleans_up(tmp_path, layout, job, step, after):
    about = JOBS[job]

    async def act(pair, programs):
        await about.prepare(pair, programs)
        with cut_off_at(step, after=after) as begun:
            said = await pair.type(*about.words, code=None)
        assert step < len(begun) <= about.steps, said
        await sleep(ALIVE_SECONDS + BOOT_SECONDS)
        left = (await pair.status()).get("jobs")
        if after and begun[-1] == "store_files":  # the node needs the command no more
            assert (left, about.is_done(pair, programs)) == (None, True)
            return
        assert (left[0]["kind"], any(one["runs"] for one in left)) == (job, False)
        assert "was interrupted" in (await pair.type("status", code=None)).out
        await pair.type(*left[0]["finish"][1:], *["--yes"] * ("--yes" in about.words))
        status = await pair.status()
        assert (status["served"]["answer"], status.get("jobs")) == ("yes", None)
        assert about.is_done(pair, programs)
        ends = [
            one["end"] for one in json.loads((await pair.type("history", "--json")).out)["jobs"] if one["kind"] == job
        ]
        assert ends[0] == "unknown"

    on_pair_with_programs(tmp_path, layout, act, supervised=job == "drill")


@pytest.mark.parametrize("job", ["version", "backup"])
@both_layouts
def test_up_gives_an_interrupted_job_up(tmp_path, layout, job):
    async def act(pair, programs):
        await JOBS[job].prepare(pair, programs)
        with cut_off_at(JOBS[job].steps - 1, after=False):
            await pair.type(*JOBS[job].words, code=None)
        await sleep(ALIVE_SECONDS)
        assert "to give it up: orchestrate" in (await pair.type("status", code=None)).out
        assert "This command ends that job" in (await pair.type("up")).err
        assert "jobs" not in await pair.status()

    on_pair_with_programs(tmp_path, layout, act)
