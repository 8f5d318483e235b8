"""A third node that only votes: what it has of the stack, what it may not have, and what goes on without it."""

from __future__ import annotations

from pathlib import Path

import pytest
from attrs import evolve

from fixtures.situations import node as example
from orchestrator.config import Config
from orchestrator.drbd.files import render_resource_file
from orchestrator.errors import ConfigError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.layers.profiles import MODERN_PROFILE, expected_stack, layer_step_argv
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.fencing import evidence_victim_runs
from orchestrator.subjects.cluster.layers import render_corosync_conf
from orchestrator.transport import CommandNotSent, Outcome, TransportFailure
from states.health.cluster_findings import collect_findings
from states.model.facts import ClusterFacts, DrbdGeneration, LayerFact
from states.model.goal import GoalReached, ReadySteps, RefusalKind, Refused, RunLedger, Step
from states.model.state_enums import Direction, Layer, Node
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.plan import build_plan
from tests.support.stack_cluster import ONE, OTHER, THIRD, VOTED, facts_of, loaded, with_layer

VOTES = ("packages", "files", "authkey", "corosync")


@pytest.fixture
def config(tmp_path: Path) -> Config:
    return loaded(tmp_path, VOTED)


def three(config: Config, state: Layer = Layer.UP, like: str = "healthy") -> ClusterFacts:
    """Both storage nodes and the third, every layer in one state."""
    stack = config.build_layer_stack()
    assert stack is not None
    two = facts_of(evolve(config, node={name: config.node[name] for name in config.storage_nodes}), state, like)
    layers = tuple(LayerFact(placed.name, state, "as an example") for placed in stack.layers if THIRD in placed.nodes)
    third = evolve(example(THIRD), sides=(), layers=layers, generation=DrbdGeneration.UNKNOWN, version="")
    return ClusterFacts((*two.nodes, third))


def gone(seen: ClusterFacts, name: str, *, known: bool = False) -> ClusterFacts:
    """One node cannot be seen; `known`: the others know that it is off."""
    nodes = (evolve(one, off=(name,)) if known else one for one in seen.nodes)
    return ClusterFacts(
        tuple(
            evolve(one, state=Node.UNREACHABLE, why="no route", sides=(), layers=(), off=())
            if one.name == name
            else one
            for one in nodes
        )
    )


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("storage = false", "", "storage = false"),
        (
            "minor = 1",
            f'minor = 1\n[resource.r0.disks]\n{THIRD} = "/dev/ubdb"',
            f"resource.r0.disks.{THIRD}: node {THIRD} has storage = false",
        ),
        (
            "[share.public]",
            f'[samba]\nserve_on = ["{THIRD}"]\n[share.public]',
            f"samba.serve_on: node {THIRD} has storage = false, so no file system is mounted there (layer mount) and "
            "smbd",
        ),
        (
            "storage = false",
            'storage = false\n[node.fourth]\naddress = "10.99.0.14"\nstorage = false',
            f"found 2: {THIRD}, fourth",
        ),
        ("storage = false", 'storage = "maybe"', f"node.{THIRD}.storage: true or false was expected"),
    ],
)
def test_what_is_not_sensible_there_is_said(tmp_path: Path, old: str, new: str, said: str) -> None:
    assert old in VOTED
    with pytest.raises(ConfigError) as error:
        loaded(tmp_path, VOTED.replace(old, new))
    assert said in str(error.value)


def test_it_has_the_cluster_layers_and_nothing_of_the_data(config: Config) -> None:
    stack = config.build_layer_stack()
    assert stack is not None
    assert (stack.nodes, stack.voters) == ((ONE, OTHER, THIRD), (THIRD,))
    assert tuple(placed.name for placed in stack.layers if THIRD in placed.nodes) == VOTES
    assert config.wanted_resource_state("r0").nodes == (ONE, OTHER)
    assert config.arbiter.name == "agent"
    assert MODERN_PROFILE.programs(config, THIRD) == ("corosync",)
    assert [file.path for file in MODERN_PROFILE.files(config, THIRD)] == ["/etc/corosync/corosync.conf"]
    assert THIRD not in render_resource_file(config, "r0", DrbdGeneration.V84)
    expected = expected_stack(config, THIRD)
    assert expected is not None
    assert (expected.layers, expected.volumes) == (VOTES, ())


