"""Alerts on a virtual clock: bursts, endpoints that are dead or slow, restarts. What is injected is the way out,
nothing of ours."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
import trio
from attrs import evolve

from orchestrator.advice_output import advice_to_json
from orchestrator.supervisor.listeners import alerts
from orchestrator.supervisor.listeners.alerts import AlertMessage
from states.model.problem import Severity
from states.model.remedy import Advice, orchestrate_command
from states.watch.alert_schedule import CLEAR_DELAY_SECONDS, STARTUP_GRACE_SECONDS, Alert, AlertPhase
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.supervisor.alerts_support import Endpoint, having, scene
from tests.supervisor.pictures import AWAY, SPLIT, START, cluster, snapshot


async def silence(_: AlertMessage) -> None:
    """An endpoint that takes the connection and never answers."""
    await trio.sleep_forever()


@pytest.fixture
def calm(tmp_path: Path) -> ClusterSnapshot:
    return snapshot(cluster(tmp_path))


def test_raised_repeated_cleared(calm: ClusterSnapshot) -> None:
    endpoint = Endpoint()
    scene({"webhook": endpoint.take}, [(0, calm), (10, having(calm, SPLIT)), (150, calm)], 300, repeat=60)
    assert endpoint.heard == [
        (10, "split-brain", "raised"),
        (70, "split-brain", "repeated"),
        (130, "split-brain", "repeated"),
        (150 + CLEAR_DELAY_SECONDS, "split-brain", "cleared"),
    ]


def test_a_burst_is_a_few_messages(calm: ClusterSnapshot) -> None:
    """Five hundred alarms, one every 20 ms: the first is told at once, the rest together."""
    endpoint = Endpoint()
    many = [evolve(AWAY, subject=f"node{number}") for number in range(500)]
    steps = [(number * 0.02, having(calm, *many[: number + 1])) for number in range(500)]
    listener = scene({"webhook": endpoint.take}, steps, 400)
    assert endpoint.messages[0].sent == START
    assert len(endpoint.messages) < 10
    assert all(len(message.alerts) <= alerts.MAX_QUEUED_ALERTS for message in endpoint.messages)
    told_of = {one.alarm.about for message in endpoint.messages for one in message.alerts}
    dropped = sum(message.dropped for message in endpoint.messages)
    assert len(told_of) + dropped == 500
    assert listener.counts["alerts_dropped"] == dropped > 0


def test_the_worst_is_never_dropped_for_the_many(calm: ClusterSnapshot) -> None:
    late = Endpoint(lambda now: now > 100)
    many = [evolve(AWAY, subject=f"node{number}") for number in range(2 * alerts.MAX_QUEUED_ALERTS)]
    listener = scene({"webhook": late.take}, [(0, having(calm, SPLIT)), (1, having(calm, SPLIT, *many))], 300)
    assert "split-brain" in [name for _, name, _ in late.heard]
    assert len(late.heard) == alerts.MAX_QUEUED_ALERTS
    assert listener.counts["alerts_dropped"] == late.messages[0].dropped == alerts.MAX_QUEUED_ALERTS + 1


@pytest.mark.parametrize(("severity", "hurried"), [(Severity.WARNING, 0), (Severity.CRITICAL, 24 * 30)])
def test_an_alarm_that_comes_and_goes_for_a_day_is_no_flood(calm: ClusterSnapshot, severity, hurried) -> None:
    endpoint = Endpoint()
    steps = [(at * 20.0, having(calm, evolve(AWAY, severity=severity)) if at % 2 else calm) for at in range(24 * 180)]
    scene({"mail": endpoint.take}, steps, 86400)
    paced = 86400 / alerts.MESSAGE_GAP_SECONDS[-1] + len(alerts.MESSAGE_GAP_SECONDS)
    assert len(endpoint.messages) <= paced + hurried
    assert endpoint.heard[-1][1:] in (("node-away", "raised"), ("node-away", "cleared"))


def test_a_short_outage_in_a_restless_hour_is_told_while_it_lasts(calm: ClusterSnapshot) -> None:
    endpoint, warning = Endpoint(), evolve(AWAY, severity=Severity.WARNING)
    restless = [(20 * turn, having(calm, warning) if turn % 2 else calm) for turn in range(30)]
    scene({"webhook": endpoint.take}, [*restless, (603, having(calm, SPLIT)), (618, calm)], 800)
    (told,) = (one for one in endpoint.messages if one.alerts[-1].alarm == SPLIT and one.alerts[-1].at == START + 603)
    assert told.sent - START <= 604


def test_a_dead_endpoint_delays_nobody_and_hears_the_newest_when_it_is_back(calm: ClusterSnapshot) -> None:
    dead, well = Endpoint(lambda now: now > 1000), Endpoint()
    steps = [(0, having(calm, SPLIT)), (500, having(calm, SPLIT, AWAY)), (700, having(calm, AWAY))]
    listener = scene({"webhook": dead.take, "silent": silence, "command": well.take}, steps, 1200)
    assert well.heard == [
        (0, "split-brain", "raised"),
        (500, "node-away", "raised"),
        (700 + CLEAR_DELAY_SECONDS, "split-brain", "cleared"),
    ]
    assert sorted(dead.heard) == [(500, "node-away", "raised"), (700 + CLEAR_DELAY_SECONDS, "split-brain", "cleared")]
    assert len(dead.messages) == 1
    assert dead.messages[0].alerts[-1].since == START, "when it was raised is told with its end"
    assert [alarm.about for alarm in listener.alarms] == ["silent"]
    assert "no answer within 30 s" in listener.alarms[0].evidence
    assert len(dead.tries) < 40, "with growing pauses"


def test_the_same_message_again_has_the_same_number(calm: ClusterSnapshot) -> None:
    """It may have arrived, and the answer been lost: who hears it twice can tell."""
    late = Endpoint(lambda now: now > 20)
    scene({"webhook": late.take}, [(0, having(calm, SPLIT)), (15, having(calm, SPLIT, AWAY))], 60)
    assert {len(message.alerts) for message in late.tries} == {1, 2}
    for size in (1, 2):
        assert len({message.number for message in late.tries if len(message.alerts) == size}) == 1
    assert len({message.number for message in late.tries}) == 2


def test_an_endpoint_in_trouble_is_an_alarm_until_it_takes_something(calm: ClusterSnapshot) -> None:
    dead = Endpoint(lambda now: now > 30)
    listener = scene({"webhook": dead.take}, [(0, having(calm, SPLIT))], 20)
    (alarm,) = listener.alarms
    assert (alarm.code, alarm.about, alarm.severity) == ("alerts-not-delivered", "webhook", Severity.WARNING)
    assert listener.counts["alerts_failures"] == len(dead.tries) > 2
    dead = Endpoint(lambda now: now > 30)
    listener = scene({"webhook": dead.take}, [(0, having(calm, SPLIT))], 60)
    assert listener.alarms == ()
    assert listener.counts["alerts_delivered"] == 1


def test_what_came_and_went_while_nobody_could_be_told_is_told(calm: ClusterSnapshot) -> None:
    late = Endpoint(lambda now: now > 100)
    scene({"webhook": late.take}, [(0, having(calm, SPLIT)), (10, calm)], 200)
    assert late.heard == [(10 + CLEAR_DELAY_SECONDS, "split-brain", "cleared")]


def test_a_restart_tells_nothing_twice_and_still_tells_the_end(calm: ClusterSnapshot, tmp_path: Path) -> None:
    memory, first, second = tmp_path / "state" / "alarms.json", Endpoint(), Endpoint()
    scene({"webhook": first.take}, [(0, having(calm, SPLIT, AWAY))], 10, memory=memory)
    assert len(first.heard) == 2
    scene({"webhook": second.take}, [(0, calm), (5, having(calm, SPLIT))], 200, memory=memory)
    assert second.heard == [(STARTUP_GRACE_SECONDS, "node-away", "cleared")], (
        "not before the cluster has been looked at for a while"
    )
    third = Endpoint()
    scene({"webhook": third.take}, [(0, having(calm, SPLIT)), (100, calm)], 200, memory=memory)
    assert third.heard == [(100 + CLEAR_DELAY_SECONDS, "split-brain", "cleared")]


def test_each_alarm_that_was_told_is_told_to_have_ended(calm: ClusterSnapshot) -> None:
    """While nothing gets out it ends, comes, ends and comes. The first that was told has its end told; the second
    nobody heard of."""
    shut = Endpoint(lambda now: not 20 < now < 100)
    steps = [
        (0, having(calm, SPLIT)),
        (30, calm),
        (50, having(calm, SPLIT)),
        (60, calm),
        (80, having(calm, SPLIT)),
        (200, calm),
    ]
    scene({"webhook": shut.take}, steps, 300)
    ids = [(one.phase.value, one.since - START) for message in shut.messages for one in message.alerts]
    assert ids == [("raised", 0), ("cleared", 0), ("raised", 80), ("cleared", 80)]


def test_what_was_not_delivered_is_told_after_a_restart(calm: ClusterSnapshot, tmp_path: Path) -> None:
    """The webhook's address was wrong, is mended, and SIGHUP begins the cluster again."""
    memory, dead, mended = tmp_path / "alarms.json", Endpoint(lambda _: False), Endpoint()
    scene({"webhook": dead.take}, [(0, having(calm, SPLIT))], 300, memory=memory)
    assert dead.heard == []
    scene({"webhook": mended.take}, [(0, having(calm, SPLIT))], 300, memory=memory)
    assert mended.heard == [(0, "split-brain", "raised")]
    after = Endpoint()
    scene({"webhook": after.take}, [(0, having(calm, SPLIT))], 300, memory=memory)
    assert after.heard == [], "it was told"


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"{",
        b"[]",
        b'{"standing": [{"since": 1}]}',
        b'{"standing": [{"since": 1, "told": 1, "severity": "x"}]}',
        b"\xff\xfe",
    ],
)
def test_a_memory_that_cannot_be_read_costs_an_alert_told_twice_and_nothing_else(
    content: bytes, calm: ClusterSnapshot, tmp_path: Path
) -> None:
    memory, endpoint = tmp_path / "alarms.json", Endpoint()
    memory.write_bytes(content)
    scene({"webhook": endpoint.take}, [(0, having(calm, SPLIT))], 10, memory=memory)
    assert endpoint.heard == [(0, "split-brain", "raised")]
    assert json.loads(memory.read_bytes())["standing"][0]["name"] == "split-brain", "and it is whole again"


