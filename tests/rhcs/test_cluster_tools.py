"""cman, fenced and rgmanager: what they print, and that half of it is never taken for a state."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from orchestrator.subjects.rhcs.cman import (
    ClustatOutput,
    ClusterMember,
    CmanStatus,
    FenceDomain,
    RgmanagerService,
    parse_clustat,
    parse_cman_status,
    parse_fence_domain,
)
from tests.rhcs.proc_drbd_support import damaged
from tests.support.captures import CAPTURES, captured
from tests.support.strategies import STEADY

ONE, OTHER = "linux-nas01", "linux-nas02"


def text_of(name: str) -> str:
    return captured(f"rhcs/{name}.txt")


def test_status_of_a_member() -> None:
    status = parse_cman_status(text_of("cman_tool-status"))
    assert status == CmanStatus("NASCluster", 4, True, 2, 1, 2, 1, False, frozenset({"2node"}), ONE, 1)
    assert "2node" in status.flags
    assert not status.has_disallowed_nodes


def test_activity_blocked_is_no_quorum() -> None:
    status = parse_cman_status(text_of("cman_tool-status-blocked"))
    assert status is not None
    assert (status.blocked, status.quorum, status.votes, "2node" in status.flags) == (True, 2, 1, False)


def test_no_cman_is_none() -> None:
    assert parse_cman_status(text_of("cman_tool-down")) is None


@pytest.mark.parametrize(
    ("name", "domain"),
    [
        ("fence_tool-ls", FenceDomain((1, 2), 0, 0, 1, "none")),
        ("fence_tool-ls-victim", FenceDomain((1,), 1, 2, 1, "fencing")),
        ("fence_tool-ls-quorum", FenceDomain((1,), 1, 0, 1, "quorum")),
    ],
)
def test_fence_domain(name: str, domain: FenceDomain) -> None:
    assert parse_fence_domain(text_of(name)) == domain


@pytest.mark.parametrize("text", ["", "fence domain\n", "fence domain\nmember count  2\n", "fenced query error -2\n"])
def test_half_a_fence_domain_is_none(text: str) -> None:
    assert parse_fence_domain(text) is None


def test_clustat() -> None:
    assert parse_clustat(text_of("clustat")) == ClustatOutput(
        True,
        (
            ClusterMember(ONE, 1, frozenset({"Online", "Local", "rgmanager"})),
            ClusterMember(OTHER, 2, frozenset({"Online", "rgmanager"})),
        ),
        (RgmanagerService("service:opt_01", ONE, "started"), RgmanagerService("service:opt_02", OTHER, "failed")),
    )


def test_clustat_without_rgmanager_manages_nothing() -> None:
    with_it, without = parse_clustat(text_of("clustat")), parse_clustat(text_of("clustat-no-rgmanager"))
    assert with_it is not None
    assert without is not None
    assert (with_it.has_local_rgmanager, without.has_local_rgmanager) == (True, False)
    assert without.members[1].flags == {"Offline"}
    assert parse_clustat(text_of("clustat-down")) is None


def test_every_text_is_read_here() -> None:
    here = (CAPTURES.parents[1] / "tests/rhcs/test_cluster_tools.py").read_text()
    for path in (CAPTURES / "rhcs").glob("*.txt"):
        assert path.stem.startswith(("proc-", "events-")) or f'"{path.stem}"' in here, path.name


# -- anything ----------------------------------------------------------------------------------------------------------

ALL = [
    path.read_text()
    for path in sorted((CAPTURES / "rhcs").glob("*.txt"))
    if not path.stem.startswith(("proc-", "events-"))
]


@STEADY
@given(st.one_of(damaged(ALL), st.text()))
def test_whatever_is_printed_nothing_is_up_by_mistake(text: str) -> None:
    status, domain, seen = parse_cman_status(text), parse_fence_domain(text), parse_clustat(text)
    if status is not None and status.member and not status.blocked:
        assert "Membership state: Cluster-Member" in text
        assert "Quorum: " in text
    if domain is not None and domain.waits == "none":
        assert "wait state    none" in text
    assert seen is None or not seen.quorate or "Member Status: Quorate" in text
