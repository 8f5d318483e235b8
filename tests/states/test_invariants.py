# ruff: noqa: E501 - the cases are tables: one line each
"""Each rule: where it lets a step pass, each reason why it refuses, and what would happen without it."""

from __future__ import annotations

from typing import Any

import pytest
from attrs import evolve

from fixtures.rules import step_violation
from fixtures.situations import HEALTHY, NAMES, SAME, WANTED, pair
from fixtures.situations.stacked import read_stack, with_stack
from states.model.consent import NOTHING_CHANGED, Consent
from states.model.facts import ClusterFacts, DrbdGeneration, LayerFact
from states.model.generation_identifiers import Identifiers, MetadataFlag
from states.model.goal import Goal, ReadySteps, RunLedger, Step
from states.model.profiles import PROFILES, LayerSpec
from states.model.state_enums import (
    ConnectionState,
    Direction,
    DiskContents,
    DiskState,
    Layer,
    MetadataState,
    ReplicationState,
    Role,
)
from states.model.step_definition import StepKind
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.plan import build_plan
from states.rules import invariants, jobs
from states.rules.invariants import RULES
from states.rules.rule_context_and_violation import RuleContext
from states.subjects.fencing import tickets
from states.subjects.fencing.steps import FENCE_PEER
from states.subjects.growth import rules as size_rules
from states.subjects.splitbrain.steps import DISCARD
from states.subjects.upgrade import rules as upgrade_rules
from states.subjects.witness import rules as witness_rules
from tests.states.invariants_support import (
    ALONE,
    ATTACHED,
    BLANK,
    BOOTED,
    CASES,
    DEGRADED,
    DOWN,
    NEW,
    NEWER,
    ONE,
    OTHER,
    PARTED,
    away,
    both,
    changed,
    goal,
)
from tests.states.recovery_rules_support import HANGS, LOSSES

SECONDARY: dict[str, Any] = {"role": Role.SECONDARY, "peer_role": Role.SECONDARY}


def layer(seen: ClusterFacts, name: str, state: Layer, detail: str = "seen") -> ClusterFacts:
    return seen.with_node(seen.node(ONE).with_layer(LayerFact(name, state, detail)))


READY = both(pair(), **SECONDARY)
SERVED = changed(READY, {"role": Role.PRIMARY}, {"peer_role": Role.PRIMARY})
ZEROS = both(NEW, contents=DiskContents.ZEROS)
DISCARDING = evolve(WANTED, net=tuple(sorted({**dict(WANTED.net), "after-sb-0pri": "discard-zero-changes"}.items())))
OTHERS_SAY_NO = tuple(sorted({**dict(WANTED.net), "allow-two-primaries": "no"}.items()))

COMPARES = both(pair(), running=tuple(sorted({**dict(WANTED.net), "verify-alg": "crc32c"}.items())))
STACK = read_stack({}, NAMES)
HELD_BY_ONE, TOUCHED = changed(DOWN, {"holders": ("dm-0",)}), changed(DOWN, {"touched": True})
NO_FLAGS = evolve(
    HEALTHY.identifiers or Identifiers(0, 0, (0, 0), frozenset()), flags=frozenset({MetadataFlag.CONSISTENT})
)

