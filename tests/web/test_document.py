"""What the page is told of each recorded situation, in a line that people have read (`situations.txt`).

`python -m tests.goldens.regenerate` writes that file again.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from fixtures.situations import Situation
from orchestrator.config import ClusterSection, Config
from orchestrator.subjects.splitbrain.page import split_brains_to_json
from orchestrator.supervisor.listeners.metrics import MetricsListener, SnapshotBoard
from orchestrator.web.cluster_json import WallAndMonotonicTime, cluster_page_sections, command_with_config_path
from orchestrator.web.state_diagram_layout import state_diagrams_json
from states.machines.state_tracker import TABLES
from states.model.facts import ClusterFacts
from states.model.problem import Severity
from states.model.state_enums import Layer, Role
from tests.supervisor.pictures import snapshot
from tests.support.stack_cluster import ONE, OTHER, SERVICE, facts_of, loaded, with_layer, with_side
from tests.web.document_support import GOLDEN, UP, line, shown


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
    board, stack, facts = SnapshotBoard(), config.build_layer_stack(), facts_of(config)
    assert stack is not None
    for node in next(each for each in UP if each.name == "split-brain-both-wrote").facts.nodes:
        facts = facts.with_node(facts.node(node.name).with_side("r0", node.side("r0")))

    def serving(seen: ClusterFacts) -> list[str]:
        MetricsListener(board, config).on_snapshot(snapshot(config, seen))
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
