"""DRBD's handler stops the lockspaces before dlm_controld acts on a loss. A process that only waits stands for that daemon."""

import fcntl
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from tests.fencing.fence_script_support import BAD, GOOD, VICTIM, fence, until, uptime

__all__ = ["fence"]

CMAPCTL = """#!/bin/sh
echo "$1" >>"$0.calls"
case $1 in -m) cat "$0.links" ;; *) cat "$0.status" ;; esac
"""


class Locks:
    def __init__(self, fence, daemon):
        self.fence, self.daemon, self.root = fence, daemon, fence.root
        for folder in ("comms/2", "spaces/shared/nodes/2", "spaces/alone/nodes/1"):
            (self.root / "dlm-config" / folder).mkdir(parents=True)
        for space in ("shared", "alone"):
            (self.root / "lockspaces" / space).mkdir(parents=True)
        (self.root / "dlm_controld.pid").write_text(f"{daemon.pid}\n")
        self.tool = fence.program("corosync-cmapctl", CMAPCTL)
        self.tool.with_suffix(".calls").touch()
        self.links(0)
        self.status("joined")

    def links(self, *connected):
        self._answer(
            ".links", "".join(f"stats.knet.node2.link{at}.connected (u8) = {on}\n" for at, on in enumerate(connected))
        )

    def status(self, word):
        self._answer(".status", f"runtime.members.2.status (str) = {word}\n")

    def _answer(self, suffix, text):
        self.tool.with_suffix(".new").write_text(text)
        self.tool.with_suffix(".new").replace(self.tool.with_suffix(suffix))

    def calls(self):
        return self.tool.with_suffix(".calls").read_text().split()

    def is_paused(self):
        return "State:\tT" in Path(f"/proc/{self.daemon.pid}/status").read_text()

    def stopped(self):
        return {path.parent.name: path.read_text() for path in self.root.glob("lockspaces/*/control")}

    def await_end(self):
        until(lambda: "-m" in self.calls())
        with (self.fence.run / "stop-locks.lock").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
        assert not self.is_paused()


@pytest.fixture
def locks(fence):
    program = fence.root / "dlm_controld"
    program.symlink_to(shutil.which("cat"))
    fence.agent(BAD)
    fence.script.write_text(fence.script.read_text().replace("RECONNECT_SECONDS=20", "RECONNECT_SECONDS=0"))
    with subprocess.Popen([program], stdin=subprocess.PIPE) as daemon:
        yield Locks(fence, daemon)
        daemon.kill()


def test_a_fence_stops_only_the_lockspaces_that_have_the_victim(fence, locks):
    fence.agent(GOOD)
    assert fence.drbd().wait() == 7
    locks.await_end()
    assert locks.stopped() == {"shared": "0\n"}
    assert (fence.root / "dlm-config/comms/2").is_dir()


def test_without_a_fence_they_stop_when_corosync_has_lost_the_node(fence, locks):
    fence.drbd()
    until(lambda: locks.calls().count("-g") > 2)
    assert (locks.is_paused(), locks.stopped()) == (True, {})
    locks.status("left")
    locks.await_end()
    assert locks.stopped() == {"shared": "0\n"}


def test_nothing_stops_if_a_link_comes_back_until_it_fails_again(fence, locks):
    fence.drbd()
    until(locks.is_paused)
    locks.links(1)
    until(lambda: not locks.is_paused())
    asked = len(locks.calls())
    until(lambda: locks.calls()[asked:].count("-m") > 1)
    assert not locks.stopped()
    locks.links(0)
    locks.status("left")
    locks.await_end()
    assert locks.stopped() == {"shared": "0\n"}


@pytest.mark.parametrize("links", [(1,), (0, 1), ()])
def test_an_agents_word_is_not_enough_while_corosync_may_reach_the_node(fence, locks, links):
    fence.agent(GOOD)
    locks.links(*links)
    assert fence.drbd().wait() == 7
    until(lambda: locks.calls().count("-m") > 2)
    assert (locks.is_paused(), locks.stopped()) == (False, {})
    locks.links(0, 0)
    locks.await_end()
    assert locks.stopped() == {"shared": "0\n"}


def test_the_daemon_continues_if_the_handler_is_terminated(fence, locks):
    handler = fence.drbd()
    until(lambda: locks.calls().count("-g") > 1)  # the first one is the handler's own
    os.killpg(handler.pid, signal.SIGTERM)
    locks.await_end()
    assert not locks.stopped()


def test_another_program_with_the_daemons_old_pid_is_left_alone(fence, locks):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        (fence.root / "dlm_controld.pid").write_text(f"{other.pid}\n")
        locks.status("left")
        fence.drbd()
        locks.await_end()
    assert not locks.stopped()


def test_an_old_record_allows_no_promotion_while_the_daemon_is_silent(fence, locks):
    fence.run.mkdir()
    (fence.run / f"off.{VICTIM}").write_text(f"{uptime() - 2000}\n")
    (fence.run / "promoting.r0").write_text(f"{os.getpid()}\n")
    handler = fence.drbd()
    until(fence.calls)
    assert handler.poll() is None