IN_MAINTENANCE = ATTACHED.with_node(evolve(ATTACHED.node(OTHER), maintenance="new memory"))
PASSES: tuple[tuple[str, ClusterFacts, Step], ...] = (
    ("other-manager", ATTACHED, Step(Action.CONNECT, ONE, "r0")),
    ("nobody-asked", ATTACHED, Step(Action.CONNECT, ONE, "r0")),
    ("nobody-asked", DOWN, Step(Action.ATTACH, ONE, "r0")),
    ("no-create-md", BLANK, Step(Action.CREATE_METADATA, ONE, "r0")),
    ("no-create-md", changed(BLANK, {"contents": DiskContents.ZEROS}), Step(Action.CREATE_METADATA, ONE, "r0")),
    ("no-force-primary", NEW, Step(Action.FORCE_PRIMARY, ONE, "r0")),
    ("skip-only-zeros", ZEROS, Step(Action.CLEAR_BITMAP, ONE, "r0")),
    ("look-before-connect", ATTACHED, Step(Action.CONNECT, ONE, "r0")),
    ("same-settings", both(ATTACHED, running=WANTED.net), Step(Action.CONNECT, ONE, "r0")),
    ("no-auto-discard", ATTACHED, Step(Action.ATTACH, ONE, "r0")),
    ("no-discarding-config", BLANK, Step(Action.START_LAYER, ONE, "r0", "config")),
    ("secret-fits", BLANK, Step(Action.START_LAYER, ONE, "r0", "config")),
    ("layer-needs-lower", BLANK, Step(Action.START_LAYER, ONE, "r0", "module")),
    ("no-lvm-under-drbd", DOWN, Step(Action.ATTACH, ONE, "r0")),
    ("backing-touched", DOWN, Step(Action.ATTACH, ONE, "r0")),
    ("promote-up-to-date", READY, Step(Action.PROMOTE, ONE, "r0")),
    ("dual-primary-gate", SERVED, Step(Action.PROMOTE, OTHER, "r0")),
    ("unknown-is-not-down", READY, Step(Action.PROMOTE, ONE, "r0")),
    ("only-unused-volumes", HELD_BY_ONE, Step(Action.RELEASE, ONE, "r0")),
    ("peer-has-all", TOUCHED, Step(Action.DISTRUST, ONE, "r0")),
    ("no-start-alone-on-stale", ALONE, Step(Action.PROMOTE_ALONE, ONE, "r0")),
    ("alone-needs-fenced-peer", ALONE, Step(Action.PROMOTE_ALONE, ONE, "r0")),
    ("never-stop-the-only-good", pair(), Step(Action.DEMOTE, ONE, "r0")),
    ("stop-from-top", pair(), Step(Action.DEMOTE, ONE, "r0")),
    ("only-older-steps-down", pair(), Step(Action.DEMOTE, ONE, "r0")),
    ("quorum-unsupported", BLANK, Step(Action.START_LAYER, ONE, "r0", "config")),
    ("guards-in-force", away(changed(ATTACHED, PARTED)), Step(FENCE_PEER, ONE, "r0", victim=OTHER)),
    ("tie-breaker-is-primary", pair(), Step(Action.PROMOTE, ONE, "r0")),
    ("verify-at-rest", COMPARES, Step(Action.VERIFY, ONE, "r0")),
    ("no-start-alone-unsure", ALONE, Step(Action.PROMOTE_ALONE, ONE, "r0")),
    ("fence-the-lost-only", away(changed(ATTACHED, PARTED)), Step(FENCE_PEER, ONE, "r0", victim=OTHER)),
)

