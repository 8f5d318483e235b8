"""In the states of the search, the next step blames only a part that is faulty."""

from __future__ import annotations

from collections import Counter
from itertools import islice

import pytest

from fixtures.obedient.blame import wrong_blame
from fixtures.search import view
from fixtures.search.moves import Kind, moves
from fixtures.search.starts import starts
from fixtures.search.state import NODES
from states.model.facts import ClusterFacts
from states.model.remedy import ManualTaskKind
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step

STARTS = {one.full_name: one for one in starts() if one.direction is Direction.UP and one.world.pair.witness is None}


def settled_worlds(start):
    """Yield each world in which the kernels have nothing more to do, with the moves that lead to it; the nearest
    first."""
    known, queue = {start.world}, [(start.world, ())]
    for world, path in queue:
        following = list(moves(world, start.net))
        if all(one.kind is not Kind.WORLD for one in following):
            yield world, path
        for one in following:
            if one.world not in known and one.kind is not Kind.WRITE:
                known.add(one.world)
                queue.append((one.world, (*path, one.words)))


def judge(name, most):
    start, tasks, wrong = STARTS[name], Counter(), {}
    goal = start.goal
    for world, path in islice(settled_worlds(start), most):
        advice = next_step(
            goal, ClusterFacts(tuple(view.look(world, index, first=True, due=start.due) for index in (0, 1)))
        )
        if advice is not None and (task := advice.first) is not None:
            tasks[task.kind] += 1
            index = NODES.index(task.node) if task.node else None
            if sound := wrong_blame(task.kind, index, [world.pair], reachable=True):
                wrong.setdefault(f"{sound}, but: {advice}", path)
    assert not wrong
    return tasks


def test_the_advice_near_a_healthy_pair_blames_what_is_faulty():
    assert judge("healthy-up2-8.4", 60)[ManualTaskKind.MAKE_REACHABLE]


@pytest.mark.long
@pytest.mark.parametrize("name", STARTS)
def test_no_advice_blames_a_sound_part(name):
    judge(name, 60)
