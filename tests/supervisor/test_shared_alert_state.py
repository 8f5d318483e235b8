"""A supervisor that takes the lead from a running one does not repeat that one's last alerts."""

from __future__ import annotations

from unittest import mock

import pytest

from orchestrator.supervisor import shared_alert_state
from orchestrator.supervisor.listeners.alerts import load_alert_state, save_alert_state
from orchestrator.transport import CommandExited
from states.model.alarm import Alarm, Severity
from states.watch.alert_schedule import ActiveAlarm, Alert, AlertPhase

pytestmark = pytest.mark.anyio
OFF = Alarm("node-off", "a", Severity.WARNING, "a is off", "its agent says so", "switch it on")
STANDS = ((ActiveAlarm(OFF, 1.0, 1.0),), {})
GONE = ((ActiveAlarm(OFF, 1.0, 1.0, gone=9.0),), {})
QUEUED = ((), {"command": (Alert(OFF, AlertPhase.CLEARED, 1.0, 14.0),)})
SENT = ((), {"command": ()})


@pytest.mark.parametrize(
    ("states", "limit", "standing"),
    [
        pytest.param([GONE, QUEUED, SENT], 300, 0, id="the end of an alarm is about to be told"),
        pytest.param([STANDS], 300, 1, id="an alarm stands"),
        pytest.param([GONE], 0, 1, id="the time is up"),
    ],
)
async def test_it_reads_the_leaders_file_until_nothing_is_about_to_be_sent(
    tmp_path, monkeypatch, states, limit, standing
):
    monkeypatch.setattr(shared_alert_state, "COMPARE_SECONDS", 0)
    monkeypatch.setattr(shared_alert_state, "LAST_ALERTS_SECONDS", limit)
    log, theirs, answers = mock.Mock(), tmp_path / "theirs.json", []
    for number, state in enumerate(states, 1):
        save_alert_state(theirs, *state, log)
        answers.append(CommandExited(0, b"%d\n%s" % (number, theirs.read_bytes()), b""))
    transport = mock.Mock(run=mock.AsyncMock(side_effect=answers))
    shared = shared_alert_state.SharedAlertState(transport, ("a",), tmp_path / "ours.json", log)
    await shared.fetch_from_running_leader(frozenset())
    alarms, waiting = load_alert_state(shared.file, 0.0, log)
    assert (transport.run.await_count, len(alarms), any(waiting.values())) == (len(states), standing, False)
