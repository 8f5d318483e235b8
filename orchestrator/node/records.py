"""Reads and writes a node's records of services, of unguarded peers and of the last drill. Pure. The script on the node
is `look_records.sh`."""

from __future__ import annotations

import re
from functools import lru_cache

from states.model.drill_record import DrillRecord, DrillResult
from states.model.running_config import SERVICE_PART_KINDS, RecordsOnNode, ServicePart, ServiceRecord

DRILL_LINE = re.compile(
    rf"^drill ([0-9]{{1,11}}) ({'|'.join(one.value for one in DrillResult)}) (\S+) (\S+) (-|[0-9]{{1,9}}\.[0-9]) ?(.*)$",
    re.MULTILINE,
)
ADDRESS_PAUSE = re.compile(r"([0-9a-f.:]+)=([0-9]{1,9}\.[0-9])")
"""These stand where a drill that has failed has its reason."""


@lru_cache(256)
def parse_node_records(text: str | None) -> RecordsOnNode | None:
    """The records in a look; None if it has no such section. A line that cannot be read is left out."""
    if text is None:
        return None
    notes, *services = f"\n{text}".split("\nstarted ")
    lines = (line.split(maxsplit=3) for line in notes.splitlines())
    return RecordsOnNode(
        tuple(filter(None, map(_parse_service_record, services))),
        tuple((words[1], words[2], words[3]) for words in lines if len(words) == 4 and words[0] == "unguarded"),
        _parse_drill_record(notes),
        tuple(re.findall(r"^verified (\S+) (.*)$", notes, re.MULTILINE)),
        tuple((job, int(at)) for job, at in re.findall(r"^last ([a-z-]+) ([0-9]{1,11})\b", notes, re.MULTILINE)),
    )


def _parse_drill_record(notes: str) -> DrillRecord | None:
    found = DRILL_LINE.search(notes)
    if found is None:
        return None
    at, result, crashed, standby, pause, rest = found.groups()
    failed, seconds = result == DrillResult.FAILED.value, None if pause == "-" else float(pause)
    each = () if failed else tuple((address, float(took)) for address, took in ADDRESS_PAUSE.findall(rest))
    return DrillRecord(int(at), DrillResult(result), crashed, standby, seconds, rest if failed else "", each)


def format_drill_record(record: DrillRecord) -> str:
    """The line that a node keeps."""
    pause = "-" if record.pause_seconds is None else f"{record.pause_seconds:.1f}"
    rest = record.why.split() or [f"{address}={seconds:.1f}" for address, seconds in record.address_pauses]
    return " ".join((str(record.at), record.result.value, record.crashed, record.standby, pause, *rest))


def drill_to_json(record: DrillRecord | None) -> dict[str, object] | None:
    """Return a drill's record as JSON data, for `drill --json` and `status --json`."""
    if record is None:
        return None
    return {
        "at": record.at,
        "result": record.result.value,
        "crashed": record.crashed,
        "standby": record.standby,
        "pause_seconds": record.pause_seconds,
        "summary": record.summary,
        **({"address_pauses": dict(record.address_pauses)} if record.address_pauses else {}),
    }


def _parse_service_record(text: str) -> ServiceRecord | None:
    resource, *rest = text.splitlines() or [""]
    lines = [line.partition(" ")[::2] for line in rest]
    head = dict(lines)
    if not (resource and head.get("service") and head.get("minor", "").isdecimal()):
        return None

    def parse_service_parts(found: list[tuple[str, str]]) -> tuple[ServicePart, ...]:
        return tuple(ServicePart(kind, name) for kind, name in found if kind in SERVICE_PART_KINDS and name)

    retired, running = (
        parse_service_parts([words.partition(" ")[::2] for first, words in lines if first == mark])
        for mark in ("retired", "running")
    )
    return ServiceRecord(
        resource,
        head.get("cluster", ""),
        head["service"],
        int(head["minor"]),
        parse_service_parts(lines),
        retired,
        running,
        ("running", f"minor {head['minor']}") in lines,
    )


def format_service_record(record: ServiceRecord) -> str:
    """A record as the node keeps it."""
    return "\n".join(
        (
            f"cluster {record.cluster}",
            f"service {record.service}",
            f"minor {record.minor}",
            *(f"{part.kind} {part.name}" for part in record.parts),
            *(f"retired {part.kind} {part.name}" for part in record.retired),
        )
    )
