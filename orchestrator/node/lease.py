"""Reads and names leases. A lease on every node makes sure that one orchestrator works at a time; the node's own clock
counts it.

A holder names machine, process and its start, so that a newcomer on the same machine can see that a holder is dead and
take over at once; from elsewhere it waits until the lease runs out. Every step is checked against the epoch on the
node, in the same shell: an orchestrator that slept through the loss of its lease can do nothing.
"""

from __future__ import annotations

import getpass
import os
import re
import socket
from datetime import datetime
from pathlib import Path

from attrs import frozen

from states.model.supervisor_status import SUPERVISOR_SUFFIX

LEASE_TTL_SECONDS = 20
"""Seconds a lease lasts without being renewed. Renewed by every step and look of a run, and every LEASE_TTL_SECONDS/4
while waiting."""
HOLDER = re.compile(r"([0-9a-f]+):(\d+):(\d+)(?:-backup)?")


@frozen
class LeaseHeldByOther:
    """Another run holds the lease of a node. `left`: seconds until it runs out."""

    node: str
    epoch: int
    holder: str
    left: int
    who: str = ""  # COMMAND USER@HOST SECONDS since the epoch; "" for a version that does not say


def own_boot_id() -> str:
    """Return the id of this boot of this machine, as a look has it for a node."""
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()


def local_machine_id() -> str:
    """Return an id for this boot of this machine and for our PID namespace. A container has the same boot, but its own
    process numbers."""
    boot = own_boot_id().replace("-", "")[:16]
    return boot + "".join(filter(str.isdigit, str(Path("/proc/self/ns/pid").readlink())))


def _process_start_ticks(pid: int) -> str:
    """A process's start time in clock ticks since boot (proc(5), field 22); "" if there is no such process."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19]
    except (OSError, IndexError):
        return ""


def own_holder_id() -> str:
    """Return the name of this process as the holder of a lease."""
    return f"{local_machine_id()}:{os.getpid()}:{_process_start_ticks(os.getpid())}"


def new_run_id(holder: str, now: float) -> str:
    """Return a name for one run that no other run has. `now`: seconds since the epoch."""
    return f"{int(now * 1000):x}-{holder.split(':')[1]}"


def is_supervisor_holder(name: str) -> bool:
    """Whether this holder is a supervisor. A supervisor gives its lease to a command that asks."""
    return name.endswith(SUPERVISOR_SUFFIX)


def is_holder_dead(name: str) -> bool:
    """True only if `name` was a process of this boot of this machine, and that process has ended."""
    match = HOLDER.fullmatch(name.removesuffix(SUPERVISOR_SUFFIX))
    if match is None or match[1] != local_machine_id():
        return False
    try:
        os.kill(int(match[2]), 0)
    except ProcessLookupError:
        return True
    except PermissionError:
        return False
    return _process_start_ticks(int(match[2])) not in ("", match[3])


def is_other_live_local_holder(name: str) -> bool:
    """True only if `name` is another process of this boot of this machine, and still runs."""
    match = HOLDER.fullmatch(name.removesuffix(SUPERVISOR_SUFFIX))
    return (
        match is not None
        and match[0] != own_holder_id()
        and match[1] == local_machine_id()
        and _process_start_ticks(int(match[2])) == match[3]
    )


def parse_lease_held(node: str, text: str) -> LeaseHeldByOther | None:
    """Parse the `==lease-held EPOCH HOLDER LEFT` line of a node's answer; None if there is no such line."""
    match = "==lease-held" in text and re.search(r"^==lease-held (\d+) (\S+) (-?\d+)$", text, re.MULTILINE)
    who = re.search(r"^==lease-who (.+)$", text, re.MULTILINE)
    return LeaseHeldByOther(node, int(match[1]), match[2], int(match[3]), who[1] if who else "") if match else None


def describe_this_run(command: str, now: float) -> str:
    """This run as others show it to users: command, user, host and start time."""
    return f"{command} {own_user_and_host()} {int(now)}"


def own_user_and_host() -> str:
    """Return USER@HOST of this process."""
    try:
        user = getpass.getuser()
    except (KeyError, OSError):  # a container's user may have no name
        user = str(os.getuid())
    return f"{user}@{socket.gethostname()}"


def describe_other_run(who: str) -> str:
    """The run that `describe_this_run` describes, as the subject of a sentence. "" for a version that does not say."""
    command, _, rest = who.partition(" ")
    where, _, since = rest.rpartition(" ")
    if not re.fullmatch("[0-9]{1,11}", since):  # with more it is no time
        return ""
    return f"Another `orchestrate {command}` ({where}, since {format_start_time(int(since))})"


def format_start_time(seconds: int) -> str:
    """Format seconds since the epoch as a time of day, with the date unless that is today."""
    began = datetime.fromtimestamp(seconds).astimezone()
    return f"{began:%H:%M}" if began.date() == datetime.now().astimezone().date() else f"{began:%Y-%m-%d %H:%M}"


def parse_taken_lease_epoch(text: str) -> int | None:
    """The epoch of the `==lease-taken EPOCH` line."""
    match = "==lease-taken" in text and re.search(r"^==lease-taken (\d+)$", text, re.MULTILINE)
    return int(match[1]) if match else None


def parse_unwritable_lease_disk(text: str) -> str:
    """The disk (a line of df) that cannot keep our lease: the `==lease-unwritten` line; "" if it was kept."""
    match = "==lease-unwritten" in text and re.search(r"^==lease-unwritten ?(.*)$", text, re.MULTILINE)
    return (match[1] or "nobody knows which") if match else ""


def parse_user_denied_lease(text: str) -> str:
    """The user who could not write the lease, because it is not root: the `==lease-forbidden USER` line. "" if it was
    written."""
    match = "==lease-forbidden" in text and re.search(r"^==lease-forbidden (.+)$", text, re.MULTILINE)
    return match[1] if match else ""


def parse_newer_record_format(text: str) -> str:
    """The format of records on the node that a newer version wrote: the `==newer-records FORMAT` line. "" if there are
    none."""
    match = "==newer-records" in text and re.search(r"^==newer-records ?(.*)$", text, re.MULTILINE)
    return (match[1] or "unreadable") if match else ""


def parse_lease_requester(text: str) -> str:
    """The command that asks for our lease: the `==lease-wanted HOLDER` line. "" if none does."""
    match = "==lease-wanted" in text and re.search(r"^==lease-wanted (\S+)$", text, re.MULTILINE)
    return match[1] if match else ""
