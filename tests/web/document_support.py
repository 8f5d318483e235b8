"""The set-up that `test_document.py` shares with other tests."""

from __future__ import annotations

import json
from pathlib import Path

from fixtures.situations import Situation, situations
from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection
from orchestrator.subjects.splitbrain.page import split_brains_to_json
from orchestrator.supervisor.listeners.first_seen_times import FirstSeenTimes
from orchestrator.supervisor.listeners.metrics import PublishedSnapshot
from orchestrator.web.cluster_json import WallAndMonotonicTime, cluster_list_row, cluster_page_sections
from states.health.assessment import Assessment
from states.machines.resource import classify_pair, worst_pair
from states.model.goal import RunLedger
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot, StateMachineStatus

GOLDEN = Path(__file__).with_name("situations.txt")
UP = [each for each in situations() if each.goal.direction is Direction.UP]


def shown(situation: Situation) -> PublishedSnapshot:
    """The situation as a supervisor would put it on the board."""
    goal, facts = situation.goal, situation.facts
    machines = tuple(
        StateMachineStatus(one.name, classify_pair(worst_pair(facts, one, RunLedger())), 100.0)
        for one in goal.resources
    )
    alarms = Assessment(goal, facts).problems
    snapshot = ClusterSnapshot("nas", 100.0, goal, facts, machines, alarms=alarms)
    voters = {*(goal.stack.voters if goal.stack is not None else ()), *(one.tie_breaker for one in goal.resources)}
    config = Config(
        ClusterSection("nas"),
        {node.name: NodeSection("192.0.2.1", storage=node.name not in voters) for node in facts.nodes},
        {one.name: ResourceSection("/dev/vdb") for one in goal.resources},
        path=Path("/etc/nas.toml"),
    )
    times = FirstSeenTimes()
    times.update_from_snapshot(snapshot)
    return PublishedSnapshot(snapshot, {}, 60.0, config, times)


def line(situation: Situation) -> str:
    """What somebody sees at a glance: the answers, and the signs of the picture."""
    found = shown(situation)
    told = json.loads(
        json.dumps(
            {
                **cluster_page_sections("nas", found),
                "splits": split_brains_to_json(found, WallAndMonotonicTime(100.0, 100.0)),
            },
            allow_nan=False,
        )
    )
    assert json.dumps(cluster_list_row("nas", found), allow_nan=False)
    head = told["head"]
    drawn = "; ".join(
        f"{one['name']} {' '.join(disk['holds'] for disk in one['disks'])} "
        f"{' '.join(link['sign'] for link in one['links'])}"
        for one in told["resources"]
    )
    split = " [split]" if told["splits"] else ""
    return (
        f"{situation.name}: {head['need']}, {head['served']}, {head['copies']} ({drawn}){split} {head['copies_words']}"
    )


def write() -> None:
    """Write what every situation looks like now."""
    GOLDEN.write_text("".join(f"{line(each)}\n" for each in UP))