@pytest.mark.parametrize(("version", "times"), [(1, 0), (2, 1)])
def test_a_memory_of_a_newer_release_is_not_believed(
    version: int, times: int, calm: ClusterSnapshot, tmp_path: Path
) -> None:
    memory, endpoint = tmp_path / "alarms.json", Endpoint()
    scene({"webhook": Endpoint().take}, [(0, having(calm, SPLIT))], 10, memory=memory)
    memory.write_text(memory.read_text().replace('"version": 1', f'"version": {version}'))
    scene({"webhook": endpoint.take}, [(0, having(calm, SPLIT))], 10, memory=memory)
    assert endpoint.heard == [(0, "split-brain", "raised")] * times


def test_the_document_says_everything() -> None:
    message = AlertMessage("nas", "nas-webhook-1", START, (Alert(SPLIT, AlertPhase.RAISED, START - 60, START),), 2)
    assert json.loads(message.json_body) == {
        "version": 1,
        "cluster": "nas",
        "message": "nas-webhook-1",
        "sent": "2023-11-14T22:13:20+00:00",
        "dropped": 2,
        "alerts": [
            {
                "id": "nas/split-brain:r0/1699999940",
                "status": "raised",
                "since": "2023-11-14T22:12:20+00:00",
                "at": "2023-11-14T22:13:20+00:00",
                "name": "split-brain",
                "about": "r0",
                "severity": "critical",
                "what": "r0 is split",
                "evidence": "identifiers differ",
                "remedy": "orchestrate recover-splitbrain r0 --plan",
                "corrected": False,
                "advice": advice_to_json(SPLIT.advice, None),
            }
        ],
    }


def test_its_commands_name_the_file() -> None:
    alarm = evolve(SPLIT, advice=Advice(command=orchestrate_command("up")))
    (told,) = json.loads(
        AlertMessage(
            "nas", "n", START, (Alert(alarm, AlertPhase.RAISED, START, START),), file=Path("/etc/b.toml")
        ).json_body
    )["alerts"]
    assert (told["remedy"], told["advice"]["argv"]) == (
        "orchestrate -c /etc/b.toml up",
        ["orchestrate", "-c", "/etc/b.toml", "up"],
    )
