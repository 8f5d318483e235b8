"""Two nodes are not looked at in the same moment. The identifiers are from the kernel logs of a node's return."""

from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

from fixtures.situations import HEALTHY, ONE, OTHER, SAME, WANTED, pair
from orchestrator.node.look_at_all import look_at_all_nodes
from states.health.data_safety import CopiesState, resource_data_safety
from states.model.goal import Goal
from states.model.state_enums import ConnectionState, Direction, DiskState, ReplicationState, Role
from tests.states.outputs_support import config_with

OLD = (0x9D5FEBD00B6FC206, 0xB36A4981CF544C64)
BEFORE = evolve(SAME, current=0x5AECE16C8C1B1ACF, bitmap=0x22B6BEFE23D2B559, history=OLD)
APART = {"connection": ConnectionState.CONNECTING, "replication": ReplicationState.OFF}
WAITING = HEALTHY.changed(identifiers=BEFORE, **APART)
SOURCE = HEALTHY.changed(
    identifiers=evolve(BEFORE, bitmap=0x22B7BEFE23D2B559, history=(BEFORE.bitmap, OLD[0])),
    replication=ReplicationState.SYNC_SOURCE,
)
TARGET = HEALTHY.changed(
    identifiers=evolve(SAME, current=0x22B7BEFE23D2B558, bitmap=0, history=OLD),
    replication=ReplicationState.SYNC_TARGET,
    role=Role.SECONDARY,
    disk=DiskState.INCONSISTENT,
)
STATE_READ_EARLIER = TARGET.changed(disk=DiskState.CONSISTENT, **APART)
DROPPED = STATE_READ_EARLIER.changed(connection=ConnectionState.STAND_ALONE)


@pytest.mark.parametrize(
    ("one", "other", "copies"),
    [
        ([WAITING, SOURCE], [STATE_READ_EARLIER, TARGET], CopiesState.COPYING),
        ([WAITING], [TARGET], CopiesState.ONE),
        ([WAITING] * 2, [STATE_READ_EARLIER] * 2, CopiesState.DIFFER),
        ([WAITING], [DROPPED], CopiesState.DIFFER),
        ([SOURCE], [TARGET], CopiesState.COPYING),
    ],
)
def test_a_split_brain_that_drbd_has_not_found_has_to_be_seen_twice(one, other, copies):
    looks = {ONE: list(one), OTHER: list(other)}

    async def look_at_node(name, _zeros):
        return SimpleNamespace(facts=pair().node(name).with_side("r0", evolve(looks[name].pop(0), node=name)))

    remote = SimpleNamespace(config=config_with(Goal(Direction.UP, (WANTED,)), pair()), look_at_node=look_at_node)
    assert resource_data_safety(anyio.run(look_at_all_nodes, remote), WANTED).copies is copies
    assert looks == {ONE: [], OTHER: []}