REFUSES: tuple[tuple[str, ClusterFacts, StepKind, str, str, str], ...] = (
    # rule              seen                                                              step       node   evidence                    remedy
    (
        "other-manager",
        CASES["pacemaker-in-charge"].facts,
        Action.PROMOTE,
        ONE,
        f"Pacemaker on {ONE} manages r0 (there: drbd_r0)",
        "`crm_mon -1`",
    ),
    ("other-manager", CASES["pacemaker-paused-recover"].facts, Action.PROMOTE, ONE, "Pacemaker", "`crm_mon -1`"),
    (
        "no-create-md",
        changed(BLANK, {"contents": DiskContents.DATA, "signature": "ext4"}),
        Action.CREATE_METADATA,
        ONE,
        "not blank: ext4",
        "write the right one",
    ),
    (
        "no-create-md",
        changed(BLANK, {"contents": DiskContents.UNKNOWN}),
        Action.CREATE_METADATA,
        ONE,
        "not known whether",
        "--why",
    ),
    (
        "no-create-md",
        changed(BLANK, {"metadata": MetadataState.VALID}),
        Action.CREATE_METADATA,
        ONE,
        "already has DRBD metadata",
        "look again",
    ),
    (
        "no-create-md",
        changed(BLANK, {"holders": ("dm-0",)}),
        Action.CREATE_METADATA,
        ONE,
        "in use by dm-0",
        "stop what uses it",
    ),
    (
        "no-force-primary",
        changed(NEW, None, {"identifiers": HEALTHY.identifiers}),
        Action.FORCE_PRIMARY,
        ONE,
        "good data before",
        "both inconsistent",
    ),
    (
        "no-force-primary",
        changed(NEW, {"identifiers": None}),
        Action.FORCE_PRIMARY,
        ONE,
        "identifiers",
        "both inconsistent",
    ),
    (
        "no-force-primary",
        changed(NEW, None, {"disk": DiskState.UP_TO_DATE}),
        Action.FORCE_PRIMARY,
        ONE,
        "Inconsistent and UpToDate",
        "look again",
    ),
    (
        "no-force-primary",
        changed(NEW, None, {"role": Role.PRIMARY}),
        Action.FORCE_PRIMARY,
        ONE,
        f"{OTHER} is already Primary",
        "look again",
    ),
    (
        "no-force-primary",
        changed(NEW, {"connection": ConnectionState.CONNECTING}),
        Action.FORCE_PRIMARY,
        ONE,
        "not connected",
        "look again",
    ),
    (
        "skip-only-zeros",
        changed(ZEROS, None, {"contents": DiskContents.BLANK}),
        Action.CLEAR_BITMAP,
        ONE,
        OTHER,
        "skip_initial_sync = false",
    ),
    (
        "look-before-connect",
        changed(ATTACHED, {"identifiers": None}),
        Action.CONNECT,
        ONE,
        "cannot be predicted",
        "look again",
    ),
    (
        "look-before-connect",
        CASES["split-brain-zero-changes"].facts,
        Action.CONNECT,
        ONE,
        "split brain, unresolved",
        "explain split-brain",
    ),
    ("look-before-connect", CASES["unrelated"].facts, Action.CONNECT, ONE, "unrelated", "nothing was connected"),
    (
        "same-settings",
        changed(ATTACHED, None, {"running": OTHERS_SAY_NO}),
        Action.CONNECT,
        ONE,
        f"DRBD on {OTHER} runs with",
        "down",
    ),
    (
        "no-lvm-under-drbd",
        changed(DOWN, {"holders": ("dm-0",)}),
        Action.ATTACH,
        ONE,
        "in use by dm-0",
        "To record it: orchestrate up",
    ),
    (
        "backing-touched",
        changed(DOWN, None, {"touched": True}),
        Action.ATTACH,
        ONE,
        f"the disk of {OTHER}",
        "echo kept",
    ),
    (
        "backing-touched",
        changed(ATTACHED, {"touched": True}),
        Action.CONNECT,
        ONE,
        "while DRBD was down",
        "orchestrate down --node",
    ),
    (
        "no-force-primary",
        changed(NEW, None, {"contents": DiskContents.DATA}),
        Action.FORCE_PRIMARY,
        ONE,
        f"the disk of {OTHER}",
        "explain 'both inconsistent'",
    ),
    (
        "no-auto-discard",
        both(READY, running=tuple(sorted({**dict(WANTED.net), "after-sb-0pri": "discard-zero-changes"}.items()))),
        Action.PROMOTE,
        ONE,
        "discard-zero-changes",
        "accept_auto_discard",
    ),
    (
        "promote-up-to-date",
        changed(READY, {"disk": DiskState.CONSISTENT}),
        Action.PROMOTE,
        ONE,
        "its disk is Consistent",
        "wait until",
    ),
    (
        "promote-up-to-date",
        changed(READY, {"connection": ConnectionState.CONNECTING}),
        Action.PROMOTE,
        ONE,
        "Connecting",
        "wait until",
    ),
    (
        "dual-primary-gate",
        changed(SERVED, {"disk": DiskState.OUTDATED}),
        Action.PROMOTE,
        OTHER,
        "Outdated/UpToDate",
        "UpToDate",
    ),
    (
        "dual-primary-gate",
        both(SERVED, replication=ReplicationState.SYNC_SOURCE),
        Action.PROMOTE,
        OTHER,
        "UpToDate/UpToDate",
        "connected",
    ),
    (
        "dual-primary-gate",
        changed(SERVED, {"running": OTHERS_SAY_NO}),
        Action.PROMOTE,
        OTHER,
        "allow-two-primaries no",
        "allow-two-primaries yes",
    ),
    ("dual-primary-gate", changed(SERVED, {"running": ()}), Action.PROMOTE, OTHER, "not set", "two Primaries need"),
    ("unknown-is-not-down", away(READY), Action.PROMOTE, ONE, f"{OTHER} cannot be reached: no route", "reachable"),
    ("unknown-is-not-down", away(ATTACHED), Action.CONNECT, ONE, f"{OTHER} cannot be reached", "make"),
    (
        "verify-at-rest",
        pair(),
        Action.VERIFY,
        ONE,
        f"verify-alg is not set on {ONE} and {OTHER}",
        'verify_alg = "sha256"',
    ),
    (
        "verify-at-rest",
        changed(COMPARES, {"running": WANTED.net}),
        Action.VERIFY,
        ONE,
        f"verify-alg is not set on {ONE}",
        "then: orchestrate up",
    ),
    (
        "verify-at-rest",
        both(COMPARES, replication=ReplicationState.VERIFY_S),
        Action.VERIFY,
        ONE,
        "VerifyS",
        "wait until",
    ),
    (
        "verify-at-rest",
        changed(COMPARES, None, {"disk": DiskState.INCONSISTENT}),
        Action.VERIFY,
        ONE,
        f"{OTHER} Inconsistent",
        "connected and UpToDate",
    ),
    (
        "verify-at-rest",
        changed(COMPARES, {"connection": ConnectionState.CONNECTING}),
        Action.VERIFY,
        ONE,
        "Connecting",
        "connected and UpToDate",
    ),
    ("unknown-is-not-down", away(COMPARES), Action.VERIFY, ONE, f"{OTHER} cannot be reached", "make"),
    (
        "verify-at-rest",
        changed(COMPARES, {"suspended": True}),
        Action.VERIFY,
        ONE,
        "IO is suspended",
        "orchestrate status",
    ),
    (
        "only-unused-volumes",
        changed(DOWN, {"holders": ("dm-0", "mount:/opt")}),
        Action.RELEASE,
        ONE,
        "mount:/opt",
        "To record it: orchestrate up",
    ),
    (
        "peer-has-all",
        changed(TOUCHED, {"mounted_behind": True}),
        Action.DISTRUST,
        ONE,
        "was mounted behind DRBD's back",
        "explain 'LVM under DRBD'",
    ),
    (
        "peer-has-all",
        both(DOWN, touched=True),
        Action.DISTRUST,
        ONE,
        f"backing disk of {OTHER} was also in use",
        "explain 'LVM under DRBD'",
    ),
    (
        "peer-has-all",
        changed(TOUCHED, None, {"holders": ("dm-0",)}),
        Action.DISTRUST,
        ONE,
        f"backing disk of {OTHER}",
        "explain 'LVM under DRBD'",
    ),
    (
        "peer-has-all",
        changed(TOUCHED, None, {"identifiers": None}),
        Action.DISTRUST,
        ONE,
        "identifiers",
        "explain 'LVM under DRBD'",
    ),
    (
        "peer-has-all",
        changed(TOUCHED, None, {"identifiers": NO_FLAGS}),
        Action.DISTRUST,
        ONE,
        f"{OTHER} was not UpToDate",
        "explain 'LVM under DRBD'",
    ),
    (
        "no-start-alone-on-stale",
        changed(ALONE, {"disk": DiskState.OUTDATED}),
        Action.PROMOTE_ALONE,
        ONE,
        "Outdated",
        "newer data",
    ),
    (
        "no-start-alone-on-stale",
        changed(ALONE, {"identifiers": None}),
        Action.PROMOTE_ALONE,
        ONE,
        "identifiers",
        "look again",
    ),
    ("fence-the-lost-only", ATTACHED, FENCE_PEER, ONE, f"{OTHER} answers", f"orchestrate fence {OTHER}"),
    ("fence-the-lost-only", away(DOWN), FENCE_PEER, ONE, "may just be starting", f"orchestrate fence {OTHER}"),
    (
        "fence-the-lost-only",
        away(READY),
        FENCE_PEER,
        ONE,
        f"still has a connection to {OTHER}",
        f"orchestrate fence {OTHER}",
    ),
    (
        "fence-the-lost-only",
        away(changed(ATTACHED, {"role": Role.PRIMARY})),
        FENCE_PEER,
        ONE,
        "nothing has to be taken over",
        "fence",
    ),
    (
        "fence-the-lost-only",
        away(changed(ATTACHED, {"disk": DiskState.OUTDATED})),
        FENCE_PEER,
        ONE,
        "Outdated",
        "newer data",
    ),
    (
        "only-older-steps-down",
        changed(pair(), {"out_of_sync": 4}),
        Action.DEMOTE,
        ONE,
        f"{ONE} has changed 4 KiB",
        "diverged",
    ),
    (
        "only-older-steps-down",
        changed(pair(), None, {"identifiers": None}),
        Action.DEMOTE,
        ONE,
        "could not be read",
        "look again",
    ),
    (
        "no-start-alone-unsure",
        BOOTED,
        Action.PROMOTE_ALONE,
        ONE,
        f"cannot know whether {OTHER} wrote later",
        "--risk-old-data",
    ),
    ("fence-the-lost-only", away(ATTACHED), FENCE_PEER, ONE, "cannot know", f"switch {OTHER} on"),
    ("alone-needs-fenced-peer", pair(), Action.PROMOTE_ALONE, ONE, f"{OTHER} is not off: it answers", "orchestrate up"),
    (
        "alone-needs-fenced-peer",
        away(ATTACHED),
        Action.PROMOTE_ALONE,
        ONE,
        f"not known whether {OTHER} is off",
        "Without fencing",
    ),
)


