"""Judges the backups. If a supervisor asks, it also starts the one that is due.

All that it knows is on the nodes, so another supervisor can go on at any moment.
"""

from __future__ import annotations

import time
from contextlib import suppress

from attrs import evolve

from orchestrator.errors import LeaseHeldError, RefusedError, StepFailedError
from orchestrator.node.lease import own_holder_id
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.backup.nodes import BackupNodes, KnownBackups, NodeFailedError, schedule_of
from states.model.resync_estimate import format_time_left
from states.model.supervisor_status import SUPERVISOR_SUFFIX
from states.subjects.backup.place import section_of_place
from states.subjects.backup.problems import (
    ALARM_KINDS,
    PAUSED,
    RESTORE_UNFINISHED,
    backup_problems,
    describe_job,
    sheet_problems,
)

ASK_SECONDS = 30


async def _ask_backups(question: Question) -> Answer:
    """The places are asked in turn, because a pair makes one backup at a time."""
    places = question.config.backup_places if question.config.backup.repository else ()
    answers = [await _ask_place(question, place) for place in places]
    return Answer(
        (one for answer in answers for one in answer.problems),
        silent=frozenset(one for answer in answers for one in answer.silent),
        unheard=frozenset(one for answer in answers for one in answer.unheard),
        activities=tuple(dict.fromkeys(one for answer in answers for one in answer.activities)),
    )


async def _ask_place(question: Question, place: str) -> Answer:
    config, subject = question.config, section_of_place(place)
    nodes = BackupNodes.of(question.remote.transport, config, place)
    names = [name for name in question.reachable if name in config.storage_nodes]
    known = await nodes.read(names)
    if not known.copies:
        return Answer(silent=frozenset({subject}), unheard=frozenset(question.running))
    if question.journal is not None and known.job is None:
        try:
            known = await _keep_schedule(question, question.journal, nodes, known)
        except NodeFailedError as error:
            known = evolve(known, record=evolve(known.record, backup_failure=error.failure))
    is_watched = question.may_repair or config.supervise.on_nodes
    schedule = schedule_of(nodes.section)
    found = backup_problems(
        schedule,
        known.current_record,
        known.job,
        question.now,
        is_watched=is_watched,
        is_paused=known.is_paused,
        place=place,
    )
    may_miss_job = any(name not in known.copies for name in question.running)
    problems = question.keep_raised(
        (*found, *sheet_problems(known.record, nodes.section.sheet_digest, place)),
        lambda one: may_miss_job and not place and one.code == RESTORE_UNFINISHED.code,
    )
    job = known.job
    activities = [describe_job(job)] if job and not job.restores else []
    if place and (last := known.record.backup):  # the look has the age of the first place
        activities.append(f"the last backup to {place} was made {format_time_left(abs(question.now - last.at))} ago")
    if known.may_unplug and known.record.backup is not None and job is None:
        activities.append(f"no backup disk is in use on {nodes.section.node}, so you can unplug or change it")
    return Answer(problems, activities=(*activities, *[PAUSED] * (known.is_paused and bool(schedule.minutes))))


async def _keep_schedule(question: Question, journal: Journal, nodes: BackupNodes, known: KnownBackups) -> KnownBackups:
    """Give each node the newest record, and start a backup if one is due. Raises NodeFailedError if no node takes the
    record."""
    from orchestrator.run.job import JobSite
    from orchestrator.subjects.backup.start import (  # `status` must not wait for these
        BackupWish,
        serving_node,
        start_backup,
    )

    config, facts = question.config, question.facts
    known = await nodes.keep(known) if known.record.since else await nodes.keep(known, since=question.now)
    local, server = time.localtime(question.now), serving_node(config, facts)
    second_of_day = 3600 * local.tm_hour + 60 * local.tm_min + local.tm_sec
    is_due = schedule_of(nodes.section).is_due(known.record, question.now, second_of_day)
    if not is_due or known.is_paused or server is None or any(node.maintenance for node in facts.nodes):
        return known
    holder = f"{own_holder_id()}-backup{SUPERVISOR_SUFFIX}"  # not that of a repair, so that the lease keeps them apart

    # the alarm is made from the record. There, an attempt that has given way to a command counts as interrupted
    with suppress(RefusedError, StepFailedError, LeaseHeldError):
        await start_backup(
            JobSite(question.remote, journal, SilentProgressListener(), holder, question.clock),
            facts,
            known,
            BackupWish(nodes.place),
        )
    return await nodes.read(known.copies)


PROBES = (
    Probe(
        "backups",
        _ask_backups,
        AlarmRule(
            ALARM_KINDS,
            lambda config, _: bool(config.backup.repository) and config.supervise.policy != "off",
            every_seconds=ASK_SECONDS,
            first_after_seconds=ASK_SECONDS,  # a supervisor that has just begun to lead may have to take over
            only_at_rest=True,
            gives_way=True,
        ),
    ),
)
