"""The set-up that `test_three_copies_planning.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

from fixtures.looks import parse_node_facts
from orchestrator.config import load
from orchestrator.drbd.files import render_resource_file
from orchestrator.node.script_runner import NodeScriptRunner
from states.model.facts import ClusterFacts, DrbdGeneration, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import ReadySteps, Refused, Waiting
from states.model.state_enums import (
    Node,
)

RECORDED = Path(__file__).parents[2] / "fixtures/captures/three-nodes"
ONE, TWO, THREE = NAMES = ("linux-nas01", "linux-nas02", "linux-nas03")
TOML = (
    "[cluster]\nname = 'nas'\n"
    + "".join(f"[node.{name}]\naddress = '10.98.0.{11 + at}'\n" for at, name in enumerate(NAMES))
    + "[resource.r0]\ndisk = '/dev/ubdb'\nminor = 1\nprimaries = 1\n"
)
SUSPENDED = "10-suspended-primary-returns-nas02-was-promoted"


def written(path, text=TOML):
    (path / "cluster.toml").write_text(text)
    return load(path / "cluster.toml")


def look(config, state, name):
    """As if `look.sh` had run there."""
    events = RECORDED / state / f"{name}.events2.txt"
    if not events.exists():
        return NodeFacts(name, Node.UNREACHABLE, why="timed out")
    gi = "".join(f"gi {line}\n" for line in (RECORDED / state / f"{name}.gi.txt").read_text().splitlines())
    text = (
        "\n"
        "==node\n"
        "uptime 50.00\n"
        f"boot_id boot-{name}\n"
        f"hostname {name}\n"
        "\n"
        "==proc-drbd\n"
        "version: 9.2.18 (api:2/proto:118-124)\n"
        "\n"
        "==boot\n"
        "\n"
        "==firewall\n"
        "\n"
        "==resource r0\n"
        "\n"
        "==file r0\n"
        f"{render_resource_file(config, 'r0', DrbdGeneration.V9)}\n"
        "\n"
        "==events r0\n"
        f"{events.read_text()}\n"
        "==disk r0\n"
        f"{gi}disk /dev/ubdb\n"
        "sectors 262144\n"
        "\n"
        "==end 50.50\n"
    )
    return parse_node_facts(name, text, NodeScriptRunner(config, None, lambda: 0.0).expected_resources(name), 10.0)


def seen(config, state):
    """Recorded with the settings of somebody else's file: they are taken to run ours."""
    facts = ClusterFacts(tuple(look(config, state, name) for name in NAMES))
    policy = "suspend-io" if state == SUSPENDED else "io-error"
    for node in facts.nodes:
        for name, side in node.sides:
            running = config.wanted_resource_state("r0").net if side.configured else ()
            facts = facts.with_node(node.with_side(name, evolve(side, running=running, due=(), on_no_quorum=policy)))
    return facts


def unseen(facts, name):
    return facts.with_node(NodeFacts(name, Node.UNREACHABLE, why="timed out"))


def words(decision):
    if isinstance(decision, ReadySteps):
        return [step.key.replace(":r0:linux-", " ").replace("to-linux-", "") for step in decision.steps]
    if isinstance(decision, Refused):
        return decision.rule
    return decision.event if isinstance(decision, Waiting) else "reached"