ONLY = Goal(Direction.DOWN, (WANTED,), only=frozenset({ONE}))
DOWN_ALL = Goal(Direction.DOWN, (WANTED,), stack=STACK)
GOALS = {
    # what is asked for, where the rule is about that
    "no-start-alone-unsure": DEGRADED,
    "no-start-alone-on-stale": DEGRADED,
    "alone-needs-fenced-peer": DEGRADED,
    "never-stop-the-only-good": ONLY,
    "stop-from-top": goal(),
    "nobody-asked": Goal(Direction.UP, (WANTED,), unasked=True),
}


@pytest.mark.parametrize(
    ("seen", "do", "evidence", "remedy"),
    [
        (BLANK, Action.CREATE_METADATA, "cannot be undone", "orchestrate plan"),
        (NEW, Action.FORCE_PRIMARY, "cannot be undone", "orchestrate plan"),
        (ZEROS, Action.CLEAR_BITMAP, "cannot be undone", "orchestrate plan"),
        (TOUCHED, Action.DISTRUST, "cannot be undone", "orchestrate plan"),
        (HELD_BY_ONE, Action.RELEASE, "only `orchestrate up` deactivates them", "orchestrate plan"),
        (
            IN_MAINTENANCE,
            Action.CONNECT,
            f"{OTHER} is in maintenance: new memory",
            f"orchestrate maintenance off {OTHER}",
        ),
        (
            ATTACHED.with_node(evolve(ATTACHED.node(ONE), maintenance="down")),
            Action.CONNECT,
            f"{ONE} was stopped",
            "orchestrate up",
        ),
    ],
)
def test_what_nobody_asked_for_waits_for_a_human(seen: ClusterFacts, do: StepKind, evidence: str, remedy: str) -> None:
    asked, unasked = (Goal(Direction.UP, (WANTED,), unasked=unasked) for unasked in (False, True))
    step = Step(do, ONE, "r0")
    found = RULES["nobody-asked"].check(RuleContext(seen, step, WANTED, unasked))
    assert found is not None
    assert (evidence in found[0], remedy in found[1]) == (True, True)
    assert RULES["nobody-asked"].check(RuleContext(seen, step, WANTED, asked)) is None


