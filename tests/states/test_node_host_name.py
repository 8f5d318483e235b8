"""A machine whose name is not the one in cluster.toml: another machine, or the same name written in another way."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.situations import NAMES, WANTED, pair
from states.diagnosis.take_over_doubts import failed_trials
from states.model.facts import ClusterFacts
from states.rules.node_reachability import hostname_mismatch_refusal, refuse_wrong_machine
from tests.states.on_nodes_support import SERVING, installed
from tests.support.stack_cluster import ONE, OTHER


def renamed(hostname: str) -> ClusterFacts:
    seen = pair()
    return seen.with_node(evolve(seen.node(ONE), hostname=hostname))


@pytest.mark.parametrize(("hostname", "evidence", "remedy"), [
    (f"{ONE}.example.com", f"is called {ONE}.example.com", f'[node."{ONE}.example.com"]'),
    (ONE.upper(),          f"is called {ONE.upper()}",     f"[node.{ONE.upper()}]"),
    ("elsewhere",          "machine at its address is called elsewhere", "correct the `address`"),
    (f"{ONE}2",            f"machine at its address is called {ONE}2",   "correct the `address`"),
])  # fmt: skip
def test_it_is_told_what_to_mend(hostname: str, evidence: str, remedy: str) -> None:
    refused = refuse_wrong_machine(renamed(hostname), WANTED)
    assert refused is not None
    assert refused.rule == "right-node"
    assert evidence in refused.evidence
    assert remedy in refused.remedy


def test_a_renamed_node_is_not_promised_to_take_over_and_gets_its_name_back() -> None:
    whole = installed(SERVING).node(ONE)
    node = evolve(whole, hostname=f"{ONE}.example.com")
    (problem,) = failed_trials(node)
    assert (problem.freezes, f"hostname {ONE}`" in str(problem)) == (True, True)
    assert hostname_mismatch_refusal(node).advice.first.words.startswith(f"on {ONE}, type `hostname {ONE}`")
    assert not failed_trials(whole)


def test_its_own_name_is_right() -> None:
    assert refuse_wrong_machine(pair(), WANTED) is None
    assert NAMES == (ONE, OTHER)
