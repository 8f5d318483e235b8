"""What `rebuild-pool` asks, and when it refuses. LVM is a stand-in; tests/lab/test_failed_pool.py has the real one."""

import json
from unittest import mock

from attrs import evolve

from orchestrator.subjects.versions import probe
from tests.sim.jobs_support import both_layouts, on_pair_with_programs, with_failed_pool
from tests.sim.node_programs_support import NAMES, OLD_VERSION

FAILED = NAMES[1]


@both_layouts
def test_it_asks_and_needs_the_other_node_to_serve(tmp_path, layout):
    async def act(pair, programs):
        async def advised():
            with mock.patch.object(probe, "read_reports", programs.reports):
                return (await pair.status())["advice"]["argv"]

        await with_failed_pool(pair, programs)
        programs.pools[FAILED] = evolve(programs.pools[FAILED], versions=(OLD_VERSION - 3600, OLD_VERSION))
        assert "erase-failed-pool-only" in (await pair.type("rebuild-pool", NAMES[0], "--yes", code=3)).err
        assert (await advised())[-2:] == ["rebuild-pool", FAILED]
        assert "not copied back: 2" in " ".join((await pair.type("rebuild-pool", FAILED, code=None)).err.split())
        assert pair.runs_drbd(1)

        await pair.type("down")
        assert "explain" in await advised()
        assert "erase-beside-a-good-copy" in (await pair.type("rebuild-pool", FAILED, "--yes", code=3)).err
        assert "rebuild_pool" not in programs.done

        await pair.type("up")
        done = await pair.type("rebuild-pool", FAILED, "--yes", "--json")
        assert json.loads(done.out)["lost_versions"] == [OLD_VERSION - 3600]
        assert programs.done.count("rebuild_pool") == 1

    on_pair_with_programs(tmp_path, layout, act)
