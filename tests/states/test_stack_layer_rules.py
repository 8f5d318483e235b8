# ruff: noqa: E501 - the cases are tables: one line each
"""Every rule for the layers above DRBD, seen refusing, and what would be sent without it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from fixtures.rules import layer_step_violation
from orchestrator.config import Config
from states.model.facts import ClusterFacts, OtherManagerFact
from states.model.goal import Step
from states.model.state_enums import Direction, DiskState, Layer, Role
from states.model.step_definition import StepKind
from states.model.step_kinds import Action
from states.rules import stack_layers as stack_rules
from states.rules.stack_layers import LAYER_RULES
from tests.support.new_samba import with_samba
from tests.support.stack_cluster import (
    CTDB,
    FENCED,
    OLD_STACK,
    ONE,
    OTHER,
    PLAIN,
    SERVICE,
    SIZED,
    TWO_DISKS,
    all_secondary,
    away,
    blank,
    facts_of,
    goal_of,
    loaded,
    off,
    with_layer,
    with_side,
)

UP, DOWN = Direction.UP, Direction.DOWN
START, STOP = Action.START_LAYER, Action.STOP_LAYER
L = Layer


@pytest.fixture
def config(tmp_path: Path) -> Config:
    return loaded(tmp_path, CTDB)


def step(layer: str, do: StepKind = START, node: str = ONE) -> Step:
    return Step(do, node, "", layer)


LOW = ("files", "authkey", "corosync", "dlm", "lvmlockd")


def low(config: Config, **side: Any) -> ClusterFacts:
    """All up to lvmlockd; what is above is not there."""
    seen = blank(config)
    for name in LOW:
        seen = with_layer(seen, name, L.UP, "sha256 aa" if name == "authkey" else "as an example")
    return with_side(seen, ONE, **side)


def managed(seen: ClusterFacts) -> ClusterFacts:
    return seen.with_node(evolve(seen.node(ONE), managers=(OtherManagerFact("Pacemaker", "r0", "drbd_r0"),)))


REFUSES: tuple[tuple[str, str, Any, Step, str, str], ...] = (
    # rule                 cluster.toml  facts                                                                            step                what was seen               what to type
    ("layer-needs-lower", FENCED, blank, step("dlm"), f"corosync on {ONE} is down", "is needed first"),
    (
        "layer-needs-lower",
        FENCED,
        lambda c: with_layer(low(c), "corosync", L.STARTING, "not quorate", (ONE,)),
        step("dlm"),
        "not quorate",
        "is needed first",
    ),
    (
        "layer-needs-lower",
        FENCED,
        lambda c: low(c, role=Role.SECONDARY),
        step("vg opt"),
        "Secondary and UpToDate",
        "Primary and UpToDate",
    ),
    (
        "layer-needs-lower",
        FENCED,
        lambda c: low(c, disk=DiskState.INCONSISTENT),
        step("vg opt"),
        "Primary and Inconsistent",
        "Primary and UpToDate",
    ),
    (
        "no-lvm-under-drbd",
        FENCED,
        lambda c: with_side(low(c), OTHER, holders=("dm-0",)),
        step("vg opt"),
        f"on {OTHER} is in use by dm-0",
        "vgchange -an",
    ),
    (
        "backing-touched",
        FENCED,
        lambda c: low(c, touched=True),
        step("vg opt"),
        "while DRBD was down",
        "orchestrate verify r0",
    ),
    (
        "no-quorum-no-locks",
        FENCED,
        lambda c: with_layer(low(c), "corosync", L.STARTING, "not quorate", (ONE,)),
        step("lvmlockd"),
        "not quorate",
        "quorum",
    ),
    (
        "stop-from-top",
        FENCED,
        lambda c: with_layer(low(c), "corosync", L.FAILED, "older", (ONE,)),
        step("corosync"),
        f"the lock manager on {ONE} is up",
        "has to be down first",
    ),
    (
        "layer-hung",
        FENCED,
        lambda c: with_layer(with_layer(blank(c), "files", L.UP), "dlm", L.HUNG, "left lockspaces behind", (ONE,)),
        step("corosync"),
        "left lockspaces behind",
        "switch it on again",
    ),
    (
        "same-version",
        CTDB,
        lambda c: with_samba(c, (L.DOWN, "Samba 4.22.11"), (L.UP, "Samba 4.22.9")),
        step("samba"),
        f"{OTHER} runs Samba 4.22.9",
        f"down --node {OTHER}",
    ),
    (
        "same-key",
        FENCED,
        lambda c: with_layer(
            with_layer(with_layer(low(c), "corosync", L.DOWN), "dlm", L.DOWN), "authkey", L.UP, "sha256 bb", (OTHER,)
        ),
        step("corosync"),
        f"key on {OTHER} is sha256 bb",
        "authkey",
    ),
    (
        "start-together",
        OLD_STACK,
        lambda c: with_layer(blank(c), "files", L.UP, "config_version 3;", (ONE,)),
        step("cman"),
        f"{OTHER} is not ready: the cluster's configuration is not set up there",
        "ready, as",
    ),
    (
        "other-manager",
        FENCED,
        lambda c: managed(low(c)),
        step("mount opt"),
        "Pacemaker on linux-nas01 manages r0",
        "crm_mon -1",
    ),
    (
        "other-manager",
        FENCED,
        lambda c: managed(facts_of(c)),
        step("mount opt", STOP),
        "Pacemaker on linux-nas01 manages r0",
        "crm_mon -1",
    ),
    (
        "start-together",
        OLD_STACK,
        lambda c: with_layer(with_layer(blank(c), "files", L.UP), "cman", L.HUNG, "disallowed", (OTHER,)),
        step("cman"),
        "cman hangs there: disallowed",
        "ready, as",
    ),
    (
        "start-together",
        OLD_STACK,
        lambda c: with_layer(
            with_layer(blank(c), "files", L.UP, "config_version 3;"), "files", L.UP, "config_version 4;", (OTHER,)
        ),
        step("cman"),
        f"cluster.conf on {OTHER} has config_version 4",
        "higher version",
    ),
    (
        "fencing-configured",
        PLAIN,
        lambda c: with_layer(low(c), "dlm", L.DOWN),
        step("dlm"),
        "no fencing is configured",
        "accept_no_fencing",
    ),
    (
        "no-mkfs-over-data",
        FENCED,
        lambda c: with_layer(low(c), "vg opt", L.FAILED, "holds ext4", (OTHER,)),
        step("vg opt"),
        f"on {OTHER} already: holds ext4",
        "write another disk",
    ),
    (
        "no-mkfs-over-data",
        FENCED,
        lambda c: with_layer(low(c), "vg opt", L.UP, "vg0", (OTHER,)),
        step("vg opt"),
        f"on {OTHER} already: vg0",
        "write another disk",
    ),
    (
        "no-mkfs-over-data",
        FENCED,
        lambda c: with_layer(low(c), "vg opt", L.UNKNOWN, "not read", (ONE,)),
        step("vg opt"),
        "not read",
        "look again",
    ),
    (
        "grow-only",
        SIZED,
        lambda c: with_layer(low(c), "extended opt", L.FAILED, "cannot be made smaller", (ONE,)),
        step("extended opt"),
        "cannot be made smaller",
        "[filesystem.opt]",
    ),
    (
        "all-see-the-size",
        SIZED,
        lambda c: with_layer(with_layer(facts_of(c), "grown opt", L.DOWN), "extended opt", L.DOWN, "100 MiB", (OTHER,)),
        step("grown opt"),
        f"the kernel of {OTHER} has the old size of the volume: 100 MiB",
        "lvchange --refresh",
    ),
    (
        "unknown-is-not-down",
        FENCED,
        lambda c: away(with_layer(low(c), "corosync", L.DOWN)),
        step("corosync"),
        f"{OTHER} cannot be reached: no route",
        "reachable",
    ),
    (
        "config-drift",
        FENCED,
        lambda c: with_layer(low(c), "files", L.FAILED, "token differs", (ONE,)),
        step("files"),
        "token differs",
        "--apply-config",
    ),
    (
        "stop-from-top",
        FENCED,
        lambda c: with_layer(low(c), "mount opt", L.UP, nodes=(ONE,)),
        step("active opt", STOP),
        f"the mount of opt on {ONE} is up",
        "has to be down first",
    ),
    (
        "stop-from-top",
        FENCED,
        lambda c: with_layer(low(c), "mount opt", L.UNKNOWN, nodes=(ONE,)),
        step("active opt", STOP),
        f"the mount of opt on {ONE} is in an unknown state",
        "has to be down first",
    ),
    (
        "all-have-the-disk",
        TWO_DISKS,
        lambda c: with_layer(facts_of(c), "disks opt", L.DOWN),
        step("disks opt"),
        f"r1 on {ONE} is Unknown",
        "on both nodes first",
    ),
    (
        "one-node-serves",
        SERVICE,
        facts_of,
        step("address files", node=OTHER),
        f"the address of files on {ONE} is up",
        f"down on {ONE} first",
    ),
    (
        "stop-from-top",
        FENCED,
        lambda c: with_layer(low(c), "lvmlockd", L.DOWN),
        step("dlm", STOP),
        "r0 is Primary there",
        "drbdadm secondary r0",
    ),
)


def test_every_rule_is_asked_about_here() -> None:
    elsewhere = {"nobody-asked", "no-mount-over-files"}  # below, and tests/sim/test_as_found.py
    elsewhere |= {"addresses-to-a-server"}  # tests/ctdb/test_move.py
    elsewhere |= {"consent-to-loss"}  # tests/sim/test_defaults.py
    assert {name for name, *_ in REFUSES} | elsewhere == {rule.name for rule in LAYER_RULES}


def test_what_nobody_asked_for_waits_for_a_human(config: Config) -> None:
    unasked, seen = evolve(goal_of(config), unasked=True), low(config)
    found = layer_step_violation(seen, step("vg opt"), unasked)
    assert found is not None
    assert (found.rule, "making the volume group of opt cannot be undone" in found.evidence) == ("nobody-asked", True)
    there = with_layer(facts_of(config), "samba", L.DOWN)
    assert layer_step_violation(there, step("samba"), unasked) is None
    kept = there.with_node(evolve(there.node(ONE), maintenance="new memory"))
    for do in (START, STOP):
        found = layer_step_violation(kept, step("samba", do), unasked)
        assert found is not None
        assert (found.rule, found.evidence) == ("nobody-asked", f"{ONE} is in maintenance: new memory")
    assert layer_step_violation(kept, step("samba", node=OTHER), unasked) is None


@pytest.mark.parametrize(
    ("rule", "text", "seen", "what", "evidence", "remedy"),
    REFUSES,
    ids=[f"{row[0]}-{n}" for n, row in enumerate(REFUSES)],
)
def test_it_refuses(tmp_path: Path, rule: str, text: str, seen: Any, what: Step, evidence: str, remedy: str) -> None:
    config = loaded(tmp_path, text)
    goal = goal_of(config, DOWN if what.kind is STOP else UP)
    assert goal.stack is not None
    asked = stack_rules.LayerRuleContext(seen(config), what, goal, goal.stack)
    found = [
        said
        for said in (each.check(asked) for each in LAYER_RULES if each.name == rule and each.judges is what.kind)
        if said is not None
    ]
    assert found
    assert evidence in found[0][0]
    assert remedy in str(found[0][1])
    assert layer_step_violation(seen(config), what, goal) is not None


def test_what_nothing_speaks_against_passes(config: Config) -> None:
    seen = low(config)
    for each in (step("vg opt"),):
        assert layer_step_violation(seen, each, goal_of(config)) is None
    up = facts_of(config)
    assert layer_step_violation(with_layer(up, "samba", L.DOWN), step("samba"), goal_of(config)) is None
    assert layer_step_violation(up, step("samba", STOP), goal_of(config, DOWN)) is None
    lone = all_secondary(with_layer(low(config), "lvmlockd", L.DOWN))
    assert layer_step_violation(lone, step("dlm", STOP), goal_of(config, DOWN)) is None


@pytest.mark.parametrize(
    ("text", "passes"),
    [(FENCED, True), (PLAIN, False), (PLAIN.replace("[cluster]", "[cluster]\naccept_no_fencing = true"), True)],
)
def test_the_lock_manager_needs_fencing_or_a_word_that_there_is_none(tmp_path: Path, text: str, passes: bool) -> None:
    config = loaded(tmp_path, text)
    found = layer_step_violation(with_layer(low(config), "dlm", L.DOWN), step("dlm"), goal_of(config))
    assert (found is None) == passes


def test_only_a_node_that_is_known_to_be_off_need_not_be_seen_and_only_where_that_is_allowed(config: Config) -> None:
    seen = with_layer(low(config), "corosync", L.DOWN)
    assert layer_step_violation(off(seen), step("corosync"), goal_of(config, degraded=True)) is None
    for unseen, goal in ((away(seen), goal_of(config, degraded=True)), (off(seen), goal_of(config))):
        found = layer_step_violation(unseen, step("corosync"), goal)
        assert found is not None
        assert found.rule == "unknown-is-not-down"


def test_drift_may_be_replaced_when_told_but_not_what_is_no_file(config: Config) -> None:
    goal = goal_of(config, apply_config=True)
    assert layer_step_violation(with_layer(low(config), "files", L.FAILED), step("files"), goal) is None
    found = layer_step_violation(with_layer(facts_of(config), "dlm", L.FAILED, "broken"), step("dlm"), goal)
    assert found is not None
    assert found.rule == "config-drift"


def test_a_step_of_the_stack_in_a_cluster_without_one_is_a_bug(config: Config) -> None:
    with pytest.raises(ValueError, match="without one"):
        layer_step_violation(facts_of(config), step("dlm"), goal_of(config, stack=None))


@pytest.mark.parametrize(
    "rule",
    [
        "no-lvm-under-drbd",
        "backing-touched",
        "fencing-configured",
        "no-mkfs-over-data",
        "same-key",
        "same-version",
        "start-together",
        "config-drift",
        "all-see-the-size",
    ],
)
def test_without_the_rule_the_step_would_be_sent(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, rule: str) -> None:
    _, text, seen, what, *_ = next(row for row in REFUSES if row[0] == rule)
    config = loaded(tmp_path, text)
    goal = goal_of(config)
    found = layer_step_violation(seen(config), what, goal)
    assert found is not None
    assert found.rule == rule
    silenced = (evolve(each, check=lambda _: None) if each.name == rule else each for each in LAYER_RULES)
    monkeypatch.setattr(stack_rules, "LAYER_RULES", tuple(silenced))
    assert layer_step_violation(seen(config), what, goal) is None
