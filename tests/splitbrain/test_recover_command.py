"""One resource is recovered on its own, and the same command typed again goes on after every interruption."""

import anyio
import pytest
from attrs import evolve

from fixtures.situations import HERE, NAMES, NET, load
from orchestrator.errors import RefusedError
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.generation_identifiers import Identifiers
from states.model.state_enums import ReplicationState
from states.subjects.splitbrain.assessment import assess_split_brain, is_recovery_complete
from tests.splitbrain.simulated import on_stage

ONE, OTHER = NAMES
NINE = ":".join("111100000001")


def two_split():
    """Two resources, both split, both changed on both sides, nothing above DRBD."""
    case = load(HERE / "two-resources-one-split")
    torn = load(HERE / "recover-two-split").facts
    nodes = (
        evolve(node, sides=tuple((name, side.changed(out_of_sync=80)) for name, side in torn.node(node.name).sides))
        for node in case.facts.nodes
    )
    return evolve(case, facts=type(case.facts)(tuple(nodes)))


def test_a_run_that_got_no_lease_has_recovered_nothing():
    assert is_recovery_complete(two_split().goal, ClusterFacts(), "r0") is False


def test_of_two_split_resources_the_one_that_was_named_is_recovered(tmp_path):
    async def story(scene, _):
        untouched = scene.pair("r1").halves
        shown = await scene.plan("r0")
        for choice in shown.choices:
            assert choice.refusal is None
            assert {item.resource for item in choice.plan.items} == {"r0"}
        first = await scene.recover("r0", OTHER)
        assert first.code == 0, first.text
        assert scene.pair("r1").halves == untouched
        await scene.plan("r1")
        second = await scene.recover("r1", ONE)
        assert second.code == 0, second.text
        assert scene.records() == []
        return [key for key in (*first.sent, *second.sent) if key.startswith("discard-changes")]

    assert on_stage(two_split(), tmp_path, story) == [f"discard-changes:r0:{OTHER}", f"discard-changes:r1:{ONE}"]


def test_a_record_for_one_does_not_stop_another_choice_for_the_other(tmp_path):
    async def story(scene, group):
        await scene.plan("r0")
        group.start_soon(scene.recover, "r0", OTHER)
        await scene.until(lambda: len(scene.records()) == 2)
        scene.operator.kill()
        found = await scene.plan("r1")
        assert [choice.refusal for choice in found.choices] == [None, None]
        said = await scene.recover("r1", ONE)
        assert said.code == 0, said.text
        assert (await scene.recover("r0")).code == 0
        assert scene.records() == []

    on_stage(two_split(), tmp_path, story)


def split(generation, *, both):
    """One resource in split brain; `both`: the victim has changes of its own, too."""
    case = load(HERE / "recover-both-wrote")
    nodes = []
    for node, amount in zip(case.facts.nodes, (100, 80 if both else 0), strict=True):
        side = node.side("r0").changed(out_of_sync=amount)
        if generation is DrbdGeneration.V9:
            side = side.changed(identifiers=Identifiers.parse(f"{side.identifiers}:{NINE}"), running=NET)
        nodes.append(evolve(node.with_side("r0", side), generation=generation, version=generation.value))
    return evolve(case, facts=type(case.facts)(tuple(nodes)), goal=evolve(case.goal, consents=()))


INTERRUPTED = {
    "the orchestrator is killed": (),
    "and the survivor loses its power": (0,),
    "and the victim loses its power": (1,),
    "and both do": (0, 1),
}


@pytest.mark.parametrize("generation", [DrbdGeneration.V84, DrbdGeneration.V9], ids=str)
@pytest.mark.parametrize("both", [True, False], ids=["both-changed", "one-changed"])
@pytest.mark.parametrize("gone", INTERRUPTED.values(), ids=INTERRUPTED)
@pytest.mark.parametrize("victim", [None, OTHER], ids=["typed-without", "typed-with-victim"])
def test_killed_while_it_is_copied_the_same_command_ends_it(generation, both, gone, victim, tmp_path):
    async def story(scene, group):
        found = await scene.plan("r0")
        assert found.harmless == (None if both else OTHER)
        group.start_soon(scene.recover, "r0", OTHER if both else None)
        await scene.until(lambda: scene.pair("r0").halves[1].replication is ReplicationState.SYNC_TARGET)
        scene.operator.kill()
        for index in gone:
            scene.world.power_off(index)
        for index in gone:
            scene.world.power_on(index)
        await scene.until(lambda: all(scene.world.reachable(index) for index in (0, 1)))
        said = await scene.recover("r0", victim)
        assert said.code == 0, said.text
        assert scene.records() == []
        halves = scene.pair("r0").halves
        assert halves[0].cells[:-1] == halves[1].cells[:-1]
        with pytest.raises(RefusedError, match="not split brain"):
            await scene.recover("r0", victim)

    on_stage(split(generation, both=both), tmp_path, story, cell=(1.0, 2.0))


def test_what_was_agreed_is_gone_after_up_has_ended_it(tmp_path):
    """Somebody types `up` after the break; the record that stays says nothing about the next split, and the command
    removes it."""

    async def story(scene, group):
        await scene.plan("r0")
        group.start_soon(scene.recover, "r0", OTHER)
        await scene.until(lambda: scene.pair("r0").halves[1].replication is ReplicationState.SYNC_TARGET)
        scene.operator.kill()
        assert (await scene.operator.run()).code == 0
        assert len(scene.records()) == 2
        with pytest.raises(RefusedError, match=f"{OTHER} was the victim, and its changes are discarded already"):
            await scene.recover("r0", ONE)
        for index in (0, 1):
            scene.world.wire(index, False)
        await scene.until(lambda: not any(half.connected for half in scene.pair("r0").halves))
        volume = next(one for one in scene.world.drbd.volumes if one.name == "r0")
        for index in (0, 1):
            scene.world.write(volume, index, 3 + index)
        for index in (0, 1):
            scene.world.wire(index, True)
        await anyio.sleep(10)
        found = await scene.plan("r0")
        assert (found.split, found.agreed) == (True, None)
        said = await scene.recover("r0", ONE)
        assert said.code == 0, said.text
        assert scene.records() == []
        assert (await scene.plan("r0")).type_next == ""

    on_stage(split(DrbdGeneration.V84, both=True), tmp_path, story, cell=(1.0, 2.0))


def test_where_it_is_no_split_brain_the_plan_says_what_to_type():
    """One side alone wrote while both were Primary."""
    case = load(HERE / "recover-not-split")
    found = assess_split_brain(evolve(case.goal, consents=()), case.facts, "r0")
    assert not found.split
    assert "orchestrate up" in found.type_next
