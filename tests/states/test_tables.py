"""The tables themselves: nothing unreachable, nothing ambiguous, and the drawn diagram is the table."""

from __future__ import annotations

import itertools
import re
from collections import Counter
from enum import Enum
from functools import cache
from pathlib import Path

import pytest
from attrs import evolve
from hypothesis import given

from fixtures.situations import ATTACHED, BLANK, DOWN, HEALTHY, NAMES, WANTED, situations
from orchestrator.graph import as_dot, as_mermaid, machines_markdown_page
from states.diagnosis.stuck_refusals import WAY_OUT
from states.machines import resource
from states.machines.all_tables import MACHINES
from states.machines.resource import STATE_CONDITIONS, classify_pair, worst_pair
from states.machines.resource_pair import Pair
from states.machines.state_tracker import SEEN, TABLES, UNEXPECTED, StateChanged, StateTracker
from states.model.facts import ClusterFacts, NodeFacts
from states.model.generation_identifiers import JUST_CREATED, Identifiers
from states.model.goal import RunLedger
from states.model.profiles import PROFILES, layer_spec_by_name
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import (
    ConnectionState,
    Direction,
    DiskState,
    Layer,
    ReplicationState,
    Resource,
    Role,
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row, distances_to_goal
from states.planning.plan import build_plan
from states.rules.invariants import RULES
from tests.support.strategies import STEADY, facts

every_table = pytest.mark.parametrize(("states", "table"), TABLES.items(), ids=[states.__name__ for states in TABLES])


@every_table
def test_every_state_is_entered_and_left(states: type[Enum], table: tuple[Row, ...]) -> None:
    assert {row.source for row in table} == set(states)
    assert {row.target for row in table} == set(states)


every_drawn_table = pytest.mark.parametrize("table", MACHINES.values(), ids=MACHINES)


@every_drawn_table
def test_an_event_leads_to_one_place(table: tuple[Row, ...]) -> None:
    twice = [key for key, count in Counter((row.source, row.event) for row in table).items() if count > 1]
    assert not twice


@every_drawn_table
def test_rows_name_what_exists(table: tuple[Row, ...]) -> None:
    for row in table:
        assert set(row.rules) <= set(RULES), row.event
        assert {layer_spec_by_name(name).name for name in row.layers} == set(row.layers), row.event


@every_drawn_table
def test_rows_are_whole(table: tuple[Row, ...]) -> None:
    """Who causes it, what is sent, and to whom agree."""
    for row in table:
        assert (row.by is TransitionTrigger.US) == (row.step is not None) == (row.on is not OnNodes.NOBODY), row.event
        assert row.by is TransitionTrigger.AWAITED or row.deadline is None, row.event
        assert row.by is not TransitionTrigger.FEARED or not (row.rules or row.layers or row.when), row.event


@every_table
def test_a_live_machine_moves_by_the_rows_and_tells_by_its_callback(states, table):
    """Every pair of states: the event is that of the first row between them; without a row the move is told as
    unexpected."""
    moves = {(row.source, row.target): row.event for row in reversed(table)}
    for before, after in itertools.product(states, states):
        told = []
        machines = StateTracker(told.append)
        machines.record_state("one", before, by_us=True)
        machines.record_state("one", after, by_us=True)
        assert machines.last_state("one") is after
        assert told[0] == StateChanged("one", None, before, SEEN)
        assert told[1:] == (
            [] if before is after else [StateChanged("one", before, after, moves.get((before, after), UNEXPECTED))]
        )


def test_a_move_that_nobody_of_ours_made_is_explained_by_the_world():
    told = []
    machines = StateTracker(told.append)
    for state in (Layer.UP, Layer.DOWN):
        machines.record_state("samba on one", state, by_us=False)
    assert told[-1].event == "went_down"


def test_layers_need_only_what_comes_before_them() -> None:
    for profile in PROFILES.values():
        names = [layer.name for layer in profile]
        for place, layer in enumerate(profile):
            assert set(layer.needs) <= set(names[:place])


# -- ambiguity ---------------------------------------------------------------------------------------------------------

NEW = Identifiers(JUST_CREATED, 0, (0, 0), frozenset())
IDS = (
    *(
        evolve(HEALTHY.identifiers or NEW, current=current, bitmap=bitmap)
        for current, bitmap in ((0xA0, 0), (0xB0, 0xA0), (0xC0, 0xA0))
    ),
    NEW,
    None,
)
LINKS = (
    (ConnectionState.MISSING, ReplicationState.OFF),
    (ConnectionState.CONNECTING, ReplicationState.OFF),
    (ConnectionState.CONNECTED, ReplicationState.ESTABLISHED),
    (ConnectionState.CONNECTED, ReplicationState.SYNC_TARGET),
    (ConnectionState.STAND_ALONE, ReplicationState.OFF),
)


def lawful_sides() -> list[ResourceOnNode]:
    """Sides a kernel can show: a new one is Inconsistent, a good one is not."""
    sides = [DOWN, BLANK]
    for ids, (connection, replication), role in itertools.product(IDS, LINKS, (Role.PRIMARY, Role.SECONDARY)):
        disk = (
            DiskState.INCONSISTENT
            if ids is NEW or replication is ReplicationState.SYNC_TARGET
            else DiskState.UP_TO_DATE
        )
        if role is Role.PRIMARY and disk is not DiskState.UP_TO_DATE:
            continue
        sides.append(
            ATTACHED.changed(identifiers=ids, connection=connection, replication=replication, role=role, disk=disk)
        )
    return sides


@cache
def pairs() -> tuple[Pair, ...]:
    """Every two of them, and what would come of their meeting."""
    found = []
    names = [evolve(situations()[0].facts.node(name), sides=()) for name in NAMES]
    for one, other in itertools.product(lawful_sides(), repeat=2):
        nodes: list[NodeFacts] = [
            evolve(node, sides=(("r0", evolve(side, node=node.name)),))
            for node, side in zip(names, (one, other), strict=True)
        ]
        pair = worst_pair(ClusterFacts(tuple(nodes)), WANTED, RunLedger())
        found += [pair, evolve(pair, wanted=evolve(WANTED, skip_initial_sync=True))] if pair.is_connected else [pair]
    return tuple(found)


@pytest.mark.parametrize("way", Direction)
def test_of_the_rows_that_lead_on_one_holds(way: Direction) -> None:
    """A row back to its own state is taken first (table.towards); of the others no two may hold at once."""
    for pair in pairs():
        state = classify_pair(pair)
        rows = [
            row
            for row in resource.PLANNED
            if row.source is state
            and row.way in (None, way)
            and row.on is not OnNodes.EACH
            and row.target is not state
            and (row.when is None or row.when(pair))
        ]
        assert len(rows) <= 1, f"{state.value}: {[row.event for row in rows]}; {pair.sides}"


def test_the_pairs_show_every_state() -> None:
    """The test above has something to say about these states."""
    seen = {classify_pair(pair) for pair in pairs()}
    seen |= {classify_pair(worst_pair(each.facts, each.goal.resources[0], each.ledger)) for each in situations()}
    assert seen == set(Resource)


@pytest.mark.parametrize("goal", [Resource.DUAL_PRIMARY, Resource.PRIMARY, Resource.SECONDARY, Resource.DOWN])
def test_every_state_has_a_way_on_or_words_for_it(goal: Resource) -> None:
    way = Direction.DOWN if goal is Resource.DOWN else Direction.UP
    far = distances_to_goal(resource.TABLE, goal, way)
    above = resource.HEALTHY if way is Direction.UP else ()  # `up` takes no role away: they count as reached
    assert set(Resource) - set(far) - set(WAY_OUT) - set(above) <= {Resource.INCONSISTENT}


@pytest.mark.parametrize("goal", [Resource.DUAL_PRIMARY, Resource.DOWN])
def test_every_planned_row_lies_on_a_way(goal: Resource) -> None:
    """A row whose target does not lead to the goal would never be taken: it would be a promise nobody keeps."""
    way = Direction.DOWN if goal is Resource.DOWN else Direction.UP
    far = distances_to_goal(resource.TABLE, goal, way)
    assert [row.event for row in resource.PLANNED if row.way is way and row.target not in far] == []


@STEADY
@given(facts)
def test_anything_that_is_seen_has_a_state(seen: ClusterFacts) -> None:
    if all(node.reachable for node in seen.nodes):
        assert classify_pair(worst_pair(seen, WANTED, RunLedger())) in Resource


def test_the_last_class_always_fits() -> None:
    state, fits = STATE_CONDITIONS[-1]
    assert state is Resource.SYNCING
    assert all(fits(pair) for pair in pairs())


# -- diagrams ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("feared", [False, True])
@pytest.mark.parametrize("table", MACHINES.values(), ids=MACHINES)
def test_the_drawn_diagram_is_the_table(table: tuple[Row, ...], feared: bool) -> None:
    rows = sorted(
        (row.source.value, row.target.value, row.event)
        for row in table
        if feared or row.by is not TransitionTrigger.FEARED
    )
    mermaid = re.findall(r"^    (\S+) --> (\S+): [(!]?(\w+)\)?$", as_mermaid(table, feared=feared), re.MULTILINE)
    dot = re.findall(r'^  (\S+) -> (\S+) \[label="(\w+)", style=\w+\];$', as_dot(table, feared=feared), re.MULTILINE)
    assert sorted(mermaid) == rows
    assert sorted(dot) == rows


@pytest.mark.parametrize("table", MACHINES.values(), ids=MACHINES)
def test_the_diagram_tells_who_moves(table: tuple[Row, ...]) -> None:
    marks = dict(
        re.findall(r": ([(!]?)(\w+)\)?$", as_mermaid(table, feared=True), re.MULTILINE)[i][::-1]
        for i in range(len(table))
    )
    assert marks == {
        row.event: {TransitionTrigger.US: "", TransitionTrigger.AWAITED: "(", TransitionTrigger.FEARED: "!"}[row.by]
        for row in table
    }


def test_what_is_drawn_of_a_side_alone_is_what_it_does() -> None:
    plans = (
        build_plan(each.goal, each.facts, each.ledger)
        for each in situations()
        if each.goal.degraded or each.goal.only or each.name == "outdated-peer-in-sight"
    )
    steps = {
        item.step.event: item.step.kind
        for each in plans
        for item in each.items
        if item.step and item.step.event.startswith("alone_")
    }
    assert steps == {row.event: row.step for row in MACHINES["alone"]}


def test_the_page_in_docs_is_drawn_from_the_tables() -> None:
    page = Path(__file__).parents[2] / "docs" / "internals/machines.md"
    assert page.read_text() == machines_markdown_page(), "python -m orchestrator.graph > docs/internals/machines.md"
