"""Which part is blamed for lost packets, and which next step they replace."""

import pytest

from fixtures.situations import HERE, ONE, OTHER, load
from orchestrator.subjects.symptoms.read import find_full_mounts
from states.model.problem import Problem
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind
from states.subjects.symptoms.facts import NodeSymptoms, ReplicationPath, WaitingWrites
from states.subjects.symptoms.problems import STEP_FAILED, next_step_with_symptoms, symptom_problems
from states.subjects.versions.problems import NamedPool, pool_problem
from states.subjects.versions.room import PoolUse

WAIT = Advice(first=ManualTask(ManualTaskKind.WAIT, "wait"))


@pytest.mark.parametrize(
    ("resent", "lost", "codes", "waits"),
    [
        (1, 0, [], True),
        (0, 9000, ["large-packets-lost"], True),
        (5, 9000, ["large-packets-lost"], False),
        (5, 0, ["packets-lost"], False),
    ],
)
def test_nobody_is_told_to_wait_for_packets_that_do_not_arrive(resent, lost, codes, waits):
    case = load(HERE / "service-serves")
    nodes = [
        NodeSymptoms(ONE, paths=(ReplicationPath("r0", OTHER, resent),)),
        NodeSymptoms(OTHER, paths=(ReplicationPath("r0", ONE, 0, "eth1", lost),)),
    ]
    found = symptom_problems(case.goal, case.facts, nodes, {})
    assert [one.code for one in found] == codes
    assert (next_step_with_symptoms(WAIT, found) == WAIT) is waits
    assert next_step_with_symptoms(Advice(command=UP), found) == Advice(command=UP)


def test_a_full_pool_comes_before_the_step_that_it_has_failed():
    failed = Problem(STEP_FAILED, ONE, "the last attempt to attach r0 has failed", "", Advice(command=UP))
    full = pool_problem(NamedPool(ONE, "vg/pool", PoolUse(1 << 30, 0, 10.0, "out_of_data_space")))
    assert next_step_with_symptoms(Advice(command=UP), (failed, full)) == full.advice


@pytest.mark.parametrize(
    ("seconds", "other", "codes", "advised"),
    [
        (59, {}, [], "None"),
        (60, {}, ["locks-wait"], "explain locks-wait"),
        (60, {"has_lost_lock_request": True, "lock_waiters": ((60, "nfsd"),)}, ["locks-wait"], OTHER),
        (60, {"has_lost_lock_request": True, "lock_waiters": ((0, "nfsd"),)}, ["locks-wait"], "explain locks-wait"),
        (60, {"waiting": (WaitingWrites("r0", ""),)}, ["writes-wait"], "dmsetup"),
    ],
)
def test_a_node_is_blamed_for_waiting_locks_only_if_it_has_lost_a_request(seconds, other, codes, advised):
    case = load(HERE / "service-serves")
    nodes = [NodeSymptoms(ONE, lock_waiters=((seconds, "smbd"),)), NodeSymptoms(OTHER, **other)]
    found = symptom_problems(case.goal, case.facts, nodes, {})
    assert [one.code for one in found] == codes
    assert advised in str(next_step_with_symptoms(None, found))


def test_a_full_run_is_named_before_what_it_breaks():
    listed = """Filesystem     1024-blocks    Used Available Capacity Mounted on
/dev/root          2431056 1503180    784668      66% /
tmpfs               236156  236156         0     100% /run
none                     0       0         0        - /tmp
"""
    case = load(HERE / "service-serves")
    (found,) = symptom_problems(case.goal, case.facts, [NodeSymptoms(ONE, full_mounts=find_full_mounts(listed))], {})
    assert found.what == f"{ONE} has no room in /run"
    assert next_step_with_symptoms(Advice("to start smbd", UP), [found]) == found.advice
