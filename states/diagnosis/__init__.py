"""Why two sides of a resource are not (rightly) connected, from both sides' facts: pure, and total.

    causes      the kinds, and the table that tells them apart
    signatures  a handshake or a resync that gets nowhere
    sayings     one sentence, and what to type next
    evidence    what it rests on
    words       numbers, times and identifiers in words

What the two sides' data are to each other is asked of `states.handshake`, which knows DRBD's own comparison. What could
not be read makes the cause UNKNOWN (or leaves it to the kernel's own word), never HEALTHY.
"""

from __future__ import annotations

import shlex

from attrs import frozen

from states.diagnosis.cause_explanations import EXPLAINER_BY_CAUSE
from states.diagnosis.causes import Cause, PairUnderDiagnosis, first_matching_cause
from states.diagnosis.evidence import evidence_lines
from states.machines.resource_pair import Pair
from states.model.facts import ClusterFacts
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind
from states.rules.config_safety_rules import is_only_watched
from states.rules.other_cluster_managers import find_resource_manager

REPAIR_BY_HAND_TEXT = (
    "repair it with drbdadm: of more than two copies, `orchestrate` changes only three with one volume and protocol C"
)


@frozen
class Diagnosis:
    """What is wrong between two sides. `advice` is empty where nothing is."""

    kind: Cause
    summary: str
    evidence: tuple[str, ...]
    advice: Advice

    @property
    def advice_text(self) -> str:
        """The advice in words."""
        return str(self.advice)


def diagnose(pair: Pair, facts: ClusterFacts) -> Diagnosis:
    """The diagnosis of one pair. Never raises for what was seen, or could not be."""
    case = PairUnderDiagnosis(pair, facts)
    kind, summary, advice = _cause_summary_and_advice(case)
    return Diagnosis(kind, summary, evidence_lines(case), advice)


def diagnose_without_evidence(pair: Pair, facts: ClusterFacts) -> tuple[Cause, str, Advice]:
    """Kind, sentence and command, without the evidence."""
    return _cause_summary_and_advice(PairUnderDiagnosis(pair, facts))


def _cause_summary_and_advice(case: PairUnderDiagnosis) -> tuple[Cause, str, Advice]:
    cause = first_matching_cause(case)
    summary, advice = EXPLAINER_BY_CAUSE[cause](case)
    if cause is not Cause.HEALTHY and is_only_watched(case.facts, case.pair.wanted):
        return cause, summary, Advice(first=ManualTask(ManualTaskKind.DECIDE, REPAIR_BY_HAND_TEXT))
    found = find_resource_manager(case.facts, case.pair.wanted.name)
    if found is None or advice.command[: len(UP)] != UP:
        return cause, summary, advice
    # only its owner tells the other program what to do
    words = str(advice).removesuffix(shlex.join(advice.command)) + found.format_command(found.manager_commands.up)
    return cause, summary, Advice(first=ManualTask(ManualTaskKind.DECIDE, words))


__all__ = ["Cause", "Diagnosis", "diagnose", "diagnose_without_evidence"]
