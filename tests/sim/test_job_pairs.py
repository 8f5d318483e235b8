"""A colleague types each changing command while each job runs."""

import json
from unittest import mock

import pytest
from attrs import evolve

from orchestrator.run import job as job_module
from orchestrator.run.job import RunningJob
from orchestrator.web.cluster_json import describe_jobs
from states.model.job import JobKind
from tests.sim.jobs_support import JOBS, both_layouts, on_pair_with_programs
from tests.sim.node_programs_support import ABILITIES, NAMES

COMMANDS = {
    **{name: about.words for name, about in JOBS.items() if name not in ("conversion", "pool", "rebuild")},
    "up": ("up",),
    "down": ("down", "--node", NAMES[1]),
    "apply": ("up", "--apply-config"),
    "verify": ("verify", "r0"),
    "wipe-versions": ("versions", "delete", "--all", "--yes"),
}
ALL = set(COMMANDS) - {"version", "wipe-versions"}
REFUSED = {
    **dict.fromkeys(("update", "restart", "conversion", "pool", "drill", "rebuild"), ALL),
    "restore": {"update", "restart", "drill", "restore", "down", "apply", "wipe-versions"},
    "undo-damage": {"update", "restart", "drill", "undo-damage", "down", "apply", "wipe-versions"},
    "backup-restore": {"update", "restart", "drill", "backup-restore", "down", "apply"},
    "backup": {"backup"},
    "own-backup": {"own-backup"},
    "version": {"version"},
}


@pytest.mark.parametrize("job", sorted(JOBS, key=lambda name: name != "restore"))
@both_layouts
def test_a_job_keeps_away_just_the_commands_that_would_collide(tmp_path, layout, job):
    name, refused = JobKind(job).words, set()

    async def colleague(pair):
        pair.terminal.config = evolve(pair.terminal.config, **ABILITIES)
        (shown,) = (await pair.status())["jobs"]
        assert (shown["kind"], shown["runs"]) == (job, True)
        assert name in describe_jobs((await pair.terminal.look())[1]).replace("The", "the")
        with pair.stop_before_any_change():
            for command, words in COMMANDS.items():
                said = await pair.type(*words, code=None)
                if said.code == 75:
                    assert f"{name[1:]} (" in said.err, said
                    refused.add(command)
                elif job == "pool" and command in ("restore", "backup-restore"):  # a node without a pool is enough
                    assert (said.code, "version-needs-room" in said.err) == (3, True), said
                    refused.add(command)

    async def act(pair, programs):
        await JOBS[job].prepare(pair, programs)
        take, visits = RunningJob.take, [colleague]

        async def take_with_visit(running, row, node, work):
            async def visit_and_work():
                while visits:
                    await visits.pop()(pair)
                return await work()

            return await take(running, row, node, visit_and_work)

        with mock.patch.object(RunningJob, "take", take_with_visit):
            await pair.type(*JOBS[job].words)
        assert JOBS[job].is_done(pair, programs)
        told = json.loads((await pair.type("history", "--json")).out)["jobs"]
        assert (told[0]["kind"], told[0]["end"] in ("done", "left-to-node")) == (job, True)
        assert name[1:] in (await pair.type("history")).out

    on_pair_with_programs(tmp_path, layout, act, supervised=job == "drill")
    assert refused == REFUSED[job]


@both_layouts
def test_the_slower_of_two_commands_that_begin_at_once_names_the_other(tmp_path, layout):
    async def act(pair, programs):
        await JOBS["version"].prepare(pair, programs)
        take, read, visits = RunningJob.take, job_module.with_fresh_jobs, [JOBS["version"].words]

        async def take_with_visit(running, row, node, work):
            while visits:
                with mock.patch.object(job_module, "with_fresh_jobs", look_too_early(running.facts)):
                    said = await pair.type(*visits.pop(), code=75)
                assert "wait for it to end" in said.err
            return await take(running, row, node, work)

        def look_too_early(before):
            early = [before]

            async def look(transport, facts):
                return early.pop() if early else await read(transport, facts)

            return look

        with mock.patch.object(RunningJob, "take", take_with_visit):
            await pair.type(*JOBS["version"].words)
        assert not visits

    on_pair_with_programs(tmp_path, layout, act)
