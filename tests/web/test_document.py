"""What the page is told of each recorded situation, in a line that people have read (`situations.txt`).

`python -m tests.goldens.regenerate` writes that file again.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from fixtures.situations import Situation, situations
from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection
from orchestrator.supervisor.listeners.first_seen_times import FirstSeenTimes
from orchestrator.supervisor.listeners.metrics import MetricsListener, PictureBoard, PublishedPicture
from orchestrator.web.cluster_json import cluster_list_row, cluster_page_sections, command_with_config_path
from orchestrator.web.split_brain_json import WallAndMonotonicTime, split_brains_to_json
from orchestrator.web.state_diagram_layout import state_diagrams_json
from states.machines.resource import classify_pair, worst_pair
from states.machines.state_tracker import TABLES
from states.model.alarm import Severity
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger, RunState
from states.model.state_enums import Direction, Layer, Role
from states.watch.alarms import cluster_alarms
from states.watch.cluster_snapshot import ClusterSnapshot, StateMachineStatus
from tests.supervisor.pictures import picture
from tests.support.stack_cluster import ONE, OTHER, SERVICE, facts_of, loaded, with_layer, with_side

GOLDEN = Path(__file__).with_name("situations.txt")
UP = [each for each in situations() if each.goal.direction is Direction.UP]


def shown(situation: Situation) -> PublishedPicture:
    """The situation as a supervisor would put it on the board."""
    goal, facts = situation.goal, situation.facts
    machines = tuple(
        StateMachineStatus(one.name, classify_pair(worst_pair(facts, one, RunLedger())), 100.0)
        for one in goal.resources
    )
    alarms = cluster_alarms(RunState(goal, facts), frozenset(), frozenset())
    picture = ClusterSnapshot("nas", 100.0, goal, facts, machines, alarms=alarms)
    voters = {*(goal.stack.voters if goal.stack is not None else ()), *(one.tie_breaker for one in goal.resources)}
    config = Config(
        ClusterSection("nas"),
        {node.name: NodeSection("192.0.2.1", storage=node.name not in voters) for node in facts.nodes},
        {one.name: ResourceSection("/dev/vdb") for one in goal.resources},
        path=Path("/etc/nas.toml"),
    )
    times = FirstSeenTimes()
    times.update_from_picture(picture)
    return PublishedPicture(picture, {}, 60.0, config, times)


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


def test_every_situation_is_told_as_it_was_read() -> None:
    assert [line(each) for each in UP] == GOLDEN.read_text().splitlines()


@pytest.mark.parametrize(
    "situation", [each for each in UP if "split-brain-both-wrote" in each.name], ids=lambda each: each.name
)
def test_a_split_brain_has_both_sides_and_a_command_for_each_choice(situation: Situation) -> None:
    (found,) = split_brains_to_json(shown(situation), WallAndMonotonicTime(100.0, 100.0))
    assert [side["node"] for side in found["sides"]] == ["linux-nas01", "linux-nas02"]
    assert all(side["changed"] for side in found["sides"])
    for choice in found["choices"]:
        assert choice["keep"] != choice["victim"]
        assert choice["command"].startswith(
            f"orchestrate -c /etc/nas.toml recover-splitbrain r0 --victim {choice['victim']} --shown "
        )


def test_a_side_without_the_service_does_not_serve_files(tmp_path: Path) -> None:
    """Else somebody keeps the side that no client has written to."""
    config = loaded(tmp_path, SERVICE)
    board, stack, facts = PictureBoard(), config.build_layer_stack(), facts_of(config)
    assert stack is not None
    for node in next(each for each in UP if each.name == "split-brain-both-wrote").facts.nodes:
        facts = facts.with_node(facts.node(node.name).with_side("r0", node.side("r0")))

    def serving(seen: ClusterFacts) -> list[str]:
        MetricsListener(board, config).on_picture(picture(config, seen))
        found = board.shown["NASCluster"]
        assert found is not None
        return [
            node for one in split_brains_to_json(found, WallAndMonotonicTime(100.0, 100.0)) for node in one["serving"]
        ]

    assert serving(facts) == [ONE, OTHER], "its mount and its units are up on both"
    for placed in stack.layers:
        if placed.spec.single and placed.spec.stop:
            facts = with_layer(facts, placed.name, Layer.DOWN, nodes=(OTHER,))
    assert serving(with_side(facts, OTHER, role=Role.SECONDARY)) == [ONE]


def test_a_command_names_its_cluster() -> None:
    config = Config(ClusterSection("nas"), {}, {}, path=Path("/etc/my nas.toml"))
    assert (
        command_with_config_path("orchestrate up --degraded", config)
        == "orchestrate -c '/etc/my nas.toml' up --degraded"
    )
    assert command_with_config_path("drbdadm status r0", config) == "drbdadm status r0"


def test_every_alarm_has_its_words_and_commands() -> None:
    for situation in UP:
        for alarm in cluster_page_sections("nas", shown(situation))["alarms"]:
            assert alarm["severity"] in {one.value for one in Severity}
            assert alarm["what"]
            assert all("`" not in piece.get("type", "") for piece in alarm["remedy"]), alarm


def test_every_state_has_a_place_in_its_drawing() -> None:
    drawn = json.loads(state_diagrams_json())
    for states in TABLES:
        table = drawn[states.__name__.lower()]
        assert {*table["places"], *table["aside"]} == {state.value for state in states}
        places = [tuple(place) for place in table["places"].values()]
        assert len(set(places)) == len(places)


def write() -> None:
    """Write what every situation looks like now."""
    GOLDEN.write_text("".join(f"{line(each)}\n" for each in UP))
