"""Asks the nodes what their kernels and their clients have met."""

from __future__ import annotations

from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question, is_watched
from orchestrator.subjects.symptoms.read import find_symptoms
from states.health.unserved import SHARE_REFUSES
from states.model.problem import LayerOnNode, Problem, SideOf
from states.subjects.symptoms.problems import ALARM_KINDS as SYMPTOM_KINDS
from states.subjects.symptoms.problems import QUIET_SECONDS, is_explained_by_maintenance


async def _ask_symptoms(question: Question) -> Answer:
    """Ask the nodes for symptoms. A lost node keeps its own alarms, but not those of a resource, because the other node
    may go on without it."""
    config, facts = question.config, question.facts
    # a share that is open would be in the way of somebody who unmounts it
    spared = [node.name for node in facts.nodes if node.maintenance and question.may_repair]
    found = await find_symptoms(question.remote, facts, question.now, notes=question.thorough, spared=spared)
    unheard = set(question.running) - found.answered
    unseen = set(config.storage_nodes) - set(question.reachable) - facts.nodes_fenced

    def is_unchecked(alarm: Problem) -> bool:
        if not isinstance(alarm.subject, LayerOnNode | SideOf):
            return bool(unheard)
        if alarm.code != SHARE_REFUSES.code:
            return alarm.subject.node in unheard | unseen
        described = (*(f"share {name}" for name in config.share), *(f"export {name}" for name in config.export))
        is_described = any(alarm.about == f"{one} on {alarm.where}" for one in described)
        return is_described and alarm.subject.node in found.shares_untried | unseen

    return Answer(question.keep_raised(found.problems, is_unchecked), unheard=frozenset(unheard))


PROBES = (
    Probe(
        "symptoms",
        _ask_symptoms,
        AlarmRule(
            SYMPTOM_KINDS,
            lambda config, facts: (
                is_watched(config, facts) and not all(facts.node(name).maintenance for name in config.storage_nodes)
            ),
            every_seconds=120,
            must_last_seconds=20,
            first_after_seconds=120,
            while_raised_seconds=20,
            only_at_rest=True,
            quiet_seconds=QUIET_SECONDS,
            excuses=lambda config, facts, one: is_explained_by_maintenance(config.storage_nodes, facts, one),
        ),
    ),
)
