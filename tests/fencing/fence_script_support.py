"""The set-up that `test_fence_script.py` shares with other tests."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from orchestrator.subjects.fencing.arbiter_driver import join_handler
from orchestrator.text.node_parts import PLACES
from tests.support.captures import captured

VICTIM, FAVOURITE = "nas02", "nas01"
RECORDS = """#!/bin/sh
cat >"$0.stdin.$$"
echo "$$" >>"$0.calls"
"""
GOOD, BAD = (
    RECORDS + "exit 0\n",
    RECORDS + "echo 'Unable to connect'; python3 -c 'import warnings; warnings.warn(\"old\")'; exit 1\n",
)
HELD = """#!/bin/sh
cat >/dev/null
echo x >>"$0.calls"
read -r _ <"$0.gate"
"""


class Fence:
    """The script with its folders in a temporary place, and the agents it calls."""

    def __init__(self, root: Path) -> None:
        self.root, self.home, self.run = root, root / "fence", root / "run"
        self._bin = root / "bin"
        for folder in (self.home, self._bin):
            folder.mkdir()
        text = join_handler("subjects/fencing/handler/agents.sh")
        for old, new in (
            ("/etc/orchestrate/fence", str(self.home)),
            ("/run/orchestrate", str(self.run)),
            ("PATH=/usr/local/sbin:", f"PATH={self._bin}:"),
            ("/sys/kernel/config/dlm/cluster", f"{root}/dlm-config"),
            ("/sys/kernel/dlm", f"{root}/lockspaces"),
            ("/run/dlm_controld", str(root)),
            (PLACES["CTDB_EVENT_SCRIPT"], f"{self._bin}/ctdb-event"),
            (">/dev/kmsg", f">>{root}/kmsg"),
        ):
            assert old in text
            text = text.replace(old, new)
        self.script = root / "orchestrate-fence"
        self.script.write_text(text)
        self._started: list[subprocess.Popen[str]] = []

    def nodes(self, *lines: str) -> None:
        (self.home / "nodes").write_text("".join(f"{line}\n" for line in lines))

    def program(self, name: str, text: str) -> Path:
        path = self._bin / name
        path.write_text(text)
        path.chmod(0o755)
        return path

    def agent(self, text: str, *, delay: str = "0", method: str = "agent", limit: str = "20") -> Path:
        """The victim's agent, and the table that names it."""
        path = self.program("fence_test", text)
        self.nodes(
            f"1 {FAVOURITE} agent fence_test off {limit} 5", f"2 {VICTIM} {method} fence_test off {limit} {delay}"
        )
        (self.home / VICTIM).write_text("ip=192.0.2.1\npassword=hush\n")
        return path

    def start(self, *arguments: str, stdin: str = "", **environment: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(
            ["/bin/sh", str(self.script), *arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env={"PATH": "/sbin:/usr/sbin:/bin:/usr/bin", **environment},
            start_new_session=True,
        )
        self._started.append(process)
        assert process.stdin is not None
        with suppress(BrokenPipeError):  # who was given a name ends without reading, sooner or later than this
            process.stdin.write(stdin)
            process.stdin.close()
        return process

    def end(self) -> None:
        """Those that a test left behind."""
        for process in self._started:
            with suppress(ProcessLookupError):  # with what it left in the background
                os.killpg(process.pid, 9)
            process.wait()
            assert process.stdout is not None
            process.stdout.close()

    def third(self) -> None:
        """A third node votes."""
        with (self.home / "nodes").open("a") as table:
            table.write("3 nas03 manual - off 20 0 votes\n")

    def dlm(self, node: int = 2) -> subprocess.Popen[str]:
        """As dlm_controld calls it."""
        return self.start(stdin=f"fail_time=1795428160\nnode={node}\n")

    def drbd(self) -> subprocess.Popen[str]:
        """As the kernel calls it."""
        return self.start("--drbd", DRBD_PEER=VICTIM, DRBD_RESOURCE="r0")

    def told(self) -> str:
        return (self.root / "kmsg").read_text() if (self.root / "kmsg").exists() else ""

    def calls(self) -> int:
        path = self._bin / "fence_test.calls"
        return len(path.read_text().splitlines()) if path.exists() else 0

    def off_at(self) -> int:
        return int((self.run / f"off.{VICTIM}").read_text())


def uptime() -> int:
    """Hundredths of a second, the script's clock."""
    return int(Path("/proc/uptime").read_text().split()[0].replace(".", ""))


def until(holds: object, *arguments: object) -> None:
    """Wait for something that is seen. Fails after 20 s."""
    assert callable(holds)
    end = time.monotonic() + 20
    while not holds(*arguments):
        assert time.monotonic() < end, "waited in vain"
        time.sleep(0.01)


@pytest.fixture
def fence(tmp_path: Path) -> Iterator[Fence]:
    found = Fence(tmp_path)
    yield found
    found.end()


def joined(fence: Fence, seconds: int, state: str = "X") -> None:
    """The lock manager says when the victim became a member, in seconds since boot."""
    times = "rem 0 fail 0 fence 0 at 0 0"
    (fence.root / "members").write_text(
        f"cluster nodeid 1 quorate 1\nnode 1 M add 1 {times}\nnode 2 {state} add {seconds} {times}\n"
    )
    fence.program("dlm_tool", f"#!/bin/sh\ncat {fence.root}/members\n")


def sees(fence: Fence, cstate: str, case: str) -> None:
    """What DRBD says of the connection, and what node 1's lock manager was captured saying."""
    fence.program("drbdadm", f"#!/bin/sh\necho {cstate}\n")
    words = captured(f"stack/{case}/linux-nas01-dlm_status.txt")
    (fence.root / "dlm_status").write_text(words.split("\n", 1)[1])
    fence.program("dlm_tool", f"#!/bin/sh\ncat {fence.root}/dlm_status\n: >{fence.root}/asked\n")
