"""A resync that gets nowhere is said to, with what both sides say; a healthy one never is."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.situations import HEALTHY, WANTED, pair
from states.machines.resource import worst_pair
from states.machines.resource_pair import Pair
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.problem import Problem, Severity
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, ReplicationState, Role
from states.watch.resync_stall import SYMPTOM_GRACE_SECONDS, ResyncProgress, StallSymptom, StallTracker, stall_symptoms

R = ReplicationState


def sides(
    source: ReplicationState,
    target: ReplicationState,
    left: int = 4096,
    target_left: int | None = None,
    disk: DiskState = DiskState.INCONSISTENT,
) -> tuple[Pair, ClusterFacts]:
    """The first node copies to the second, as far as they say so."""
    seen = pair()
    one, other = WANTED.nodes
    good = HEALTHY.changed(node=one, replication=source, peer_disk=disk, peer_role=Role.SECONDARY, out_of_sync=left)
    behind = HEALTHY.changed(
        node=other,
        role=Role.SECONDARY,
        replication=target,
        disk=disk,
        out_of_sync=left if target_left is None else target_left,
    )
    seen = seen.with_node(seen.node(one).with_side("r0", good))
    seen = seen.with_node(seen.node(other).with_side("r0", behind))
    return worst_pair(seen, WANTED, RunLedger()), seen


def after(seconds: float, both: Pair, facts: ClusterFacts, progress: ResyncProgress | None = None) -> Problem | None:
    """What is said when both sides have looked like that for so long."""
    known = {"r0": progress} if progress is not None else {}
    stalls = StallTracker()
    for now in (1000.0, 1000.0 + seconds):
        stalls = stalls.with_current_symptoms((both,), known, now)
    return stalls.stuck_resync_alarm(both, facts, 1000.0 + seconds)


@pytest.mark.parametrize(
    ("both", "sign"),
    [
        (sides(R.ESTABLISHED, R.SYNC_TARGET), StallSymptom.LATCHED),  # LINBIT/drbd #40
        (sides(R.SYNC_SOURCE, R.SYNC_TARGET, left=0), StallSymptom.NOTHING_LEFT),  # ganeti #1868
        (sides(R.SYNC_SOURCE, R.SYNC_TARGET, left=8, target_left=0), StallSymptom.NOTHING_LEFT),
        (sides(R.ESTABLISHED, R.ESTABLISHED), StallSymptom.IDLE),  # linstor-server #203
    ],
)
def test_known_signatures_count_when_they_last(both: tuple[Pair, ClusterFacts], sign: StallSymptom) -> None:
    assert sign in stall_symptoms(both[0], None)
    assert after(SYMPTOM_GRACE_SECONDS - 0.1, *both) is None
    alarm = after(SYMPTOM_GRACE_SECONDS, *both)
    assert alarm is not None
    assert (alarm.code, alarm.about, alarm.severity) == ("resync-stuck", "r0", Severity.WARNING)
    assert sign.value in alarm.evidence
    assert all(node in alarm.evidence for node in WANTED.nodes), "both sides are evidence"
    assert "drbdadm disconnect r0" in alarm.remedy


def test_a_sign_that_goes_away_in_between_starts_anew() -> None:
    odd, _ = sides(R.SYNC_SOURCE, R.SYNC_TARGET, left=0)
    fine, _ = sides(R.SYNC_SOURCE, R.SYNC_TARGET, left=12)
    stalls = StallTracker()
    for now, both in ((0.0, odd), (9.0, fine), (10.0, odd), (19.0, odd)):
        stalls = stalls.with_current_symptoms((both,), {}, now)
    assert stalls.lasting_symptoms(odd, 19.0) == ()
    assert (
        stalls.with_current_symptoms((odd,), {}, 10.0 + SYMPTOM_GRACE_SECONDS).lasting_symptoms(
            odd, 10.0 + SYMPTOM_GRACE_SECONDS
        )
        != ()
    )


def test_counters_that_do_not_move_for_as_long_as_the_configuration_says() -> None:
    both, facts = sides(R.SYNC_SOURCE, R.SYNC_TARGET)
    began = ResyncProgress().with_sample(1000.0, 4096)
    still = began.with_sample(1030.0, 4096)

    def lasting(at: float, progress: ResyncProgress) -> tuple[StallSymptom, ...]:
        return tuple(
            one.sign
            for one in StallTracker().with_current_symptoms((both,), {"r0": progress}, at).lasting_symptoms(both, at)
        )

    assert lasting(1000.0 + WANTED.stall_after - 1, still) == ()
    assert lasting(1000.0 + WANTED.stall_after, still) == (StallSymptom.STILL,)
    assert lasting(1000.0 + WANTED.stall_after, still.with_sample(1050.0, 2048)) == ()
    assert after(WANTED.stall_after, both, facts, still) is None, "SyncStalled has an alarm of its own"


def test_counters_that_do_not_move_are_evidence_of_the_rest() -> None:
    odd, facts = sides(R.ESTABLISHED, R.SYNC_TARGET)
    alarm = after(WANTED.stall_after, odd, facts, ResyncProgress().with_sample(1000.0, 4096).with_sample(1030.0, 4096))
    assert alarm is not None
    assert "nothing is copied, for 60 s" in alarm.evidence


def test_a_resync_that_moves_is_no_stall() -> None:
    both, facts = sides(R.SYNC_SOURCE, R.SYNC_TARGET)
    progress, stalls = ResyncProgress(), StallTracker()
    for second in range(600):
        progress = progress.with_sample(float(second), 40960 - 64 * second)
        stalls = stalls.with_current_symptoms((both,), {"r0": progress}, float(second))
        assert stalls.lasting_symptoms(both, float(second)) == ()
        assert stalls.stuck_resync_alarm(both, facts, float(second)) is None


def test_a_pair_at_rest_and_a_pair_apart_show_no_sign() -> None:
    healthy, _ = sides(R.ESTABLISHED, R.ESTABLISHED, left=0, disk=DiskState.UP_TO_DATE)
    assert stall_symptoms(healthy, None) == {}
    fresh = worst_pair(pair("attached"), WANTED, RunLedger())
    assert stall_symptoms(fresh, None) == {}
    unseen = evolve(healthy, sides=(healthy.sides[0], ResourceOnNode(WANTED.nodes[1])))
    assert stall_symptoms(unseen, None) == {}


def test_a_paused_resync_is_only_mentioned() -> None:
    alarm = after(SYMPTOM_GRACE_SECONDS, *sides(R.PAUSED_SYNC_S, R.PAUSED_SYNC_T))
    assert alarm is not None
    assert alarm.severity is Severity.NOTICE
    assert "resume-sync" in alarm.remedy


def test_a_count_that_is_a_little_older_than_the_last_does_not_begin_the_progress_again():
    progress = ResyncProgress().with_sample(0.0, 1000).with_sample(1.0, 500).with_sample(2.0, 510)
    assert (progress.percent, progress.rate) == (49.0, 245.0)
    assert progress.with_sample(3.0, 0).with_sample(4.0, 300) == ResyncProgress().with_sample(4.0, 300)
