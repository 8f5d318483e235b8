"""Three copies that others defined: what recorded nodes of DRBD 9.2.18 said, and what a user is told."""

from __future__ import annotations

import io
import re
from pathlib import Path

import pytest

from fixtures.looks import parse_node_facts
from orchestrator.cli.status_report import status_to_json
from orchestrator.config import load
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.drbd.look import ExpectedResource
from orchestrator.subjects.adoption.generate_config import SshDestination, config_from_surveys, render_minimal_toml
from orchestrator.subjects.adoption.node_survey import NodeSurvey
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Refused
from states.model.state_enums import Direction, Node
from states.planning.next_step_advice import next_step
from states.planning.plan import build_plan
from states.rules.node_reachability import evidence_node_is_running
from tests.support.status_text import print_status_of

RECORDED = Path(__file__).parents[2] / "fixtures/captures/three-nodes"
NAMES = ("linux-nas01", "linux-nas02", "linux-nas03")


def cluster():
    defined = parse_definitions((RECORDED / "dump.txt").read_text())
    return config_from_surveys(
        {name: SshDestination(name) for name in NAMES}, [NodeSurvey(NAMES[0], NAMES[0], "9.2.18", defined=defined)]
    )[0]


def seen(state, dump=None):
    config, nodes = cluster(), []
    for name in NAMES:
        events = RECORDED / state / f"{name}.events2.txt"
        if not events.exists():
            nodes.append(NodeFacts(name, Node.UNREACHABLE, why="timed out"))
            continue
        gi = "".join(f"gi {line}\n" for line in (RECORDED / state / f"{name}.gi.txt").read_text().splitlines())
        text = (
            "\n"
            "==node\n"
            "uptime 50.00\n"
            f"boot_id boot-{name}\n"
            f"hostname {name}\n"
            "\n"
            "==proc-drbd\n"
            "version: 9.2.18 (api:2/proto:118-123)\n"
            "\n"
            "==definitions\n"
            f"{dump or (RECORDED / 'dump.txt').read_text()}\n"
            "\n"
            "==resource r0\n"
            "\n"
            "==events r0\n"
            f"{events.read_text()}\n"
            "\n"
            "==disk r0\n"
            f"{gi}disk /dev/ubdb\n"
            "sectors 262144\n"
            "\n"
            "==end 50.50\n"
        )
        peer = next(other for other in NAMES if other != name)
        nodes.append(
            parse_node_facts(
                name, text, (ExpectedResource("r0", 1, "/dev/ubdb", None, "10.98.0.11", 7789, node=peer),), 10.0
            )
        )
    return config, ClusterFacts(tuple(nodes))


@pytest.mark.parametrize(
    ("state", "worst", "links"),
    [
        ("01-healthy", "Primary", {"Primary": 2, "Secondary": 1}),
        ("02-link-nas01-nas02-cut", "Degraded", {"Degraded": 1, "Syncing": 1, "Primary": 1}),
        ("15-split-brain", "SplitBrain", {"SplitBrain": 2, "Primary": 1}),
        ("16-split-brain-resolved-nas01-discarded", "Primary", {"Primary": 2, "Secondary": 1}),
    ],
)
def test_the_worst_link_is_the_state(state, worst, links):
    config, facts = seen(state)
    found = status_to_json(config, facts, {})["resources"]["r0"]
    states = [one["state"] for one in found["links"]]
    assert (found["state"], {one: states.count(one) for one in states}) == (worst, links)
    assert tuple(found["sides"]) == NAMES
    out = io.StringIO()
    print_status_of(config, facts, out)
    assert all(name in out.getvalue() for name in NAMES)
    assert ("recover-splitbrain r0" in out.getvalue()) is (worst == "SplitBrain")


def test_a_node_that_is_off():
    config, facts = seen("04-nas03-off")
    found = status_to_json(config, facts, {})
    assert found["nodes"]["linux-nas03"]["state"] == "Unreachable"
    assert found["served"]["nodes"] == ["linux-nas01"]
    assert found["resources"]["r0"]["state"] == "Degraded"
    assert evidence_node_is_running(facts, "linux-nas03") == ""


def test_nothing_is_changed_with_another_protocol():
    dump = (RECORDED / "dump.txt").read_text()
    config, facts = seen("02-link-nas01-nas02-cut", re.sub(r"protocol\s+C;", "protocol A;", dump))
    assert "it with drbdadm" in str(next_step(config.build_goal(Direction.UP), facts))
    for direction in Direction:
        refused = build_plan(config.build_goal(direction), facts).refused
        assert isinstance(refused, Refused)
        assert refused.rule == "cannot-describe"


def test_its_cluster_toml_can_be_read(tmp_path):
    path = tmp_path / "cluster.toml"
    path.write_text(render_minimal_toml(cluster(), {}, "orchestrate init"))
    config = load(path)
    assert (config.storage_nodes, config.resources_without_disk_keys) == (NAMES, ("r0",))
    path.write_text(path.read_text().replace("[resource.r0]", '[resource.r0]\ndisk = "/dev/vdb"'))
    with pytest.raises(Exception, match="1 or 0 was expected"):
        load(path)


def test_a_tie_breaker_has_no_copy(tmp_path):
    defined = parse_definitions((RECORDED / "tie-breaker-dump.txt").read_text())
    config, left = config_from_surveys(
        {name: SshDestination(name) for name in NAMES}, [NodeSurvey(NAMES[0], NAMES[0], "9.2.18", defined=defined)]
    )
    assert (config.storage_nodes, config.quorum_only_nodes, left) == (NAMES[:2], NAMES[2:], ())
    assert config.wanted_resource_state("r0").nodes_if_more_than_two == ()
    path = tmp_path / "cluster.toml"
    path.write_text(render_minimal_toml(config, {"r0": 1}, "orchestrate init"))
    assert load(path).quorum_only_nodes == NAMES[2:]
