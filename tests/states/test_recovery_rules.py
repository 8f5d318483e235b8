"""Rules of a split brain's end: where each lets the discard pass, each reason why it refuses, and what stands behind the others."""

from __future__ import annotations

import pytest
from attrs import evolve
from hypothesis import given
from hypothesis import strategies as st

from fixtures.rules import step_violation
from fixtures.situations import NAMES, WANTED
from states.machines.all_tables import STEP_KINDS
from states.model.consent import NOTHING_CHANGED, Consent, RecoveryRecord
from states.model.facts import ClusterFacts, DrbdGeneration, LayerFact, OperationClaimFact
from states.model.generation_identifiers import Identifiers, MetadataFlag
from states.model.goal import Goal, RunLedger, RunState, Step
from states.model.state_enums import ConnectionState, Direction, DiskState, Layer, Role
from states.model.step_definition import StepKind
from states.model.step_kinds import Action
from states.rules import invariants
from states.rules.invariants import RULES
from states.rules.rule_context_and_violation import RuleContext, RuleViolation
from states.subjects.splitbrain import steps as recovery_steps
from states.subjects.splitbrain.assessment import assess_split_brain
from states.subjects.splitbrain.steps import POWER_CYCLE, RECORD_ARCHIVE, RECORD_CONSENT, SAVE
from tests.states.recovery_rules_support import (
    AGREED,
    DISCARD,
    GOOD,
    HANGS,
    IDS_1,
    IDS_2,
    LEAST,
    LOSSES,
    OLD,
    ONE,
    OTHER,
    REFUSES,
    SAVED,
    UNREAD,
    VERIFIED,
    asked,
    consent,
    hung,
    kept,
    split,
)


@pytest.mark.parametrize("rule", sorted(LOSSES))
def test_it_lets_the_agreed_discard_pass(rule: str) -> None:
    assert RULES[rule].check(asked(AGREED)) is None


def test_a_discard_that_was_agreed_and_saved_may_be_sent() -> None:
    case = asked(AGREED)
    assert step_violation(case.facts, DISCARD, case.wanted, case.goal, ledger=VERIFIED) is None


def test_after_a_boot_with_fencing_neither_side_calls_itself_up_to_date_and_one_may_stay() -> None:
    for disk, passes in ((DiskState.CONSISTENT, True), (DiskState.OUTDATED, False)):
        case = asked(kept(split({"disk": disk}, {"disk": disk})))
        assert (step_violation(case.facts, DISCARD, case.wanted, case.goal, ledger=VERIFIED) is None) is passes


@pytest.mark.parametrize(
    ("rule", "case", "evidence", "remedy"), REFUSES, ids=[f"{row[0]}-{n}" for n, row in enumerate(REFUSES)]
)
def test_it_refuses(rule: str, case: RuleContext, evidence: str, remedy: str) -> None:
    found = RULES[rule].check(case)
    assert found is not None
    assert evidence in found[0]
    assert remedy in str(found[1])
    assert step_violation(case.facts, case.step, case.wanted, case.goal, ledger=case.ledger) is not None


def broken_off(
    *,
    claimed: bool = True,
    flags: frozenset[MetadataFlag] = frozenset({MetadataFlag.WAS_UP_TO_DATE}),
    saved: str = SAVED,
) -> ClusterFacts:
    """A discard was sent, and its copying ended half-way: DRBD 9 still has both sides' identifiers of the split."""
    seen = kept(split(None, {"identifiers": evolve(IDS_2, flags=flags)}), saved=saved)
    claim = OperationClaimFact(
        f"run-001-discard-changes-r0-{consent().identifiers_token}",
        recovery_steps.DISCARD.value,
        "r0",
        0,
        running=False,
    )
    return seen.with_node(evolve(seen.node(OTHER), claims=(claim,) if claimed else ()))


def test_a_discard_that_was_broken_off_goes_on_with_the_archive_on_record() -> None:
    check = RULES["save-before-discard"].check
    assert check(asked(broken_off(), ledger=RunLedger())) is None
    assert check(asked(broken_off(claimed=False), ledger=RunLedger())) is not None
    assert check(asked(broken_off(saved=""), ledger=RunLedger())) is not None
    assert check(asked(broken_off(flags=GOOD), ledger=RunLedger())) is not None, (
        "it is whole: it may hold more than was saved"
    )


