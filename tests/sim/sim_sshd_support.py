"""The set-up that `test_sim_sshd.py` shares with other tests."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import anyio

from fixtures.sim.sshd import NodeSshd
from fixtures.sim.stage import Staging, stage
from fixtures.sim.world import World
from orchestrator.config import Config, load

QUICK = Staging(cells=8, cell=0.01, fork=0.0005)
ONE, TWO = "linux-nas01", "linux-nas02"


@asynccontextmanager
async def nodes(folder: Path) -> AsyncIterator[tuple[Config, World, tuple[NodeSshd, NodeSshd]]]:
    """A blank pair in this process."""
    async with anyio.create_task_group() as group:
        ((path, world, sshds),) = await stage(folder, QUICK, group)
        yield load(path), world, sshds
        group.cancel_scope.cancel()
