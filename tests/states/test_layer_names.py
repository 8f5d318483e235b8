"""People read one plain name for each layer, and keys keep the layer's own."""

from __future__ import annotations

import re

import pytest

from fixtures.situations import situations
from states.health.assessment import Assessment
from states.history.records import read_step_key
from states.model.layer_names import (
    NAMES_OF_WHAT_RUNS,
    PLAIN_NAMES,
    STATE_WORDS,
    describe_layer,
    machine_label,
    plain_name,
)
from states.model.problem import LayerOnNode
from states.model.profiles import PROFILES
from states.model.state_enums import Direction, Layer

OWN_WORDS = re.compile(r"\b(ticket|round|sealed|formatted|sides?|claim|layers?)\b")


def test_every_layer_and_every_state_has_plain_words():
    specs = [one for profile in PROFILES.values() for one in profile]
    assert set(PLAIN_NAMES) == {one.name for one in specs}
    assert set(NAMES_OF_WHAT_RUNS) == {one.name for one in specs if one.stop}
    assert set(STATE_WORDS) == set(Layer)


@pytest.mark.parametrize(
    ("layer", "state", "said"),
    [
        ("sealed files", Layer.DOWN, "the mount point protection of files on nas02 is not set up"),
        ("formatted files", Layer.FAILED, "the file system of files on nas02 has a fault"),
        ("mount files", Layer.HUNG, "the mount of files on nas02 hangs"),
        ("packages", Layer.UP, "the software on nas02 is set up"),
        ("samba", Layer.DOWN, "Samba on nas02 is down"),
    ],
)
def test_a_sentence_about_a_layer(layer, state, said):
    assert describe_layer(layer, state, "nas02") == said


def test_other_names_stay():
    assert plain_name("of-another-release files") == "of-another-release files"
    assert [machine_label(one) for one in ("files", "mount files on a")] == ["files", "mount of files on a"]


def test_the_history_has_plain_words_for_a_step():
    assert read_step_key("start-layer:sealed-files:a").plain_subject == "the mount point protection of files"
    assert read_step_key("give-ticket:r0:a").plain_kind == 'the step "allow a take-over"'


def test_no_alarm_of_any_situation_has_a_word_of_our_own():
    ups = (one for one in situations() if one.goal.direction is Direction.UP)
    problems = [problem for one in ups for problem in Assessment(one.goal, one.facts).problems]
    assert [one.what for one in problems if OWN_WORDS.search(one.what)] == []
    of_layers = [(one, one.subject) for one in problems if isinstance(one.subject, LayerOnNode)]
    assert of_layers
    for problem, subject in of_layers:
        assert problem.about == f"{subject.layer} on {subject.node}"
        assert plain_name(subject.layer) in problem.what