def test_who_changed_nothing_loses_nothing_and_need_not_be_saved() -> None:
    idle = kept(split(None, {"out_of_sync": 0}), consent(by=NOTHING_CHANGED), saved="")
    case = asked(idle, agreed=consent(by=NOTHING_CHANGED), ledger=RunLedger())
    assert step_violation(case.facts, DISCARD, case.wanted, case.goal, ledger=RunLedger()) is None
    crashed = kept(
        split(None, {"out_of_sync": 0, "identifiers": evolve(IDS_2, flags=GOOD | {MetadataFlag.CRASHED_PRIMARY})}),
        consent(by=NOTHING_CHANGED),
        saved="",
    )
    found = step_violation(crashed, DISCARD, case.wanted, case.goal, ledger=RunLedger())
    assert found is not None
    assert found.rule == "no-discard-without-consent"


def test_two_resources_that_one_cut_split_can_both_be_recovered() -> None:
    """The plan of each choice counts on the other resource's being recovered, too."""
    two = tuple(evolve(WANTED, name=name) for name in ("r0", "r1"))
    seen = ClusterFacts(
        tuple(
            evolve(node, sides=tuple((name, side) for name in ("r0", "r1") for _, side in node.sides))
            for node in split().nodes
        )
    )
    for name in ("r0", "r1"):
        found = assess_split_brain(Goal(Direction.UP, two), seen, name)
        assert [choice.refusal for choice in found.choices] == [None, None]
        assert [choice.loses for choice in found.choices] == [80, 80]


def test_nobody_serves_from_a_victim_that_was_not_named() -> None:
    """To take a mounted side away is to write to it: it would not have changed nothing any more."""
    from fixtures.situations.stacked import read_stack, with_stack

    stack = read_stack({}, NAMES)
    seen = split({"out_of_sync": 0, "role": Role.PRIMARY}, {"out_of_sync": 0, "role": Role.PRIMARY})
    served = seen
    for node in seen.nodes:
        served = served.with_node(with_stack(node, stack, None))
    goal = Goal(Direction.UP, (WANTED,), stack=stack)
    assert assess_split_brain(goal, served, "r0").harmless is None
    for node in seen.nodes:
        seen = seen.with_node(with_stack(node, stack, "lvmlockd"))
    assert assess_split_brain(goal, seen, "r0").harmless == ONE


def test_what_still_runs_on_the_victim_forbids_it() -> None:
    from fixtures.situations.stacked import read_stack, with_stack

    stack = read_stack({}, NAMES)
    seen = AGREED
    for node in seen.nodes:
        seen = seen.with_node(with_stack(node, stack, "lvmlockd"))
    case = asked(seen)
    served = evolve(case.goal, stack=stack)
    assert step_violation(seen, DISCARD, case.wanted, served, ledger=VERIFIED) is None
    mounted = seen.with_node(seen.node(OTHER).with_layer(LayerFact("mount opt", Layer.UP, "mounted")))
    found = step_violation(mounted, DISCARD, case.wanted, served, ledger=VERIFIED)
    assert found is not None
    assert (found.rule, "the mount of opt" in found.evidence) == ("victim-is-idle", True)


def test_on_drbd_9_the_flag_never_reaches_a_side_that_is_merely_ahead() -> None:
    """There it would throw the newer side back to older data, without any split brain (capture drbd-9.2.18)."""
    ahead = Identifiers(0xC0, 0xA0, (0, 0), GOOD)
    seen = ClusterFacts(
        tuple(
            evolve(node, generation=DrbdGeneration.V9, version="9.2.18")
            for node in split(None, {"identifiers": ahead}).nodes
        )
    )
    agreed = consent(shown=(IDS_1, ahead))
    found = RULES["discards-the-victim-only"].check(asked(kept(seen, agreed), agreed=agreed))
    assert found is not None
    assert "reverted" in found[0] or "unknown" in found[0]


# -- the survivor's connection -------------------------------------------------------------------------------------------

CONNECT = Step(Action.CONNECT, ONE, "r0")
WAITS = kept(split(None, {"connection": ConnectionState.CONNECTING}))


