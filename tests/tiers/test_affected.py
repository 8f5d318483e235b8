"""`make lab-test SINCE=COMMIT` finds the tests that a change can affect."""

from pathlib import Path

import pytest

from tests.tiers import durations
from tests.tiers.affected import affected_files, topics
from tests.tiers.imports import ROOT


def affected(*paths):
    return {Path(file).stem.removeprefix("test_") for file in affected_files(map(Path, paths))}


def test_each_file_on_real_kernels_has_its_topics():
    files = {str(path.relative_to(ROOT)) for path in ROOT.glob("tests/lab/test_*.py")}
    assert set(topics()) == files | {"tests/conformance/test_lab.py"}
    assert {job.split()[0] for job in durations.read()} <= set(topics())


def test_each_topic_is_a_subject_or_a_folder_of_the_product():
    folders = {path.name for top in ("orchestrator", "states") for path in (ROOT / top).iterdir() if path.is_dir()}
    assert {topic for about in topics().values() for topic in about} <= {
        *folders,
        *(one.name for one in ROOT.glob("*/subjects/*")),
    }


@pytest.mark.parametrize(
    ("changed", "among", "not_among"),
    [
        ("orchestrator/subjects/quotas/validate.py", {"quotas", "task_pages"}, {"witness", "up"}),
        ("states/subjects/fsck/table.py", {"fsck"}, {"quotas"}),
        ("tests/lab/test_up.py", {"up"}, {"faults"}),
        ("tests/lab/update_support.py", {"update", "server_room"}, {"quotas"}),
        ("fixtures/clients/office_files.py", {"lock_out"}, {"up"}),
        ("docs/start/tutorial-both-serve.md", {"first_share_on_both"}, {"up"}),
        ("docs/guide/quotas.md", {"task_pages"}, {"up"}),
        ("tests/lab/supervised_stories/power-cut.txt", {"supervise_lab"}, {"up"}),
    ],
)
def test_a_change_affects_the_files_that_are_about_it_or_use_it(changed, among, not_among):
    assert affected(changed) & (among | not_among) == among


@pytest.mark.parametrize("changed", ["states/planning/decide.py", "fixtures/lab/uml_shim.c", "tests/lab/conftest.py"])
def test_the_core_and_the_lab_affect_all(changed):
    assert affected_files([Path(changed)]) == set(topics())


def test_other_tests_and_the_changelog_affect_none():
    assert affected("CHANGELOG.md", "tests/sim/test_drill.py") == set()
