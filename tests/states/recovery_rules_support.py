"""The set-up that `test_recovery_rules.py` shares with other tests."""

from __future__ import annotations

from typing import Any

from attrs import evolve

from fixtures.situations import NAMES, WANTED, pair
from states.model.consent import NOTHING_CHANGED, Consent, RecoveryRecord
from states.model.facts import ClusterFacts, LayerFact
from states.model.generation_identifiers import Identifiers, MetadataFlag
from states.model.goal import Goal, RunLedger, Step
from states.model.state_enums import Direction, DiskState, Layer, Role
from states.rules.rule_context_and_violation import RuleContext
from states.subjects.splitbrain import steps as recovery_steps
from states.subjects.splitbrain.steps import SAVE

ONE, OTHER = NAMES
GOOD = frozenset({MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE})
IDS_1, IDS_2 = (Identifiers(current, 0xB0, (0xB2, 0xB4), GOOD) for current in (0xA0, 0xC0))
SAVED = "archive:1"
DISCARD = Step(recovery_steps.DISCARD, OTHER, "r0")
VERIFIED = RunLedger(archives=(("r0", SAVED),))


def split(one: dict[str, Any] | None = None, other: dict[str, Any] | None = None) -> ClusterFacts:
    """A survivor and a victim, attached, apart, both with changes."""
    seen = pair("attached")
    for name, ids, values in ((ONE, IDS_1, one or {}), (OTHER, IDS_2, other or {})):
        node = seen.node(name)
        seen = seen.with_node(
            node.with_side("r0", node.side("r0").changed(**{"identifiers": ids, "out_of_sync": 80, **values}))
        )
    return seen


def consent(
    victim: str = OTHER, *, shown: tuple[Identifiers, Identifiers] = (IDS_1, IDS_2), by: str = "an operator"
) -> Consent:
    return Consent("r0", victim, ((ONE, shown[0]), (OTHER, shown[1])), by)


def kept(
    seen: ClusterFacts, agreed: Consent | None = None, saved: str = SAVED, nodes: tuple[str, ...] = NAMES
) -> ClusterFacts:
    """These nodes have it on disk."""
    return ClusterFacts(
        tuple(
            evolve(node, recoveries=(RecoveryRecord(agreed or consent(), saved),) if node.name in nodes else ())
            for node in seen.nodes
        )
    )


def asked(
    seen: ClusterFacts, step: Step = DISCARD, agreed: Consent | None = None, ledger: RunLedger = VERIFIED, **wanted: Any
) -> RuleContext:
    chosen = evolve(WANTED, **wanted)
    return RuleContext(seen, step, chosen, Goal(Direction.UP, (chosen,), consents=(agreed or consent(),)), ledger)


