"""Ends the connections of clients that are locked out, and lets their open saves end first. Runs on a node.

Samba checks a user's rights only when a share is opened. So the kernel refuses the new opens: the client's smbd may
have no further descriptor, but it goes on writing to those that it has.
"""

from __future__ import annotations

import os
import pwd
import resource
import signal
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import NamedTuple

from orchestrator.subjects.clients.holders import SmbSession, parse_smbstatus
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.node_tools import run
from orchestrator.subjects.versions.writers import files_open_for_writing
from states.subjects.ransomware.incident import Client

STANDARD_DESCRIPTORS = 3
QUIET_SECONDS, MOST_SECONDS = 10.0, 120.0
"""Clients keep a file open after its save, and write their caches within seconds. So a save counts as ended if its
file has not changed for so long."""
POLL_SECONDS = 0.2


class ClientProcess(NamedTuple):
    """One smbd of this node. `is_shared`: it also serves another user, as for a terminal server."""

    pid: int
    client: Client
    is_shared: bool


def find_connections(clients: Collection[Client]) -> list[ClientProcess]:
    """Return this node's processes that serve these clients. Raises NodeError and ValueError."""
    sessions, _ = parse_smbstatus(run("smbstatus", "--numeric", "--processes"))
    node = f"{run('ctdb', 'pnn').strip()}:" if any(":" in one.process for one in sessions) else ""
    found = []
    for process in {one.process for one in sessions if one.process.startswith(node)}:
        own = [one for one in sessions if one.process == process]
        for client in clients:
            if matches := [one for one in own if _is_session_of(client, one)]:
                found.append(ClientProcess(int(process.removeprefix(node)), client, len(matches) < len(own)))
    return found


def _is_session_of(client: Client, session: SmbSession) -> bool:
    if not client.is_known:
        return session.address == client.address
    try:
        return session.uid == pwd.getpwnam(client.user).pw_uid
    except KeyError:  # the user has been removed, and `user remove` ends the sessions
        return False


def close_changed_shares(connection: ClientProcess) -> None:
    """Close each share of this smbd in which its user now has other rights. Raises NodeError."""
    run("smbcontrol", str(connection.pid), "close-denied-share", "*")


def disconnect(connections: Sequence[ClientProcess], mounts: Sequence[str]) -> dict[Client, list[str]]:
    """End these connections, and return the files that were still open for writing. Raises NodeError.

    Each smbd first answers a ping, and so has read its earlier messages: later it can no longer open smb.conf. In the
    end it is killed, because an orderly end would leave durable handles, with which the client could go on."""
    cut: dict[Client, list[str]] = {one.client: [] for one in connections}
    alone = [one for one in connections if not one.is_shared]
    for one in alone:
        with suppress(NodeError):  # an smbd that hangs is ended like the others
            run("smbcontrol", "--timeout=3", str(one.pid), "ping")
        with suppress(ProcessLookupError):
            resource.prlimit(one.pid, resource.RLIMIT_NOFILE, (STANDARD_DESCRIPTORS, STANDARD_DESCRIPTORS))
    try:
        for one in (one for one in connections if one.is_shared):
            cut[one.client] += files_open_for_writing(one.pid, mounts)
            close_changed_shares(one)
        _wait_for_saves([one.pid for one in alone], mounts)
    finally:
        for one in alone:
            cut[one.client] += files_open_for_writing(one.pid, mounts)
            with suppress(ProcessLookupError):
                os.kill(one.pid, signal.SIGKILL)
    return cut


def _wait_for_saves(pids: Sequence[int], mounts: Sequence[str]) -> None:
    began = changed_at = time.monotonic()
    seen: object = None
    while files := [path for pid in pids for path in files_open_for_writing(pid, mounts)]:
        if (state := [(path, _change_time(path)) for path in files]) != seen:
            seen, changed_at = state, time.monotonic()
        if time.monotonic() > min(changed_at + QUIET_SECONDS, began + MOST_SECONDS):
            return
        time.sleep(POLL_SECONDS)  # between two looks at the open files


def _change_time(path: str) -> int:
    try:
        return os.lstat(path).st_ctime_ns
    except FileNotFoundError:
        return 0
