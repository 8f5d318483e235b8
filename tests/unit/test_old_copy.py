"""With DRBD alone a person promotes by hand: what that person is told about a copy that may be old."""

from __future__ import annotations

import pytest
from attrs import evolve

from orchestrator.probes.link_log import link_log
from states.goal import Ledger
from states.identifiers import Flag
from states.records import primary_last
from states.remedy import ByHand
from states.rules.old_copy import by_hand
from states.vocabulary import DiskState, Role
from tests.unit.test_invariants import ALONE, BOOTED, NEWER, ONE, OTHER, changed, goal

PROMOTE = ("drbdadm", "primary", "r0")


def test_a_copy_that_was_not_connected_since_its_start_may_be_old():
    advice = by_hand(goal(), BOOTED, OTHER)
    assert (advice.command, advice.machine, advice.first.kind) == (PROMOTE, ONE, ByHand.DECIDE)
    assert f"{OTHER} may have newer data" in advice.first.words
    assert "split brain" in advice.cost
    assert "discard" not in advice.cost


@pytest.mark.parametrize("seen", [BOOTED, ALONE])
def test_a_policy_that_would_discard_the_newer_data_is_named(seen):
    advice = by_hand(goal(), changed(seen, {"running": (("after-sb-1pri", "discard-secondary"),)}), OTHER)
    assert "after-sb-1pri discard-secondary" in advice.cost
    assert f"`drbdadm disconnect r0` on {ONE}" in advice.cost


@pytest.mark.parametrize("disk", [DiskState.INCONSISTENT, DiskState.OUTDATED])
def test_a_disk_that_drbd_would_refuse_is_not_to_be_promoted(disk):
    advice = by_hand(goal(), changed(ALONE, {"disk": disk}), OTHER)
    assert (advice.first.kind, advice.first.node) == (ByHand.SWITCH_ON, OTHER)
    assert "drbdadm" not in str(advice)


def test_nor_is_a_copy_that_the_journal_knows_to_be_older():
    assert by_hand(goal(), ALONE, OTHER, Ledger(newest=(("r0", OTHER, NEWER),))).first.kind is ByHand.SWITCH_ON


def test_a_primary_is_not_told_to_become_one():
    assert by_hand(goal(), changed(ALONE, {"role": Role.PRIMARY}), OTHER) is None


def test_a_parting_counts_only_until_the_disk_is_attached_again():
    parted = "[   10.0] drbd r0: peer( Primary -> Unknown ) conn( Connected -> NetworkFailure ) pdsk( UpToDate -> DUnknown )\n"
    assert link_log(parted).saw_parting
    assert not link_log(parted + "[   20.0] block drbd0: disk( Diskless -> Attaching )\n").saw_parting


def test_a_crashed_primary_that_was_replaced_was_not_the_last_one():
    side = ALONE.node(ONE).side("r0")
    crashed = evolve(side, identifiers=evolve(side.identifiers, flags=side.identifiers.flags | {Flag.PRIMARY}))
    assert primary_last((crashed, evolve(side, node=OTHER))) == (ONE,)
    assert primary_last((crashed, evolve(side, node=OTHER, identifiers=NEWER))) == ()
