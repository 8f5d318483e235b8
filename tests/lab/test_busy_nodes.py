"""Busy is not dead: the processors of both nodes are saturated for four minutes, while real clients write.

ORCHESTRATE_BUSY_SECONDS sets another length. With `-s`, the test prints what it has seen.
"""

from __future__ import annotations

import json
import os
import sys
import threading
import time
from contextlib import contextmanager

import pytest

from fixtures.torture import judge
from fixtures.torture.file_server import FileServer
from fixtures.torture.owner import Owner
from fixtures.torture.pair import NODES, SHARES, SHARES_ON_GFS2, Wishes
from fixtures.torture.rounds import keep_logs

BUSY_SECONDS = int(os.environ.get("ORCHESTRATE_BUSY_SECONDS", "240"))
LOOPS_PER_CORE = 4
STATUS_PAUSE_SECONDS, NODE_SECONDS = 20, 300
CLIENT_PATIENCE_SECONDS = 60
"""After which an SMB client gives its server up."""
DATING_SECONDS = 2
"""By which `history` may be wrong about the ends of an outage."""
# Each loop is a unit of its own, so that it competes with smbd whether the kernel schedules processes or groups.
START_LOOPS = f"""
for number in $(seq $(({LOOPS_PER_CORE} * $(nproc)))); do
    systemd-run -q --no-block --unit=busy-loop-$number -p RuntimeMaxSec={BUSY_SECONDS + 900} \\
        sh -c 'while :; do :; done' || exit
done
"""
STARTS = "systemctl show -p Id -p InvocationID smbd nfs-server orchestrate-node"
STEPS = """cat /var/lib/orchestrate/supervisor/*/journal.jsonl | grep '"kind":"intent"' | cut -c -400"""

pytestmark = [
    pytest.mark.long,
    pytest.mark.timeout(2400 + BUSY_SECONDS),
    pytest.mark.skipif(os.geteuid() != 0, reason="the clients need root to enter the lab's network"),
]


@pytest.fixture(params=[SHARES, SHARES_ON_GFS2])
def server(request, tmp_path):
    # Other labs may run beside this one, so a node may get no processor for seconds.
    made = FileServer(
        request.param,
        tmp_path,
        (sys.executable, "-m", "orchestrator"),
        threading.Event(),
        Wishes(ping_timeout=100, token=10000),
    )
    failed_before = request.session.testsfailed
    try:
        made.build("")
        Owner(made).get_ready()
        yield made
        keep_logs(made, ["a test has failed"] * (request.session.testsfailed > failed_before))
    finally:
        made.close()


def on_both(server, script):
    return {node: server.lab.run(node, script, timeout=NODE_SECONDS).stdout for node in NODES}


def ticks(server):
    """Idle time and all time of each node's processors. Waiting for a disk is idle, too."""
    counts = {node: list(map(int, line.split()[1:9])) for node, line in on_both(server, "head -n 1 /proc/stat").items()}
    return {node: (sum(one[3:5]), sum(one)) for node, one in counts.items() if one}


@contextmanager
def saturated(server):
    for node in NODES:
        server.lab.run(node, START_LOOPS, timeout=NODE_SECONDS, check=True)
    try:
        yield
    finally:
        for node in filter(server.lab.is_on, NODES):
            server.shell(node, "systemctl stop 'busy-loop-*'")


def untrue_words(status):
    """What is wrong with a status of a pair that serves. It may say that it has had no answer in time."""
    served, advice = status["served"], status["advice"] or {"task": None, "argv": None}
    is_late = served["answer"] == "unknown" and "did not answer in time" in served["summary"]
    if not (served["answer"] == "yes" or is_late) or " not serve" in served["summary"] or " off" in served["summary"]:
        yield served["summary"]
    task = (advice["task"] or {}).get("kind", "wait")
    if task != "wait" or set(advice["argv"] or ()) & {"up", "move", "fence", "fence-ack"}:
        yield advice["text"]


def invented_outages(server, since):
    """Outages of `history` in the middle of which a write was sent and confirmed."""
    told = json.loads(server.ask("history", "--json").stdout)
    for outage in (one for incident in told["incidents"] for one in incident["outages"]):
        start, end = outage["start"] + DATING_SECONDS, (outage["end"] or told["until"]) - DATING_SECONDS
        if end > since and any(start < one.sent and one.confirmed < end for one in server.clients[0].log.writes):
            yield outage


def test_saturated_nodes_are_not_called_dead_and_are_left_alone(server):
    boots, place = [server.lab.boots(node) for node in NODES], server.node_in_use()
    starts, steps = on_both(server, STARTS), on_both(server, STEPS)
    assert all("InvocationID=" in text for text in starts.values()), starts
    assert any(on_both(server, "cat /var/lib/orchestrate/supervisor/*/journal.jsonl | head -n 1").values())
    old_alerts, since, statuses = set(server.alerts()), time.time(), []

    with saturated(server):
        first, end = ticks(server), time.monotonic() + BUSY_SECONDS
        while (left := end - time.monotonic()) > 0:
            statuses.append(server.status())
            server.stop.wait(min(STATUS_PAUSE_SECONDS, left))
        last, loads = ticks(server), on_both(server, "cat /proc/loadavg")
    until = time.time()
    Owner(server).get_ready()

    idle = {node: (last[node][0] - first[node][0]) / (last[node][1] - first[node][1]) for node in last}
    gaps = [one.seconds for one in judge.outages(server.clients[0].log, until) if one.end > since]
    alerts = [one for one in server.alerts() if one not in old_alerts and one.phase == "raised"]
    print(
        f"\nidle: {idle}\nload: {loads}\n{len(gaps)} writes, the longest pause {max(gaps):.1f} s\nalerts: {alerts}",
        *(f"status: {one['served']['summary']} Advice: {(one['advice'] or {}).get('text')}" for one in statuses),
        f"logs: {server.folder}",
        sep="\n",
    )
    steps_now = on_both(server, STEPS)
    found = {
        "a node was not saturated": [node for node in NODES if idle.get(node, 1) > 0.05],
        "a node was fenced": [node for node, old in zip(NODES, boots, strict=True) if server.lab.boots(node) != old],
        "the clients' address has moved": server.node_in_use() != place,
        "a unit was restarted": [
            (starts[node], now) for node, now in on_both(server, STARTS).items() if now != starts[node]
        ],
        "a supervisor has sent steps": [
            one for node in NODES for one in steps_now[node].splitlines() if one not in steps[node]
        ],
        "a false alert": [one for one in alerts if not one.alarm.startswith("node-slow:")],
        "an untrue status": [words for one in statuses for words in untrue_words(one)],
        "no status had an answer": all(one["served"]["answer"] != "yes" for one in statuses),
        "an outage that clients did not have": list(invented_outages(server, since)),
        "the SMB client has waited too long": [one for one in gaps if one > CLIENT_PATIENCE_SECONDS],
        "the clients' work": server.findings_of_users(since),
    }
    assert not any(found.values()), "\n".join(f"{what}: {seen}" for what, seen in found.items() if seen)
