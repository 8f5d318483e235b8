"""Three copies that `orchestrate` defines: each of the three links is decided as a pair, and a node takes a step only
if all of its links ask for it. The states are recorded ones of DRBD 9.2.18."""

from __future__ import annotations

import anyio
import pytest

from fixtures.rules import step_violation
from orchestrator.drbd.files import render_resource_file
from orchestrator.drbd.look import refresh_resync_counters
from orchestrator.errors import ConfigError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node.steps import step_shell_command
from orchestrator.run.state_change_tracker import MoveTracker
from states.model.facts import ClusterFacts, DrbdGeneration, LayerFact, NodeFacts
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import Identifiers, same_generation
from states.model.goal import GoalReached, ReadySteps, RefusalKind, Refused, RunLedger, Step, Waiting
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import (
    ConnectionState,
    Direction,
    DiskContents,
    DiskState,
    Layer,
    MetadataState,
    Node,
    ReplicationState,
    Role,
)
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.plan import build_plan
from tests.states.three_copies_planning_support import (
    NAMES,
    ONE,
    SUSPENDED,
    THREE,
    TOML,
    TWO,
    seen,
    unseen,
    words,
    written,
)


@pytest.fixture(scope="module")
def config(tmp_path_factory):
    return written(tmp_path_factory.mktemp("three"))


def blank(name):
    side = ResourceOnNode(name).changed(
        configured=False,
        role=Role.SECONDARY,
        disk=DiskState.DISKLESS,
        connection=ConnectionState.MISSING,
        replication=ReplicationState.OFF,
        metadata=MetadataState.MISSING,
        contents=DiskContents.BLANK,
        backing_size=65536,
    )
    layers = [
        LayerFact("config", Layer.DOWN),
        LayerFact("module", Layer.UP),
        LayerFact("boot", Layer.UP),
        LayerFact("port", Layer.UP),
    ]
    return NodeFacts(
        name,
        Node.REACHABLE,
        1.0,
        boot_id=name,
        hostname=name,
        generation=DrbdGeneration.V9,
        version="9.2.18",
        layers=layers,
        sides=(("r0", side),),
    )


BLANK = ClusterFacts(tuple(map(blank, NAMES)))


def with_side(facts, name, **changes):
    node = facts.node(name)
    return facts.with_node(node.with_side("r0", node.side("r0").changed(**changes)))


def says(config, facts, way=Direction.UP, ledger=None, **goal):
    return decide(config.build_goal(way, **goal), facts, ledger or RunLedger())


@pytest.mark.parametrize(
    ("state", "up", "down"),
    [
        ("01-healthy", "reached", ["demote nas01"]),
        ("02-link-nas01-nas02-cut", "peer_back_behind", ["demote nas01"]),
        ("04-nas03-off", "unknown-is-not-down", "unknown-is-not-down"),
        (
            "05-primary-cut-from-both-io-error",
            ["demote nas01"],
            "no-steps-while-frozen",
        ),  # its failed writes were confirmed to nobody
        (SUSPENDED, "look-before-connect", "no-steps-while-frozen"),  # and this one's may have been
        ("15-split-brain", "no-discard-without-consent", ["demote nas01", "demote nas02"]),
        ("16-split-brain-resolved-nas01-discarded", "reached", ["demote nas02"]),
        ("17-down", ["attach nas01", "attach nas02", "attach nas03"], "reached"),
    ],
)
def test_what_is_done_in_a_recorded_state(config, state, up, down):
    facts = seen(config, state)
    assert words(says(config, facts)) == up
    assert words(says(config, facts, Direction.DOWN)) == down


def test_from_blank_disks_and_down_and_up_again(config):
    """All three are connected before one of them is declared good; the others copy from it."""
    first = build_plan(config.build_goal(Direction.UP), BLANK)
    assert first.refused is None
    keys = [item.key.replace(":r0:linux-", " ").replace("to-linux-", "") for item in first.items]
    assert [key for key in keys if key.startswith(("force", "promote"))] == ["force-primary nas01"]
    assert keys.index("force-primary nas01") > max(
        at for at, key in enumerate(keys) if key.startswith(("connect", "peer_found"))
    )
    assert [key for key in keys if key.startswith("synced")] == [
        f"synced_serving nas01:linux-nas0{number}" for number in (2, 3)
    ]
    assert isinstance(says(config, first.after), GoalReached)
    stopped = build_plan(config.build_goal(Direction.DOWN), first.after)
    assert [item.key.partition(":")[0] for item in stopped.items] == ["demote", "take-down", "take-down", "take-down"]
    again = build_plan(config.build_goal(Direction.UP), stopped.after)
    assert again.refused is None
    assert sum(item.key.startswith("promote") for item in again.items) == 1


