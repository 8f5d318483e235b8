"""A command waits for the lease of a run that has vanished."""

from unittest import mock

import pytest

from fixtures.obedient.terminal import ORIGIN
from fixtures.sim.layers.stage import NAMES
from fixtures.sim.transport import SimTransport
from orchestrator.cli import common
from orchestrator.node.lease import SUPERVISOR_SUFFIX
from tests.sim.jobs_support import on_pair


@pytest.mark.parametrize(
    ("holder", "words"),
    [("desk:7:1", "Waiting for it to end"), (f"desk:7:1{SUPERVISOR_SUFFIX}", "The supervisor is repairing")],
)
def test_it_says_only_once_that_it_waits(tmp_path, holder, words):
    async def act(pair):
        with mock.patch.object(common, "make_transport", return_value=SimTransport(pair.scene.world, ORIGIN)):
            async with common.connect_to_nodes(pair.terminal.config) as remote:
                assert (await remote.try_take_lease(NAMES[0], holder, "-")).epoch is not None
        assert (await pair.type("up")).err.count(words) == 1

    on_pair(tmp_path, "one serves", act)