@pytest.mark.parametrize(("by", "refused"), [(NOTHING_CHANGED, False), ("an operator", True)])
def test_a_discard_that_discards_nothing_needs_nobody(by: str, refused: bool) -> None:
    consent = Consent("r0", OTHER, tuple((side.node, SAME) for side in pair().resource_sides("r0", NAMES)), by)
    unasked = Goal(Direction.UP, (WANTED,), unasked=True, consents=(consent,))
    found = RULES["nobody-asked"].check(RuleContext(pair(), Step(DISCARD, OTHER, "r0"), WANTED, unasked))
    assert (found is not None) == refused


def test_every_rule_is_asked_about_here() -> None:
    # goldens
    elsewhere = {
        "config-drift",
        HANGS,
        *LOSSES,
        "cannot-describe",
        "same-device",
        "keep-definition",
        "one-node-file-system",
    }
    elsewhere |= {"wipe-unused-only", "same-sector-size"}  # tests/sim/test_as_found.py
    elsewhere.add("new-disk-new-metadata")  # tests/states/test_doubted_disks.py
    elsewhere |= {rule.name for rule in jobs.RULES}  # tests/jobs
    elsewhere.add("primary-first")  # tests/splitbrain/test_three_copies.py
    elsewhere |= {rule.name for rule in tickets.RULES}  # tests/states/test_on_nodes.py
    elsewhere |= {rule.name for rule in witness_rules.RULES}  # tests/witness/test_decisions.py
    elsewhere |= {rule.name for rule in size_rules.RULES}  # tests/sim/test_routine_work.py
    elsewhere |= {rule.name for rule in upgrade_rules.RULES}  # tests/sim/test_drbd_9_upgrade.py
    elsewhere |= {"consent-to-loss", "mount-answers"}  # tests/states/test_kept_parts.py
    assert {name for name, *_ in PASSES} | elsewhere == set(RULES)


