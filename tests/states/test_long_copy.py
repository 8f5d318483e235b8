"""What is decided and said while one side is copied to the other."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.situations import NAMES
from orchestrator.drbd.proc_drbd import is_resync_stalled, parse_resync_rate
from orchestrator.render.progress_screen import ProgressScreen
from states.machines.machine_health import healthy_resources_and_layers
from states.model.goal import RunLedger, RunState, Waiting
from states.model.resource_on_node import join_volumes
from states.model.resync_estimate import format_time_left
from states.model.state_enums import DiskState, Layer, ReplicationState
from states.planning.decide import decide
from states.planning.during_resync import is_only_resync_left
from states.planning.plan import build_plan
from states.watch.resync_stall import ResyncProgress
from tests.states.on_nodes_support import CASES, GOAL, SERVING, bare, changed

ONE, OTHER = NAMES
TB_15 = 15 * 10**12 // 1024
SOURCE = {"replication": ReplicationState.SYNC_SOURCE, "peer_disk": DiskState.INCONSISTENT, "out_of_sync": TB_15}
TARGET = {"replication": ReplicationState.SYNC_TARGET, "disk": DiskState.INCONSISTENT, "out_of_sync": TB_15}
COPYING = changed(changed(SERVING, ONE, SOURCE), OTHER, TARGET)
IDLE = CASES["syncing-nobody-serves"]


def test_supervisors_and_the_hand_over_are_installed_before_the_wait():
    keys = [item.key for item in build_plan(GOAL, bare(COPYING)).items]
    assert keys[0] == f"install-hand-over:r0:{ONE}"
    assert keys[-2:] == [f"start-supervisor:r0:{OTHER}", "synced_serving:r0"]


def test_a_step_that_fails_is_told_before_the_wait():
    node = COPYING.node(ONE)
    address = next(one for one in node.layers if one.name.startswith("address"))
    facts = COPYING.with_node(node.with_layer(evolve(address, state=Layer.DOWN)))
    (step,) = decide(GOAL, facts, RunLedger()).steps
    assert decide(GOAL, facts, RunLedger(failed=((step.key, "no such device"),))).rule == "step-failed"


def test_a_repair_that_was_given_up_is_allowed_again_before_the_copy_ends():
    assert "r0" in healthy_resources_and_layers(RunState(GOAL, COPYING))


def test_up_does_not_leave_while_the_bitmaps_are_exchanged():
    facts = changed(IDLE.facts, ONE, {"replication": ReplicationState.WF_BITMAP_S})
    decision = decide(IDLE.goal, facts, RunLedger())
    assert decision.event == "synced"
    assert not is_only_resync_left(RunState(IDLE.goal, facts), decision)


def test_no_node_is_promoted_while_two_volumes_are_copied_in_opposite_directions():
    facts = IDLE.facts
    for node, peer in (IDLE.facts.nodes, IDLE.facts.nodes[::-1]):
        volumes = node.side("r0"), peer.side("r0").changed(node=node.name, number=1)
        facts = facts.with_node(node.with_side("r0", join_volumes(volumes)))
    assert isinstance(decide(IDLE.goal, facts, RunLedger()), Waiting)


@pytest.mark.parametrize(("rate", "promoted"), [(4096, OTHER), (4, ONE)])
def test_with_drbd_alone_the_last_primary_is_waited_for_only_briefly(rate, promoted):
    goal = evolve(IDLE.goal, resources=(evolve(IDLE.goal.resources[0], primaries=1),))
    plan = build_plan(goal, changed(IDLE.facts, ONE, {"resync_rate": rate}), RunLedger(chosen=(("r0", OTHER),)))
    assert [item.key for item in plan.items if item.step] == [f"promote:r0:{promoted}"]


@pytest.mark.parametrize(
    ("seconds", "words"),
    [(9, "9 s"), (600, "10 min"), (3599, "1 h"), (20520, "5 h 42 min"), (172799, "2 days"), (1434240, "16 days 14 h")],
)
def test_the_time_left_has_units_for_people(seconds, words):
    assert format_time_left(seconds) == words


@pytest.mark.parametrize(
    ("state", "speed", "rate"),
    [("SyncSource", "1,096,516 (96,516)", 1096516), ("SyncTarget", "-1,024 (-512)", None), ("VerifyS", "8 (8)", None)],
)
def test_the_rate_of_drbd_8(state, speed, rate):
    proc = f" 1: cs:{state} ro:Primary/Secondary\n    ns:0 oos:4\n\tfinish: 399:00:01 speed: {speed} K/sec\n"
    assert parse_resync_rate(proc, 1, "", 0) == rate


def test_the_rate_of_drbd_9():
    progress = '"volume": 0,\n"volume": 1,\n"rs-dt0-ms": 200000,\n"rs-db0-sectors": 4000,\n"rs-dt1-ms": 190000,'
    assert [parse_resync_rate("", 1, progress, volume) for volume in (0, 1)] == [None, 10]
    assert [is_resync_stalled("", 1, progress, volume) for volume in (0, 1)] == [False, True]


def test_a_file_gets_the_time_left_at_once_and_then_every_ten_minutes(capsys):
    screen, progress = ProgressScreen(quiet=False, log=None), ResyncProgress()
    for seconds in range(0, 3600, 15):
        progress = progress.with_sample(seconds, TB_15 - seconds * 51200)
        screen.on_progress("r0", progress)
    lines = capsys.readouterr().err.splitlines()
    assert lines[1] == "r0: copying: 0 %, 13.6 TiB left, about 3 days 7 h at 50.0 MiB/s"
    assert len(lines) == 7
