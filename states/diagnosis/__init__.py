"""Why two sides of a resource are not (rightly) connected, from both sides' facts: pure, and total.

    causes      the kinds, and the table that tells them apart
    signatures  a handshake or a resync that gets nowhere
    sayings     one sentence, and what to type next
    evidence    what it rests on
    words       numbers, times and identifiers in words

What the two sides' data are to each other is asked of `states.handshake`, which knows DRBD's own comparison. What could not
be read makes the cause UNKNOWN (or leaves it to the kernel's own word), never HEALTHY.
"""

from __future__ import annotations

import re

from attrs import frozen

from states.diagnosis.causes import Case, Cause, cause_of
from states.diagnosis.evidence import evidence
from states.diagnosis.sayings import SAYINGS
from states.facts import ClusterFacts
from states.machines.pair import Pair
from states.remedy import Advice, ByHand, Task
from states.rules.managers import manager_of

BY_HAND = "repair it with drbdadm: `orchestrate` only looks at a resource of more than two copies that it did not define"


@frozen
class Diagnosis:
    """What is wrong between two sides. `advice` is empty where nothing is."""

    kind: Cause
    summary: str
    evidence: tuple[str, ...]
    advice: Advice

    @property
    def type_next(self) -> str:
        """The advice in words."""
        return str(self.advice)


def diagnose(pair: Pair, facts: ClusterFacts) -> Diagnosis:
    """The diagnosis of one pair. Never raises for what was seen, or could not be."""
    case = Case(pair, facts)
    kind, summary, advice = _said(case)
    return Diagnosis(kind, summary, evidence(case), advice)


def in_short(pair: Pair, facts: ClusterFacts) -> tuple[Cause, str, Advice]:
    """Kind, sentence and command, without the evidence."""
    return _said(Case(pair, facts))


def _said(case: Case) -> tuple[Cause, str, Advice]:
    cause = cause_of(case)
    summary, advice = SAYINGS[cause](case)
    if case.pair.wanted.is_link and cause is not Cause.HEALTHY and case.pair.wanted.as_found:
        return cause, summary, Advice(first=Task(ByHand.DECIDE, BY_HAND))
    found = manager_of(case.facts, case.pair.wanted.name)
    if found is None or "orchestrate up" not in str(advice):
        return cause, summary, advice
    words = re.sub(r"orchestrate up( --[\w-]+)*", found.typed(found.ways.up), str(advice))
    return cause, summary, Advice(first=Task(ByHand.DECIDE, words))  # the other program is its owner's to tell


__all__ = ["Cause", "Diagnosis", "diagnose", "in_short"]
