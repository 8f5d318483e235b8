"""What verifies have found is kept in the journal, and alarmed until another verify finds that both sides are the
same."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import anyio
from attrs import evolve
from prometheus_client.parser import text_string_to_metric_families

from fixtures.sim.seeds import config_for
from orchestrator.cli.status_report import format_last_verify
from orchestrator.config import ClusterSection, Config, NodeSection
from orchestrator.probes.all_probes import PROBES
from orchestrator.probes.probe import Question
from orchestrator.run.journal import Journal
from orchestrator.subjects.verify.records import VerifyResultReader
from orchestrator.supervisor.listeners.first_seen_times import FirstSeenTimes
from orchestrator.supervisor.listeners.metrics import MetricCollector, PublishedSnapshot, add_snapshot_samples
from orchestrator.supervisor.listeners.prometheus_format import render_families
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.state_enums import Direction
from states.model.verify_record import KnownVerifies
from states.watch.cluster_snapshot import ClusterSnapshot


def verified(blocks: int, *, finished: bool = True, resource: str = "r0") -> dict[str, Any]:
    """A record as `orchestrate verify` writes it."""
    return {
        "kind": "verified",
        "run": "1-2",
        "resource": resource,
        "node": "linux-nas02",
        "finished": finished,
        "blocks": blocks,
        "runs": [[8, blocks]],
        "marked": 4 * blocks,
    }


def test_differing_blocks_are_alarmed_until_a_verify_finds_none(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    reader, probe = VerifyResultReader(path), next(one for one in PROBES if one.name == "verifies")
    config = config_for()
    config = evolve(config, supervise=evolve(config.supervise, verify_days=0))
    question = Question(
        SimpleNamespace(config=config), ClusterFacts(), 0.0, read_verifies=lambda: KnownVerifies({}, reader.last)
    )

    def alarms() -> list[str]:
        reader.read_new_records()
        return [alarm.key for alarm in anyio.run(probe.ask, question).problems]

    assert alarms() == [], "there is no journal yet"
    with Journal(path, lambda: 1000.0) as journal:
        journal.write(verified(3), verified(7, resource="gone"))
        assert alarms() == ["blocks-differ:r0"]
        journal.write(verified(0, finished=False))
        assert alarms() == ["blocks-differ:r0"], "one that was broken off has found nothing out"
        journal.write({"kind": "repaired", "run": "supervise", "said": '"verified"'})
        assert alarms() == ["blocks-differ:r0"]
        journal.write(verified(0))
        assert alarms() == []
    assert format_last_verify(reader.last["r0"]).endswith("both copies are the same")


def test_a_line_that_is_being_written_is_read_when_it_is_whole(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    with Journal(path, lambda: 1000.0) as journal:
        journal.write(verified(3))
    written = path.read_bytes()
    path.write_bytes(written[:20])
    found = VerifyResultReader(path)
    found.read_new_records()
    assert found.last == {}
    path.write_bytes(written)
    found.read_new_records()
    assert found.last["r0"].blocks == 3
    assert "3 blocks differ" in format_last_verify(found.last["r0"])
    path.write_bytes(b"")
    found.read_new_records()
    path.write_bytes(written)
    found.read_new_records()
    assert found.last["r0"].blocks == 3


def test_prometheus_is_told(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    with Journal(path, lambda: 1000.0) as journal:
        journal.write(verified(3))
    reader = VerifyResultReader(path)
    reader.read_new_records()
    families = MetricCollector()
    snapshot = ClusterSnapshot(
        "nas", 1001.0, Goal(Direction.UP, ()), ClusterFacts(), verified=tuple(reader.last.values())
    )
    config = Config(
        ClusterSection("nas"), {name: NodeSection("192.0.2.1") for name in ("linux-nas01", "linux-nas02")}, {}
    )
    add_snapshot_samples(families, PublishedSnapshot(snapshot, {}, 60.0, config, FirstSeenTimes()))
    read = text_string_to_metric_families(render_families(families).decode())
    samples = {sample.name: (sample.labels, sample.value) for family in read for sample in family.samples}
    assert samples["orchestrate_verify_different_blocks"] == ({"cluster": "nas", "name": "r0"}, 3)
    assert samples["orchestrate_verify_timestamp_seconds"] == ({"cluster": "nas", "name": "r0"}, 1000)
