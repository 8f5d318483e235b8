"""After a power cut in the middle of a repair or of work on the disks, `status` advises finishing it."""

import io
from unittest import mock

from attrs import evolve

from states.model.job import Job, JobKind, JobRecord
from states.model.remedy import UP, Advice
from states.model.state_enums import Layer
from states.planning import next_step_advice
from states.planning.next_step_advice import next_step
from states.rules.supervisor_limits import BEING_REPAIRED
from tests.support.stack_cluster import NAMES, ONE, all_secondary, facts_of, goal_of, loaded, off, with_layer
from tests.support.status_text import print_status_of

JOB = Job(JobKind.FSCK_REPAIR, "gone", "anna@desk", 1_800_000_000, ONE, "run_fsck", "running fsck", arguments=("r0",))


def test_the_safe_choice_finishes_the_repair(tmp_path):
    config, text = loaded(tmp_path), io.StringIO()
    facts = all_secondary(with_layer(facts_of(config, Layer.DOWN), "packages", Layer.UP))
    for name in NAMES:
        record = JobRecord(JOB.record_name, 1, JOB)
        facts = facts.with_node(evolve(facts.node(name), jobs=(record,), maintenance=BEING_REPAIRED))
    advice = next_step(goal_of(config), facts)
    assert (advice.command, advice.otherwise.command) == (("orchestrate", "fsck", "--repair", "r0"), UP)
    print_status_of(config, facts, text, brief=True)
    assert "half repaired" in text.getvalue()
    assert "maintenance off" not in text.getvalue()


def test_work_on_the_disks_is_finished_although_the_pair_serves_again(tmp_path):
    config, job = loaded(tmp_path), evolve(JOB, kind=JobKind.DISKS, arguments=())
    facts = facts_of(config)
    assert next_step(goal_of(config), facts) is None
    facts = facts.with_node(evolve(facts.node(ONE), jobs=(JobRecord(job.record_name, 1, job),)))
    assert str(next_step(goal_of(config), facts)) == "to finish the work on the disks: orchestrate up"


def test_a_start_without_the_other_node_also_comes_after_the_repair(tmp_path):
    config = loaded(tmp_path)
    facts = off(all_secondary(with_layer(facts_of(config, Layer.DOWN), "packages", Layer.UP)))
    facts = facts.with_node(evolve(facts.node(ONE), jobs=(JobRecord(JOB.record_name, 1, JOB),)))
    with mock.patch.object(next_step_advice, "_advice_beside_jobs", return_value=Advice("", (*UP, "--degraded"))):
        advice = next_step(goal_of(config), facts)
    assert (advice.command[1], advice.otherwise.command[-1]) == ("fsck", "--degraded")
