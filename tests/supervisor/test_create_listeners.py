"""Who is told of a cluster follows from its cluster.toml; and a resync that is stuck is an alarm of the next
picture."""

from __future__ import annotations

import json
import subprocess
import sys
from io import StringIO
from pathlib import Path

import trio
from attrs import evolve
from trio.testing import MockClock

from orchestrator.logs import BackgroundLogWriter, LogFormat
from orchestrator.supervisor.daemon import create_all_listeners
from orchestrator.supervisor.listeners.alerts import AlertListener
from orchestrator.supervisor.listeners.create import create_listeners
from orchestrator.supervisor.listeners.metrics import SnapshotBoard
from orchestrator.supervisor.listeners.resync_stall_alarms import ResyncStallAlarms
from states.model.state_enums import DiskState, ReplicationState
from states.watch.resync_stall import SYMPTOM_GRACE_SECONDS
from tests.supervisor.pictures import SPLIT, START, cluster, snapshot
from tests.support.stack_cluster import ONE, OTHER, facts_of, with_side

ALERTS = '\n[supervise.alerts]\ncommand = ["cat"]\n'


def test_who_is_told(tmp_path: Path) -> None:
    with BackgroundLogWriter(StringIO(), LogFormat.JSON) as told:

        def kinds(more: str, board: SnapshotBoard | None) -> list[str]:
            return [
                type(one).__name__ for one in create_listeners(cluster(tmp_path, more), board, lambda: START, told.log)
            ]

        assert kinds("", None) == ["LogListener", "ResyncStallAlarms"]
        assert kinds("", SnapshotBoard()) == ["LogListener", "ResyncStallAlarms", "MetricsListener"]
        assert kinds(ALERTS, SnapshotBoard()) == [
            "LogListener",
            "ResyncStallAlarms",
            "MetricsListener",
            "AlertListener",
        ]


def test_two_clusters_with_their_journals_in_one_folder_share_no_memory(tmp_path: Path) -> None:
    """Else the alarm that one has told of counts as told by the other."""
    config, memories = cluster(tmp_path, ALERTS), set()
    with BackgroundLogWriter(StringIO(), LogFormat.JSON) as told:
        for name in ("nas", "lab"):
            found = create_all_listeners(config, SnapshotBoard(), lambda: START, told.log, tmp_path / f"{name}.jsonl")
            memories |= {one._memory for one in found if isinstance(one, AlertListener)}
    assert memories == {tmp_path / "nas.alarms.json", tmp_path / "lab.alarms.json"}


def test_what_is_not_asked_for_is_not_even_loaded() -> None:
    """Each costs some megabytes."""
    costly = {"httpx", "http.client", "h11"}
    script = f"import sys, orchestrator.supervisor.listeners.create; print(sorted({costly} & set(sys.modules)))"
    done = subprocess.run((sys.executable, "-c", script), capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


def test_one_snapshot_reaches_all_of_them(tmp_path: Path) -> None:
    config = cluster(
        tmp_path,
        '\n[supervise.alerts]\ncommand = ["cp", "/dev/stdin", "heard"]\n'.replace("heard", str(tmp_path / "heard")),
    )
    out, board = StringIO(), SnapshotBoard()

    async def main() -> None:
        with BackgroundLogWriter(out, LogFormat.JSON) as told:
            async with trio.open_nursery() as nursery:
                for one in create_listeners(config, board, lambda: START, told.log, tmp_path / "alarms.json"):
                    nursery.start_soon(one.run)
                    one.on_snapshot(evolve(snapshot(config), alarms=(SPLIT,)))
                with trio.fail_after(30):
                    while not (tmp_path / "heard").exists() or not (tmp_path / "alarms.json").exists():  # noqa: ASYNC110 - a process's to say
                        await trio.sleep(0.01)
                assert 'orchestrate_alarm{cluster="NASCluster",alarm="split-brain"' in board.prometheus_text().decode()
                nursery.cancel_scope.cancel()

    trio.run(main)
    assert [json.loads(line)["event"] for line in out.getvalue().splitlines()] == ["alarm_raised"]
    assert json.loads((tmp_path / "alarms.json").read_bytes())["standing"][0]["name"] == "split-brain"
    assert board.shown == {}, "who has left is on no board"


def test_a_resync_that_is_stuck_is_an_alarm_of_the_next_snapshot(tmp_path: Path) -> None:
    config = cluster(tmp_path)
    facts = with_side(facts_of(config), ONE, peer_disk=DiskState.INCONSISTENT, out_of_sync=0)
    facts = with_side(
        facts, OTHER, disk=DiskState.INCONSISTENT, replication=ReplicationState.SYNC_TARGET, out_of_sync=4096
    )

    async def main() -> None:
        resyncs = ResyncStallAlarms()
        resyncs.on_snapshot(snapshot(config, facts))
        assert not resyncs.alarms
        await trio.sleep(SYMPTOM_GRACE_SECONDS)
        resyncs.on_snapshot(snapshot(config, facts))
        assert [(alarm.code, alarm.about) for alarm in resyncs.alarms] == [("resync-stuck", "r0")]
        resyncs.on_snapshot(evolve(snapshot(config, facts), maintenance=frozenset({OTHER})))
        assert not resyncs.alarms, "a node in maintenance is nobody's alarm"
        resyncs.on_snapshot(snapshot(config))
        assert not resyncs.alarms

    trio.run(main, clock=MockClock(autojump_threshold=0))
