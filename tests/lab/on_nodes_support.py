"""The set-up that `test_on_nodes.py` shares with other tests."""

from __future__ import annotations

import json
import shutil
import sys
from contextlib import contextmanager
from pathlib import Path

from attrs import define

from fixtures.lab import notes
from fixtures.lab.system import wait_until
from tests.lab.service_pair import ServicePair

ALERTS = "/var/lib/alerts"
MARK = "cat /var/lib/orchestrate/alone/r0 2>/dev/null; sync -f /var/lib"  # what it prints survives a power cut


@define
class OwnPair(ServicePair):
    on_nodes: bool = False

    def config(self):
        text = (
            notes.cluster_toml(self.lab).partition("[supervise]")[0].replace("ping_timeout = 50", "ping_timeout = 30")
        )
        if self.on_nodes:
            text += '[supervise]\non_nodes = true\nalerts = {command = ["./note-alert"]}\n'
        path = self.lab.config_path.with_name("test.toml")
        path.write_text(text)
        path.with_name("note-alert").write_text(f"#!/bin/sh\n{{ tr -d '\\n'; echo; }} >>{ALERTS}; sync {ALERTS}\n")
        return path

    def settle(self):
        assert wait_until(self.looks_after_itself, 240, interval=2), f"the pair is not at rest:\n{self.evidence()}"

    def evidence(self):
        logs = self.both("cat /run/orchestrate/watching; journalctl -b -u orchestrate-node -o cat -n 12 | cut -c -200")
        return "\n".join((*logs.values(), self.run("status").out))

    def alerts(self):
        lines = "".join(self.both(f"cat {ALERTS} 2>/dev/null").values()).splitlines()
        messages = sorted((json.loads(line) for line in lines), key=lambda message: message["sent"])
        return [alert for message in messages for alert in message["alerts"]]

    def raised(self):
        """The alarms in both journals."""
        return self.both("""grep -h '"raised"' /var/lib/orchestrate/supervisor/*/journal.jsonl""")

    @contextmanager
    def losing_nothing(self, event):
        with notes.writing(self.lab, 180) as writer:
            yield writer
        (node,) = self.serves()
        assert writer.answered.keys() <= self.written(node)
        print(f"\n{event}: the client waited for {writer.longest:.1f} s at most")


def later_version(folder):
    """The words that start a copy of this program, which differs in a comment."""
    for package in ("orchestrator", "states"):
        shutil.copytree(Path(__file__).parents[2] / package, folder / package)
    with (folder / "orchestrator/__init__.py").open("a") as newer:
        newer.write("# a later version\n")
    return "env", f"PYTHONPATH={folder}", sys.executable, "-P", "-m", "orchestrator"
