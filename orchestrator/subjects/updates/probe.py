"""Judges the updates that are held back. If a supervisor asks, it also installs them at night.

All that it knows is on the nodes, so another supervisor can go on at any moment.
"""

from __future__ import annotations

import time

from orchestrator.config import Config
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.run.journal import Journal
from orchestrator.subjects.updates.hold_back import note_setback, read_held_updates
from states.model.facts import ClusterFacts
from states.rules.jobs import seen_nightly_job
from states.subjects.updates.nightly import (
    UPDATES_NOT_INSTALLED,
    HeldUpdates,
    are_automatic,
    is_settled,
    last_setback,
    present_night,
    updates_problem,
)

ASK_SECONDS = 120


async def _ask_updates(question: Question) -> Answer:
    config, transport = question.config, question.remote.transport
    names = [node.name for node in question.facts.nodes if node.waiting_updates is not None]
    found, why_nobody = await read_held_updates(transport, names), _why_nobody_installs(question)
    if question.journal is not None and await _keep_schedule(question, question.journal, found, why_nobody):
        found = await read_held_updates(transport, names)
    answered = {one.node for one in found}
    may_miss_some = not answered >= set(names) or not set(question.reachable) >= set(config.storage_nodes)
    problem = updates_problem(found, why_nobody, question.now, has_all=not may_miss_some)
    coming = f"The supervisor installs the waiting updates by itself, at {config.supervise.update_hours}."
    return Answer(
        question.keep_raised(filter(None, [problem]), lambda _: may_miss_some),
        unheard=frozenset(names) - answered,
        activities=(coming,) if problem is None and are_automatic(found) else (),
    )


def _why_nobody_installs(question: Question) -> str:
    section = question.config.supervise
    if not (question.may_repair or section.on_nodes or any(node.watcher for node in question.facts.nodes)):
        return "no supervisor runs that would install them at night"
    if {section.policy, *section.resources.values(), *section.layers.values()} != {"repair"}:
        return "the supervisor installs nothing, because [supervise] does not let it repair everything"
    return "" if section.update_window else "`update_hours` in [supervise] is empty"


async def _keep_schedule(question: Question, journal: Journal, found: list[HeldUpdates], why_nobody: str) -> bool:
    """Do what is due, and return whether anything was."""
    local, setback = time.localtime(question.now), last_setback(found)
    second_of_day = 3600 * local.tm_hour + 60 * local.tm_min + local.tm_sec
    night = present_night(question.config.supervise.update_window, question.now, second_of_day)
    if (job := seen_nightly_job(question.facts)) is not None:
        if job.runs:
            return False
        night = None
    elif setback is not None and is_settled(found) and len(found) == len(question.config.storage_nodes):
        await note_setback(question.remote.transport, (one.node for one in found), None)
        return True
    elif why_nobody or night is None or not are_automatic(found) or not night.is_attempt_due(setback, question.now):
        return False
    if question.find_alarms is None:
        raise ValueError("only a supervisor installs updates at night")
    from orchestrator.subjects.updates.nightly import NightlyUpdate  # `status` must not wait for it

    update = NightlyUpdate.of(question, journal, setback, question.find_alarms)
    await (update.give_up_if_interrupted() if night is None else update.attempt(night))
    return True


def _has_held_updates(config: Config, facts: ClusterFacts) -> bool:
    may_hold = any(node.waiting_updates is not None for node in facts.nodes)
    return config.supervise.policy != "off" and may_hold


PROBES = (
    Probe(
        "updates",
        _ask_updates,
        AlarmRule(
            (UPDATES_NOT_INSTALLED,),
            _has_held_updates,
            every_seconds=ASK_SECONDS,
            first_after_seconds=30,  # a supervisor that has just begun to lead may have to take over
            only_at_rest=True,
        ),
    ),
)
