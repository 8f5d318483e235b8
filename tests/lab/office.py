"""What the tests in the lab's office share: a client that writes, reboots, and the nodes' logs."""

from __future__ import annotations

import json
from collections.abc import Callable
from itertools import pairwise

from attrs import define

from fixtures.lab.layout import CLIENT
from fixtures.lab.logs import keep_machine_logs
from fixtures.lab.system import wait_until
from tests.lab.cluster import N1, N2, Cluster

PATIENCE_SECONDS = 600
ALERTS = '\n[supervise.alerts]\ncommand = ["sh", "-c", "cat >>/root/alerts; echo >>/root/alerts"]\n'
WRITER = """
import itertools, os, sys, time
for number in itertools.count():
    name = f"{os.path.basename(sys.argv[1])}-{number}"
    try:
        with open(f"{sys.argv[1]}/{name}", "wb", buffering=0) as file:
            file.write(name.encode())
            os.fsync(file)
        print(name, time.monotonic(), flush=True)
    except OSError as error:
        print(name, error, file=sys.stderr)
    time.sleep(0.5)
"""
READER = """
import json, pathlib, sys
paths = pathlib.Path("/srv").rglob(f"{pathlib.Path(sys.argv[1]).name}-*")
print(json.dumps({path.name: path.read_text() for path in paths if ".orchestrate" not in path.parts}))
"""


def until(seen: Callable[[], bool], what: str, pause_seconds: float = 5) -> None:
    """Ask seldom, because each question goes through sudo and PAM on a node with one slow processor."""
    assert wait_until(seen, PATIENCE_SECONDS, pause_seconds), f"not seen within {PATIENCE_SECONDS} s: {what}"


def alerts(pair):
    """All that the nodes with power have sent, as text."""
    return "".join(pair.sh(node, "cat /root/alerts 2>/dev/null") for node in (N1, N2) if pair.lab.is_on(node))


def raised_alerts(pair):
    """Their names."""
    sent = (one for line in alerts(pair).splitlines() if line for one in json.loads(line)["alerts"])
    return {one["name"] for one in sent if one["status"] != "cleared"}


@define
class Writer:
    """Writes one small file after the other into a mount of the client, and lists those that were confirmed."""

    pair: Cluster
    mount: str
    measured: int = 0

    def start(self) -> None:
        """Returns when it has written."""
        self.pair.lab.run(CLIENT, f"cat >/run/writer.py; : >{self.mount}.log", stdin=WRITER, check=True)
        command = (
            f"systemd-run -p StandardOutput=append:{self.mount}.log -p StandardError=journal python3 /run/writer.py"
        )
        self.pair.lab.run(CLIENT, f"{command} {self.mount}", check=True)
        self.longest_pause()

    def confirmed(self) -> dict[str, float]:
        """Each file with its time."""
        lines = self.pair.sh(CLIENT, f"cat {self.mount}.log").split("\n")[:-1]
        return {name: float(at) for name, at in map(str.split, lines)}

    def longest_pause(self) -> float:
        """Wait until it writes, and return its longest pause since the last call, in seconds."""
        wanted = len(self.confirmed()) + 2
        until(lambda: len(self.confirmed()) >= wanted, f"a write to {self.mount}")
        times = list(self.confirmed().values())[self.measured :]
        self.measured += len(times) - 1
        return max(after - before for before, after in pairwise(times))

    def assert_nothing_is_lost(self, serving: str) -> None:
        """Read on the server, because the client has a cache."""
        wanted = self.confirmed()
        read = self.pair.lab.run(serving, f"python3 - {self.mount}", stdin=READER, check=True, timeout=PATIENCE_SECONDS)
        found = json.loads(read.stdout)
        wrong = {name: found.get(name) for name in wanted if found.get(name) != name}
        assert not wrong, f"{len(wrong)} of {len(wanted)} confirmed files are wrong on {serving}: {wrong}"


def reboot(pair: Cluster, node: str, command: str) -> None:
    """Type a command that reboots a node, and wait until it is back. Fails if a node is switched off or reset."""
    lab = pair.lab
    wanted = {one: (lab.boots(one) + (one == node), lab.watchdog_resets(one)) for one in (N1, N2)}

    def has_gone_down() -> bool:
        return lab.boots(node) >= wanted[node][0] or not lab.is_on(node)

    def was_typed() -> bool:
        """ssh ends with 255 if the login fails, and also if the shutdown ends the login."""
        done = lab.run(node, f"echo typed; {command}", timeout=PATIENCE_SECONDS)
        assert done.returncode in (0, 255), done
        return "typed" in done.stdout

    until(lambda: has_gone_down() or was_typed(), f"a login for `{command}`")
    until(has_gone_down, command, pause_seconds=0.5)
    lab.wait_ready(node, PATIENCE_SECONDS)
    seen = {one: (lab.boots(one), lab.watchdog_resets(one)) for one in (N1, N2) if lab.is_on(one)}
    assert seen == wanted, f"boots and resets of the nodes that are on: {seen}, not {wanted}"


def keep_logs(pair: Cluster) -> None:
    """Copy consoles and journals to the test's folder, which outlasts the lab."""
    keep_machine_logs(pair.lab, pair.folder)
