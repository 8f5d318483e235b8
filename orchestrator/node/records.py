"""Reads what a node has on record, and which supervisor watches it."""

from __future__ import annotations

import json
import re
import zlib
from collections.abc import Collection
from functools import lru_cache

from orchestrator.remote_command import Command, CommandEffect, builtin_command
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import sanitize_text
from states.health.problem_kinds import alarm_from_record, alarm_to_record
from states.model.drill_record import DrillRecord, DrillResult
from states.model.problem import Problem, worst_first
from states.model.running_config import SERVICE_PART_KINDS, RecordsOnNode, ServicePart, ServiceRecord
from states.model.supervisor_status import LOCK_EXPIRES_SECONDS, SupervisorIdentity

# Reads and writes a node's records of services, of unguarded peers and of the last drill. Pure. The script on the
# node is `look_records.sh`.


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


# Reads which supervisor watches a node (`look_supervisor_lock.sh`), and renews a supervisor's lock there.
#
# The lock itself is taken by the follower (`watching` in follow/follow.sh), and ends with it.


SCRIPT = read_scripts("node/look_supervisor_lock.sh")
MOST_NOTED_ALARMS = 4


def parse_supervisor_lock(text: str) -> SupervisorIdentity | None:
    """The supervisor of the section `watcher`. None if there is none, or if its lock has run out."""
    line, _, noted = text.strip().partition("\n")
    words = line.split()
    if len(words) < 3:
        return None
    holder, age, digest, *who = words
    if age.isascii() and age.isdecimal() and int(age[:12]) > LOCK_EXPIRES_SECONDS:
        return None
    return SupervisorIdentity(
        holder, who[1] if len(who) > 1 else "", "" if digest == "-" else digest, _parse_noted_alarms(noted)
    )


RENEW_SECONDS = 2.5
"""Between two signs of life, so that two of them may be lost before the lock runs out."""
RENEW_SCRIPT = f"""\
read -r holder _ <{RECORD_PATHS["WATCHING_FILE"]} && [ "$holder" = "$1" ] || return 75
read -r uptime _ </proc/uptime
printf '%s %s %s\\n%s\\n' "$1" "${{uptime%.*}}" "$2" "$3" 1<>{RECORD_PATHS["WATCHING_FILE"]}.alive"""
"""Arguments: HOLDER DIGEST ALARMS. The file is overwritten and not emptied, so that a reader always finds a line."""


def renew_lock_command(node: str, holder: str, digest: str, alarms: str) -> Command:
    """The command that renews a supervisor's lock on a node. It fails if another supervisor has the lock.
    `alarms`: see `alarms_line`."""
    return builtin_command(node, RENEW_SCRIPT, (holder, digest, alarms), CommandEffect.IDEMPOTENT, LOCK_EXPIRES_SECONDS)


def alarms_line(alarms: Collection[Problem]) -> str:
    """Return the line that notes a supervisor's alarms on a node, in the form CHECKSUM JSON. A supervisor that stands
    by looks at the nodes when the checksum of all alarms changes. The JSON has those that only the leader knows,
    without their evidence, because every user of a node may read it."""
    own = worst_first(one for one in alarms if one.kind.only_leader_knows)[:MOST_NOTED_ALARMS]
    records = [alarm_to_record(one) | {"evidence": ""} for one in own]
    return f"{zlib.crc32(repr(sorted(one.key for one in alarms)).encode()):08x} {json.dumps(records)}"


def _parse_noted_alarms(text: str) -> tuple[Problem, ...]:
    """Parse the alarms that a supervisor has noted. Empty if the line is torn, or if the supervisor's version notes
    none."""
    try:
        records = [{key: sanitize_text(value) for key, value in one.items()} for one in json.loads(text)]
        return tuple(map(alarm_from_record, records))
    except (ValueError, TypeError, KeyError, AttributeError):
        return ()
