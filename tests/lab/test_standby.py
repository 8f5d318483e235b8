"""On real kernels: a share that is unmounted by hand is noticed, and a standby supervisor takes over from one that has
vanished."""

from __future__ import annotations

import signal
import subprocess
import time
from contextlib import contextmanager

import pytest

from fixtures.lab.notes import WHERE, writing
from tests.lab.cluster import N1, N2
from tests.lab.power_switch import FENCE, INSTALL, power_switch
from tests.lab.service_support import pair  # noqa: F401 - a fixture

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]


@contextmanager
def standby(nodes, name):
    """A supervisor, and a function that gives its log."""
    log = nodes.folder / f"{name}.log"
    argv = [*nodes.program, "-c", str(nodes.config()), "supervise", "--standby"]
    with log.open("w") as out, subprocess.Popen(argv, stdout=out, stderr=out) as process:
        try:
            yield process, log.read_text
        finally:
            process.kill()


def test_an_unmounted_share_and_a_supervisor_that_vanishes_with_the_serving_node(pair):  # noqa: F811
    pair.both(INSTALL)
    pair.changes["[resource.r0]"] = FENCE.format(name=N1) + FENCE.format(name=N2) + "\n[resource.r0]"
    pair.changes["[ssh]"] = '[supervise]\nlisten = ""\n\n[ssh]'
    pair.up("--apply-config")
    with power_switch(pair.lab), standby(pair, "first") as (first, first_log):
        pair.until(lambda: '"first_seen"' in first_log(), "it watches")
        pair.sh(N1, f"umount -l {WHERE}")
        began = time.monotonic()
        pair.until(
            lambda: any('"moved"' in line and "mount notes" in line for line in first_log().splitlines()),
            "it sees that the mount is gone",
        )
        print(f"\nthe missing mount was seen after {time.monotonic() - began:.1f} s")
        pair.until(lambda: pair.serves() == [N1] and pair.idle(), "it is mounted again")
        with standby(pair, "second") as (_, second_log), writing(pair.lab) as writer:
            pair.until(lambda: "standing_by" in second_log(), "the second one stands by")
            # its connections stay open and silent, as those of a machine without power
            first.send_signal(signal.SIGSTOP)
            began = time.monotonic()
            pair.lab.power_off(N1)
            pair.until(lambda: "taking_over" in second_log(), "the second one takes over")
            took = time.monotonic() - began
            pair.until(lambda: pair.serves() == [N2], "the other node serves")
            print(f"the standby took over after {took:.1f} s, and {N2} served after {time.monotonic() - began:.1f} s")
            assert took < 30, "10 s, and what a busy machine adds"
            first.send_signal(signal.SIGCONT)
            pair.until(lambda: "standing_by" in first_log(), "the first one steps back")
    assert writer.answered.keys() <= pair.written(N2)
