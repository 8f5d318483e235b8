"""The set-up that `test_tie_breaker.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

import pytest

from fixtures.looks import parse_node_facts
from orchestrator.config import Config, load
from orchestrator.drbd.files import render_resource_file
from orchestrator.node.script_runner import NodeScriptRunner
from states.model.facts import ClusterFacts, DrbdGeneration, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Decision, ReadySteps, RunLedger
from states.model.state_enums import Direction, Node
from states.model.step_definition import StepKind
from states.planning.decide import decide

RECORDED = Path(__file__).parents[2] / "fixtures/captures/tie-breaker"
ONE, OTHER, THIRD = NAMES = ("linux-nas01", "linux-nas02", "linux-nas03")
TOML = (
    "[cluster]\nname = 'nas'\n"
    + "".join(
        f"[node.{name}]\naddress = '10.98.0.{11 + at}'\n{'storage = false' if at == 2 else ''}\n"
        for at, name in enumerate(NAMES)
    )
    + "[resource.r0]\ndisk = '/dev/ubdb'\nminor = 1\nprimaries = 1\n[resource.r0.resync]\nc_plan_ahead = 0\n"
)


@pytest.fixture(scope="module")
def config(tmp_path_factory: pytest.TempPathFactory) -> Config:
    path = tmp_path_factory.mktemp("tie") / "cluster.toml"
    path.write_text(TOML)
    return load(path)


def look(config: Config, state: str, name: str) -> NodeFacts:
    """As if `look.sh` had run there; of `get-gi` it prints the line about the other disk."""
    folder = RECORDED / state
    if not (folder / f"{name}.events2.txt").exists():
        return NodeFacts(name, Node.UNREACHABLE, why="timed out")
    gi = "" if name == THIRD else f"gi {(folder / f'{name}.gi.txt').read_text().splitlines()[0]}\nsectors 262144\n"
    file = render_resource_file(config, "r0", DrbdGeneration.V9)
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
        f"{file}\n"
        "\n"
        "==events r0\n"
        f"{(folder / f'{name}.events2.txt').read_text()}\n"
        "==show r0\n"
        f"{(folder / f'{name}.show.txt').read_text()}\n"
        "==disk r0\n"
        f"{gi}disk /dev/ubdb\n"
        "\n"
        "==end 50.50\n"
    )
    return parse_node_facts(name, text, NodeScriptRunner(config, None, lambda: 0.0).expected_resources(name), 10.0)  # type: ignore[arg-type]  # it reaches nobody


def seen(config: Config, state: str) -> ClusterFacts:
    facts = ClusterFacts(tuple(look(config, state, name) for name in NAMES))
    for node in facts.nodes:  # recorded with the settings of somebody else's file
        for name, side in node.sides:
            facts = facts.with_node(
                node.with_side(name, evolve(side, running=config.wanted_resource_state("r0").net, due=()))
            )
    return facts


def says(config: Config, facts: ClusterFacts, way: Direction = Direction.UP) -> Decision:
    return decide(config.build_goal(way), facts, RunLedger())


def steps(decision: Decision) -> list[tuple[StepKind, str]]:
    assert isinstance(decision, ReadySteps), decision
    return [(step.kind, step.node) for step in decision.steps]
