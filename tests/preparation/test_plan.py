"""What `up` does to blank servers, and what it leaves alone."""

import pytest
from attrs import evolve

from states.model.remedy import UP, Advice
from states.subjects.preparation.plan import plan_preparation, preparation_problems
from states.subjects.preparation.steps import DiskDescription, Preparing, ServerFacts
from states.subjects.symptoms.problems import next_step_with_symptoms

GIB = 1 << 20
A = ServerFacts("a", volume="/dev/pair/r0", disk="/dev/sdb", disk_kib=100 * GIB)
B = evolve(A, node="b", disk_kib=50 * GIB)
SERVING = evolve(A, volume_kib=45 * GIB, disk_kib=0)


def sizes(plan):
    return {item.node: item.step.arguments(Preparing).kib for item in plan.items}


def test_the_volume_follows_the_packages_and_only_it_is_destructive():
    packages, sudo, volume = plan_preparation([evolve(A, missing_packages=("lvm2",), sudo_asks="owner")], "r0").items
    assert (packages.needs, sudo.needs, volume.needs) == ((), (packages.key,), (sudo.key,))
    assert [one.step.destructive for one in (packages, sudo, volume)] == [False, False, True]


def test_the_plan_says_which_disk_is_overwritten_and_what_it_holds():
    (item,) = plan_preparation([evolve(A, disk_description=DiskDescription("Stick", "USB", False, False))], "r0").items
    assert item.because.startswith("/dev/sdb (Stick, USB) has unknown data")


def test_both_volumes_fit_the_smaller_disk():
    assert sizes(plan_preparation([A, B], "r0")) == {"a": 40 * GIB, "b": 40 * GIB}


def test_a_gfs2_keeps_no_room_for_snapshots():
    assert sizes(plan_preparation([A, B], "r0", has_gfs2=True)) == {"a": 49.5 * GIB, "b": 49.5 * GIB}


def test_a_new_disk_gets_the_size_of_the_other_volume():
    assert sizes(plan_preparation([SERVING, B], "r0")) == {"b": 45 * GIB}


def test_a_used_disk_refuses_a_new_pair_before_any_step():
    plan = plan_preparation([evolve(A, missing_packages=("lvm2",)), evolve(B, disk_unfit="has data: ext4")], "r0")
    assert (plan.items, plan.refused.evidence) == ((), "/dev/sdb on b has data: ext4")


@pytest.mark.parametrize("change", [{"disk_unfit": "does not exist"}, {"disk_kib": 45 * GIB}])
def test_an_unfit_disk_does_not_keep_the_other_node_from_starting(change):
    plan = plan_preparation([SERVING, evolve(B, **change)], "r0")
    assert (plan.items, plan.refused, len(plan.warnings)) == ((), None, 1)


def test_status_advises_up_for_what_up_would_do():
    problems = preparation_problems(plan_preparation([A, B], "r0"))
    assert next_step_with_symptoms(Advice("correct the disk"), problems).command == UP