def test_corosync_knows_three_nodes_and_asks_for_a_majority(config: Config) -> None:
    text = render_corosync_conf(config)
    assert "two_node" not in text
    assert text.count("nodeid:") == 3
    assert f"name: {THIRD}\n\t\tnodeid: 3\n\t\tring0_addr: 10.98.0.13" in text


def test_who_is_shot_how_says_that_it_votes(config: Config, tmp_path: Path) -> None:
    def lines(config: Config) -> list[str]:
        return next(
            file.text for file in MODERN_PROFILE.files(config, ONE) if file.path == "/etc/orchestrate/fence/nodes"
        ).splitlines()

    assert lines(config)[2] == f"3 {THIRD} manual - off 20 0 votes"
    fence = f'\n[node.{THIRD}.fence]\nagent = "fence_ipmilan"\n'
    assert lines(loaded(tmp_path, VOTED + fence))[2] == f"3 {THIRD} agent fence_ipmilan off 20 0 votes"
    assert not [line for line in lines(config)[:2] if line.endswith("votes")]


def test_ctdb_and_the_journals_are_for_those_that_mount(tmp_path: Path) -> None:
    config = loaded(tmp_path, VOTED + '\n[samba]\nclustering = "ctdb"\n')
    assert (
        next(file.text for file in MODERN_PROFILE.files(config, ONE) if file.path == "/etc/ctdb/nodes")
        == "10.98.0.11\n10.98.0.12\n"
    )
    sender = StepContext(config, three(config), "")
    assert layer_step_argv(Step(Action.START_LAYER, ONE, "", "gfs2 opt"), sender)[4] == "2"


def test_the_lock_manager_is_told_not_to_wait_for_it(config: Config) -> None:
    sender = StepContext(config, gone(three(config), OTHER, known=True), "")
    assert layer_step_argv(Step(Action.START_LAYER, ONE, "", "dlm"), StepContext(config, three(config), "")) == [
        "start_dlm",
        "3",
    ]
    assert layer_step_argv(Step(Action.START_LAYER, ONE, "", "dlm"), sender) == ["start_dlm", "2", "3"]
    assert layer_step_argv(Step(Action.START_LAYER, ONE, "", "corosync"), sender) == ["start_corosync", "2"]


def test_a_node_in_maintenance_is_not_switched_off_for_having_no_lock_manager(config: Config) -> None:
    """`supervise` starts the other one's alone, and that would have each node fenced that does not join it within 30
    s."""
    seen = three(config)
    seen = seen.with_node(evolve(seen.node(OTHER), maintenance="new firmware"))
    start = Step(Action.START_LAYER, ONE, "", "dlm")
    # it runs there, and has joined or is to be fenced
    assert layer_step_argv(start, StepContext(config, seen, "")) == [
        "start_dlm",
        "3",
    ]
    assert layer_step_argv(start, StepContext(config, with_layer(seen, "dlm", Layer.DOWN), "")) == [
        "start_dlm",
        "2",
        "3",
    ]


def test_it_is_looked_at_without_a_resource(config: Config) -> None:
    class Deaf:
        """Keeps what was to be sent."""

        script = ""

        async def run(self, command: object) -> Outcome:
            self.script = str(command)
            return CommandNotSent(TransportFailure.UNREACHABLE, "no route")

    remote = NodeScriptRunner(config, Deaf(), lambda: 0.0)  # type: ignore[arg-type]  # it is never sent to
    assert remote.expected_resources(THIRD) == ()
    assert [one.peer for one in remote.expected_resources(ONE)] == ["10.98.0.12"]


