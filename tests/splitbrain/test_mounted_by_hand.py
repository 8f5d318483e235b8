"""A mount that a person has made on the victim is named, with the command that ends it."""

import subprocess

from attrs import evolve

from fixtures.situations import HERE, load
from states.model.state_enums import Layer
from states.rules.mounted_by_hand import mounted_by_hand_problems
from states.rules.supervisor_limits import TAKEN_DOWN
from states.subjects.splitbrain.assessment import assess_split_brain
from tests.support.stack_cluster import ONE, OTHER, facts_of, goal_of, loaded, with_side


def split_with_mount(folder, mount):
    config = loaded(folder)
    facts, split = facts_of(config, Layer.DOWN), load(HERE / "split-brain-both-wrote").facts
    for node in facts.nodes:
        facts = facts.with_node(node.with_side("r0", split.node(node.name).side("r0")))
    return goal_of(config), with_side(facts, OTHER, users=(f"mount:{mount}",))


def test_status_and_the_plan_name_the_mount(tmp_path):
    goal, facts = split_with_mount(tmp_path, "/mnt")
    facts = facts.with_node(evolve(facts.node(OTHER), maintenance=TAKEN_DOWN))
    (problem,) = mounted_by_hand_problems(goal, facts)
    assert (problem.advice.command, problem.advice.machine) == (("umount", "/mnt"), OTHER)
    refused = {one.victim: one.plan.refused for one in assess_split_brain(goal, facts, "r0").choices}
    assert f"on {OTHER} is mounted by hand, at /mnt" in refused[OTHER].evidence
    assert "mounted by hand" not in str(refused[ONE])


def test_a_mount_point_with_a_blank_is_one_argument(tmp_path):
    (problem,) = mounted_by_hand_problems(*split_with_mount(tmp_path, "/mnt/100%\\040old"))
    script = f'umount() {{ printf "<%s>" "$@"; }}; {problem.advice.command[-1]}'
    assert subprocess.check_output(["sh", "-c", script], text=True) == "</mnt/100% old>"


def test_the_mount_of_cluster_toml_is_not_named(tmp_path):
    assert not list(mounted_by_hand_problems(*split_with_mount(tmp_path, "/opt")))
