"""What hangs is not asked again, what takes long is said, and what was interrupted is told once."""

import subprocess
from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

from fixtures.situations import NAMES, WANTED
from fixtures.situations.stacked import read_stack
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.errors import StepFailedError
from orchestrator.run.journal import Journal, close_unfinished_steps, intents_without_outcome, read_records
from orchestrator.subjects.splitbrain import node_disk, recover
from states.model.goal import Goal
from states.model.state_enums import ConnectionState, Direction, Role
from states.subjects.splitbrain.assessment import assess_split_brain
from tests.states.recovery_rules_support import hung

GOAL = Goal(Direction.UP, (WANTED,), stack=read_stack({}, NAMES))


def torn(*nodes):
    """Both sides changed something, and a mount hangs on these nodes."""
    facts = hung(*nodes)
    for name in NAMES:
        side = facts.node(name).side("r0").changed(role=Role.PRIMARY, connection=ConnectionState.STAND_ALONE)
        facts = facts.with_node(evolve(facts.node(name).with_side("r0", side), recoveries=()))
    return facts


def test_no_file_is_read_where_the_stack_hangs(monkeypatch):
    async def nobody(*_, **__):
        raise AssertionError("the node was asked for its files")

    monkeypatch.setattr(recover, "approximate_file_report", nobody)
    site = SimpleNamespace(remote=None, carry_out=lambda *given: given[-1]())
    facts = torn(NAMES[1])
    found = assess_split_brain(GOAL, facts, "r0")
    assert found.split

    async def files(seen):
        return await recover.list_differing_files(site, GOAL, seen, (found,))

    reports = anyio.run(files, facts)
    (why,) = reports[found.token].unmapped
    assert why == f"the mount of opt hangs on {NAMES[1]}. Which files differ can be seen after a power cycle"
    with pytest.raises(AssertionError, match="was asked"):
        anyio.run(files, torn())


def test_a_walk_that_still_hangs_is_not_joined_by_another(tmp_path):
    stuck = subprocess.Popen(["sleep", "100"], start_new_session=True)
    try:
        (tmp_path / "view-r0.hangs").write_text(f"{stuck.pid}\n")
        script = f"{node_disk.SCRIPT}\nROOM={tmp_path}\nwalk r0 tree0 {tmp_path} 5"
        again = subprocess.run(["sh", "-c", script], capture_output=True, check=True, timeout=30)
        assert again.stdout == b"hung\n"
    finally:
        stuck.kill()
        stuck.wait()
    after = subprocess.run(["sh", "-c", script], capture_output=True, check=True, timeout=30)
    assert after.stdout.startswith(b"walked\n")


@pytest.mark.parametrize(("lasts", "lines"), [(0.1, ""), (1.5, "comparing ...\n")])
def test_what_takes_longer_than_a_second_is_said(lasts, lines, capsys):
    async def work():
        await anyio.sleep(lasts)
        return 7

    assert anyio.run(run_with_busy_notice, "comparing", work) == 7
    assert capsys.readouterr().err == lines


def test_its_error_comes_out_as_it_is():
    async def work():
        raise StepFailedError("no")

    with pytest.raises(StepFailedError):
        anyio.run(run_with_busy_notice, "comparing", work)


def test_an_interrupted_step_is_told_once(tmp_path):
    path = tmp_path / "journal.jsonl"
    with Journal(path, lambda: 1.0) as journal:
        journal.write(
            {
                "kind": "intent",
                "op": "1",
                "key": "save-changes:r0:a",
                "node": "a",
                "effect": "idempotent",
                "because": "so",
            }
        )
    told = []
    for _ in range(2):
        with Journal(path, lambda: 2.0) as journal:
            told.append([intent.key for intent in close_unfinished_steps(journal)])
    assert told == [["save-changes:r0:a"], []]
    assert intents_without_outcome(read_records(path)) == ()
