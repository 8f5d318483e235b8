"""When a pool may be erased. tests/lab/test_pool_on_one_node.py has the real LVM."""

import pytest
from attrs import evolve

from states.machines import rolling
from states.model.goal import RunState, Step
from states.model.state_enums import DiskRecord, DiskState, Role
from states.planning.step_safety_gate import refuse_if_rule_violated
from states.subjects.versions.failed_pool import PoolOnDisk, refuse_to_erase
from states.subjects.versions.problems import GuardReport
from tests.support.stack_cluster import CTDB, away, facts_of, goal_of, loaded, with_side
from tests.versions.pools_support import ONE, OTHER, report

POOL = PoolOnDisk(ONE, "pair/r0", "r0_pool")
FAILED = GuardReport(ONE, is_inactive=True, activation_failure="Manual repair required!")


@pytest.mark.parametrize(
    ("changes", "reported", "seen"),
    [
        ({"is_active": True}, report(), "works"),
        ({"is_active": True}, FAILED, "works"),
        ({}, None, "has not reported"),
        ({}, GuardReport(ONE, is_inactive=True), "has not reported"),
        ({"pool": ""}, FAILED, "no thin volume"),
        ({"strangers": ("mail",)}, FAILED, "also has mail"),
        ({"is_plain": False}, FAILED, "mirrors"),
        ({"lacks_disk": True}, FAILED, "is missing"),
    ],
)
def test_only_a_failed_pool_with_nothing_else_in_it_is_erased(changes, reported, seen):
    assert refuse_to_erase(POOL, FAILED) is None
    assert seen in refuse_to_erase(evolve(POOL, **changes), reported).evidence


def test_an_interrupted_rebuild_or_a_read_only_pool_needs_no_report():
    assert refuse_to_erase(evolve(POOL, is_active=True, is_broken=True), None) is None
    assert refuse_to_erase(PoolOnDisk(ONE, "pair/r0", is_half_rebuilt=True), None) is None


@pytest.mark.parametrize(
    "fault",
    [
        None,
        {"disk": DiskState.INCONSISTENT},
        {"disk": DiskState.OUTDATED},
        {"disk": DiskState.DISKLESS},
        {"role": Role.SECONDARY},
        {"suspended": True},
        {"touched": True},
        {"record": DiskRecord.DIFFERS},
    ],
    ids=str,
)
def test_the_gate_asks_for_a_good_copy_that_serves(tmp_path, fault):
    config = loaded(tmp_path, CTDB)
    goal, facts = goal_of(config), with_side(facts_of(config), ONE, configured=False)
    step = Step.from_row(next(row for row in rolling.TABLE if row.step is rolling.REBUILD_POOL), ONE, "r0")

    def refusal(seen):
        return refuse_if_rule_violated(RunState(goal, seen), goal.resources[0], step)

    assert refusal(facts) is None
    assert refusal(with_side(facts, OTHER, **fault) if fault else away(facts)).rule == "erase-beside-a-good-copy"
