"""The tables choose the steps: with any one arrow reversed in the product's own table, a golden plan changes.

An arrow that leads back to its own state has no reverse, so it is taken away instead. To run any tests before and after
one arrow is changed: `python -m tests.goldens.test_arrows TABLE:EVENT:STATE PYTEST_ARGS`.
"""

from __future__ import annotations

import re
import subprocess
import sys
from contextlib import contextmanager, suppress
from functools import cache

import pytest
from attrs import evolve

from fixtures.situations import situations
from states.machines.all_tables import JOBS, MACHINES
from states.machines.kept_part import Difference, step_for_part
from states.model import state_table
from states.planning.plan import build_plan
from states.subjects.preparation.plan import plan_preparation
from states.subjects.preparation.steps import ServerFacts
from tests.support.golden_plans import ARROWS, planned

TESTS_OF_COMMANDS = {
    "resource:verify:Primary": "test_routine_alarms.py::test_overdue_while_the_nodes_are_apart_and_done_when_they_meet",
    "room:wipe:OldData": "test_as_found.py::test_used_disks_serve_after_the_wipe_that_the_refusal_names",
    "recovery:fenced:Consented": "test_recover_hung.py::test_off_and_on_and_the_pair_is_whole[0]",
    "recovery:taken_back:Consented": "test_managers.py::test_a_recovery_that_is_withdrawn_gives_the_resource_back",
    "recovery:taken_back:Assessed": "test_withdraw.py::test_the_other_one_loses_and_nothing_unsaved_is_gone",
}
"""Rows that only a command takes, each with a test of that command in the simulator."""


OF_PREPARATION = [name for name in ARROWS if name.startswith("preparation:")]
OF_ADDRESSES = [name for name in ARROWS if name.startswith("addresses:")]
OF_PARTS = [name for name in ARROWS if name.startswith("kept-part:")]
OF_JOBS = [name for name in ARROWS if name.partition(":")[0] in (*JOBS, "request")]
"""tests/jobs holds each one against its target."""


def overwrite(row, values):
    """Change the row itself, because the planners hold the tables that it is in."""
    for name, value in values.items():
        object.__setattr__(row, name, value)
    for function in vars(state_table).values():
        if hasattr(function, "cache_clear"):
            function.cache_clear()


@contextmanager
def spoilt(row):
    loops = row.source is row.target
    changes = {"when": lambda _: False} if loops else {"source": row.target, "target": row.source}
    before = {name: getattr(row, name) for name in changes}
    overwrite(row, changes)
    try:
        yield
    finally:
        overwrite(row, before)


def behaviour(plan):
    """The steps and waits, and the rule that ends them. Other words for the same steps are no change."""
    return [item.key for item in plan.items], plan.refused and plan.refused.rule


def keeps_its_plan(case):
    try:
        return behaviour(build_plan(case.goal, evolve(case.facts), case.ledger)) == behaviour(planned(case))
    except (KeyError, TypeError):  # the table has no way on, or has chosen a step that takes other arguments
        return False


@cache
def rows_by_case():
    """Each situation with the rows that its plan takes, the shortest plan first."""
    cases = sorted(situations(), key=lambda one: len(planned(one).items))
    return [(case, {item.step.row for item in planned(case).items if item.step}) for case in cases]


def test_each_arrow_has_a_name_of_its_own():
    assert set(ARROWS.values()) == {row for table in MACHINES.values() for row in table if row.step}


@pytest.mark.parametrize(
    "arrow",
    [name for name in ARROWS if name not in (*TESTS_OF_COMMANDS, *OF_PREPARATION, *OF_ADDRESSES, *OF_JOBS, *OF_PARTS)],
)
def test_a_plan_changes_if_the_arrow_is_wrong(arrow):
    row = ARROWS[arrow]
    cases = [case for case, rows in rows_by_case() if row in rows]
    # a row that no plan takes may still lead to a refusal, or be what makes another row lead to the goal
    cases = cases or [case for case, _ in rows_by_case() if row.way in (None, case.goal.direction)]
    with spoilt(row):
        changed = next((case for case in cases if not keeps_its_plan(case)), None)
    assert changed, "every plan is the same whichever way the arrow points"
    assert keeps_its_plan(changed)


@pytest.mark.parametrize("arrow", OF_ADDRESSES)
def test_a_move_of_addresses_changes_if_the_arrow_is_wrong(arrow, tmp_path):
    # These import anyio, which pytest has to be the first to import when this file runs as a program.
    from tests.ctdb.facts_support import TEXT, seen
    from tests.support.stack_cluster import ONE, goal_of, loaded

    config = loaded(tmp_path, TEXT)

    def there_and_back():
        there = build_plan(goal_of(config, empties=ONE), seen(config))
        return behaviour(there), behaviour(build_plan(goal_of(config, empties=""), there.after))

    right = there_and_back()
    with spoilt(ARROWS[arrow]), suppress(KeyError, TypeError):  # as in `keeps_its_plan`
        assert there_and_back() != right
    assert there_and_back() == right


@pytest.mark.parametrize("arrow", OF_PREPARATION)
def test_the_plan_for_blank_servers_changes_if_the_arrow_is_wrong(arrow):
    servers = [ServerFacts("a", ("lvm2",), "owner", "/dev/pair/r0", disk="/dev/sdb", disk_kib=1 << 20)]
    before = behaviour(plan_preparation(servers, "r0"))
    with spoilt(ARROWS[arrow]):
        assert behaviour(plan_preparation(servers, "r0")) != before


@pytest.mark.parametrize("arrow", OF_PARTS)
def test_a_part_gets_no_step_if_the_arrow_is_wrong(arrow):
    difference = Difference("a", ARROWS[arrow].source, ())
    assert step_for_part("flusher", difference, "r0").row is ARROWS[arrow]
    with spoilt(ARROWS[arrow]), pytest.raises(ValueError, match="needs no step"):
        step_for_part("flusher", difference, "r0")


@pytest.mark.parametrize("arrow", TESTS_OF_COMMANDS)
def test_a_command_fails_if_the_arrow_is_wrong(arrow, pytestconfig, tmp_path):
    command = [sys.executable, "-m", __name__, arrow, "-qx", "--tb=line", f"--basetemp={tmp_path}"]
    command += ["-p", "no:cacheprovider", f"tests/sim/{TESTS_OF_COMMANDS[arrow]}"]
    done = subprocess.run(command, cwd=pytestconfig.rootpath, capture_output=True, text=True, check=False)
    assert re.findall(r"^1 (passed|failed)", done.stdout, re.MULTILINE) == ["passed", "failed"], done


if __name__ == "__main__":
    # A process can call pytest.main only once: a second call finds the plugins imported.
    if subprocess.run([sys.executable, "-m", "pytest", *sys.argv[2:]], check=False).returncode:
        sys.exit("these tests do not pass even with the right arrow")
    with spoilt(ARROWS[sys.argv[1]]):
        sys.exit(pytest.main(sys.argv[2:]))