@pytest.mark.parametrize(("rule", "seen", "step"), PASSES, ids=[f"{name}-{n}" for n, (name, *_) in enumerate(PASSES)])
def test_it_lets_pass(rule: str, seen: ClusterFacts, step: Step) -> None:
    assert step_violation(seen, step, WANTED, GOALS.get(rule, goal())) is None
    assert RULES[rule].check(RuleContext(seen, step, WANTED, GOALS.get(rule, goal()))) is None


@pytest.mark.parametrize(
    ("rule", "seen", "do", "node", "evidence", "remedy"),
    REFUSES,
    ids=[f"{row[0]}-{n}" for n, row in enumerate(REFUSES)],
)
def test_it_refuses(rule: str, seen: ClusterFacts, do: StepKind, node: str, evidence: str, remedy: str) -> None:
    found = RULES[rule].check(RuleContext(seen, Step(do, node, "r0"), WANTED, goal()))
    assert found is not None
    assert evidence in found[0]
    assert remedy in str(found[1])
    assert step_violation(seen, Step(do, node, "r0"), WANTED, goal()) is not None


@pytest.mark.parametrize(
    ("resource", "node", "refused"), [("r0", OTHER, True), ("r0", ONE, True), ("r1", OTHER, False)]
)
def test_a_side_is_not_served_alone_when_newer_data_were_seen_anywhere(resource: str, node: str, refused: bool) -> None:
    found = step_violation(
        ALONE,
        Step(Action.PROMOTE_ALONE, ONE, "r0"),
        WANTED,
        DEGRADED,
        ledger=RunLedger(newest=((resource, node, NEWER),)),
    )
    assert (found is not None) == refused
    assert found is None or (found.rule, f"{node} was last seen with data" in found.evidence) == (
        "no-start-alone-on-stale",
        True,
    )


def test_that_a_node_is_off_has_to_be_allowed_for() -> None:
    found = step_violation(ALONE, Step(Action.PROMOTE_ALONE, ONE, "r0"), WANTED, goal())
    assert found is not None
    assert found.rule == "alone-needs-fenced-peer"


@pytest.mark.parametrize(
    ("seen", "asked", "refused"),
    [
        (changed(pair(), None, {"disk": DiskState.INCONSISTENT}), ONLY, True),
        (changed(pair(), None, {"disk": DiskState.UNKNOWN}), ONLY, True),
        (changed(pair(), {"disk": DiskState.INCONSISTENT}, {"disk": DiskState.INCONSISTENT}), ONLY, False),
        (changed(pair(), None, {"disk": DiskState.INCONSISTENT}), Goal(Direction.DOWN, (WANTED,)), False),
    ],
)
@pytest.mark.parametrize("do", [Action.DEMOTE, Action.TAKE_DOWN])
def test_the_only_good_copy_is_not_taken_down_by_itself(
    seen: ClusterFacts, asked: Goal, refused: bool, do: StepKind
) -> None:
    found = RULES["never-stop-the-only-good"].check(RuleContext(seen, Step(do, ONE, "r0"), WANTED, asked))
    assert (found is not None) == refused
    assert found is None or f"{ONE} has the only good copy" in found[0]


@pytest.mark.parametrize(("stands", "refused"), [("lvmlockd", False), ("lockspace opt", True), ("samba", True)])
def test_nothing_is_taken_from_under_the_stack(stands: str, refused: bool) -> None:
    seen = pair()
    for node in seen.nodes:
        seen = seen.with_node(with_stack(node, STACK, stands))
    found = step_violation(seen, Step(Action.DEMOTE, ONE, "r0"), WANTED, DOWN_ALL)
    assert (found is not None) == refused
    assert found is None or (found.rule, "first stop what uses" in found.advice_text) == ("stop-from-top", True)