def test_the_survivor_connects_only_to_a_victim_that_waits() -> None:
    case = asked(WAITS, CONNECT)
    assert step_violation(WAITS, CONNECT, case.wanted, case.goal, ledger=VERIFIED) is None
    for seen, ledger in ((AGREED, VERIFIED), (kept(WAITS, saved=""), RunLedger())):
        found = step_violation(seen, CONNECT, case.wanted, case.goal, ledger=ledger)
        assert found is not None
        assert found.rule == "look-before-connect"


def test_a_flag_that_may_be_gone_is_not_relied_on_where_a_policy_would_decide() -> None:
    seen = kept(split({"out_of_sync": 4}, {"connection": ConnectionState.CONNECTING}))
    case = asked(seen, CONNECT, **LEAST)
    assert step_violation(seen, CONNECT, case.wanted, case.goal, ledger=VERIFIED) is not None


def test_without_the_rules_a_side_that_serves_would_be_discarded(monkeypatch: pytest.MonkeyPatch) -> None:
    seen = kept(split(None, {"role": Role.PRIMARY}), saved="")
    case = asked(seen, ledger=RunLedger())
    assert step_violation(seen, DISCARD, case.wanted, case.goal) is not None
    for name in LOSSES:
        monkeypatch.setitem(invariants.RULES, name, evolve(RULES[name], check=lambda _: None))
    assert step_violation(seen, DISCARD, case.wanted, case.goal) is None


# -- a victim that hangs -------------------------------------------------------------------------------------------------

CYCLE = Step(POWER_CYCLE, ONE, "r0", victim=OTHER)


def ask_power(seen: ClusterFacts, step: Step = CYCLE, agreed: Consent | None = None) -> RuleViolation | None:
    from fixtures.situations.stacked import read_stack

    goal = Goal(Direction.UP, (WANTED,), stack=read_stack({}, NAMES), consents=() if agreed is None else (agreed,))
    return step_violation(seen, step, WANTED, goal)


def test_a_victim_that_hangs_may_be_switched_off_and_on() -> None:
    assert ask_power(hung(OTHER), agreed=consent()) is None


