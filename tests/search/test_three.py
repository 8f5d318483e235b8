"""Three copies: no order of steps, nor two faults, loses a confirmed write, and once all is repaired, `up` ends
well."""

from __future__ import annotations

import random

import pytest

from fixtures.search import three
from fixtures.search.mesh import NODES, befalls
from fixtures.search.three import BLANK, DOWN, GOALS, REPLACED, ends, played, repaired, search
from states.model.fast_evolve import evolve
from states.model.goal import GoalReached, ReadySteps, Refused
from states.model.state_enums import DiskState
from states.model.step_kinds import Action
from states.planning import three_copies

STARTS = {"blank": BLANK, "down": DOWN, "two disks replaced": REPLACED}


@pytest.mark.parametrize("start", STARTS)
def test_nothing_is_lost(start):
    assert search(STARTS[start], faults=2, states=1500).harms == ()


@pytest.mark.parametrize("start", STARTS)
def test_nor_if_no_script_looks_again(start):
    """What is decided is right by itself."""
    assert search(STARTS[start], faults=1, states=500, checked=False).harms == ()


@pytest.mark.parametrize("start", STARTS)
def test_all_is_well_again_after_the_faults(start):
    met = sorted({state.mesh for state in search(STARTS[start], faults=2, states=1500).states}, key=str)
    for mesh in random.Random(1).sample(met, 25):
        assert isinstance(ends(repaired(mesh), GOALS[0]), GoalReached), mesh


def test_one_node_after_the_other_is_restarted():
    """The data stays on two nodes all the while."""
    mesh, _ = played(DOWN, GOALS[0])
    for at, name in enumerate(NODES):
        mesh, answer = played(mesh, evolve(GOALS[1], only=frozenset({name})))
        assert isinstance(answer, GoalReached)
        assert [one.up for one in mesh.nodes] == [number != at for number in range(3)]
        mesh, answer = played(mesh, GOALS[0])
        assert isinstance(answer, GoalReached)
        assert sum(one.primary for one in mesh.nodes) == 1


def test_a_step_that_only_one_connection_asks_for_loses_data(monkeypatch):
    """Two new disks are connected, and the third one has the data."""

    def any_link(answers):
        steps = (step for _, answer in answers if isinstance(answer, ReadySteps) for step in answer.steps)
        return tuple({step.key: step for step in steps if step.kind is not Action.PROMOTE_ALONE}.values())

    monkeypatch.setattr(three_copies, "_steps_all_node_pairs_agree_on", any_link)
    three._asked.cache_clear()
    found = search(REPLACED, faults=1, states=800, checked=False)
    three._asked.cache_clear()
    assert any("force primary" in way[-2] for way in found.harms)


def after(mesh, *faults):
    for words in faults:
        mesh = dict(befalls(mesh))[words]
    return mesh


def test_a_primary_without_quorum_gets_it_back():
    """Two nodes served without the first one. Then one of them is lost, and the first one boots."""
    mesh, _ = played(after(DOWN, "node1 loses power"), GOALS[0])
    mesh = after(mesh, "node3 loses power", "node1 boots")
    assert mesh.nodes[1].primary
    assert not mesh.writes(1)
    mesh, _ = played(mesh, GOALS[0])
    assert mesh.writes(1)


@pytest.mark.parametrize("faults", [(), ("the cable between node1 and node2 is out",)])
def test_a_node_that_only_ssh_does_not_reach_keeps_nobody_from_serving(faults):
    mesh = after(played(DOWN, GOALS[0])[0].put(0, primary=False), "node3 cannot be reached", *faults)
    mesh, _ = played(mesh, GOALS[0])
    assert sum(one.primary for one in mesh.nodes) == 1


def test_the_last_one_that_went_down_is_missed():
    """The two others count as older, and nothing is copied between them."""
    mesh, _ = played(played(DOWN, GOALS[0])[0], GOALS[1])
    last = next(name for name, one in zip(NODES, mesh.nodes, strict=True) if one.disk is DiskState.UP_TO_DATE)
    answer = ends(after(mesh, f"{last} loses power"), GOALS[0])
    assert isinstance(answer, Refused)
    assert f"{last} may have newer data" in answer.evidence