AGREED = kept(split())
UNREAD = AGREED.with_node(evolve(AGREED.node(OTHER), recoveries=(), unreadable_recoveries=("r0",)))
OLD = evolve(IDS_1, current=0xD0)
LONG_AGO = tuple(
    Identifiers(current, bitmap, (0xB2, older), GOOD)
    for current, bitmap, older in ((0xA0, 0xA2, 0xA4), (0xC0, 0xC2, 0xC4))
)
"""They went on from one generation, and each has forgotten what it changed since: only the history has it."""
LEAST: dict[str, Any] = {
    "accept_auto_discard": True,
    "net": tuple(sorted({**dict(WANTED.net), "after-sb-0pri": "discard-least-changes"}.items())),
}
REFUSES: tuple[tuple[str, RuleContext, str, str], ...] = (
    # rule, asked about, evidence, remedy
    (
        "no-discard-without-consent",
        RuleContext(AGREED, DISCARD, WANTED, Goal(Direction.UP, (WANTED,))),
        "no node was chosen",
        "--plan",
    ),
    (
        "no-discard-without-consent",
        asked(kept(split(), consent(ONE)), agreed=consent(ONE)),
        f"chosen victim is {ONE}",
        "--plan",
    ),
    ("no-discard-without-consent", asked(AGREED, agreed=consent(shown=(OLD, IDS_2))), "no longer valid", "--plan"),
    ("no-discard-without-consent", asked(kept(split({"identifiers": None}))), "no longer valid", "--plan"),
    ("no-discard-without-consent", asked(AGREED, agreed=consent(by=NOTHING_CHANGED)), "now it has changes", "--victim"),
    ("one-victim", asked(kept(split(), nodes=(ONE,))), f"{OTHER} has no record", "--plan"),
    (
        "one-victim",
        asked(kept(split(), consent(ONE))),
        f"{ONE} on record as the victim, not {OTHER}",
        f"--victim {ONE}",
    ),
    (
        "one-victim",
        asked(UNREAD),
        f"record on {OTHER} cannot be read: /var/lib/orchestrate/recovery/r0",
        f"on {OTHER}: mv /var/lib/",
    ),
    ("one-victim", asked(kept(split(), consent(shown=(OLD, IDS_2)))), "an earlier recovery", "--plan"),
    ("victim-is-idle", asked(kept(split(None, {"role": Role.PRIMARY}))), f"{OTHER} is Primary", "drbdadm secondary r0"),
    ("victim-is-idle", asked(kept(split(None, {"role": Role.UNKNOWN}))), "could not be read", "look again"),
    (
        "victim-is-idle",
        asked(kept(split(None, {"disk": DiskState.DISKLESS, "holders": ("dm-0",)})), Step(SAVE, OTHER, "r0")),
        "in use by dm-0",
        "orchestrate explain",
    ),
    (
        "never-discard-the-only-good",
        asked(kept(split({"disk": DiskState.INCONSISTENT}))),
        f"{OTHER} has the only good copy",
        "as the victim instead",
    ),
    (
        "never-discard-the-only-good",
        asked(kept(split({"disk": DiskState.UNKNOWN}))),
        "only good copy",
        "as the victim instead",
    ),
    (
        "never-discard-the-only-good",
        asked(kept(split({"identifiers": evolve(IDS_1, flags=frozenset({MetadataFlag.CONSISTENT}))}))),
        "is not complete",
        "repair it",
    ),
    ("never-discard-the-only-good", asked(kept(split({"touched": True}))), "behind DRBD's back", "repair it"),
    ("never-discard-the-only-good", asked(kept(split({"suspended": True}))), "suspended", "orchestrate status"),
    ("save-before-discard", asked(AGREED, ledger=RunLedger()), "are not saved", "recover-splitbrain r0"),
    ("save-before-discard", asked(kept(split(), saved="archive:0")), "has no record", "again"),
    (
        "save-before-discard",
        asked(kept(split(None, {"out_of_sync": None})), ledger=RunLedger()),
        "are not saved",
        "recover-splitbrain r0",
    ),
    (
        "discards-the-victim-only",
        asked(kept(split({"out_of_sync": 0})), **LEAST),
        "after-sb-0pri discard-least-changes",
        "drbdadm adjust r0",
    ),
    (
        "discards-the-victim-only",
        asked(kept(split({"identifiers": LONG_AGO[0]}, {"identifiers": LONG_AGO[1]}))),
        "no longer knows which blocks",
        "by hand",
    ),
    (
        "save-before-discard",
        asked(
            kept(split({"identifiers": LONG_AGO[0]}, {"identifiers": LONG_AGO[1], "out_of_sync": 0})),
            ledger=RunLedger(),
        ),
        "are not saved",
        "recover-splitbrain r0",
    ),
    ("discards-the-victim-only", asked(kept(split(None, {"identifiers": IDS_1}))), "in sync", "nothing was connected"),
    (
        "discards-the-victim-only",
        asked(kept(split(None, {"identifiers": Identifiers(0xE0, 0, (0xF0, 0xF2), GOOD)}))),
        "unrelated",
        "nothing was connected",
    ),
)
LOSSES = frozenset(name for name, *_ in REFUSES)
HANGS = "fence-the-hung-victim-only"


def hung(*nodes: str, one: dict[str, Any] | None = None) -> ClusterFacts:
    """Agreed, on record, and a mount hangs on these nodes."""
    from fixtures.situations.stacked import read_stack, with_stack

    seen = kept(split(one))
    for name in NAMES:
        node = with_stack(seen.node(name), read_stack({}, NAMES), None)
        seen = seen.with_node(
            node.with_layer(LayerFact("mount opt", Layer.HUNG, "lockspaces stopped")) if name in nodes else node
        )
    return seen
