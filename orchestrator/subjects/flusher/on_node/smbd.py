"""Finds the processes of the smbd that serves this node's clients. A process may end at any time."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

PF_EXITING = 0x4
PROC = Path("/proc")


class Process(NamedTuple):
    """`started_at`: in seconds since the epoch."""

    pid: int
    name: str
    parent: int
    started_at: float
    catches_hangup: bool

    def read(self, file: str) -> str:
        """Return a file of its folder in /proc; empty if it has ended."""
        return _read(self.pid, file)

    @property
    def words(self) -> list[str]:
        """Its command line."""
        return self.read("cmdline").split("\0")[:-1]

    def has_open(self, path: Path) -> bool:
        """True also if it has ended. Reading these links touches no file system."""
        try:
            return any(_link(one).removesuffix(" (deleted)") == str(path) for one in _descriptors(self.pid))
        except (FileNotFoundError, ProcessLookupError):
            return True

    def reload(self) -> None:
        """Make it read smb.conf, and open its logs again. The signal would end an smbd that is still starting."""
        if self.catches_hangup:
            with suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGHUP)


def find_process(pid: int) -> Process | None:
    """None if it has ended, or is ending."""
    name, _, rest = _read(pid, "stat").partition("(")[2].rpartition(") ")
    fields = rest.split()  # from the third one of proc_pid_stat(5) on
    if not fields or int(fields[6]) & PF_EXITING:
        return None
    age = time.clock_gettime(time.CLOCK_BOOTTIME) - int(fields[19]) / os.sysconf("SC_CLK_TCK")
    return Process(pid, name, int(fields[1]), time.time() - age, bool(int(fields[31]) >> signal.SIGHUP - 1 & 1))


def is_listener(process: Process | None) -> bool:
    """Whether this smbd accepts the clients' connections. Our trials run theirs in a network of its own."""
    if process is None or process.name != "smbd":
        return False
    parent, network = find_process(process.parent), _link(PROC / str(process.pid) / "ns/net")
    return not (parent and parent.name.startswith("smbd")) and network == _link(PROC / "self/ns/net")


def is_serving(process: Process) -> bool:
    """Whether this is the listener, or its child for a client. Its other children are called smbd-NAME."""
    is_smbd = process.name.partition("[")[0] == "smbd"
    return is_smbd and (is_listener(process) or is_listener(find_process(process.parent)))


def serving_processes() -> list[Process]:
    """Return the listener and its children for clients."""
    found = (find_process(int(one.name)) for one in PROC.iterdir() if one.name.isdecimal())
    return [one for one in found if one and is_serving(one)]


def _descriptors(pid: int) -> Iterator[Path]:
    return (PROC / str(pid) / "fd").iterdir()


def _read(pid: int, file: str) -> str:
    try:
        return os.fsdecode((PROC / str(pid) / file).read_bytes())
    except (FileNotFoundError, ProcessLookupError):
        return ""


def _link(path: Path) -> str:
    try:
        return str(path.readlink())
    except (FileNotFoundError, ProcessLookupError):
        return ""
