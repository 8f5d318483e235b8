"""A layer that hangs until its node is rebooted: what is named, and when the reboot is advised."""

import anyio
import pytest

from orchestrator.cli.status_report import status_to_json
from orchestrator.subjects.shares.trial import find_refusing_shares
from states.model.facts import LayerFact
from states.model.remedy import ManualTaskKind
from states.model.state_enums import DiskState, Layer, ReplicationState
from states.planning.waiting_advice import advice_if_only_a_reboot_helps
from tests.ctdb.pair_support import with_ctdb
from tests.support.stack_cluster import ONE, OTHER, facts_of, goal_of, loaded, with_side


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, with_ctdb("10.99.0.50/24", "10.99.0.51/24"))


def withdrawn(config, *nodes):
    facts = facts_of(config)
    for node in map(facts.node, nodes):
        mount = next(one.name for one in node.layers if one.kind == "mount")
        facts = facts.with_node(node.with_layer(LayerFact(mount, Layer.HUNG, "withdrawn", needs_reboot=True)))
    return facts


def test_the_hang_is_an_alarm_while_both_disks_are_lost(config):
    facts = withdrawn(config, ONE)
    for node in (ONE, OTHER):
        facts = with_side(facts, node, disk=DiskState.DISKLESS, peer_disk=DiskState.DISKLESS)
    alarms = status_to_json(config, facts, {}, (), ())["alarms"]
    assert [one["about"].split()[::3] for one in alarms if one["code"] == "layer-hung"] == [["mount", ONE]]


def test_no_share_is_tried_on_a_node_that_hangs(config):
    assert config.share
    assert anyio.run(find_refusing_shares, config, None, withdrawn(config, ONE, OTHER)) == []


def test_no_share_is_tried_on_a_node_that_reaches_no_disk(config):
    facts = with_side(withdrawn(config, ONE), OTHER, disk=DiskState.DISKLESS, peer_disk=DiskState.UNKNOWN)
    assert anyio.run(find_refusing_shares, config, None, facts) == []


def test_the_source_of_a_resync_is_rebooted_after_it(config):
    copying = {"replication": ReplicationState.SYNC_SOURCE, "peer_disk": DiskState.INCONSISTENT}
    advice = advice_if_only_a_reboot_helps(goal_of(config), with_side(withdrawn(config, ONE), ONE, **copying))
    assert advice.first.kind is ManualTaskKind.WAIT


@pytest.mark.parametrize(("peer_disk", "warns"), [(DiskState.DISKLESS, True), (DiskState.UP_TO_DATE, False)])
def test_the_reboot_of_the_only_good_copy_says_what_it_costs(config, peer_disk, warns):
    advice = advice_if_only_a_reboot_helps(goal_of(config), with_side(withdrawn(config, ONE), ONE, peer_disk=peer_disk))
    assert ("No client is served" in repr(advice)) == warns
