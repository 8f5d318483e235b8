"""The steps of each job, from each state in which it can begin. No row could lead anywhere else."""

import anyio
import pytest
from attrs import evolve

from fixtures.situations import HERE, load
from orchestrator.run.job import RowWork
from states.machines.all_tables import JOBS, MACHINES
from states.model.goal import RunState, Step
from states.model.state_enums import Role
from states.planning.step_safety_gate import refuse_if_rule_violated
from states.subjects.backup.record import JobOnNode, Stage
from states.subjects.backup.restore import RestoreTarget
from states.subjects.backup.table import BackupKind, BackupState, FileRestoreState, rebuild_state
from states.subjects.disk.table import DiskWork
from states.subjects.drill.plan import DrillPlan
from states.subjects.drill.table import Victim
from states.subjects.fsck.table import Check, Repair
from states.subjects.uninstall.table import Uninstalling
from states.subjects.versions.table import VersionState, restore_state
from tests.support.jobs import UnrecordedJob
from tests.support.stack_cluster import CTDB, ONE, facts_of, goal_of, loaded, with_side

ONE_SERVES, BOTH_SERVE = DrillPlan("a", "b", "boot", ("files",), 9.0), DrillPlan("a", "b", "boot", (), 9.0)
BLANK, HALF = RestoreTarget("files", 1, False, "", ""), RestoreTarget("files", 1, True, "then", "")
RESTORING = JobOnNode("a", True, True, Stage.RESTORE, 0.0)
WAYS = [
    ("drill", Victim.SERVING, ONE_SERVES, "crash_node boot_node supervised_start move_back settle"),
    ("drill", Victim.SERVING, BOTH_SERVE, "crash_node boot_node supervised_start serve_again"),
    ("drill", Victim.CRASHED, evolve(BOTH_SERVE, supervised=False), "boot_node start_layers catch_up serve_again"),
    ("backup", BackupState.DUE, BackupKind(False), "open_repository take_snapshot store_files"),
    ("backup", BackupState.NEEDS_SNAPSHOT, BackupKind(True), "take_snapshot run_program remove_snapshot"),
    ("rebuild", rebuild_state("then", None, [BLANK]), None, "start_restore restore_files"),
    ("rebuild", rebuild_state("then", evolve(RESTORING, runs=False), [HALF]), None, "start_restore restore_files"),
    ("rebuild", rebuild_state("then", RESTORING, [HALF]), None, "restore_files"),
    ("rebuild", rebuild_state("then", None, [evolve(BLANK, restored="then")]), None, ""),
    ("backup-restore", FileRestoreState.WOULD_OVERWRITE, None, "keep_overwritten fetch_and_place"),
    ("fsck", Check.NEEDS_SNAPSHOT, None, "take_snapshot check_snapshot remove_snapshot"),
    ("fsck-repair", Repair.NEEDS_VERSION, None, "keep_version unmount run_fsck serve_again"),
    ("disks", DiskWork.OLD_CACHES, True, "remove_caches add_disks extend_pools add_caches stop_second grow"),
    ("disks", DiskWork.SMALL_VOLUMES, False, "grow"),
    ("uninstall", Uninstalling.INSTALLED, None, "uninstall"),
    ("version", VersionState.UNTRIMMED, None, "trim take_snapshots finish_version"),
    ("restore", restore_state(discards=False, has_newer=True, destroys=True), None, "keep_present copy_back"),
    ("restore", restore_state(discards=False, has_newer=True, destroys=False), None, "copy_back"),
    ("restore", restore_state(discards=True, has_newer=True, destroys=True), None, "delete_newer copy_back"),
    ("restore", restore_state(discards=True, has_newer=False, destroys=True), None, "copy_back"),
]
ENDS = {"store_files": "Storing", "restore_files": "Restored", "finish_version": "Taken", "copy_back": "Restored"}
ENDS |= {"fetch_and_place": "Restored", "uninstall": "Removed"}
ROWS = [(name, row) for name in JOBS if name != "rolling" for row in MACHINES[name]]


class EndlessError(Exception):
    pass


def goes_as_written(table, state, view, events):
    taken = []

    def work_of(row):
        async def run():
            taken.append(row)
            if len(taken) > len(table):
                raise EndlessError

        return RowWork("a", run)

    try:
        anyio.run(UnrecordedJob(None).follow, table, state, view, {row.event: work_of(row) for row in table})
    except EndlessError:
        return False
    ends_well = not taken or taken[-1].target.value == ENDS.get(taken[-1].event, "Done")
    return [row.event for row in taken] == events.split() and ends_well


@pytest.mark.parametrize(("name", "state", "view", "events"), WAYS)
def test_the_table_chooses_each_step(name, state, view, events):
    assert goes_as_written(MACHINES[name], state, view, events)


@pytest.mark.parametrize(("name", "row"), ROWS, ids=[row.event for _, row in ROWS])
def test_any_other_target_would_be_noticed(name, row):
    for wrong in set(type(row.target)) - {row.target}:
        table = tuple(evolve(row, target=wrong) if other is row else other for other in MACHINES[name])
        assert not all(goes_as_written(table, *way) for job, *way in WAYS if job == name), wrong


def refusing_rule(goal, facts, name, event):
    row = next(row for row in MACHINES[name] if row.event == event)
    step = Step.from_row(row, facts.nodes[0].name, goal.resources[0].name)
    refused = refuse_if_rule_violated(RunState(goal, facts), goal.resources[0], step)
    return refused and refused.rule


@pytest.mark.parametrize(
    ("name", "event"),
    [
        ("version", "trim"),
        ("restore", "copy_back"),
        ("rebuild", "start_restore"),
        ("request", "put_back"),
        ("backup-restore", "fetch_and_place"),
    ],
)
def test_only_a_primary_is_written_to(tmp_path, name, event):
    config = loaded(tmp_path, CTDB)
    goal, facts = goal_of(config), facts_of(config)
    assert refusing_rule(goal, facts, name, event) is None
    assert refusing_rule(goal, with_side(facts, ONE, role=Role.SECONDARY), name, event) == "write-where-primary"


@pytest.mark.parametrize(
    ("name", "event", "rule"),
    [
        ("drill", "crash_node", "crash-beside-a-copy"),
        ("backup", "take_snapshot", "backup-of-a-whole-copy"),
        ("version", "take_snapshots", "backup-of-a-whole-copy"),
    ],
)
def test_a_crash_or_a_snapshot_waits_for_the_end_of_a_resync(tmp_path, name, event, rule):
    config, syncing = loaded(tmp_path, CTDB), load(HERE / "syncing")
    assert refusing_rule(goal_of(config), facts_of(config), name, event) is None
    target_first = evolve(
        syncing.facts, nodes=tuple(sorted(syncing.facts.nodes, key=lambda node: node.sides[0][1].disk.value))
    )
    assert refusing_rule(syncing.goal, target_first, name, event) == rule
