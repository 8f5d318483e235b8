"""A backup is taken only from a node that has every write."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.situations import NAMES, WANTED, pair
from states.model.state_enums import ConnectionState, DiskState, ReplicationState, Role
from states.rules.backup import node_for_backup, refuse_backup, stayed_in_sync

PRIMARY, STANDBY = NAMES


def with_standby(**values):
    facts = pair()
    for name, changes in ((PRIMARY, {"peer_role": Role.SECONDARY}), (STANDBY, {"role": Role.SECONDARY, **values})):
        node = facts.node(name)
        facts = facts.with_node(node.with_side("r0", node.side("r0").changed(**changes)))
    return facts


@pytest.mark.parametrize(
    ("values", "seen"),
    [
        ({"connection": ConnectionState.STAND_ALONE}, "not in sync"),
        ({"disk": DiskState.INCONSISTENT, "replication": ReplicationState.SYNC_TARGET}, "not in sync"),
        ({"suspended": True}, "suspended"),
        ({"out_of_sync": 8}, "known to differ"),
        ({"running": (("protocol", "B"),)}, "protocol B"),
    ],
)
def test_refused(values, seen):
    assert seen in refuse_backup(with_standby(**values), WANTED, STANDBY).evidence
    assert not stayed_in_sync(with_standby(), with_standby(**values), WANTED, STANDBY)


def test_the_standby_is_preferred_and_a_primary_does_without_it():
    assert node_for_backup(with_standby(), WANTED) == STANDBY
    behind = with_standby(disk=DiskState.INCONSISTENT, replication=ReplicationState.SYNC_TARGET)
    assert node_for_backup(behind, WANTED) == PRIMARY
    assert stayed_in_sync(with_standby(), behind, WANTED, PRIMARY)


def test_one_of_two_primaries_needs_the_writes_of_the_other():
    assert refuse_backup(pair(), WANTED, STANDBY) is None
    apart = with_standby(role=Role.PRIMARY, connection=ConnectionState.STAND_ALONE)
    assert all(refuse_backup(apart, WANTED, node) for node in NAMES)


def test_a_resync_between_two_looks_shows_in_the_identifiers():
    before = with_standby()
    identifiers = before.node(STANDBY).side("r0").identifiers
    assert stayed_in_sync(before, before, WANTED, STANDBY)
    assert not stayed_in_sync(with_standby(identifiers=evolve(identifiers, current=64)), before, WANTED, STANDBY)
