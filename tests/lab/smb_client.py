"""A client on this machine that writes a small file to a node's share, again and again. It is Samba's own
`smbclient`."""

from __future__ import annotations

import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import pairwise

from attrs import define, field

from fixtures.lab import Lab
from fixtures.lab.system import wait_until

PACE_SECONDS = 0.1
PATIENCE_SECONDS = 300


@define
class SmbClient:
    """`answered`: when each write was confirmed, by the monotonic clock."""

    lab: Lab
    address: str
    share: str
    login: str = "%"
    logins: int = 0
    answered: list[float] = field(factory=list)
    over: threading.Event = field(factory=threading.Event)

    def run(self) -> None:
        """Write until `over`, and connect again after each error."""
        argv = [
            *self.lab.network.enter(),
            "stdbuf",
            "-oL",
            "smbclient",
            "-s",
            "/dev/null",
            f"-U{self.login}",
            "-p",
            "445",
            "-t",
            str(PATIENCE_SECONDS),
            f"//{self.address}/{self.share}",
        ]
        while not self.over.wait(2 * PACE_SECONDS):
            self.logins += 1
            with (
                subprocess.Popen(
                    argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0
                ) as client,
                suppress(BrokenPipeError),  # it could not connect, and has ended
            ):
                while self._written(client) and not self.over.wait(PACE_SECONDS):
                    self.answered.append(time.monotonic())
                client.kill()

    def _written(self, client: subprocess.Popen[bytes]) -> bool:
        client.stdin.write(f"put /etc/os-release {self.address}\n".encode())
        said = next((line for line in client.stdout if b"NT_STATUS" in line or b"average" in line), b"")
        return b"average" in said

    def until_answered(self) -> None:
        """Wait for a few more writes."""
        count = len(self.answered) + 3
        assert wait_until(lambda: len(self.answered) >= count, PATIENCE_SECONDS), f"{self.address} does not serve"

    @property
    def longest(self) -> float:
        """The longest time between two confirmed writes, seconds."""
        return max(after - before for before, after in pairwise(self.answered))


@contextmanager
def writing_to(lab: Lab, address: str, share: str, login: str = "%") -> Iterator[SmbClient]:
    """A client writes meanwhile. It has been answered before this begins, and after it ends."""
    client = SmbClient(lab, address, share, login)
    thread = threading.Thread(target=client.run)
    thread.start()
    try:
        client.until_answered()
        yield client
        client.until_answered()
    finally:
        client.over.set()
        thread.join()
