"""`status`, `check` and `up` name the real cause, and their next step can work."""

import pytest
from attrs import evolve

from fixtures.looks import parse_node_facts
from fixtures.rules import key_from_text
from fixtures.situations import HEALTHY, NAMES, WANTED
from orchestrator.documentation_search import read_manual_pages, search_manual
from orchestrator.drbd.connection_log import parse_connection_log
from orchestrator.drbd.look import ExpectedResource
from orchestrator.drbd.proc_drbd import is_resync_stalled
from states.diagnosis import Cause, diagnose
from states.health.cluster_findings import collect_findings
from states.machines.resource import worst_pair
from states.model.facts import LayerFact
from states.model.goal import Goal, Refused, RunLedger, Waiting
from states.model.remedy import UP, ManualTaskKind
from states.model.state_enums import (
    ConnectionEnding,
    Direction,
    DiskState,
    Layer,
    ReplicationState,
    Role,
)
from states.planning.decide import decide
from states.planning.next_step_advice import next_step
from tests.states.diagnosis_causes_support import CASES, HANDLER_LOG, ONE, OTHER, TRYING, seen
from tests.support.captures import captured

OPENS = ("iptables -I INPUT 1 -p tcp --dport 7788 -j ACCEPT", "iptables -I INPUT 1 -p tcp --sport 7788 -j ACCEPT")
BY_HAND = evolve(WANTED, layers=tuple(name for name in WANTED.layers if name != "port"), as_found=True)


def diagnosed(facts, wanted=WANTED):
    return diagnose(worst_pair(facts, wanted, RunLedger()), facts)


def up(wanted=WANTED):
    return Goal(Direction.UP, (wanted,))


@pytest.mark.parametrize("cause", CASES)
def test_what_keeps_a_side_down_is_named_and_up_alone_is_not_advised(cause):
    facts, words = CASES[cause]
    found = diagnosed(facts)
    assert (found.kind, words in found.summary) == (cause, True), found
    advice = next_step(up(), facts)
    assert advice.command != UP or advice.first is not None, advice
    assert [one for one in collect_findings(up(), facts) if one.severity.weight == "problem"]


def test_a_handler_is_no_administrator():
    assert parse_connection_log(HANDLER_LOG).ended is ConnectionEnding.GAVE_UP


def blocked(*nodes):
    facts = seen(TRYING, TRYING)
    for name in nodes:
        facts = facts.with_node(
            facts.node(name).with_layer(LayerFact("port", Layer.DOWN, "iptables blocks it", commands=OPENS))
        )
    return facts


def test_the_owners_firewall_gets_the_command_that_opens_it():
    facts = blocked(*NAMES)
    refused = decide(up(BY_HAND), facts, RunLedger())
    assert isinstance(refused, Refused), "up does not wait first"
    reported = [one.advice for one in collect_findings(up(BY_HAND), facts) if one.where == ONE]
    for advice in (refused.advice, diagnosed(facts, BY_HAND).advice, next_step(up(BY_HAND), facts), *reported):
        assert (advice.machine, advice.command) == (ONE, ("sh", "-c", "; ".join(OPENS)))
    assert reported


def test_up_waits_if_one_direction_is_open_or_the_sides_have_just_begun():
    assert isinstance(decide(up(BY_HAND), blocked(ONE), RunLedger()), Waiting)
    assert (
        decide(up(BY_HAND), blocked(*NAMES), RunLedger(sent=((key_from_text(f"connect:r0:{ONE}"), 1.0),))).deadline
        == 15
    )


PROC = """version: 8.4.11 (api:1/proto:86-101)
 0: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r-----
    ns:2048 nr:0 dw:0 dr:2048 al:0 bm:0 lo:0 pe:1 ua:0 ap:0 ep:1 wo:f oos:38872
\t[>...................] sync'ed: 10.0% (38872/40920)K
\tfinish: 1:02:10 speed: 8 (8) K/sec{}
"""


@pytest.mark.parametrize(
    ("proc", "progress", "stalled"),
    [
        (PROC.format(" (stalled)"), "", True),
        (PROC.format(""), "", False),
        ("", '"volume": 0,\n"volume": 0,\n"rs-dt1-ms": 200000,', True),
        ("", '"volume": 0,\n"rs-dt1-ms": 4790,', False),
        ("", '"volume": 0,\n"volume": 1,\n"rs-dt1-ms": 200000,', False),
    ],
)
def test_drbds_own_word_for_a_stalled_resync_is_read(proc, progress, stalled):
    assert is_resync_stalled(proc, 0, progress, 0) is stalled


def test_a_resync_is_stalled_until_it_has_advanced():
    source = HEALTHY.changed(
        replication=ReplicationState.SYNC_SOURCE,
        peer_disk=DiskState.INCONSISTENT,
        out_of_sync=900,
        stalled_at=900,
    )
    target = HEALTHY.changed(
        role=Role.SECONDARY,
        replication=ReplicationState.SYNC_TARGET,
        disk=DiskState.INCONSISTENT,
        out_of_sync=900,
    )
    found = diagnosed(seen(source, target))
    assert (found.kind, found.advice.first.kind, found.advice.first.node) == (
        Cause.STALLED,
        ManualTaskKind.REPAIR_NODE,
        OTHER,
    )
    assert diagnosed(seen(source.changed(out_of_sync=800), target)).kind is Cause.RESYNCING


def test_two_lost_disks_are_not_blamed_on_the_network():
    bare = HEALTHY.changed(disk=DiskState.DISKLESS, peer_disk=DiskState.DISKLESS, quorum=False, on_no_quorum="io-error")
    found = diagnosed(seen(evolve(bare, role=Role.PRIMARY), evolve(bare, role=Role.SECONDARY)))
    assert (found.kind, found.advice_text) == (Cause.NO_DISK, "orchestrate up")


def test_what_runs_beside_cluster_toml_is_seen():
    look = captured("drbd-8.4.11/look-healthy.nas01.txt")
    expected = (ExpectedResource("r0", 1, "/dev/ubdb", None, "10.98.0.12", 7789),)
    for devices, unwatched in (("drbd1", ()), ("drbd*", ()), ("drbd1\n/sys/class/block/drbd10", ("/dev/drbd10",))):
        text = look.replace("==boot", f"==devices\n/sys/class/block/{devices}\n==boot")
        assert parse_node_facts(ONE, text, expected, 0.0).unwatched == unwatched


@pytest.mark.parametrize(
    ("disks_kib", "noted"), [((40960, 40960), False), ((61440, 40960), False), ((61440, 61440), True)]
)
def test_check_offers_room_only_if_both_disks_have_it(disks_kib, noted):
    facts = seen(*(HEALTHY.changed(size=40920, backing_size=kib) for kib in disks_kib))
    advice = [str(one.advice) for one in collect_findings(up(), facts) if "room" in one.what]
    assert ['write size = "60M" in [resource.r0]' in one for one in advice] == [True] * noted


@pytest.mark.parametrize(
    "message",
    [
        'Found meta data is "unclean", please apply-al first',
        "Device size would be truncated",
        "could not insert 'drbd': Key was rejected by service",
        "Timed out waiting for device dev-drbd0.device",
        "ambiguous node id",
        "slow resync",
        "BANNED",
        "resize",
    ],
)
def test_common_messages_are_explained(message):
    assert "**what to type**" in search_manual(message, read_manual_pages())[0].text
