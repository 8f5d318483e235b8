"""What a supervisor that begins to lead learns of the alarms of the one before it."""

from __future__ import annotations

from unittest.mock import Mock

import anyio
import trio
from trio.testing import MockClock

from orchestrator.supervisor.listeners.alerts import AlertListener, load_alert_state, load_standing_alarms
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