@pytest.mark.parametrize(("do", "seen"), [(Action.CONNECT, ATTACHED), (Action.ATTACH, DOWN)])
def test_a_discarding_policy_is_refused_unless_it_was_accepted(do: StepKind, seen: ClusterFacts) -> None:
    found = step_violation(seen, Step(do, ONE, "r0"), DISCARDING, goal())
    assert found is not None
    assert (found.rule, "discard-zero-changes" in found.evidence, "accept_auto_discard" in found.advice_text) == (
        "no-auto-discard",
        True,
        True,
    )
    assert step_violation(seen, Step(do, ONE, "r0"), evolve(DISCARDING, accept_auto_discard=True), goal()) is None


def test_a_discarding_policy_is_not_written_either() -> None:
    found = step_violation(BLANK, Step(Action.START_LAYER, ONE, "r0", "config"), DISCARDING, goal())
    assert found is not None
    assert found.rule == "no-discarding-config"
    assert step_violation(BLANK, Step(Action.START_LAYER, ONE, "r0", "module"), DISCARDING, goal()) is None


def test_a_file_that_is_to_replace_a_discarding_policy_may_be_written() -> None:
    seen = ATTACHED
    for node in seen.nodes:
        seen = seen.with_node(
            evolve(node, sides=tuple((name, evolve(side, running=DISCARDING.net)) for name, side in node.sides))
        )
    assert step_violation(seen, Step(Action.START_LAYER, ONE, "r0", "config"), WANTED, goal(apply=True)) is None
    found = step_violation(seen, Step(Action.CONNECT, ONE, "r0"), WANTED, goal(apply=True))
    assert found is not None
    assert found.rule == "same-settings"


def test_a_file_that_differs_is_replaced_only_when_told() -> None:
    step, seen = (
        Step(Action.START_LAYER, ONE, "r0", "config"),
        layer(pair(), "config", Layer.FAILED, "net/protocol: A and C"),
    )
    found = step_violation(seen, step, WANTED, goal(), ("config-drift",))
    assert found is not None
    assert (found.evidence, "--apply-config" in found.advice_text) == ("net/protocol: A and C", True)
    assert step_violation(seen, step, WANTED, goal(apply=True), ("config-drift",)) is None


def test_two_primaries_without_fencing_have_to_be_accepted() -> None:
    step = Step(Action.PROMOTE, OTHER, "r0")
    found = step_violation(SERVED, step, evolve(WANTED, accept_no_fencing=False), goal())
    assert found is not None
    assert (found.rule, "no fencing" in found.evidence) == ("dual-primary-gate", True)
    assert (
        step_violation(SERVED, step, evolve(WANTED, accept_no_fencing=False, fencing="resource-and-stonith"), goal())
        is None
    )


# -- without the rule --------------------------------------------------------------------------------------------------

CONNECTING_SPLIT = CASES["split-brain-zero-changes"].facts
HELD = changed(both(DOWN), {"holders": ("dm-0",)}, {"holders": ("dm-0",)})


def up(node_layers: ClusterFacts) -> ClusterFacts:
    """Every layer Up."""
    for node in node_layers.nodes:
        node_layers = node_layers.with_node(evolve(node, layers=pair().nodes[0].layers))
    return node_layers


NINE = BLANK.with_node(evolve(BLANK.node(ONE), generation=DrbdGeneration.V9))
LONG_SECRET = tuple(sorted({**dict(WANTED.net), "shared-secret": "\u00fc" * 32}.items()))


def test_a_secret_of_64_bytes_is_for_8_4_alone() -> None:
    """drbdadm 9 refuses the file, and with it every resource of the node."""
    wanted, step = evolve(WANTED, net=LONG_SECRET), Step(Action.START_LAYER, ONE, "r0", "config")
    found = RULES["secret-fits"].check(RuleContext(NINE, step, wanted, goal()))
    assert found is not None
    assert "64 bytes, and DRBD 9 allows 63" in found[0]
    eight = BLANK.with_node(evolve(BLANK.node(ONE), generation=DrbdGeneration.V84))
    assert RULES["secret-fits"].check(RuleContext(eight, step, wanted, goal())) is None


