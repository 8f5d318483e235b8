"""Which lines of the kernel count as damage, and what a repair stops."""

import subprocess

import pytest
from attrs import evolve

from fixtures.rules import step_violation
from fixtures.sim.layers.service.serving import ServiceStack, service_config
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.transport import SimTransport
from orchestrator.config.stack_sections import FilesystemSection
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.fsck.check import SCRIPT
from orchestrator.subjects.fsck.repair import devices_of_mounts
from orchestrator.subjects.symptoms.damage import BEGUN, PASSED, lines_since_passed_check
from orchestrator.subjects.symptoms.kernel_lines import first_withdrawal
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from states.model.goal import Step
from states.model.state_enums import Direction
from states.subjects.fsck.table import RUN_FSCK, goals_without_mounts, node_for_repair, serving_goal

FATAL = "gfs2: fsid=nas:files.0: fatal: filesystem consistency error - inode = 4 2345"
BEGINS, PASSES = BEGUN.format("r0"), PASSED.format("r0")


@pytest.mark.parametrize(
    ("log", "counts"),
    [
        ([FATAL], True),
        (["gfs2: fsid=nas:files.1: about to withdraw this file system"], True),
        ([FATAL.replace("nas:files", "version17:files")], False),
        ([FATAL.replace("nas:files", "nas:files2")], False),
        ([FATAL, BEGINS, PASSES], False),
        ([FATAL, BEGINS], True),
        ([BEGINS, FATAL, PASSES], True),
        ([FATAL, BEGUN.format("r1"), PASSED.format("r1")], True),
    ],
)
def test_a_withdrawal_counts_until_a_later_check_has_passed(log, counts):
    lines = lines_since_passed_check(list(enumerate(log)), "r0")
    assert bool(first_withdrawal(lines, "nas:files")) is counts


@pytest.mark.parametrize("is_other_off", [False, True])
@pytest.mark.parametrize(("config", "stack"), [(stack_config(), SimStack), (service_config(), ServiceStack)])
def test_fsck_may_write_only_after_each_node_that_runs_has_unmounted(config, stack, is_other_off):
    goal, nodes = config.build_goal(Direction.UP), config.storage_nodes
    refusals = []

    async def act(scene):
        remote = NodeScriptRunner(config, SimTransport(scene.world, "looks"), scene.world.now)
        await scene.brought_up()
        if is_other_off:
            assert await scene.stack.shooting.run(0, f"{FENCE_PATH} --node {nodes[1]}", "", {}) == 0
            assert (await scene.operator.run(degraded=True)).code == 0
        for stop in (None, *goals_without_mounts(goal, await look_at_all_nodes(remote), "r0", nodes)):
            assert stop is None or (await scene.operator.go(stop)).code == 0
            facts = await look_at_all_nodes(remote)
            step = Step(RUN_FSCK, node_for_repair(facts, "r0", nodes), "r0")
            refused = step_violation(facts, step, config.wanted_resource_state("r0"), goal)
            refusals.append(refused and refused.rule)
        assert (await scene.operator.go(serving_goal(goal, facts))).code == 0

    play(0, act, config, make=stack)
    assert refusals == ["unmounted-for-repair"] * (1 if is_other_off else 2) + [None]


def test_a_repair_finds_a_volume_whose_names_cluster_toml_leaves_out():
    config = evolve(stack_config(), filesystem={"files": FilesystemSection("r0", "/srv/files")})
    assert devices_of_mounts(config, "r0", config.storage_nodes[0]) == {"/srv/files": "/dev/vg_files/files"}


CHECK_OF_A_GFS2_IN_USE = """\
Starting pass1
{}Reconciling bitmaps.
pass1 completed in 0.013s
Starting check_statfs
The statfs file is wrong:

Current statfs values:
blocks:  237496 (0x39fb8)
free:    206472 (0x32688)
dinodes: 79 (0x4f)
The statfs file was not fixed.
fsck.gfs2 complete
"""


@pytest.mark.parametrize(
    ("finding", "is_damage"),
    [
        ("", False),
        ("Block 8776 (0x2248) bitmap says 1 (data) but FSCK saw 0 (free)\n", False),
        ("Block 8776 (0x2248) bitmap says 0 (free) but FSCK saw 1 (data)\n", True),
        ("Block 8775 (0x2247) bitmap says 3 (inode) but FSCK saw 0 (free)\n", True),
        ("Inode #8761 (0x2239): Ondisk block count (99) does not match what fsck found (14)\n", True),
        ("Link count inconsistent for inode 8761 (0x2239) has 5 but fsck found 1.\n", True),
    ],
)
def test_a_late_count_of_free_blocks_is_no_damage(finding, is_damage):
    call = ["bash", "-c", f"{SCRIPT}\nonly_free_space_is_miscounted"]
    done = subprocess.run(call, input=CHECK_OF_A_GFS2_IN_USE.format(finding), text=True, check=False)
    assert done.returncode == is_damage
