"""An address of ctdb that clients do not reach, a node without their network, and a share that refuses them."""

from __future__ import annotations

import json

import pytest
from attrs import evolve

from orchestrator.cli.status_report import status_to_json
from orchestrator.subjects.service.health_checks import checked_addresses
from states.health.unserved import (
    address_on_no_node_problem,
    facts_with_probed_outages,
    refusing_export_problem,
    refusing_share_problem,
    share_that_a_move_breaks,
)
from states.health.what_if import CUT_OFF_SECONDS, Forecaster
from states.model.facts import NodeFacts
from states.model.service_checks import (
    CheckHistory,
    CheckOutcome,
    CheckReply,
    CheckRound,
    choose_checker_and_server_nodes,
    facts_with_failed_checks,
)
from states.model.state_enums import Layer, Node
from states.planning.repair.plan import RepairPolicies
from tests.ctdb.pair_support import with_ctdb
from tests.support.stack_cluster import ONE, OTHER, facts_of, goal_of, loaded, with_layer

A, B = "10.99.0.50", "10.99.0.51"


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, with_ctdb(f"{A}/24", f"{B}/24"))


def with_addresses(facts, node, **values):
    return facts.with_node(facts.node(node).with_layer(evolve(facts.node(node).layer("addresses"), **values)))


def spread(config):
    return with_addresses(with_addresses(facts_of(config), ONE, held=(A,)), OTHER, held=(B,))


def without_ssh(facts, node):
    return facts.with_node(NodeFacts(node, Node.UNREACHABLE, why="no route"))


def routes(config, facts):
    goal = goal_of(config)
    found = (choose_checker_and_server_nodes(goal, facts, one, goal.resources[0]) for one in checked_addresses(config))
    return {one.service: one for one in found if one is not None}


def silent(facts, route, *, hears_others):
    reply = CheckReply("port 445", CheckOutcome.SILENT, automatic=True)
    found = CheckRound(route, route.service, (reply,), unresolved=True, neighbour_answered=hears_others)
    return CheckHistory().with_round(found, 60, 0.0, dark=not facts.node(route.server).reachable).last


def told(config, facts, probed=()):
    said = status_to_json(config, facts, {}, (), probed)
    assert "repair SSH" not in json.dumps(said)
    assert "repair the SSH" not in json.dumps(said)
    return said, {(one["code"], one["about"], one["severity"]) for one in said["alarms"]}


def test_each_address_is_asked_by_the_node_that_lacks_it(config):
    def askers(facts):
        return {address: (one.asker, one.server) for address, one in routes(config, facts).items()}

    assert askers(spread(config)) == {A: (OTHER, ONE), B: (ONE, OTHER)}
    assert askers(without_ssh(spread(config), ONE)) == {A: (OTHER, ONE)}
    assert askers(with_addresses(spread(config), ONE, cut_off=(ONE,))) == {A: (OTHER, ONE)}
    assert not askers(facts_of(config, Layer.DOWN))


def test_a_silent_address_of_a_node_without_ssh_is_critical(config):
    facts = without_ssh(spread(config), ONE)
    fault = silent(facts, routes(config, facts)[A], hears_others=True)
    said, alarms = told(config, facts_with_failed_checks(goal_of(config), facts, [fault]))
    assert said["served"]["answer"] == "partly"
    assert said["served"]["summary"].startswith(f"Clients of {A} are not served. Files are served by {OTHER}.")
    assert ("address-unserved", A, "critical") in alarms
    assert (said["advice"]["task"]["kind"], said["advice"]["task"]["node"]) == ("repair-network", ONE)


@pytest.mark.parametrize(("other_hears", "unserved"), [(True, {A}), (False, {A, B})], ids=["a cable", "the switch"])
def test_a_node_that_hears_nobody_is_believed_only_if_the_other_one_hears_nobody_either(config, other_hears, unserved):
    facts = spread(config)
    asked = routes(config, facts)
    faults = [silent(facts, asked[A], hears_others=other_hears), silent(facts, asked[B], hears_others=False)]
    said, alarms = told(config, facts_with_failed_checks(goal_of(config), facts, faults))
    assert alarms - {("not-served", "r0", "critical")} == {("address-unserved", one, "critical") for one in unserved}
    assert said["served"]["answer"] == ("partly" if other_hears else "no")


