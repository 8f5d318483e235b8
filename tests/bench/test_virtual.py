"""`up` of the whole stack on slow nodes: it gets there, and near its critical path. Each seed is one that once did
not."""

from __future__ import annotations

import pytest

from tests.bench.virtual import virtual_up

GOAL = 1.10
"""Engine seconds to critical path, at most."""


@pytest.mark.parametrize(
    "seed",
    [
        12,
        19,  # a slow look came after a newer one and was taken for new: up refused its own next step
        13,
        17,
        29,
        47,  # half a GFS2, seen by the other node while it was being made: Failed there until all else was done
    ],
)
def test_no_time_is_lost_between_steps(seed: int) -> None:
    run = virtual_up(seed)
    assert not run.failed
    assert run.engine / run.critical < GOAL, f"{run.engine:.1f} s, critical path {run.critical:.1f} s"
