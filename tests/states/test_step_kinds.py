"""A kind of step is defined once, and has a row, known rules, arguments of its own class and a call."""

from importlib import import_module
from pkgutil import walk_packages

import pytest

import states
from orchestrator.node.steps import CALLS
from states.machines.all_tables import JOBS, MACHINE_OF_ROW, MACHINES, STEP_KINDS
from states.model.goal import Step
from states.model.step_definition import StepKind
from states.model.step_kinds import Action, NamedDisk
from states.rules.invariants import RULES
from states.subjects.growth.steps import ENLARGE_DISK, TABLE, WIPE, NewSize, Size
from states.subjects.splitbrain.steps import SAVE


def test_every_kind_has_a_row_and_a_name_of_its_own():
    homes = [Action, *(import_module(one.name) for one in walk_packages(states.__path__, "states."))]
    defined = {value for home in homes for value in vars(home).values() if isinstance(value, StepKind)}
    assert defined | {row.step for row in MACHINES["request"]} == set(STEP_KINDS.values())


def test_every_kind_that_runs_on_a_node_has_a_call():
    assert set(CALLS) == set(STEP_KINDS.values()) - {
        SAVE,
        *(row.step for name in (*JOBS, "request", "kept-part") for row in MACHINES[name]),
    }


def test_every_rule_judges_a_step_and_every_named_rule_exists():
    assert {name for row in MACHINE_OF_ROW if row.step for name in (*row.rules, *row.step.rule_names)} == set(RULES)


def test_a_step_takes_only_the_arguments_of_its_kind():
    step = Step.on_request(TABLE, Size.SMALL_DISK, ENLARGE_DISK, "a", "r0", args=NewSize(4))
    assert step.arguments(NewSize).kib == 4
    with pytest.raises(TypeError):
        step.arguments(NamedDisk)
    for wrong in (None, "4", NamedDisk("/dev/vdb")):
        with pytest.raises(TypeError):
            Step.from_row(step.row, "a", "r0", args=wrong)


def test_a_step_cannot_be_requested_in_another_state():
    with pytest.raises(ValueError, match="wipe"):
        Step.on_request(TABLE, Size.AS_WISHED, WIPE, "a", "r0", args=NamedDisk("/dev/vdb"))
