"""A history as `history --json` prints it, and as the page and the report draw it.

Times are seconds since the epoch.
"""

from __future__ import annotations

from typing import Any

from states.history.incident_words import (
    KIND_WORDS,
    describe_cause,
    describe_drill,
    describe_past_job,
    describe_verify,
    incident_events,
    summarize_history,
    summarize_incident,
)
from states.history.incidents import History, Incident
from states.history.periods import ServiceLevel
from states.history.records import Deed

Document = dict[str, Any]


def history_to_json(history: History, most: int | None = None) -> Document:
    """`most`: only so many of the newest incidents get their words, and jobs are left out. `end` is null for what still goes on."""
    untold = 0 if most is None else len(history.incidents) - most
    drills = [{"at": one.at, "passed": bool(one.until), "summary": describe_drill(one)} for one in history.drills]
    return {
        "since": history.since,
        "until": history.until,
        "summary": summarize_history(history),
        "availability": history.availability,
        "seconds": {one.value: round(history.seconds(one), 3) for one in ServiceLevel},
        "unwatched": [
            {"start": one.start, "end": one.end} for one in history.periods if one.service is ServiceLevel.UNWATCHED
        ],
        "incidents": [
            _incident_times(one) | (_incident_words(one) if place >= untold else {})
            for place, one in enumerate(history.incidents)
        ],
        **({"drills": drills} if drills else {}),
        **({"jobs": list(map(_job_to_json, history.jobs))} if history.jobs and most is None else {}),
        "verifies": [
            {
                "at": one.at,
                "resource": one.about,
                "node": one.node,
                "blocks": one.blocks,
                "summary": describe_verify(one),
            }
            for one in history.verifies
        ],
    }


def _job_to_json(job: Deed) -> Document:
    times = {"at": job.at, "until": job.until or None}
    return {**times, "kind": job.about, "by": job.by, "end": job.end.value, "summary": describe_past_job(job)}


def _incident_times(incident: Incident) -> Document:
    return {
        "kind": incident.kind.value,
        "label": KIND_WORDS[incident.kind],
        "start": incident.start,
        "end": None if incident.ongoing else incident.end,
        "outages": [
            {"start": one.start, "end": None if one.ongoing else one.end, "planned": one.planned, "exact": one.exact}
            for one in incident.outages
        ],
    }


def _incident_words(incident: Incident) -> Document:
    return {
        "cause": describe_cause(incident),
        "summary": " ".join(summarize_incident(incident)),
        "events": [{"at": one.at, "summary": one.words} for one in incident_events(incident)],
    }
