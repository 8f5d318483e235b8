"""Measuring in turns finds a small difference on a machine whose speed drifts, and invents none."""

from random import Random

import pytest

from tests.bench.paired import in_order, ratio_of_turns


@pytest.mark.parametrize(("true", "untrue"), [(1.0, 0.95), (0.95, 1.0)])
def test_five_percent_are_told_from_a_drift_and_from_the_gain_of_being_first(true, untrue):
    random, ours, theirs = Random(1), [], []
    for turn in range(40):
        machine = random.uniform(50, 150)
        for gain, (found, speed) in zip((1.05, 1), in_order(turn, [(ours, true), (theirs, 1)]), strict=True):
            found.append(machine * gain * speed * random.gauss(1, 0.04))
    ratio = ratio_of_turns(ours, theirs)
    assert ratio.low < true < ratio.high
    assert not ratio.low < untrue < ratio.high