@pytest.mark.parametrize("has_ssh", [True, False])
def test_after_the_move_the_lost_network_is_a_warning(config, has_ssh):
    facts = with_addresses(facts_of(config), OTHER, held=(A, B), cut_off=(ONE,))
    facts = with_addresses(facts, ONE, state=Layer.STARTING, cut_off=(ONE,)) if has_ssh else without_ssh(facts, ONE)
    said, alarms = told(config, facts)
    assert said["served"]["summary"] == f"Files are served by {OTHER}. {ONE} has lost the network of its clients."
    assert alarms == {("clients-network-lost", ONE, "warning")}
    assert said["advice"]["task"]["kind"] == "repair-network"


def test_check_forecasts_the_loss_of_that_network(config):
    def rows(facts):
        found = Forecaster(goal_of(config), facts, RepairPolicies(), None, 5.0).all_faults()
        return [(one.serving, one.seconds) for one in found if "network of its clients" in one.fault]

    assert rows(spread(config)) == [((OTHER,), CUT_OFF_SECONDS), ((ONE,), CUT_OFF_SECONDS)]
    assert rows(with_addresses(facts_of(config), ONE, held=(A, B))) == [((OTHER,), CUT_OFF_SECONDS), ((ONE,), 0.0)]
    assert rows(with_addresses(spread(config), OTHER, state=Layer.DOWN, held=())) == [((), None)]


def test_a_share_that_refuses_is_not_served(config):
    probed = (refusing_share_problem("Büro Daten", ONE, "NT_STATUS_UNSUCCESSFUL", "no opname", serves=True),)
    said, alarms = told(config, facts_with_probed_outages(spread(config), probed), probed)
    assert said["served"]["answer"] == "partly"
    assert said["served"]["summary"].startswith("The share Büro Daten refuses every client")
    assert said["nodes"][ONE]["layers"]["shares"] == "Failed"
    assert alarms == {("share-refuses", f"share Büro Daten on {ONE}", "critical")}
    assert "[share." in said["advice"]["task"]["words"]


def test_an_export_that_refuses_is_not_served(config):
    probed = (refusing_export_problem("work", ONE, "it is not listed"),)
    said, _ = told(config, facts_with_probed_outages(with_layer(spread(config), "exports", Layer.UP), probed), probed)
    assert said["served"]["answer"] == "partly"
    assert said["served"]["summary"].startswith("The export work refuses every client")


def test_an_address_on_no_node_is_not_served_until_a_node_has_it(config):
    probed, lost = (address_on_no_node_problem(B, ONE),), with_addresses(spread(config), OTHER, held=())
    said, _ = told(config, facts_with_probed_outages(lost, probed), probed)
    assert said["served"]["answer"] == "partly"
    assert said["served"]["summary"].startswith(f"Clients of {B} are not served.")
    assert facts_with_probed_outages(spread(config), probed) == spread(config)


def test_only_a_move_that_makes_a_share_worse_is_refused():
    here, there = (refusing_share_problem("files", node, "X", "", serves=node == ONE) for node in (ONE, OTHER))
    assert [share_that_a_move_breaks(one, OTHER) for one in ([there], [here], [here, there])] == [there, None, None]


@pytest.mark.parametrize("state", [Layer.STARTING, Layer.FAILED])
def test_an_smbd_that_waits_for_the_other_nodes_ctdb_is_not_blamed(config, state):
    facts = spread(config)
    facts = facts.with_node(facts.node(OTHER).with_layer(evolve(facts.node(OTHER).layer("ctdb"), state=state)))
    found = CheckRound(routes(config, facts)[A], A, (CheckReply("port 445", CheckOutcome.HUNG, automatic=True),))
    fault = CheckHistory().with_round(found, 0, 0.0, dark=False).last
    said, alarms = told(config, facts_with_failed_checks(goal_of(config), facts, [fault]))
    assert ("address-unserved", A, "critical") in alarms
    assert said["advice"]["argv"][-1] == "up"
    assert f"repaired {ONE}" not in json.dumps(said)
