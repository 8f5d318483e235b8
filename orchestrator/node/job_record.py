"""Reads, writes and describes the record of a long job. The scripts on the node are `look_job.sh` and `job.sh`."""

from __future__ import annotations

import json
import re

from attrs import asdict

from orchestrator.node.lease import format_start_time
from orchestrator.text.output_sections import OutputSections
from states.model.job import JOB_NAMES, NO_JOB, STAGE_WORDS, Job, JobKind, JobOnNode, JobStage
from states.rules.jobs import SeenJob

RECORD = re.compile(r"([0-9]{1,15})(?: (\S+) (.*))?")
SIGN_OF_LIFE = re.compile(r"(\S+) (\S+) ([0-9]{1,15}) (?:([0-9]{1,3})|-)")
LATEST_SECONDS = 10**11


def job_to_record(job: Job) -> str:
    """Return the JSON of a record. The holder stands before it, where a shell can read it."""
    fields = asdict(job) | {"kind": job.kind.value, "stage": job.stage.value}
    del fields["holder"]
    return json.dumps(fields)


def parse_job(sections: OutputSections, boot_id: str, uptime: float) -> JobOnNode:
    """Parse what `look_job` has printed. A damaged record counts as none, so that it cannot block the pair."""
    record = RECORD.match((sections.get("job") or "").strip())
    if record is None:
        return NO_JOB
    job = _job_from_record(record[2] or "", record[3] or "")
    sign = SIGN_OF_LIFE.fullmatch((sections.get("job-alive") or "").strip())
    works = sections.get("job-works") is not None
    if sign is None or (sign[1], sign[2]) != (record[2], boot_id) or int(sign[3]) <= uptime:
        return JobOnNode(int(record[1]), job, works=works)
    return JobOnNode(int(record[1]), job, has_holder=True, works=works, percent=int(sign[4]) if sign[4] else None)


def _job_from_record(holder: str, text: str) -> Job | None:
    try:
        found = json.loads(text)
        job = Job(
            JobKind(found["kind"]),
            holder,
            str(found["by"]),
            int(found["since"]),
            tuple(map(str, found["nodes"])),
            str(found["node"]),
            JobStage(found["stage"]),
            str(found["boot_id"]),
            bool(found["reboots"]),
        )
    except (KeyError, TypeError, ValueError, OverflowError):
        return None
    return job if job.node in job.nodes and 0 <= job.since < LATEST_SECONDS else None


def describe_job(seen: SeenJob) -> str:
    """Return two sentences: which job runs or was interrupted, and how far it has come."""
    job = seen.job
    name = JOB_NAMES[job.kind]
    subject = f"{name[0].upper()}{name[1:]} ({job.by}, since {format_start_time(job.since)})"
    place = f" (node {len(job.nodes_done) + 1} of {len(job.nodes)})" if len(job.nodes) > 1 else ""
    if not seen.runs:
        return f"{subject} was interrupted. {job.node}{place} was {STAGE_WORDS[job.stage]}."
    percent = "" if seen.percent is None else f": {seen.percent} %"
    return f"{subject} is running. {job.node}{place} is {STAGE_WORDS[job.stage]}{percent}."


def job_to_json(seen: SeenJob) -> dict[str, object]:
    """Return the key `job` of `status --json`."""
    job = seen.job
    return {
        "kind": job.kind.value,
        "runs": seen.runs,
        "by": job.by,
        "since": job.since,
        "nodes": list(job.nodes),
        "node": job.node,
        "stage": job.stage.value,
        "percent": seen.percent,
    }
