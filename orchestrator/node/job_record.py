"""Reads, writes and describes the record of a long job. The scripts on the node are `look_job.sh` and `job.sh`."""

from __future__ import annotations

import json
import re
from typing import Any

from attrs import asdict

from orchestrator.node.lease import format_start_time
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.sanitize import sanitize_text
from states.model.job import ROLLING_KINDS, Job, JobKind, JobRecord
from states.rules.jobs import SeenJob, advice_to_finish

SUFFIX = ".job"
RECORD = re.compile(r"([0-9]{1,15})(?: (\S+) (.*))?")
SIGN_OF_LIFE = re.compile(r"(\S+) (\S+) ([0-9]{1,15}) (?:([0-9]{1,3})|-) \S+")
LATEST_SECONDS = 10**11


def job_to_record(job: Job) -> str:
    """Return the JSON of a record. The holder stands before it, where a shell can read it."""
    return json.dumps(_record_fields(job))


def _record_fields(job: Job) -> dict[str, object]:
    fields = asdict(job) | {"kind": job.kind.value, "earlier": tuple(map(_record_fields, job.earlier))}
    return {name: value for name, value in fields.items() if name != "holder" and value not in ("", ())}


def parse_jobs(sections: OutputSections, boot_id: str, uptime: float) -> tuple[JobRecord, ...]:
    """Parse what `look_jobs` has printed. A damaged record counts as ended, so that it cannot block the pair."""
    records = []
    for file in (heading.removeprefix("job ") for heading in sections.found if heading.startswith("job ")):
        if (record := RECORD.match(sections.found[f"job {file}"].strip())) is None:
            continue
        number, holder, text = record.groups("")
        sign = SIGN_OF_LIFE.fullmatch(sections.found.get(f"job-alive {file}", "").strip())
        has_holder = sign is not None and (sign[1], sign[2]) == (holder, boot_id) and int(sign[3]) > uptime
        percent = int(sign[4]) if sign is not None and has_holder and sign[4] else None
        job, works = _job_from_record(holder, text), f"job-works {file}" in sections.found
        records.append(JobRecord(file.removesuffix(SUFFIX), int(number), job, has_holder, works, percent))
    return tuple(records)


def _job_from_fields(holder: str, found: dict[str, Any]) -> Job:
    return Job(
        JobKind(found["kind"]),
        holder,
        since=int(found["since"]),
        is_left_to_node=bool(found["is_left_to_node"]),
        by=_text(found["by"]),
        node=_text(found["node"]),
        stage=_text(found.get("stage", "")),
        doing=_text(found["doing"]),
        boot_id=_text(found.get("boot_id", "")),
        resource=_text(found.get("resource", "")),
        nodes=tuple(map(_text, found.get("nodes", ()))),
        arguments=tuple(map(_text, found.get("arguments", ()))),
        services=tuple(map(_text, found.get("services", ()))),
        earlier=tuple(_job_from_fields(holder, one) for one in found.get("earlier", ())),
    )


def _job_from_record(holder: str, text: str) -> Job | None:
    try:
        job = _job_from_fields(holder, json.loads(text))
    except (KeyError, TypeError, ValueError, OverflowError):
        return None
    return job if all(map(_is_plausible, (job, *job.earlier))) else None


def _is_plausible(job: Job) -> bool:
    has_its_turn = job.node in job.nodes or not (job.nodes or job.kind in ROLLING_KINDS)
    return has_its_turn and 0 <= job.since < LATEST_SECONDS


def _text(value: object) -> str:
    return sanitize_text(str(value))


def describe_job(seen: SeenJob) -> str:
    """Return two sentences: which job runs or was interrupted, and how far it has come. They name no file."""
    job, name = seen.job, seen.job.kind.words
    subject = f"{name[0].upper()}{name[1:]} ({job.by}, since {format_start_time(job.since)})"
    place = f" (node {len(job.nodes_done) + 1} of {len(job.nodes)})" if len(job.nodes) > 1 else ""
    if not seen.runs:
        return f"{subject} was interrupted. {job.node}{place} was {job.doing}."
    percent = "" if seen.percent is None else f": {seen.percent} %"
    return f"{subject} is running. {job.node}{place} is {job.doing}{percent}."


def job_to_json(seen: SeenJob) -> dict[str, object]:
    """Return an element of `jobs` in `status --json`."""
    job = seen.job
    return {
        "kind": job.kind.value,
        "runs": seen.runs,
        "by": job.by,
        "since": job.since,
        "nodes": list(job.nodes),
        "node": job.node,
        "stage": job.stage,
        "percent": seen.percent,
        "finish": list(advice_to_finish(job).command),
    }
