"""What is planned while the nodes have different versions of Samba."""

from __future__ import annotations

import pytest
from attrs import evolve

from states.health.assessment import Assessment
from states.model.goal import RunLedger
from states.model.job import Job, JobKind, JobRecord
from states.model.state_enums import Direction, Layer
from states.planning.next_step_advice import next_step
from states.planning.plan import build_plan
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import RepairPolicies
from states.planning.version_hand_over import hand_over_goals, without_conflicting_layers
from states.rules.mixed_versions import refuse_unequal_installations
from states.watch.alarm_timing import AlarmTimer, Moment
from states.watch.supervisor_decision import decide_alarms_and_repair
from tests.support.new_samba import with_samba, with_version
from tests.support.stack_cluster import CTDB, ONE, OTHER, loaded

OLD, NEW = "Samba 4.22.9-Debian", "Samba 4.22.11-Debian"


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, CTDB)


@pytest.fixture
def goal(config):
    return config.build_goal(Direction.UP)


def steps(plan):
    return [(item.step.kind.value, item.step.layer, item.node) for item in plan.items if item.step and item.step.layer]


@pytest.mark.parametrize(
    ("own", "others", "advice"),
    [
        ((NEW,), (OLD,), f"update {OTHER}: orchestrate down --node {OTHER}"),
        ((NEW,), (NEW, OLD), f"restart {OTHER}: orchestrate down --node {OTHER}"),
        ((OLD,), (NEW,), f"on {ONE}, install the same version"),
    ],
    ids=["newer", "not-restarted", "older"],
)
def test_smbd_is_not_started_beside_another_version(config, goal, own, others, advice):
    facts = with_samba(config, (Layer.DOWN, *own), (Layer.UP, *others))
    plan = build_plan(goal, facts)
    assert (steps(plan), plan.refused.rule) == ([], "same-version")
    assert advice in str(next_step(goal, facts))
    assert build_plan(without_conflicting_layers(goal, facts), facts).refused is None


@pytest.mark.parametrize(("has_holder", "alarms"), [(True, set()), (False, {"layer-down"})], ids=["runs", "killed"])
def test_a_new_samba_that_waits_for_the_rest_of_an_update_is_no_alarm(config, goal, has_holder, alarms):
    facts = with_samba(config, (Layer.DOWN, NEW), (Layer.UP, OLD))
    job = Job(JobKind.UPDATE, "desk:1:1", "owner@desk", 0, ONE, nodes=(ONE, OTHER))
    facts = facts.with_node(evolve(facts.node(ONE), jobs=(JobRecord(job.record_name, 1, job, has_holder),)))
    timer = AlarmTimer(RepairPolicies())
    decision = decide_alarms_and_repair(timer.policies, goal, facts, RunLedger(), RepairHistory(), 0)
    for now in (0, 3600):  # the first node's resync can last for hours
        standing = timer.standing_alarms(Moment(Assessment(goal, facts), decision, now), {})
        assert {one.code for one in standing.values()} == alarms


def test_smbd_is_started_beside_its_own_version_although_the_peer_has_a_newer_one_installed(config, goal):
    plan = build_plan(goal, with_samba(config, (Layer.DOWN, OLD), (Layer.UP, NEW, OLD)))
    assert (steps(plan), plan.refused) == ([("start-layer", "samba", ONE)], None)


def test_after_a_blackout_one_node_serves(config, goal):
    plan = build_plan(goal, with_samba(config, (Layer.DOWN, NEW), (Layer.DOWN, OLD)))
    assert (steps(plan), plan.refused.rule) == ([("start-layer", "samba", ONE)], "same-version")


def test_the_old_smbd_stops_before_the_new_one_starts_and_the_way_back_is_the_same(config, goal):
    facts = with_samba(config, (Layer.DOWN, NEW), (Layer.UP, OLD))
    there, back = hand_over_goals(goal, facts, OTHER)
    plan = build_plan(there, facts)
    assert (steps(plan), plan.refused) == ([("stop-layer", "samba", OTHER), ("start-layer", "samba", ONE)], None)
    assert steps(build_plan(back, plan.after)) == [("stop-layer", "samba", ONE), ("start-layer", "samba", OTHER)]


def test_a_new_series_also_hands_over_ctdb(config, goal):
    facts = with_samba(config, (Layer.DOWN, NEW), (Layer.UP, OLD))
    facts = with_version(
        with_version(facts, ONE, "ctdb", Layer.DOWN, "ctdb 4.22"), OTHER, "ctdb", Layer.UP, "ctdb 4.17"
    )
    assert steps(build_plan(hand_over_goals(goal, facts, OTHER)[0], facts)) == [
        ("stop-layer", "samba", OTHER),
        ("stop-layer", "ctdb", OTHER),
        ("start-layer", "ctdb", ONE),
        ("start-layer", "samba", ONE),
    ]


def test_clients_are_not_handed_to_a_node_that_could_not_serve_them(config, goal):
    facts = with_samba(config, (Layer.DOWN, NEW), (Layer.UP, OLD))
    assert hand_over_goals(goal, with_version(facts, ONE, "mount opt", Layer.DOWN), OTHER) is None
    assert hand_over_goals(goal, facts, ONE) is None


def test_a_restart_of_both_needs_equal_installations(config, goal):
    refused = refuse_unequal_installations(goal.stack, with_samba(config, (Layer.UP, NEW, OLD), (Layer.UP, OLD)))
    assert refused.advice.first.node == OTHER
    assert not refuse_unequal_installations(goal.stack, with_samba(config, (Layer.UP, NEW, OLD), (Layer.UP, NEW, OLD)))
