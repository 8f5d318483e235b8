"""Everything that tells who is served gives one answer, in every situation and with each of its facts varied."""

import io

import pytest
from attrs import evolve

from fixtures.situations import HERE, ONE, OTHER, load, situations
from orchestrator.cli.overview import row_from_facts
from orchestrator.cli.status_plugin import cluster_plugin_line
from orchestrator.cli.status_report import status_to_json
from orchestrator.supervisor.listeners.first_seen_times import FirstSeenTimes
from orchestrator.supervisor.listeners.metrics import PublishedSnapshot
from orchestrator.web.cluster_json import cluster_page_sections
from states.health.assessment import Assessment
from states.health.problem_kinds import NOT_SERVED
from states.health.what_if import Forecaster
from states.history.records import Served
from states.model.facts import ClusterFacts, NodeFacts
from states.model.state_enums import ConnectionState, DiskState, Layer, Node, Role
from states.planning.repair.plan import RepairPolicies
from states.watch.cluster_condition import condition_of
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.dns_node_choice import LoadLimits, choose_nodes_to_publish
from tests.states.outputs_support import config_with, plain_goal
from tests.support.status_text import print_status_of


def agreed_nodes(goal, facts):
    """The nodes that `status --json` names, if all other outputs agree."""
    config = config_with(goal, facts)
    status = status_to_json(config, facts, {})["served"]
    answer, nodes = status["answer"], set(status["nodes"])
    assert all(facts.node(name).reachable for name in nodes)

    row = row_from_facts(config, facts)
    served = [word for word in cluster_plugin_line(row, facts, 0).split() if word.startswith("served=")]
    assert served == ([] if answer == "unknown" else [f"served={int(answer == 'yes')};;;0;1"])

    alarmed = any(one.kind is NOT_SERVED for one in row.health.alarms)
    assert not (alarmed and answer == "yes")
    if answer == "no" and goal.stack and not any(node.maintenance or node.leaving for node in facts.nodes):
        assert alarmed

    snapshot, times = ClusterSnapshot("nas", 100.0, goal, facts, alarms=row.health.alarms), FirstSeenTimes()
    times.update_from_snapshot(snapshot)
    page = cluster_page_sections("nas", PublishedSnapshot(snapshot, {}, 60.0, config, times))
    assert (page["head"]["served"], page["head"]["served_words"]) == (answer, status["summary"])
    assert {one["name"] for one in page["nodes"] if one["serving"]} == nodes

    choice = choose_nodes_to_publish(snapshot, LoadLimits(), None, keep_last=False)
    assert set(choice.nodes if choice else ()) == nodes & set(config.storage_nodes)

    history = condition_of(snapshot, command=False)
    if any(one.primaries for one in goal.resources):  # else there are no clients, and so no outage
        assert set(history.nodes) == nodes
        assert (history.served is Served.YES) == (answer == "yes" or bool(nodes))
    return nodes


SIDE_FAULTS = (
    {"quorum": False},
    {"suspended": True},
    {"suspended": True, "connection": ConnectionState.CONNECTING},
    {"role": Role.SECONDARY},
    {"role": Role.PRIMARY},
    {"disk": DiskState.DISKLESS},
    {"disk": DiskState.DISKLESS, "peer_disk": DiskState.INCONSISTENT},
)


def with_side(facts, name, resource="r0", **changes):
    node = facts.node(name)
    return facts.with_node(node.with_side(resource, node.side(resource).changed(**changes)))


def with_one_fault(facts):
    for node in (node for node in facts.nodes if node.reachable):
        lost = facts.with_node(NodeFacts(node.name, Node.UNREACHABLE))
        yield lost
        yield ClusterFacts(tuple(evolve(one, off=(node.name,)) if one.reachable else one for one in lost.nodes))
        yield facts.with_node(evolve(node, leaving=True))
        for resource, _ in node.sides:
            yield from (with_side(facts, node.name, resource, **changes) for changes in SIDE_FAULTS)
        for fact in node.layers:
            for state in (Layer.DOWN, Layer.HUNG, Layer.UNKNOWN):
                layers = tuple(evolve(one, state=state) if one is fact else one for one in node.layers)
                yield facts.with_node(evolve(node, layers=layers))


def one_served_situation_of_each_shape():
    found = {}
    for case in situations():
        goal = plain_goal(case)
        layers = goal.stack and tuple(one.name for one in goal.stack.layers)
        if serving := Assessment(goal, case.facts).serving.nodes:
            found.setdefault((layers, goal.arbiter, len(goal.resources), len(case.facts.nodes), len(serving)), case)
    return list(found.values())


@pytest.mark.parametrize("case", situations(), ids=lambda case: case.name)
def test_in_every_situation(case):
    agreed_nodes(plain_goal(case), case.facts)


@pytest.mark.parametrize("case", one_served_situation_of_each_shape(), ids=lambda case: case.name)
def test_after_each_single_fault(case):
    goal, text = plain_goal(case), io.StringIO()
    print_status_of(config_with(goal, case.facts), case.facts, text)
    assert all(name in text.getvalue().splitlines()[0] for name in agreed_nodes(goal, case.facts))
    assert len({frozenset(agreed_nodes(goal, facts)) for facts in with_one_fault(case.facts)}) > 1


@pytest.mark.parametrize(
    ("name", "changes", "nodes"),
    [
        ("stack-quorum-lost-while-mounted", {}, set()),
        ("service-serves", {"quorum": False}, set()),
        ("service-serves", {"disk": DiskState.DISKLESS}, {ONE}),
        ("service-serves", {"disk": DiskState.DISKLESS, "peer_disk": DiskState.INCONSISTENT}, set()),
        ("frozen", {}, {OTHER}),
        ("frozen", {"connection": ConnectionState.CONNECTING}, set()),
    ],
)
def test_a_node_serves_as_long_as_it_can_write(name, changes, nodes):
    case = load(HERE / name)
    assert agreed_nodes(plain_goal(case), with_side(case.facts, ONE, **changes)) == nodes


def test_a_node_that_shuts_down_serves_until_it_stops_a_layer():
    case = load(HERE / "service-serves")
    assert agreed_nodes(plain_goal(case), case.facts.with_node(evolve(case.facts.node(ONE), leaving=True))) == {ONE}


def test_no_forecast_says_that_a_node_which_answers_cannot_be_reached():
    asked = 0
    for case in one_served_situation_of_each_shape():
        for facts in (
            case.facts,
            with_side(case.facts, OTHER, role=Role.SECONDARY, connection=ConnectionState.CONNECTING),
        ):
            apart = facts if facts is case.facts else with_side(facts, ONE, connection=ConnectionState.CONNECTING)
            for forecast in Forecaster(plain_goal(case), apart, RepairPolicies(), None, 3.0).all_faults():
                asked += forecast.needs_person
                assert "cannot be reached" not in forecast.sentence, case.name
    assert asked
