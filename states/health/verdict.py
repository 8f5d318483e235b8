"""The one answer about a pair: what clients have, the lowest cause, whether it repairs itself, and what to do."""

from __future__ import annotations

import re
from collections.abc import Iterable

from attrs import evolve, frozen

from states.diagnosis import Cause
from states.health.data_safety import CopiesState, DataSafety, cluster_data_safety
from states.health.problem_kinds import DIVERGED, LAYER_FAILED, SPLIT_BRAIN, UNRELATED
from states.health.self_repair import self_repair_seen
from states.health.serving_summary import ServingSummary, summarize_serving
from states.health.unserved import WRITES_WAIT
from states.health.what_if import Forecaster
from states.health.worst_node_pair import diagnose_worst_node_pair
from states.model.problem import Depth, Problem, Severity, causes_first
from states.model.remedy import Advice
from states.planning.next_step_advice import next_step
from states.subjects.symptoms.problems import LARGE_PACKETS_LOST, PACKETS_LOST, next_step_with_symptoms

NAME_OF_RULE = re.compile(r" \(rule [a-z-]+\)")


@frozen
class Verdict:
    """`cause`: the lowest fault of nodes, network, copies and layers, with the severity of the worst that follows from
    it. `others`: the problems that do not follow from it. `problems`: all, the causes first. `advice`: None
    if everything runs."""

    serving: ServingSummary
    data: DataSafety
    cause: Problem | None
    others: tuple[Problem, ...]
    problems: tuple[Problem, ...]
    repairs_itself: bool
    advice: Advice | None


def reach_verdict(pair: Forecaster, alarms: Iterable[Problem], probed: Iterable[Problem] = ()) -> Verdict:
    """`alarms`: those of the facts. `probed`: what the probes have found."""
    goal, facts, probed = pair.goal, pair.facts, tuple(probed)
    problems = causes_first(dict.fromkeys((*alarms, *probed)))
    serious = [one for one in problems if one.severity is not Severity.NOTICE]
    chain = [one for one in serious if one.depth or one.kind.comes_first]
    chain = chain or [one for one in problems if one.depth and one not in probed]
    cause = _with_diagnosis(pair, chain) if chain else None
    # a cause that lies lower keeps a layer from starting, but does not make it fail
    has_own_fault = cause is None or cause.kind not in (SPLIT_BRAIN, DIVERGED, UNRELATED)
    consequences = [one for one in chain[1:] if not (one.kind is LAYER_FAILED and has_own_fault)]
    others = [one for one in serious if one not in (*chain[:1], *consequences)]
    repair = self_repair_seen(pair)
    advice = repair.next_step(next_step_with_symptoms(next_step(goal, facts), probed))
    repairs_itself = advice is not None and advice.first is not None and advice.first in (repair.take_over, repair.wait)
    if cause is not None and cause.kind is SPLIT_BRAIN and repairs_itself and cause.about not in repair.recovers:
        advice, repairs_itself = cause.advice, False
    serving, data = summarize_serving(goal, facts), cluster_data_safety(goal, facts)
    only_copies = bool(serving.nodes) and data.copies is CopiesState.COPYING
    if cause is not None and cause.kind in (LARGE_PACKETS_LOST, PACKETS_LOST) and only_copies:
        advice, repairs_itself = cause.advice, False  # that copy would never end
    return Verdict(serving, data, cause, tuple(map(_without_rule, others)), problems, repairs_itself, advice)


def _with_diagnosis(pair: Forecaster, chain: list[Problem]) -> Problem:
    """An alarm names a state, and the diagnosis says how DRBD has got into it."""
    cause = evolve(chain[0], severity=max((one.severity for one in chain), key=lambda one: one.rank))
    diagnoses = ((one.name, diagnose_worst_node_pair(pair.facts, one)) for one in pair.goal.resources)
    ill = {name: one for name, one in diagnoses if one.kind is not Cause.HEALTHY}
    is_of_drbd = cause.depth in (Depth.COPIES, Depth.CLIENTS) and not cause.kind.comes_first
    if is_of_drbd and cause.about in ill and cause.kind is not WRITES_WAIT:
        return evolve(cause, evidence=ill[cause.about].summary)
    return _without_rule(cause)


def _without_rule(problem: Problem) -> Problem:
    return evolve(problem, evidence=NAME_OF_RULE.sub("", problem.evidence))
