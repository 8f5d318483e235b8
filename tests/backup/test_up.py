"""Backups in `up` and `status`, on the simulator."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import file_server_config
from fixtures.sim.layers.stage import stack_config
from orchestrator.subjects.backup.nodes import BackupNodes, KnownBackups, nodes_with
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.shares.section import ShareSection
from states.model.state_enums import Layer
from states.subjects.backup.record import BackupRecord, JobOnNode, Stage
from tests.sim.long_copy_support import during_first_copy, with_fencing

pytestmark = pytest.mark.long
CONFIGS = {
    "one-serves": lambda: with_fencing(file_server_config()),
    "both-serve": lambda: evolve(stack_config(), share={"team": ShareSection("opt", "team", write=["*"])}),
}


@pytest.mark.parametrize("layout", CONFIGS)
def test_the_restore_finds_a_mount_and_no_server(tmp_path, monkeypatch, layout):
    found = []

    async def restore(site, facts, _show):
        config = site.remote.config
        is_mounted = all(nodes_with(config, facts, f"mount {name}") for name in config.mounts)
        running = {one.name.split()[0] for node in facts.nodes for one in node.layers if one.state is Layer.UP}
        found.append((is_mounted, bool(running & {"users", "ctdb", "samba", "units"})))

    async def act(_, typed):
        await typed("up", "--no-wait")
        await typed("down")
        said = await typed("plan", code=10)
        assert "restores the backup of 2026-01-31T21:00:00Z" in " ".join(said.out.split()), said
        await typed("up", "--no-wait")

    monkeypatch.setattr("orchestrator.subjects.up_down.up.restore_backup", restore)
    backup = BackupSection("/mnt/backups", "a-password", restore="2026-01-31T21:00:00Z")
    during_first_copy(tmp_path, act, evolve(CONFIGS[layout](), backup=backup))
    assert found == [(True, False), (True, True), (True, False)]


@pytest.mark.parametrize("layout", CONFIGS)
def test_status_shows_a_backup_while_it_runs(tmp_path, monkeypatch, layout):
    jobs = [None]

    async def read(_, nodes):
        record = BackupRecord()
        return KnownBackups(record, dict.fromkeys(nodes, record), jobs[-1])

    async def act(_, typed):
        await typed("up", "--no-wait")
        said = (await typed("status")).out
        assert "backs up" not in said
        assert "no record of a backup yet" in said
        jobs.append(JobOnNode("linux-nas02", True, False, Stage.BACKUP, 1, 1 << 40, 4 << 40, 7200))
        assert "linux-nas02 backs up: 25 % of 4.0 TiB, 2 h" in (await typed("status")).out

    monkeypatch.setattr(BackupNodes, "read", read)
    during_first_copy(tmp_path, act, evolve(CONFIGS[layout](), backup=BackupSection("/mnt/backups", "a-password")))
