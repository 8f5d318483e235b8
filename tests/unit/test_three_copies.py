"""Three copies that others defined: what recorded nodes of DRBD 9.2.18 said, and what a user is told. They are only looked at."""

from __future__ import annotations

import io
from pathlib import Path

import pytest

from orchestrator.adopt.describe import Typed, as_toml, described
from orchestrator.adopt.survey import Survey
from orchestrator.cli.status import as_document
from orchestrator.config import load
from orchestrator.definitions.dump import read_definitions
from orchestrator.probes.look import Expected, read_look
from orchestrator.render import draw_status
from states.facts import ClusterFacts, NodeFacts
from states.goal import Direction, Refused
from states.planning.plan import plan
from states.rules.reach import heard_of
from states.vocabulary import Node

RECORDED = Path(__file__).parents[2] / "fixtures/captures/three-nodes"
NAMES = ("linux-nas01", "linux-nas02", "linux-nas03")


def cluster():
    defined = read_definitions((RECORDED / "dump.txt").read_text())
    return described({name: Typed(name) for name in NAMES}, [Survey(NAMES[0], NAMES[0], "9.2.18", defined=defined)])[0]


def seen(state):
    config, nodes = cluster(), []
    for name in NAMES:
        events = RECORDED / state / f"{name}.events2.txt"
        if not events.exists():
            nodes.append(NodeFacts(name, Node.UNREACHABLE, why="timed out"))
            continue
        gi = "".join(f"gi {line}\n" for line in (RECORDED / state / f"{name}.gi.txt").read_text().splitlines())
        text = (f"\n==node\nuptime 50.00\nboot_id boot-{name}\nhostname {name}\n\n==proc-drbd\nversion: 9.2.18 (api:2/proto:118-123)\n"
                f"\n==definitions\n{(RECORDED / 'dump.txt').read_text()}\n\n==resource r0\n\n==events r0\n{events.read_text()}"
                f"\n\n==disk r0\n{gi}disk /dev/ubdb\nsectors 262144\n\n==end 50.50\n")
        peer = next(other for other in NAMES if other != name)
        nodes.append(read_look(name, text, (Expected("r0", 1, "/dev/ubdb", None, "10.98.0.11", 7789, node=peer),), 10.0))
    return config, ClusterFacts(tuple(nodes))


@pytest.mark.parametrize(("state", "worst", "links"), [
    ("01-healthy", "Primary", {"Primary": 2, "Secondary": 1}),
    ("02-link-nas01-nas02-cut", "Degraded", {"Degraded": 1, "Syncing": 1, "Primary": 1}),
    ("15-split-brain", "SplitBrain", {"SplitBrain": 2, "Primary": 1}),
    ("16-split-brain-resolved-nas01-discarded", "Primary", {"Primary": 2, "Secondary": 1}),
])
def test_the_worst_link_is_the_state(state, worst, links):
    config, facts = seen(state)
    found = as_document(config, facts, {})["resources"]["r0"]
    states = [one["state"] for one in found["links"]]
    assert (found["state"], {one: states.count(one) for one in states}) == (worst, links)
    assert tuple(found["sides"]) == NAMES
    out = io.StringIO()
    draw_status(config, facts, out)
    assert all(name in out.getvalue() for name in NAMES)
    assert ("it with drbdadm" in out.getvalue()) is (worst != "Primary")


def test_a_node_that_is_off():
    config, facts = seen("04-nas03-off")
    found = as_document(config, facts, {})
    assert found["nodes"]["linux-nas03"]["state"] == "Unreachable"
    assert found["served"]["nodes"] == ["linux-nas01"]
    assert found["resources"]["r0"]["state"] == "Degraded"
    assert heard_of(facts, "linux-nas03") == ""


def test_nothing_is_changed():
    config, facts = seen("02-link-nas01-nas02-cut")
    for direction in Direction:
        refused = plan(config.goal(direction), facts).refused
        assert isinstance(refused, Refused)
        assert refused.rule == "cannot-describe"


def test_its_cluster_toml_can_be_read(tmp_path):
    path = tmp_path / "cluster.toml"
    path.write_text(as_toml(cluster(), {}, "orchestrate init"))
    config = load(path)
    assert (config.storage, config.open) == (NAMES, ("r0",))
    path.write_text(path.read_text().replace("[resource.r0]", '[resource.r0]\ndisk = "/dev/vdb"'))
    with pytest.raises(Exception, match="1 or 0 was expected"):
        load(path)


def test_a_tie_breaker_has_no_copy(tmp_path):
    defined = read_definitions((RECORDED / "tie-breaker-dump.txt").read_text())
    config, left = described({name: Typed(name) for name in NAMES}, [Survey(NAMES[0], NAMES[0], "9.2.18", defined=defined)])
    assert (config.storage, config.voters, left) == (NAMES[:2], NAMES[2:], ())
    assert config.wanted("r0").copies == ()
    path = tmp_path / "cluster.toml"
    path.write_text(as_toml(config, {"r0": 1}, "orchestrate init"))
    assert load(path).voters == NAMES[2:]
