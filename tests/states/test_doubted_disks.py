"""Which disks are in doubt, which of them `up` copies anew by itself, and which node cannot mount."""

import pytest
from attrs import evolve

from fixtures.rules import step_violation
from fixtures.situations import DOWN, HEALTHY, ONE, OTHER, SAME, WANTED, pair, read_ask
from states.health.assessment import Assessment
from states.health.data_safety import CopiesState
from states.model.goal import Goal, RunState
from states.model.state_enums import Direction, DiskContents, DiskRecord, DiskState, MetadataState, Role
from states.model.step_kinds import Action
from states.planning.move_target import refuse_unfit_move_target
from states.planning.next_step_advice import next_step
from states.planning.plan import build_plan

WANTED_ONE = evolve(WANTED, primaries=1)
GOAL = Goal(Direction.UP, (WANTED_ONE,))
SERVING = HEALTHY.changed(users=("mount:/srv",), peer_role=Role.SECONDARY, peer_disk=DiskState.DISKLESS)
STANDBY = HEALTHY.changed(role=Role.SECONDARY)
DETACHED = STANDBY.changed(disk=DiskState.DISKLESS)
ZEROS, OLD_BYTES, SIGNED = (
    {"blank_head": blank, "has_signature": signed} for blank, signed in ((True, False), (False, False), (False, True))
)
NEWER = evolve(SAME, current=0x1234_0000_0000_0000, bitmap=SAME.current)


def facts_of(own, peer):
    facts = pair()
    for name, side in ((ONE, peer), (OTHER, own)):
        facts = facts.with_node(facts.node(name).with_side("r0", evolve(side, node=name)))
    return facts


def kinds(plan):
    return [item.step.kind for item in plan.items if item.step]


@pytest.mark.parametrize(
    ("own", "peer", "is_compared"),
    [
        (DETACHED.changed(**ZEROS), SERVING, True),
        (DETACHED.changed(**OLD_BYTES), SERVING, True),
        (DETACHED.changed(**OLD_BYTES), SERVING.changed(users=("dm-1 (plain-crypt)", "mount:/srv")), False),
        (DETACHED.changed(**SIGNED), SERVING, False),
        (DETACHED.changed(**SIGNED, grown=True), SERVING, True),
        (DETACHED, SERVING, False),
        *(
            (DETACHED.changed(record=one), SERVING, True)
            for one in (DiskRecord.WIPED, DiskRecord.LOST, DiskRecord.OTHER)
        ),
        (DOWN.changed(**ZEROS), DOWN.changed(**ZEROS), False),
        (DOWN.changed(**ZEROS), DOWN.changed(**SIGNED), True),
        (DOWN.changed(**ZEROS, metadata_on="/dev/sdc"), DOWN.changed(**OLD_BYTES), True),
        (DOWN.changed(grown=True), DOWN.changed(grown=True), False),
    ],
)
def test_samples_are_compared_before_a_disk_in_doubt_is_attached(own, peer, is_compared):
    planned = kinds(build_plan(GOAL, facts_of(own, peer)))
    assert (Action.COMPARE_SAMPLES in planned[: planned.index(Action.ATTACH)]) == is_compared


@pytest.mark.parametrize(
    ("own", "peer"),
    [
        (DOWN.changed(**ZEROS, identifiers=NEWER), DOWN.changed(**SIGNED)),
        (DOWN.changed(**ZEROS), DOWN.changed(**SIGNED, record=DiskRecord.DIFFERS)),
        (DOWN.changed(**SIGNED), DOWN.changed(**SIGNED)),
        (STANDBY, SERVING.changed(peer_disk=DiskState.UP_TO_DATE)),
    ],
    ids=["it is the newer one", "both are in doubt", "either may be right", "DRBD has it"],
)
def test_a_disk_that_differs_is_left_to_a_person_unless_it_is_evidently_the_wrong_one(own, peer):
    plan = build_plan(GOAL, facts_of(own.changed(record=DiskRecord.DIFFERS), peer))
    assert (kinds(plan), plan.refused.rule) == ([], "new-disk-new-metadata")


def test_a_disk_in_doubt_is_not_copied_to_a_blank_one():
    blank = DOWN.changed(metadata=MetadataState.MISSING, identifiers=None, contents=DiskContents.BLANK)
    plan = build_plan(GOAL, facts_of(DOWN.changed(record=DiskRecord.WIPED), blank))
    assert (Action.CONNECT in kinds(plan), plan.refused.rule) == (False, "new-disk-new-metadata")


def test_a_supervisor_compares_and_overwrites_nothing():
    plan = build_plan(evolve(GOAL, unasked=True), facts_of(DETACHED.changed(**ZEROS), SERVING))
    assert (kinds(plan), plan.refused.rule) == ([Action.TAKE_SAMPLES, Action.COMPARE_SAMPLES], "nobody-asked")


def test_a_disk_in_doubt_that_was_attached_by_hand_is_not_called_the_same():
    facts = facts_of(STANDBY.changed(record=DiskRecord.WIPED), SERVING.changed(peer_disk=DiskState.UP_TO_DATE))
    seen = Assessment(GOAL, facts)
    assert (seen.data.copies, [one.code for one in seen.problems]) == (CopiesState.UNKNOWN, ["unfit-disk"])
    assert refuse_unfit_move_target(RunState(GOAL, facts), WANTED_ONE, OTHER).rule == "new-disk-new-metadata"


@pytest.mark.parametrize("role", [Role.SECONDARY, Role.PRIMARY], ids=["one serves", "both serve"])
@pytest.mark.parametrize(("block", "fits"), [(1024, False), (4096, True), (None, True)])
def test_a_node_whose_sectors_are_larger_than_the_blocks_cannot_serve(role, block, fits):
    wanted = evolve(WANTED_ONE, accept_mixed_sectors=True)
    goal = Goal(Direction.UP, (wanted,))
    serving = HEALTHY.changed(peer_role=role, sector_bytes=512, block_bytes=block)
    facts = facts_of(HEALTHY.changed(role=role, sector_bytes=4096), serving)
    assert [one.about for one in Assessment(goal, facts).problems] == ([] if fits else [OTHER])
    assert (refuse_unfit_move_target(RunState(goal, facts), wanted, OTHER) is None) == fits
    assert fits or f"give {OTHER} a disk with sectors of 512 bytes" in str(next_step(goal, facts))


@pytest.mark.parametrize(
    "unread",
    [
        {"metadata": MetadataState.MISSING, "signature": "its contents could not be read"},
        {"metadata": MetadataState.UNKNOWN, "signature": "its old end cannot be read", "old_end_unread": True},
    ],
)
def test_a_disk_that_could_not_be_read_is_neither_wiped_nor_offered_for_that(unread):
    facts = facts_of(DOWN.changed(identifiers=None, **unread), DOWN)
    assert step_violation(facts, read_ask(f"wipe:{OTHER}"), WANTED_ONE, GOAL).rule == "wipe-unused-only"
    assert "wipe" not in f"{next_step(GOAL, facts)} {build_plan(GOAL, facts).refused}"


def test_the_next_step_says_that_everything_is_copied():
    facts = facts_of(DETACHED.changed(record=DiskRecord.DIFFERS), SERVING)
    assert f"to copy all of r0 to {OTHER} again" in str(next_step(GOAL, facts))