def test_a_third_disk_with_data_keeps_the_others_from_being_declared_good(config):
    """Whatever the other two are to each other."""
    met = _until(config, BLANK, Step(Action.FORCE_PRIMARY, ONE, "r0"))
    assert words(says(config, met)) == ["force-primary nas01"]
    assert words(says(config, with_side(met, THREE, contents=DiskContents.DATA))) == "no-force-primary"
    lost = with_side(met, THREE, connection=ConnectionState.CONNECTING)
    assert "force-primary nas01" not in words(says(config, lost))
    assert words(says(config, unseen(met, THREE))) == "unknown-is-not-down"


def _until(config, facts, step):
    """The facts right before a planned step."""
    from states.planning.expected_effects import facts_after_event, facts_after_step

    wanted = config.wanted_resource_state("r0")
    while True:
        answer = says(config, facts)
        if isinstance(answer, Waiting):
            facts = facts_after_event(facts, answer, wanted)
            continue
        assert isinstance(answer, ReadySteps), answer
        if step.key in {one.key for one in answer.steps}:
            return facts
        for one in answer.steps:
            facts = facts_after_step(facts, one, wanted)


# -- a node, or a link, is lost ----------------------------------------------------------------------------------------


def idle(config, state="04-nas03-off"):
    """Two nodes see each other, and none of them is Primary any more."""
    facts = seen(config, state)
    for name, other in ((ONE, TWO), (TWO, ONE)):
        side = facts.node(name).side("r0").changed_towards(other, peer_role=Role.SECONDARY)
        facts = facts.with_node(facts.node(name).with_side("r0", side.changed(role=Role.SECONDARY)))
    return facts


def test_two_of_three_go_on(config):
    facts = idle(config)
    assert words(says(config, facts)) == ["promote nas01"]
    assert (
        step_violation(
            facts, Step(Action.PROMOTE, ONE, "r0"), config.wanted_resource_state("r0"), config.build_goal(Direction.UP)
        )
        is None
    )
    done = says(config, seen(config, "04-nas03-off"))
    assert (done.kind, "works without it until another node is lost" in done.remedy) == (RefusalKind.UNREACHABLE, True)


def test_a_node_without_its_disk_does_not_hold_up_the_others(config):
    """All three have booted."""
    lost = {
        "metadata": MetadataState.UNKNOWN,
        "identifiers": None,
        "backing_size": None,
        "signature": "there is no such device",
    }
    facts = with_side(seen(config, "17-down"), ONE, **lost)
    assert words(says(config, facts)) == ["attach nas02", "attach nas03"]


def test_without_quorum_nobody_becomes_primary_beside_a_lost_node(config):
    facts = with_side(idle(config), ONE, quorum=False)
    facts = with_side(facts, TWO, quorum=False)
    assert isinstance(says(config, facts), Refused)
    assert (
        step_violation(
            facts, Step(Action.PROMOTE, ONE, "r0"), config.wanted_resource_state("r0"), config.build_goal(Direction.UP)
        )
        is not None
    )


def test_not_if_the_lost_node_was_seen_with_newer_data(config):
    newer = Identifiers(0xABCDEF0123456780, 0, (0, 0), frozenset())
    said = says(config, idle(config), ledger=RunLedger(newest=(("r0", THREE, newer),)))
    assert said.rule == "no-start-alone-on-stale"


def test_a_primary_with_one_cut_link_has_not_served_alone(config):
    """The third node has all of its data, and may take over."""

    async def remembered():
        narrator = MoveTracker(config.build_goal(Direction.UP), lambda **_: None, lambda _: None)
        narrator.update_state_machines(seen(config, "02-link-nas01-nas02-cut"), RunLedger())
        return narrator.ledger_with_identifiers(RunLedger())

    newest = {node: found for _, node, found in anyio.run(remembered).newest}
    assert same_generation(newest[ONE].current, newest[THREE].current)


def test_a_node_that_is_cut_off_does_not_hold_up_the_others(config):
    """It was Primary, and has stepped down. All three can be seen."""
    facts = seen(config, "05-primary-cut-from-both-io-error")
    facts = with_side(facts, ONE, role=Role.SECONDARY)
    assert words(says(config, facts)) == ["promote nas02"]
    other = evolve(facts.node(ONE).side("r0").identifiers, current=0xABCDEF0123456780)
    devices = tuple(evolve(one, identifiers=other) for one in facts.node(ONE).side("r0").volume.peer_devices)
    assert isinstance(says(config, with_side(facts, ONE, peer_devices=devices)), Refused)


