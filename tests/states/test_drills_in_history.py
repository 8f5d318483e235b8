"""A drill that has passed is one planned incident."""

import pytest

from states.history.incident_words import describe_cause
from states.history.incidents import IncidentKind, history_from_records
from states.history.records import Deed, DeedKind
from tests.states.incidents_support import ALONE, LOST, MOVED, STOPPED, WELL, watch


def history(until, *, moved_back=True):
    course = [(0, WELL), (100, LOST), (108, ALONE), (160, MOVED), (190, STOPPED | {"command": moved_back}), (193, WELL)]
    drill = Deed(99, DeedKind.DRILL, about="passed", until=until)
    return history_from_records([*watch("desk", 300, *course), drill], 0, None, 300)


def test_it_costs_no_availability():
    found = history(200)
    assert [(one.kind, describe_cause(one)) for one in found.incidents] == [(IncidentKind.PLANNED, "Drill, passed.")]
    assert (found.availability, len(found.drills)) == (1, 1)


@pytest.mark.parametrize(("until", "moved_back", "start"), [(0, True, 100), (200, False, 190)])
def test_a_failed_drill_and_a_second_fault_are_outages(until, moved_back, start):
    assert [one.start for one in history(until, moved_back=moved_back).outages] == [start]