@pytest.mark.parametrize(
    ("seen", "step", "agreed", "evidence", "remedy"),
    [
        (hung(OTHER), CYCLE, None, "only the chosen victim", "--plan"),
        (hung(OTHER), evolve(CYCLE, victim=ONE), consent(), "only the chosen victim", "--plan"),
        (hung(OTHER), evolve(CYCLE, node=OTHER), consent(), "only by the other node", "--plan"),
        (hung(OTHER), CYCLE, consent(shown=(OLD, IDS_2)), "no longer valid", "--plan"),
        (
            ClusterFacts(tuple(evolve(node, recoveries=()) for node in hung(OTHER).nodes)),
            CYCLE,
            consent(),
            "has no record",
            "--plan",
        ),
        (hung(), CYCLE, consent(), f"nothing hangs on {OTHER}", "orchestrate status"),
        (hung(*NAMES), CYCLE, consent(), f"the mount of opt hangs on {ONE}, too", "orchestrate explain"),
        (
            hung(OTHER, one={"disk": DiskState.INCONSISTENT}),
            CYCLE,
            consent(),
            f"{OTHER} may have the only good copy",
            "repair that disk",
        ),
        (
            hung(OTHER, one={"disk": DiskState.UNKNOWN}),
            CYCLE,
            consent(),
            "may have the only good copy",
            "repair that disk",
        ),
    ],
)
def test_nobody_else_is(
    seen: ClusterFacts, step: Step, agreed: Consent | None, evidence: str, remedy: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = ask_power(seen, step, agreed)
    assert found is not None
    assert (found.rule, evidence in found.evidence, remedy in found.advice_text) == (HANGS, True, True), found
    monkeypatch.setitem(invariants.RULES, HANGS, evolve(RULES[HANGS], check=lambda _: None))
    assert ask_power(seen, step, agreed) is None, "nothing else stands in the way"


# -- what is written down --------------------------------------------------------------------------------------------------

NUMBERS = st.integers(0, 2**64 - 1)
IDENTIFIERS = st.builds(Identifiers, NUMBERS, NUMBERS, st.tuples(NUMBERS, NUMBERS), st.just(GOOD))


@given(IDENTIFIERS, IDENTIFIERS, st.text(min_size=1), st.text())
def test_a_record_comes_back_from_the_node_as_it_went(
    one: Identifiers, other: Identifiers, by: str, saved: str
) -> None:
    record = RecoveryRecord(consent(shown=(one, other), by=by), saved)
    line = record.to_line()
    assert "\n" not in line
    back = RecoveryRecord.parse("r0", line)
    assert back.consent.is_same_decision(record.consent)
    assert (back.saved, back.consent.by) == (saved if saved != "-" else "", by if by != "-" else "")


@pytest.mark.parametrize("line", ["", "linux-nas02", "a b c d", "a b c d=1 e=2", "a b c d=1:2:3:x e=1:2:3:4"])
def test_a_damaged_record_is_none(line: str) -> None:
    with pytest.raises(ValueError, match=r"record|unpack|invalid"):
        RecoveryRecord.parse("r0", line)


@given(IDENTIFIERS, IDENTIFIERS)
def test_a_consent_holds_for_what_was_shown_and_a_demotion(one: Identifiers, other: Identifiers) -> None:
    agreed = consent(shown=(one, other))
    assert agreed.is_still_valid(((ONE, one), (OTHER, other)))
    assert agreed.is_still_valid(((ONE, evolve(one, current=one.current ^ 1)), (OTHER, other)))
    assert not agreed.is_still_valid(((ONE, evolve(one, current=one.current ^ 2)), (OTHER, other)))
    assert not agreed.is_still_valid(((ONE, one), (OTHER, None)))


def test_a_claim_of_another_recovery_does_not_count_as_armed() -> None:
    from states.model.state_enums import Recovery
    from states.subjects.splitbrain.table import current_recovery_stage, recovery_case_for

    for token, expected in (
        (consent().identifiers_token, Recovery.DISCARDING),
        ("0123456789", Recovery.VICTIM_DEMOTED),
    ):
        node = evolve(
            WAITS.node(OTHER),
            claims=(
                OperationClaimFact(f"run-1-discard-changes-r0-{token}", "discard-changes", "r0", 0, running=False),
            ),
        )
        case = recovery_case_for(RunState(asked(WAITS).goal, WAITS.with_node(node)), WANTED)
        assert case is not None
        assert current_recovery_stage(case) is expected


@pytest.mark.parametrize(
    "do",
    sorted(
        (*(one for one in STEP_KINDS.values() if one.destructive), SAVE, RECORD_CONSENT, RECORD_ARCHIVE),
        key=str,
    ),
)
def test_nothing_is_ended_for_ever_beside_a_record_that_cannot_be_read(
    do: StepKind, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Of that resource: another one's record says nothing about this one. And the rule alone is what forbids it."""
    check = RULES["one-victim"].check
    found = [check(asked(UNREAD, Step(do, name, "r0"))) for name in NAMES]
    assert all(one is not None and "cannot be read" in one[0] for one in found)
    about_another = AGREED.with_node(evolve(AGREED.node(OTHER), unreadable_recoveries=("r1",)))
    assert check(asked(about_another, Step(do, OTHER, "r0"))) is None
    assert "one-victim" in do.rule_names
    for name in RULES.keys() - {"one-victim"}:
        monkeypatch.setitem(invariants.RULES, name, evolve(RULES[name], check=lambda _: None))
    case = asked(UNREAD, Step(do, OTHER, "r0"))
    refused = step_violation(case.facts, case.step, case.wanted, case.goal, ledger=case.ledger)
    assert refused is not None
    assert refused.rule == "one-victim"


def test_a_survivor_does_not_open_the_way_beside_a_record_that_cannot_be_read() -> None:
    """The victim waits, flagged: connecting is what discards."""
    flagged = split(None, {"connection": ConnectionState.CONNECTING, "role": Role.SECONDARY})
    case = asked(kept(flagged), Step(Action.CONNECT, ONE, "r0"))
    assert RULES["look-before-connect"].check(case) is None
    unread = evolve(
        case, facts=UNREAD.with_node(evolve(kept(flagged).node(OTHER), recoveries=(), unreadable_recoveries=("r0",)))
    )
    assert RULES["look-before-connect"].check(unread) is not None
