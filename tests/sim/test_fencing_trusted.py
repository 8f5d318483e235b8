"""`fence`, `fence-ack`, `check --test-fencing` and a take-over, with agents that are wrong or dead, and with the files
of a release."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import service_config
from fixtures.sim.runs import Life, MortalTransport
from fixtures.sim.seeds import NAMES
from orchestrator.cli import check
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.fencing import acknowledge_node_off, fence_node
from orchestrator.run.history import read_history_on_node
from orchestrator.run.journal import read_records
from orchestrator.subjects.fencing import command as fence
from orchestrator.subjects.fencing.files import FENCE_FOLDER
from orchestrator.subjects.fencing.section import FenceDeviceSection
from orchestrator.supervisor.repair import STATE_CHANGED_EXIT_CODE, RepairStepReporter
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from states.history.records import deed_from_journal
from states.model.goal import RunLedger, Step
from states.model.problem import Severity
from states.model.remedy import orchestrate_command
from states.model.step_kinds import Action
from states.subjects.fencing.steps import FENCE_PEER
from tests.sim.service_supervised_support import supervised, until_answered
from tests.sim.service_support import served

ONE, OTHER = NAMES
RECORD = f"/run/orchestrate/off.{ONE}"


def remote_of(scene):
    return NodeScriptRunner(
        scene.world.config, MortalTransport(scene.world, "typed", scene.operator.odds, life=Life()), scene.world.now
    )


def wrong_plug(scene, status):
    """The agents on the second node switch an outlet that feeds nothing."""

    async def agent(call):
        await call.process.spend(0.5)
        if "action=status" in call.stdin:
            call.out(f"Status: {status}\n")
            return 2 if status == "OFF" else 0
        return 0

    scene.world.machines[1].tools["fence_ipmilan"] = agent


def test_off_for_a_node_that_answers_is_a_danger_and_nothing_is_recorded():
    async def act(scene):
        remote = remote_of(scene)
        facts = await look_at_all_nodes(remote)
        assert await check._test_fence_agents(remote, facts) == ()
        wrong_plug(scene, "OFF")
        (found,) = await check._test_fence_agents(remote, facts)
        assert (found.severity, found.where, found.evidence) == (
            Severity.CRITICAL,
            OTHER,
            f"fence_ipmilan says OFF, and {ONE} answers",
        )
        with pytest.raises(RefusedError, match="says that it is off"):
            await fence_node(remote, facts, ONE)
        with pytest.raises(RefusedError, match="is running"):
            await acknowledge_node_off(remote, facts, ONE)
        assert not scene.world.machines[1].files.exists(RECORD)

    served(1, act)


@pytest.mark.parametrize(
    ("pings", "said"), [(True, "still answers at 10.99.1.11"), (False, f"succeeded, but {ONE} still answers")]
)
def test_an_agent_that_switches_something_else_does_not_make_a_node_off(pings, said):
    async def act(scene):
        wrong_plug(scene, "ON")
        if not pings:
            scene.world.machines[1].tools["ping"] = lambda call: 1
        remote = remote_of(scene)
        with pytest.raises(StepFailedError, match=said):
            await fence_node(remote, await look_at_all_nodes(remote), ONE)
        assert not scene.world.machines[1].files.exists(RECORD)

    served(1, act)


@pytest.mark.parametrize(("victim", "command"), [(ONE, orchestrate_command("up", "--degraded")), (OTHER, None)])
def test_the_next_step_after_fence_is_the_planned_one(victim, command):
    async def act(scene):
        remote = remote_of(scene)
        facts = await look_at_all_nodes(remote)
        await fence_node(remote, facts, victim)
        await sleep(5)
        advice = await fence.next_step_after_fence(remote, facts, RunLedger(), victim)
        assert (advice.command if "--degraded" in advice.command else None) == command

    served(1, act)


def test_fence_ack_leaves_a_record_of_who_said_it(tmp_path):
    config = service_config()
    config = evolve(config, cluster=evolve(config.cluster, journal=str(tmp_path / "journal")))

    async def act(scene):
        remote = remote_of(scene)
        await fence._record_fence(remote, "fence-ack", ONE, [OTHER])
        (record,) = read_records(tmp_path / "journal")
        assert (record["kind"], record["node"], "@" in record["by"], record["at"] > 0) == ("fence-ack", ONE, True, True)
        assert deed_from_journal(record) in await read_history_on_node(remote.transport, OTHER, config.cluster.name)

    served(1, act, config)


def test_a_take_over_goes_on_with_the_power_strip_if_the_bmc_is_dead(tmp_path):
    async def act(scene, watchman):
        del scene.stack.shooting.addresses["10.99.2.11"]
        scene.stack.cut(0)
        await until_answered(scene, 1, 40)

    config = service_config()
    node = config.node[ONE]
    strip = FenceDeviceSection("fence_ipmilan", {"ip": "10.99.3.11"}, level=2)
    supervised(
        tmp_path,
        act,
        evolve(config, node={**config.node, ONE: evolve(node, fence=evolve(node.fence, device={"strip": strip}))}),
    )


def test_a_dead_bmc_is_named():
    async def act(scene):
        del scene.stack.shooting.addresses["10.99.2.11"]
        remote = remote_of(scene)
        with pytest.raises(StepFailedError, match=r"fence_ipmilan off failed: .*Connection timed out"):
            await fence_node(remote, await look_at_all_nodes(remote), ONE)

    served(1, act)


def as_released(scene):
    """The nodes have another version of the program, and lack the lists that came later."""
    for machine in scene.world.machines:
        machine.files.write(FENCE_PATH, machine.files.read(FENCE_PATH) + "# older\n")
        for name in ("+devices", "+addresses"):
            machine.files.remove(f"{FENCE_FOLDER}{name}")


def test_plain_up_renews_the_files_and_interrupts_nothing():
    async def act(scene):
        as_released(scene)
        since = len(scene.stack.log)
        assert (await scene.up()).code == 0
        assert all(machine.files.exists(f"{FENCE_FOLDER}+devices") for machine in scene.world.machines)
        assert scene.stack.log[since:] == []

    served(1, act)


def test_a_take_over_succeeds_with_the_older_files(tmp_path):
    async def act(scene, watchman):
        as_released(scene)
        scene.stack.cut(0)
        await until_answered(scene, 1, 40)

    supervised(tmp_path, act)


def test_steps_that_were_not_begun_are_not_logged():
    told = []
    telling = RepairStepReporter(told.append, [])
    shoot = Step(FENCE_PEER, OTHER, "r0", because="", victim=ONE)
    promote = Step(Action.PROMOTE_ALONE, OTHER, "r0", because="", follows=True)
    for codes in ((1, STATE_CHANGED_EXIT_CODE), (0, 0)):
        for step in (shoot, promote):
            telling.on_step_sent(step)
        for step, code in zip((shoot, promote), codes, strict=True):
            telling.on_step_finished(step.key, code, 1.0)
    assert told == [f"repairing: {step.description}" for step in (shoot, shoot, promote)]


def test_after_a_failed_agent_the_next_step_is_a_value():
    async def agent(call):
        await call.process.spend(0.5)
        return 1

    async def act(scene):
        scene.world.power_off(0)
        scene.world.machines[1].tools["fence_ipmilan"] = agent
        remote = remote_of(scene)
        with pytest.raises(StepFailedError) as failed:
            await fence_node(remote, await look_at_all_nodes(remote), ONE)
        assert failed.value.advice.command == orchestrate_command("fence-ack", ONE)

    served(0, act)
