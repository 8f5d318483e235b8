"""The set-up that `test_witness.py` shares with other tests."""

from __future__ import annotations

import re
from contextlib import contextmanager

from attrs import define

from tests.lab.cluster import N1, N2
from tests.lab.on_nodes_support import OwnPair
from tests.lab.service_events import other

WITNESS = "witness"
SECTION = '[witness]\naddress = "10.99.0.5"\nuser = "witness"\ninterval = 10\nwatchdog = "/dev/watchdog"\n'
ROUND = "cat /run/orchestrate/round 2>/dev/null"


@define
class WitnessedPair(OwnPair):
    witnessed: bool = False

    def config(self):
        path = super().config()
        without_agents = re.sub(r"(?ms)^\[node\.[^]]*\.fence[^]]*\].*?(?=^\[|\Z)", "", path.read_text())
        path.write_text(without_agents + (SECTION if self.witnessed else ""))
        return path

    def rounds(self):
        return {node: said.split()[:2] for node, said in self.both(ROUND).items()}

    def has_open_round(self):
        one, two = self.rounds().values()
        return one == two and one[1:] == ["open"]

    def settle(self):
        self.until(self.has_open_round, "both have one open round", 300)
        super().settle()

    def until_written(self, writer):
        count = len(writer.answered)
        self.until(lambda: len(writer.answered) > count + 5, "the client is answered", 120)

    def until_taken_over_and_reset(self, loser):
        """The loser learns that it has lost when its cables are back."""
        boots = self.lab.boots(loser)
        self.until(lambda: self.serves_alone(other(loser)), "the other one serves", 180)
        self.lab.heal()
        self.until(lambda: self.lab.boots(loser) > boots, "it resets itself", 120)
        self.lab.wait_ready(loser)

    def is_frozen(self, node):
        return " s---" in self.proc(node)

    def has_withdrawn(self, node):
        frozen = self.sh(node, "cat /sys/fs/cgroup/system.slice/notes.service/cgroup.freeze")
        return frozen.strip() == "1" and not self.serves_alone(node)

    @contextmanager
    def resetting(self, *nodes):
        """Only these nodes boot, and afterwards no node has seen a split brain."""
        before = {node: self.lab.boots(node) for node in (N1, N2)}
        yield
        self.mend()
        assert [node for node in (N1, N2) if self.lab.boots(node) != before[node]] == sorted(nodes)
        assert "Split-Brain" not in "".join(self.both("dmesg").values())

    def mend(self):
        self.lab.heal()
        for name in (WITNESS, N1, N2):
            self.lab.power_on(name)
        self.settle()
