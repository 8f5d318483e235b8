"""An attach that fails on the disk leads to a new disk."""

import pytest

from states.diagnosis.failed_step import task_after_failure
from states.model.goal import Step
from states.model.remedy import ManualTaskKind
from states.model.step_kinds import Action


@pytest.mark.parametrize(
    ("kind", "said", "task"),
    [
        (Action.ATTACH, "1: Failure: (118) IO error(s) occurred during initial access to meta-data.", "replace-disk"),
        (Action.ATTACH, "pread(4,...,4096,536866816) in v08_md_open failed: Input/output error", "replace-disk"),
        (Action.ATTACH, "Input/output error\nkernel: thin: 253:2: switching pool to out-of-data-space", "repair-node"),
        (Action.ATTACH, "1: Failure: (104) Can not open backing device.", "repair-node"),
        (Action.NOTE_ALONE, "sync: error syncing '/var/lib/orchestrate': Input/output error", "repair-node"),
    ],
)
def test_only_an_io_error_of_drbds_disk_asks_for_a_new_one(kind, said, task):
    assert task_after_failure(Step(kind, "nas01", "r0"), said).kind is ManualTaskKind(task)