MUTANTS: tuple[tuple[tuple[str, ...], ClusterFacts, dict[str, Any], StepKind], ...] = (
    # rules taken away                 seen                                                      wanted                        what is then handed out
    (("no-create-md",), up(both(BLANK, contents=DiskContents.DATA)), {}, Action.CREATE_METADATA),
    (("no-force-primary",), changed(NEW, None, {"identifiers": HEALTHY.identifiers}), {}, Action.FORCE_PRIMARY),
    (("skip-only-zeros",), both(NEW, contents=DiskContents.BLANK), {"skip_initial_sync": True}, Action.CLEAR_BITMAP),
    (
        ("same-settings",),
        changed(ATTACHED, {"connection": ConnectionState.CONNECTING, "running": OTHERS_SAY_NO}),
        {},
        Action.CONNECT,
    ),
    (("no-auto-discard",), ATTACHED, {"net": DISCARDING.net}, Action.CONNECT),
    (("no-lvm-under-drbd",), up(HELD), {}, Action.ATTACH),
    (("dual-primary-gate",), both(SERVED, running=WANTED.net), {"accept_no_fencing": False}, Action.PROMOTE),
    (("no-discarding-config",), BLANK, {"net": DISCARDING.net}, Action.START_LAYER),
    (("config-drift",), layer(pair(), "config", Layer.FAILED), {}, Action.START_LAYER),
    (("secret-fits",), NINE, {"net": LONG_SECRET}, Action.START_LAYER),
)


def handed_out(seen: ClusterFacts, changes: dict[str, Any]) -> set[StepKind]:
    answer = decide(Goal(Direction.UP, (evolve(WANTED, **changes),)), seen, RunLedger())
    return {step.kind for step in answer.steps} if isinstance(answer, ReadySteps) else set()


@pytest.mark.parametrize(("rules", "seen", "changes", "do"), MUTANTS, ids=[row[0][0] for row in MUTANTS])
def test_without_the_rule_the_dangerous_step_is_handed_out(
    monkeypatch: pytest.MonkeyPatch,
    rules: tuple[str, ...],
    seen: ClusterFacts,
    changes: dict[str, Any],
    do: StepKind,
) -> None:
    assert do not in handed_out(seen, changes)
    for name in rules:
        monkeypatch.setitem(invariants.RULES, name, evolve(RULES[name], check=lambda _: None))
    assert do in handed_out(seen, changes)


@pytest.mark.parametrize(
    ("rule", "step", "seen"),
    [
        # these stand behind the table's own states: judge alone (the executor's last question) is what they guard
        ("look-before-connect", Step(Action.CONNECT, ONE, "r0"), CONNECTING_SPLIT),
        ("promote-up-to-date", Step(Action.PROMOTE, ONE, "r0"), changed(READY, {"disk": DiskState.CONSISTENT})),
        ("unknown-is-not-down", Step(Action.PROMOTE, ONE, "r0"), changed(READY, None, {"role": Role.SECONDARY})),
        ("layer-needs-lower", Step(Action.START_LAYER, ONE, "r0", "upper"), BLANK),
    ],
)
def test_without_the_rule_the_executor_would_send_it(
    monkeypatch: pytest.MonkeyPatch, rule: str, step: Step, seen: ClusterFacts
) -> None:
    if rule == "unknown-is-not-down":
        seen = away(seen)
    if rule == "layer-needs-lower":
        upper = LayerSpec("upper", ("module",), "", "")
        monkeypatch.setitem(PROFILES, "test", (upper,))
    found = step_violation(seen, step, WANTED, goal())
    assert found is not None
    assert found.rule == rule
    monkeypatch.setitem(invariants.RULES, rule, evolve(RULES[rule], check=lambda _: None))
    assert step_violation(seen, step, WANTED, goal()) is None


def test_taking_all_rules_away_lets_a_plan_destroy_data(monkeypatch: pytest.MonkeyPatch) -> None:
    """The tables alone are not what keeps data safe: the same situation, planned with and without the rules."""
    case = CASES["blank-and-data"]
    target = f"{Action.CREATE_METADATA.value}:r0:{OTHER}"
    assert target not in {item.key for item in build_plan(case.goal, case.facts).items}
    for name, rule in list(RULES.items()):
        monkeypatch.setitem(invariants.RULES, name, evolve(rule, check=lambda _: None))
    assert target in {item.key for item in build_plan(case.goal, case.facts).items}
