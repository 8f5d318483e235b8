"""An alarm that has changed since it was raised is not sent again because the supervisor restarts."""

from unittest.mock import Mock

from attrs import evolve

from orchestrator.supervisor.listeners.alerts import alarms_as_last_told, load_alert_state, save_alert_state
from states.model.problem import Problem, Severity
from states.subjects.versions.problems import THIN_POOL_FULL
from states.watch.alert_schedule import ActiveAlarm, update_alarms_and_alerts

BEGAN = Problem(THIN_POOL_FULL, "nas01", "the pool is nearly full")
WORSE = evolve(BEGAN, what="the pool is full", severity=Severity.CRITICAL)


def test_a_restart_goes_on_with_the_severity_of_the_last_alert(tmp_path):
    memory, log = tmp_path / "nas.alarms.json", Mock()
    save_alert_state(memory, (ActiveAlarm(WORSE, 0.0, 50.0),), {}, log)

    def alerts_after_restart(first):
        standing, _ = load_alert_state(memory, 100.0, log)
        standing, early = update_alarms_and_alerts(standing, tuple(first.values()), 100.0)
        _, probed = update_alarms_and_alerts(standing, (WORSE,), 130.0)
        return [(one.phase.value, one.alarm.severity.value) for one in (*early, *probed)]

    journaled = {BEGAN.key: BEGAN}
    assert alerts_after_restart(journaled) == [("repeated", "warning"), ("raised", "critical")]
    assert alerts_after_restart(alarms_as_last_told(journaled, memory, log)) == []
    assert alarms_as_last_told(journaled, tmp_path / "missing", log) == journaled
