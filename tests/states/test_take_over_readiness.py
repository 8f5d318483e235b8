"""The page promises a take-over only where one would happen."""

from __future__ import annotations

import pytest
from attrs import evolve

from states.health.take_over_readiness import TakeOver, take_over_readiness
from states.model.state_enums import DiskState, Layer
from states.planning.repair.plan import OBSERVE, RepairPolicies
from tests.states.take_over_readiness_support import FENCED_SERVICE, service_on_one
from tests.support.stack_cluster import (
    FENCED,
    ONE,
    OTHER,
    SERVICE,
    facts_of,
    goal_of,
    loaded,
    off,
    with_layer,
    with_side,
)

REPAIRS = RepairPolicies()
NOT_FROZEN = FENCED_SERVICE.replace("[resource.r0]\n", '[resource.r0]\nfencing = "dont-care"\n')


@pytest.mark.parametrize(
    ("text", "policies", "answer", "words"),
    [
        (NOT_FROZEN, REPAIRS, TakeOver.AUTOMATIC, f"If {ONE} is lost, {OTHER} takes over by itself."),
        (NOT_FROZEN, None, TakeOver.BY_HAND, "no supervisor watches"),
        (NOT_FROZEN, RepairPolicies(resources={"r0": OBSERVE}), TakeOver.BY_HAND, "is not allowed"),
        (NOT_FROZEN, RepairPolicies(layers={"units": OBSERVE}), TakeOver.BY_HAND, "is not allowed"),
        (FENCED_SERVICE, REPAIRS, TakeOver.BY_HAND, "not been confirmed as equal"),
        (SERVICE, REPAIRS, TakeOver.BY_HAND, "you have to confirm"),
    ],
    ids=["agents", "unwatched", "resource observed", "layer observed", "no ticket", "no agents"],
)
def test_a_standby_that_is_ready_needs_fencing_and_a_supervisor(tmp_path, text, policies, answer, words):
    config = loaded(tmp_path, text)
    found = take_over_readiness(goal_of(config), service_on_one(config), policies)
    assert (found.answer, found.ready, words in found.summary) == (answer, (OTHER,), True), found


@pytest.mark.parametrize(
    "harm",
    [
        off,
        lambda facts: facts.with_node(evolve(facts.node(OTHER), maintenance="new memory")),
        lambda facts: with_side(with_side(facts, OTHER, disk=DiskState.DISKLESS), ONE, peer_disk=DiskState.DISKLESS),
        lambda facts: with_layer(facts, "packages files", Layer.FAILED, "smbd is missing", (OTHER,)),
    ],
    ids=["off", "maintenance", "no disk", "no program"],
)
def test_a_standby_with_a_fault_is_not_ready(tmp_path, harm):
    config = loaded(tmp_path, FENCED_SERVICE)
    found = take_over_readiness(goal_of(config), harm(service_on_one(config)), REPAIRS)
    assert (found.answer, found.ready) == (TakeOver.NOT_READY, ())
    assert found.summary.startswith(f"{OTHER} cannot take over now, because ")


def test_where_both_nodes_serve_no_supervisor_is_needed(tmp_path):
    config = loaded(tmp_path, FENCED)
    assert take_over_readiness(goal_of(config), facts_of(config), None).answer is TakeOver.AUTOMATIC
    assert take_over_readiness(goal_of(config), off(facts_of(config)), None).answer is TakeOver.NOT_READY