def test_two_lost_nodes_are_too_many(config):
    facts = unseen(unseen(seen(config, "01-healthy"), TWO), THREE)
    assert says(config, facts).kind is RefusalKind.UNREACHABLE


def test_one_node_goes_down_while_the_others_have_the_data(config):
    facts = seen(config, "16-split-brain-resolved-nas01-discarded")
    assert words(says(config, facts, Direction.DOWN, only=frozenset({ONE}))) == ["take-down nas01"]
    facts = with_side(facts, TWO, disk=DiskState.INCONSISTENT)
    assert words(says(config, facts, Direction.DOWN, only=frozenset({ONE}))) == "never-stop-the-only-good"


def test_a_copy_to_the_third_node_is_counted(config):
    """Only the counters are read meanwhile, and only on the first node."""
    facts = seen(config, "01-healthy")
    line = (
        f"change peer-device name:r0 conn-name:{THREE} volume:0 replication:SyncSource peer-disk:Inconsistent "
        "out-of-sync:"
    )

    async def left(kib):
        text = f"\n==events r0\n{line}{kib}\n\n==end 60.00\n"
        node = refresh_resync_counters(
            facts.node(ONE), text, NodeScriptRunner(config, None, lambda: 0.0).expected_resources(ONE), 20.0
        )
        narrator = MoveTracker(config.build_goal(Direction.UP), lambda **_: None, lambda _: None)
        narrator.measure_resyncs(with_side(facts.with_node(node), THREE, disk=DiskState.INCONSISTENT), RunLedger())
        return narrator.progress["r0"].left

    assert [anyio.run(left, kib) for kib in (8000, 4000)] == [8000, 4000]


# -- what is sent ------------------------------------------------------------------------------------------------------


def test_each_connection_is_checked_on_the_node(config):
    facts = seen(config, "02-link-nas01-nas02-cut")
    sender = StepContext(config, facts, "")
    assert step_shell_command(Step(Action.ATTACH, ONE, "r0"), sender, "op").startswith(
        "with_peers ':linux-nas02 :linux-nas03' attach_disk r0 1 "
    )
    assert step_shell_command(Step(Action.PROMOTE, ONE, "r0"), sender, "op").startswith(
        "with_peers :linux-nas03 promote r0 1 no"
    )
    assert step_shell_command(Step(Action.CONNECT, ONE, "r0", peer=TWO), sender, "op").startswith(
        "with_peers :linux-nas02 connect r0 1 "
    )


def test_its_file_has_a_mesh_and_a_quorum(config):
    text = render_resource_file(config, "r0", DrbdGeneration.V9)
    assert f"hosts {' '.join(NAMES)};" in text
    assert "quorum majority;" in text
    assert "disk none;" not in text


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("primaries = 1", "primaries = 2", "resource.r0.primaries: with three nodes with storage, 1 or 0 was expected"),
        ("primaries = 1", "primaries = 1\nskip_initial_sync = true", "skip_initial_sync: true is not supported"),
        ("primaries = 1", "primaries = 1\nprotocol = 'A'", "\"C\" was expected, found 'A'"),
        (
            "primaries = 1",
            "primaries = 1\n[resource.r0.volume.1]\nminor = 2\ndisk = '/dev/ubdc'",
            "a further volume is not supported",
        ),
        (
            "[resource.r0]",
            "[filesystem.data]\nresource = 'r0'\nmount = '/srv'\n[resource.r0]",
            "filesystem.data: is not supported",
        ),
        (
            "[resource.r0]",
            "[service.data]\nresource = 'r0'\nmount = '/srv'\n[resource.r0]",
            "service.data: is not supported",
        ),
        (
            "[resource.r0]",
            "[node.four]\naddress = '10.98.0.14'\n[resource.r0]",
            "two nodes with storage were expected, or three",
        ),
        (
            "[resource.r0]",
            "[node.four]\naddress = '10.98.0.14'\nstorage = false\n[resource.r0]",
            "need no further vote",
        ),
    ],
)
def test_what_three_copies_do_not_have(tmp_path, old, new, said):
    with pytest.raises(ConfigError) as caught:
        written(tmp_path, TOML.replace(old, new))
    assert said in str(caught.value)
