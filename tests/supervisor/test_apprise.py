"""What each service gets through Apprise, and what the process that sends it gives away."""

from __future__ import annotations

import json
import socket
import subprocess
import sys

import anyio
import pytest
import requests
import trio
from attrs import evolve
from trio.testing import MockClock

from orchestrator.supervisor.listeners import alert_channels, apprise_process
from orchestrator.supervisor.listeners.alert_channels import send_by_apprise, senders_by_channel
from orchestrator.supervisor.listeners.alerts import AlertMessage, NotDeliveredError
from states.watch.alert_schedule import Alert, AlertPhase
from tests.supervisor.pictures import AWAY, SPLIT, START, cluster
from tests.support.receivers import unused_port

pytestmark = pytest.mark.filterwarnings("ignore:.imghdr. is deprecated")  # of a plugin that Apprise loads
MARKUP = "*bold* <!channel> @everyone <b>x</b> [here](http://example.com)"
SLACK = "slack://T00000000/B00000000/XXXXXXXXXXXXXXXXXXXXXXXX"
TELEGRAM = "tgram://123456789:made_up/100"


def message(*alarms, phase=AlertPhase.RAISED):
    return AlertMessage("nas", "1", START, tuple(Alert(one, phase, START, START) for one in alarms))


@pytest.fixture
def posted(monkeypatch):
    """Sends a message in this process, and returns the documents that Apprise would have posted. Nothing connects."""
    documents = []

    def record(session, request, **_):
        documents.append(json.loads(request.body))
        answer = requests.Response()
        answer.status_code, answer._content = 200, b"ok" if "slack" in request.url else b'{"ok": true}'
        return answer

    async def in_this_process(argv, stdin, seconds):
        apprise_process.main(json.loads(stdin))
        return 0, b"", b""

    def send(url, what):
        documents.clear()
        anyio.run(send_by_apprise, url, what)
        return documents.copy()

    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: pytest.fail("it tried to connect"))
    monkeypatch.setattr(requests.Session, "send", record)
    monkeypatch.setattr(alert_channels, "run_local_program", in_this_process)
    return send


@pytest.mark.parametrize(
    ("url", "escaped"),
    [
        (SLACK, "&lt;!channel&gt;"),
        (TELEGRAM, "&lt;b&gt;x"),
        ("workflows://127.0.0.1:443/flow/signature", r"\\[here\\]"),
        ("mmost://127.0.0.1/token", r"\\[here\\]"),
        (f"discord://{'1' * 24}/{'t' * 64}", r"\\[here\\]"),
    ],
)
def test_text_is_no_markup_and_mentions_nobody(posted, url, escaped):
    text = json.dumps(posted(url, message(evolve(SPLIT, subject=MARKUP, what=MARKUP))))
    assert escaped in text
    for markup in ("<!channel>", "@everyone", "<b>x"):
        assert markup not in text
    assert "[here](" not in text or url in (SLACK, TELEGRAM)
    assert url != SLACK or '"mrkdwn": false' in text


def test_a_long_message_is_cut_and_begins_with_the_worst(posted):
    (document,) = posted(TELEGRAM, message(*(evolve(AWAY, subject=f"node{number}") for number in range(199)), SPLIT))
    assert document["text"].startswith("<b>[nas] CRITICAL: split-brain r0 (and 199 more)</b>")
    assert "orchestrate recover-splitbrain r0 --plan" in document["text"]
    assert len(document["text"]) <= 4096 + len("<b></b>")


def test_pagerduty_resolves_the_incident_of_the_alarm_that_has_cleared(posted):
    url = "pagerduty://integration@api"
    raised = {one["payload"]["severity"]: one for one in posted(url, message(AWAY, SPLIT))}
    assert [one["event_action"] for one in raised.values()] == ["trigger", "trigger"]
    (cleared,) = posted(url, message(SPLIT, phase=AlertPhase.CLEARED))
    assert cleared["event_action"] == "resolve"
    assert raised["warning"]["dedup_key"] != cleared["dedup_key"] == raised["critical"]["dedup_key"]


@pytest.mark.parametrize(
    ("url", "said"),
    [
        ("ntfy://127.0.0.1:{port}/t0ken?mode=private", "Connection refused"),
        ("nosuch://t0ken", "Apprise knows no nosuch:// URL"),
        ("ntfy://127.0.0.1:{port}/topic?mode=t0ken", "(hidden)"),
    ],
)
def test_the_url_is_in_no_argument_and_no_error(monkeypatch, url, said):
    run, started = alert_channels.run_local_program, []

    async def watched(argv, *rest):
        started.append(argv)
        return await run(argv, *rest)

    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.setattr(alert_channels, "run_local_program", watched)
    with pytest.raises(NotDeliveredError) as failed:
        anyio.run(send_by_apprise, url.format(port=unused_port()), message(SPLIT))
    assert said in str(failed.value)
    assert len(started) == 1
    assert "t0ken" not in f"{failed.value} {started}"


def test_many_clusters_start_few_processes_and_a_slow_url_delays_no_other(monkeypatch):
    running, peak, ended = [], [], []

    async def slow(argv, stdin, seconds):
        running.append(url := json.loads(stdin)["url"])
        peak.append(running.count(url))
        await trio.sleep(20 if url == "slow://" else 0.2)
        running.remove(url)
        return 0, b"", b""

    async def send(url):
        try:
            await send_by_apprise(url, message(SPLIT))
            ended.append(url)
        except NotDeliveredError:
            ended.append("later")

    async def main():
        async with trio.open_nursery() as nursery:
            for url in ["slow://"] * 5 + ["quick://"] * 40:
                nursery.start_soon(send, url)

    monkeypatch.setattr(alert_channels, "run_local_program", slow)
    trio.run(main, clock=MockClock(autojump_threshold=0))
    assert max(peak) == 2
    assert ended == ["quick://"] * 40 + ["later"] * 3 + ["slow://"] * 2


def test_each_url_is_a_channel(tmp_path):
    config = cluster(tmp_path, '[supervise.alerts]\napprise = ["json://a", "ntfy://b/c", "JSON://d"]')
    assert list(senders_by_channel(config)) == ["apprise-json", "apprise-ntfy", "apprise-json-2"]


def test_a_supervisor_does_not_load_apprise(tmp_path):
    config = cluster(tmp_path, '[supervise.alerts]\napprise = ["json://127.0.0.1"]')
    script = """
import pathlib, sys, time, unittest.mock
from orchestrator.config import load
from orchestrator.supervisor.listeners.create import create_listeners
found = create_listeners(load(pathlib.Path(sys.argv[1])), None, time.time, unittest.mock.Mock())
print(type(found[-1]).__name__, {"apprise", "requests"} & set(sys.modules))
"""
    done = subprocess.run((sys.executable, "-c", script, config.path), capture_output=True, text=True, check=True)
    assert done.stdout == "AlertListener set()\n"
