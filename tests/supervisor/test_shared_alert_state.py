"""What a supervisor that begins to lead learns of the alarms of the one before it."""

from __future__ import annotations

from unittest.mock import Mock

import anyio
import pytest
import trio
from trio.testing import MockClock

from orchestrator.supervisor.listeners import leader_alerts
from orchestrator.supervisor.listeners.alerts import AlertListener, load_alert_state, load_standing_alarms
from orchestrator.supervisor.listeners.leader_alerts import SharedAlertState
from orchestrator.transport import CommandExited
from states.health import problem_kinds
from states.health.problem_kinds import SPLIT_BRAIN
from states.model.problem import Problem

FROZEN = Problem(problem_kinds.FROZEN, "r0", "r0 is frozen", "seen", "repair the network")
APART = Problem(SPLIT_BRAIN, "r0", "r0 has a split brain", "seen", "recover")


def test_an_alarm_whose_cause_was_seen_gone_is_not_raised_again_but_its_end_is_still_told(tmp_path):
    file = tmp_path / "journal.alarms.json"

    async def main():
        listener = AlertListener((), trio.current_time, Mock(), 0.0, file)
        for alarms in ((FROZEN, APART), (APART,)):
            await listener._queue_alerts_for_changes(alarms)
            await anyio.sleep(1)

    trio.run(main, clock=MockClock(autojump_threshold=0))
    assert load_standing_alarms(file, Mock()) == {APART.key: APART}
    assert {one.alarm for one in load_alert_state(file, 10.0, Mock())[0]} == {FROZEN, APART}


def test_without_a_file_no_alarm_stands(tmp_path):
    assert load_standing_alarms(tmp_path / "none", Mock()) == {}


class Nodes:
    """The lists of two nodes. `busy_until`: when each one begins to answer, on the virtual clock."""

    def __init__(self, lists, busy_until):
        self.lists, self.busy_until = dict(zip("ab", lists, strict=True)), dict(zip("ab", busy_until, strict=True))

    async def run(self, command):
        await anyio.sleep_until(self.busy_until[command.host])
        if command.argv[0] != "cat":
            self.lists[command.host] = command.stdin
        return CommandExited(0 if self.lists[command.host] else 1, self.lists[command.host], b"")


def lists_after_leading(file, lists, busy_until=(0, 0), saved=b""):
    """Our file is from an earlier turn. `saved`: what our sender writes into it, once it runs."""
    nodes = Nodes(lists, busy_until)
    file.write_bytes(b"stale")

    async def main():
        shared = SharedAlertState(nodes, ("a", "b"), file, Mock())
        await shared.fetch(frozenset())
        async with anyio.create_task_group() as group:
            group.start_soon(shared.keep_nodes_current)
            await anyio.sleep(1)
            file.write_bytes(saved or file.read_bytes())
            shared.note_change()
            await anyio.sleep(100)
            group.cancel_scope.cancel()

    trio.run(main, clock=MockClock(autojump_threshold=0))
    return set(nodes.lists.values())


@pytest.mark.parametrize(
    ("lists", "busy_until", "saved", "stored"),
    [
        pytest.param((b"57\nnew", b"57\nnew"), (8, 9), b"", b"57\nnew", id="both answer late"),
        pytest.param((b"50\nold", b"57\nnew"), (0, 9), b"", b"57\nnew", id="the newer one answers late"),
        pytest.param((b"50\nold", b"57\nnew"), (0, 9), b"ours", b"58\nours", id="the number never goes back"),
        pytest.param((b"57\none", b"57\ntwo"), (0, 0), b"", b"57\ntwo", id="both have led"),
        pytest.param((b"", b""), (0, 0), b"", b"1\nstale", id="no node has a list"),
    ],
)
def test_a_file_from_an_earlier_turn_replaces_no_newer_list(tmp_path, lists, busy_until, saved, stored):
    assert lists_after_leading(tmp_path / "file", lists, busy_until, saved) == {stored}


def test_nor_does_a_file_that_cannot_be_replaced(tmp_path, monkeypatch):
    monkeypatch.setattr(leader_alerts, "write_atomically", Mock(side_effect=OSError("no space")))
    assert lists_after_leading(tmp_path / "file", (b"57\nnew", b"57\nnew")) == {b"57\nnew"}
