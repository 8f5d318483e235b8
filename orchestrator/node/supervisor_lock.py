"""Reads which supervisor watches a node (`look_supervisor_lock.sh`), and renews a supervisor's lock there.

The lock itself is taken by the follower (`watching` in follow/follow.sh), and ends with it.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Collection

from orchestrator.remote_command import Command, CommandEffect, builtin_command
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import sanitize_text
from states.health.problem_kinds import alarm_from_record, alarm_to_record
from states.model.problem import Problem, worst_first
from states.model.supervisor_status import LOCK_EXPIRES_SECONDS, SupervisorIdentity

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
