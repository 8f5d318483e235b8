"""Reads which supervisor watches a node (`look_supervisor_lock.sh`), and renews a supervisor's lock there.

The lock itself is taken by the follower (`watching` in follow/follow.sh), and ends with it.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable

from orchestrator.remote_command import Command, CommandEffect, builtin_command
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.supervisor_status import LOCK_EXPIRES_SECONDS, SupervisorIdentity

SCRIPT = read_scripts("node/look_supervisor_lock.sh")


def parse_supervisor_lock(text: str) -> SupervisorIdentity | None:
    """The supervisor of the section `watcher`. None if there is none, or if its lock has run out."""
    words = text.split()
    if len(words) < 3:
        return None
    holder, age, digest, *who = words
    if age.isascii() and age.isdecimal() and int(age[:12]) > LOCK_EXPIRES_SECONDS:
        return None
    return SupervisorIdentity(holder, who[1] if len(who) > 1 else "", "" if digest == "-" else digest)


RENEW_SECONDS = 2.5
"""Between two signs of life, so that two of them may be lost before the lock runs out."""
RENEW_SCRIPT = f"""\
read -r holder _ <{RECORD_PATHS["WATCHING_FILE"]} && [ "$holder" = "$1" ] || return 75
read -r uptime _ </proc/uptime
printf '%s %s %s\\n%s\\n' "$1" "${{uptime%.*}}" "$2" "$3" 1<>{RECORD_PATHS["WATCHING_FILE"]}.alive"""
"""Arguments: HOLDER DIGEST ALARMS. The file is overwritten and not emptied, so that a reader always finds a line."""


def renew_lock_command(node: str, holder: str, digest: str, alarms: str) -> Command:
    """The command that renews a supervisor's lock on a node. It fails if another supervisor has the lock.
    `alarms`: see `alarms_checksum`."""
    return builtin_command(node, RENEW_SCRIPT, (holder, digest, alarms), CommandEffect.IDEMPOTENT, LOCK_EXPIRES_SECONDS)


def alarms_checksum(keys: Iterable[str]) -> str:
    """A word that changes with the leader's alarms. A supervisor that stands by looks at the nodes when it does."""
    return f"{zlib.crc32(repr(sorted(keys)).encode()):08x}"
