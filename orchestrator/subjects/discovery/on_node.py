"""Announces the pair. Runs on both nodes at all times: `python3 on_node.py ADDRESS NAME FOLDER RUN_FOLDER MOUNT...`.

While this node has the address, it runs avahi-daemon for mDNS and wsdd2 for WS-Discovery under the pair's name. Each sees
the files of FOLDER in place of the node's own. RUN_FOLDER/trouble has a line for each one that has ended by itself.

It sleeps until an address changes or a daemon ends. It needs only Python 3.7.
"""

from __future__ import annotations

import os
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR = 0x10, 0x100
FIRST_PAUSE_SECONDS, LONGEST_PAUSE_SECONDS, HEALTHY_SECONDS = 1, 300, 30
OWN_NAMESPACE = ("unshare", "--mount", "--propagation", "slave")
LET_GO = 'for mount in {}; do umount --lazy --no-canonicalize --internal-only "$mount" 2>/dev/null; done\n'
"""A copy of a replicated mount would keep its disk open, so that no move could succeed. A slave loses its copy when the node
unmounts, but only if the node's mounts are shared. So each daemon also lets go of them before it starts."""
AVAHI = """mount --bind "$0" /etc/avahi && mount -t tmpfs -o mode=755 run /run &&
sed "s/INTERFACE/$1/" /etc/avahi/avahi-daemon.conf >/run/avahi-daemon.conf && exec avahi-daemon -f /run/avahi-daemon.conf"""
WSDD = """mount --bind "$0" /etc/machine-id &&
exec setpriv --reuid=65534 --regid=65534 --clear-groups --inh-caps=+net_raw --ambient-caps=+net_raw wsdd2 "$@\""""


class Daemon:
    """A supervised daemon. If it ends by itself, it is started again after a pause that doubles each time."""

    def __init__(self, program: str, script: str, *arguments: str) -> None:
        self.program, self.argv = program, [*OWN_NAMESPACE, "sh", "-c", script, *arguments]
        self.process: subprocess.Popen[bytes] | None = None
        self.due, self.pause, self.trouble = 0.0, FIRST_PAUSE_SECONDS, ""

    def tend(self) -> float | None:
        """Start the daemon if that is due, and notice if it has ended. Returns the seconds until the next call is
        needed, or None if no call is needed before the daemon ends."""
        now = time.monotonic()
        if self.process is not None and self.process.poll() is None:
            if now >= self.due:
                self.pause, self.trouble = FIRST_PAUSE_SECONDS, ""
                return None
        elif self.process is not None:
            self._failed(f"has ended with the code {self.process.returncode}")
        elif now >= self.due and shutil.which(self.program) is None:
            self._failed("is not installed")
        elif now >= self.due:
            self.process = subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, start_new_session=True)
            self.due = now + HEALTHY_SECONDS
        return max(0.0, self.due - now)

    def _failed(self, why: str) -> None:
        self.kill()
        self.trouble, self.due = f"{self.program} {why}\n", time.monotonic() + self.pause
        self.pause = min(2 * self.pause, LONGEST_PAUSE_SECONDS)

    def kill(self) -> None:
        """Kill the daemon's process group with SIGKILL. After an orderly stop, the daemon would tell all clients to
        forget the name, just when they need it to reconnect."""
        if self.process is not None:
            with suppress(ProcessLookupError):  # it has ended, and has left no helper
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process = None


def interface_with(address: str) -> str:
    """Return the interface that has this address; "" if this node lacks the address."""
    words = subprocess.check_output(["ip", "-o", "address", "show", "to", address], text=True).split()
    return words[1] if words else ""


def daemons_for(interface: str, address: str, name: str, folder: str, mounts: tuple[str, ...]) -> list[Daemon]:
    """Return avahi-daemon and wsdd2 for this interface, not yet started. wsdd2 runs without its LLMNR, which would
    answer with the node's own address."""
    family, let_go = "-6" if ":" in address else "-4", LET_GO.format(" ".join(map(shlex.quote, mounts)))
    return [
        Daemon("avahi-daemon", let_go + AVAHI, f"{folder}/avahi", interface),
        Daemon("wsdd2", let_go + WSDD, f"{folder}/machine-id", "-w", family, "-i", interface, "-H", name, "-N", name),
    ]


def follow(address: str, name: str, folder: str, run_folder: str, *mounts: str) -> None:
    """Run the daemons whenever this node has the address. Never returns. systemd kills the daemons with this
    program."""
    changes = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW)
    changes.bind((0, RTMGRP_IPV6_IFADDR if ":" in address else RTMGRP_IPV4_IFADDR))
    child_ended, wake_up = socket.socketpair()
    wake_up.setblocking(False)
    signal.set_wakeup_fd(wake_up.fileno())
    signal.signal(signal.SIGCHLD, lambda *_: None)
    daemons: list[Daemon] = []
    interface, ready = "", [changes]
    while True:
        found = interface_with(address) if changes in ready else interface
        if found != interface:
            for one in daemons:
                one.kill()
            interface, daemons = found, daemons_for(found, address, name, folder, mounts) if found else []
        waits = [seconds for seconds in map(Daemon.tend, daemons) if seconds is not None]
        Path(run_folder, "trouble").write_text("".join(one.trouble for one in daemons), "utf-8")
        ready = select.select([changes, child_ended], [], [], min(waits, default=None))[0]
        for source in ready:
            source.recv(65536)


if __name__ == "__main__":
    follow(*sys.argv[1:])
