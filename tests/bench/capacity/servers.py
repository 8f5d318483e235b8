"""A file server, and one measurement of it."""

from __future__ import annotations

import json
import subprocess
import sys
import time
from collections.abc import Callable, Sequence

from attrs import frozen

from tests.bench.capacity import clients
from tests.lab.working_day_support import PASSWORD, USER

PLAIN, ONE_SERVES, PACEMAKER = "one plain Samba", "one serves", "Pacemaker"
ADD_USER = f"useradd {USER} && printf '%s\\n' {PASSWORD} {PASSWORD} | smbpasswd -s -a {USER}"
PLAIN_SAMBA = f"""
set -e
printf '%s\\n' '[global]' 'load printers = no' '[files]' 'read only = no' 'path = /srv/files/plain' \\
    'sync always = yes' >/etc/samba/smb.conf
{ADD_USER}
install -d -o {USER} /srv/files/plain
"""


@frozen
class Work:
    """What one node has done in a measurement."""

    pieces: int
    seconds: float
    processor_seconds: float


@frozen
class Server:
    """`enter`: the words that start a program in its network. `clocks`: by an address of each node, what tells that
    node's processor time."""

    enter: Sequence[str]
    clocks: dict[str, Callable[[], float]]
    share: str = "files"
    user: str = USER
    password: str = PASSWORD

    def make_files(self) -> None:
        self.measure(*clients.PREPARATION, 0)

    def measure(self, load: str, seconds: float) -> list[Work]:
        """The clients run on this machine's own kernel."""
        words = load, str(seconds), self.share, self.user, self.password, *self.clocks
        argv = [*self.enter, sys.executable, "-m", clients.__name__, *words]
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
            program.stdout.readline()
            began, before = time.monotonic(), self._processor_seconds()
            said = program.stdout.readline()
            took, after = time.monotonic() - began, self._processor_seconds()
            program.communicate("\n")
        assert program.returncode == 0, f"the clients have failed at {load}"
        return [Work(pieces, took, after[one] - before[one]) for one, pieces in json.loads(said).items()]

    def _processor_seconds(self) -> dict[str, float]:
        return {address: clock() for address, clock in self.clocks.items()}