def keys(found: object) -> set[str]:
    assert isinstance(found, ReadySteps), found
    return {step.key for step in found.steps}


def test_its_corosync_starts_with_the_others_at_once(config: Config) -> None:
    seen = three(config, Layer.DOWN, "attached")
    for name in VOTES[:3]:
        seen = with_layer(seen, name, Layer.UP, nodes=(ONE, OTHER, THIRD))
    assert {f"start-layer:corosync:{name}" for name in (ONE, OTHER, THIRD)} <= keys(
        decide(config.build_goal(Direction.UP), seen, RunLedger())
    )


def test_it_gets_a_copy_of_the_key(config: Config) -> None:
    planned = build_plan(
        config.build_goal(Direction.UP), with_layer(three(config), "authkey", Layer.DOWN, nodes=(THIRD,))
    )
    assert [item.key for item in planned.items] == [f"start-layer:authkey:{THIRD}"]
    assert planned.refused is None


def test_there_is_nothing_to_do_where_all_is_there(config: Config) -> None:
    assert isinstance(decide(config.build_goal(Direction.UP), three(config), RunLedger()), GoalReached)


def test_without_it_the_others_are_brought_up_all_the_same(config: Config) -> None:
    seen = gone(with_layer(three(config), "samba", Layer.DOWN), THIRD)
    goal = config.build_goal(Direction.UP)
    assert keys(decide(goal, seen, RunLedger())) == {f"start-layer:samba:{name}" for name in (ONE, OTHER)}
    answer = decide(goal, with_layer(seen, "samba", Layer.UP), RunLedger())
    assert isinstance(answer, Refused)
    assert (answer.rule, answer.kind) == ("unknown-is-not-down", RefusalKind.UNREACHABLE)
    assert f"{THIRD} cannot be reached: no route" in str(answer)


def test_that_the_others_are_connected_does_not_show_that_it_runs(config: Config) -> None:
    assert evidence_victim_runs(gone(three(config), THIRD), THIRD) == ""
    assert "connected" in evidence_victim_runs(gone(three(config), OTHER), OTHER)


def test_its_address_has_to_lead_to_it(config: Config) -> None:
    seen = three(config)
    answer = decide(
        config.build_goal(Direction.UP), seen.with_node(evolve(seen.node(THIRD), hostname="printer")), RunLedger()
    )
    assert isinstance(answer, Refused)
    assert answer.rule == "right-node"
    assert "is called printer" in str(answer)


def test_it_may_be_known_to_be_off(config: Config) -> None:
    goal = config.build_goal(Direction.UP, degraded=True)
    assert isinstance(decide(goal, gone(three(config), THIRD, known=True), RunLedger()), GoalReached)


def test_a_storage_node_that_is_away_is_not_let_pass_for_it(config: Config) -> None:
    answer = decide(config.build_goal(Direction.UP), gone(three(config), OTHER), RunLedger())
    assert isinstance(answer, Refused)
    assert answer.kind is RefusalKind.UNREACHABLE
    assert OTHER in str(answer)


def test_down_takes_its_corosync_too(config: Config) -> None:
    planned = build_plan(config.build_goal(Direction.DOWN), three(config))
    assert planned.refused is None
    assert [item.key for item in planned.items if item.node == THIRD] == [f"stop-layer:corosync:{THIRD}"]
    assert isinstance(decide(config.build_goal(Direction.DOWN), planned.after, RunLedger()), GoalReached)
    alone = build_plan(config.build_goal(Direction.DOWN, only=frozenset({THIRD})), three(config))
    assert [item.key for item in alone.items] == [f"stop-layer:corosync:{THIRD}"]


def test_check_says_what_its_loss_means(config: Config) -> None:
    found = collect_findings(config.build_goal(Direction.UP), gone(three(config), THIRD))
    assert "loses quorum" in next(one.remedy for one in found if one.where == THIRD)
