"""What a receiver believes in the end, whatever got lost, was slow or began anew between: each alarm that was raised is
cleared."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from io import StringIO
from pathlib import Path

import anyio
import pytest
import trio
from anyio import to_thread
from trio.testing import MockClock

from orchestrator.logs import BackgroundLogWriter, LogFormat
from orchestrator.supervisor.listeners.alerts import AlertChannel, AlertListener, AlertMessage, DeliveryUnknownError
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.supervisor.alerts_support import Endpoint, clock, having, scene
from tests.supervisor.pictures import AWAY, SPLIT, START, cluster, snapshot


@pytest.fixture
def calm(tmp_path: Path) -> ClusterSnapshot:
    return snapshot(cluster(tmp_path))


@pytest.fixture
def memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Written at once: a thread takes no time on the virtual clock, which runs on meanwhile."""

    async def at_once(work: Callable[[], None]) -> None:
        work()

    monkeypatch.setattr(to_thread, "run_sync", at_once)
    return tmp_path / "alarms.json"


def still_open(messages: Sequence[AlertMessage]) -> set[str]:
    """The alarms of which a receiver was told, and not that they ended."""
    stands: set[str] = set()
    for message in messages:
        for alert in json.loads(message.json_body)["alerts"]:
            (stands.discard if alert["status"] == "cleared" else stands.add)(alert["id"])
    return stands


def test_a_slow_endpoint_hears_of_every_end(calm: ClusterSnapshot) -> None:
    """It takes 20 s for each message; meanwhile the alarm ends and comes again."""
    got: list[AlertMessage] = []

    async def slow(message: AlertMessage) -> None:
        await trio.sleep(20)  # of the virtual clock
        got.append(message)

    scene({"webhook": slow}, [(0, having(calm, SPLIT)), (1, calm), (10, having(calm, SPLIT)), (100, calm)], 400)
    assert len(got) >= 2
    assert still_open(got) == set()


def test_a_message_whose_answer_was_lost_may_have_been_heard(calm: ClusterSnapshot) -> None:
    got: list[AlertMessage] = []

    async def lossy(message: AlertMessage) -> None:
        got.append(message)
        if trio.current_time() < 100:
            raise DeliveryUnknownError("read timeout")

    both, away = having(calm, AWAY, SPLIT), having(calm, AWAY)
    scene({"webhook": lossy}, [(0, away), (47, both), (50, away), (70, both), (200, calm)], 900)
    assert any(one.alarm == SPLIT for message in got if message.sent < START + 70 for one in message.alerts)
    assert still_open(got) == set()


def test_an_end_that_waits_through_a_restart_is_told_though_the_alarm_comes_again(
    calm: ClusterSnapshot, memory: Path
) -> None:
    first, got = Endpoint(lambda now: now < 10), Endpoint(lambda now: now > 30)
    scene({"webhook": first.take}, [(0, having(calm, SPLIT)), (20, calm)], 40, memory=memory)
    assert len(still_open(first.messages)) == 1
    scene({"webhook": got.take}, [(0, calm), (1, having(calm, SPLIT)), (100, calm)], 400, memory=memory)
    assert still_open([*first.messages, *got.messages]) == set()


def test_a_way_out_that_is_new_hears_what_stands(calm: ClusterSnapshot, memory: Path) -> None:
    mail, hook = Endpoint(), Endpoint()
    scene({"mail": mail.take}, [(0, having(calm, SPLIT))], 30, memory=memory)
    scene({"mail": mail.take, "webhook": hook.take}, [(0, having(calm, SPLIT)), (300, calm)], 400, memory=memory)
    assert [phase for _, _, phase in mail.heard] == ["raised", "cleared"]
    assert [phase for _, _, phase in hook.heard] == ["raised", "cleared"]


def test_what_waits_is_delivered_after_a_bug(calm: ClusterSnapshot) -> None:
    """A listener that broke off is begun again; no news have to come for what it had in hand."""
    got = Endpoint()

    async def send(message: AlertMessage) -> None:
        if trio.current_time() < 1:
            raise RuntimeError("can't start new thread")
        await got.take(message)

    async def main() -> None:
        with BackgroundLogWriter(StringIO(), LogFormat.JSON) as told:
            listener = AlertListener((AlertChannel("webhook", "nas", send, clock, told.log),), clock, told.log)
            listener.on_snapshot(having(calm, SPLIT))
            with pytest.RaisesGroup(RuntimeError, flatten_subgroups=True):
                await listener.run()
            await trio.sleep(5)
            with anyio.move_on_after(60):
                await listener.run()

    trio.run(main, clock=MockClock(autojump_threshold=0))
    assert [(name, phase) for _, name, phase in got.heard] == [("split-brain", "raised")]


def test_what_was_refused_for_certain_was_not_heard(calm: ClusterSnapshot) -> None:
    """It came and went before anybody could be told: one word of its end, none of the one before."""
    late = Endpoint(lambda now: now > 100)
    scene({"webhook": late.take}, [(0, having(calm, SPLIT)), (10, calm), (30, having(calm, SPLIT)), (40, calm)], 300)
    assert [phase for _, _, phase in late.heard] == ["cleared"]
