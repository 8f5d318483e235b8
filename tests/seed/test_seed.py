"""The how-to's own pair: its cluster.toml is good, `plan` shows the whole way on one screen, `check` names what is
wrong with it."""

from __future__ import annotations

import io

from orchestrator.render import print_findings, print_plan
from states.health.cluster_findings import collect_findings
from states.model.facts import ClusterFacts
from states.model.problem import Problem, Severity
from states.model.state_enums import Direction
from states.planning.plan import build_plan
from tests.seed.seed_support import SEED, Seen, config, looked

SCREEN = 60
"""Lines of a terminal at full height."""


def plan_text(facts: ClusterFacts) -> str:
    out = io.StringIO()
    print_plan(build_plan(config().build_goal(Direction.UP), facts), out)
    return "\n".join(line.rstrip() for line in out.getvalue().splitlines()) + "\n"


def said(seen: Seen) -> tuple[Problem, ...]:
    return collect_findings(config().build_goal(Direction.UP), seen.facts, seen.boots)


def test_it_is_the_pair_of_the_how_to() -> None:
    pair = config()
    assert [(name, node.address) for name, node in pair.node.items()] == [
        ("linux-nas01", "192.168.0.18"),
        ("linux-nas02", "192.168.0.19"),
    ]
    assert pair.lvm_group_and_volume("opt") == ("drbd_vg", "drbd_lv")
    assert (pair.arbiter.name, pair.resource["r0"].disk, pair.filesystem["opt"].size) == ("manual", "/dev/vda3", "900M")


def test_its_plan_is_one_screen_and_the_one_that_was_read() -> None:
    text = plan_text(looked().facts)
    assert len(text.splitlines()) <= SCREEN
    assert text == (SEED / "plan.txt").read_text()


def test_check_names_what_is_wrong_with_it() -> None:
    found = {(one.severity, one.where): one for one in said(looked())}
    words = "\n".join(f"{one.where}: {one.what}: {one.evidence}" for one in found.values())
    assert (Severity.CRITICAL, "samba") in found
    assert "fencing is by hand" in found[Severity.NOTICE, "fencing"].what
    everything = "\n".join(f"{one.what}: {one.evidence}" for one in said(looked()))
    for trap in (
        "clvmd starts before DRBD",
        "gfs2 starts before DRBD",
        "drbd S70 (right: S20 K80)",
        "parts of the stack start at boot",
    ):
        assert trap in everything, words


def test_it_comes_up_and_what_is_left_to_say_is_what_cluster_toml_asks_for() -> None:
    seen = looked(up=True)
    assert seen.codes == [0, 0]
    assert seen.sizes == [900 * 2**20] * 2
    out = io.StringIO()
    print_findings(said(seen), out)
    assert {one.where for one in said(seen)} == {"fencing", "samba"}, out.getvalue()
