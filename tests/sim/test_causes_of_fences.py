"""A fence is told with its cause, and nobody is sent to a power switch while it runs. Every `sleep` is on the virtual
clock."""

from __future__ import annotations

import io

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import service_config, with_fencing
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.seeds import NAMES
from fixtures.sim.transport import SimTransport
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.health import cluster_health
from states.health.cluster_findings import collect_findings
from states.health.take_over_readiness import lost_node_and_successor, take_over_to_promise
from states.history.records import DeedKind
from states.model.facts import PendingFenceFact
from states.model.remedy import ManualTaskKind
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step
from states.planning.waiting_advice import FENCE_SECONDS
from tests.sim.history_support import incidents, recording, words
from tests.sim.service_support import served
from tests.support.status_text import print_status_of

ONE, OTHER = NAMES


async def look(scene):
    world = scene.world
    return await look_at_all_nodes(NodeScriptRunner(world.config, SimTransport(world, "onlooker"), world.now))


def status(scene, facts):
    print_status_of(scene.world.config, facts, text := io.StringIO())
    return " ".join(text.getvalue().split())


def all_advice(scene, facts):
    config = scene.world.config
    goal = config.build_goal(Direction.UP)
    frozen = (one for one in collect_findings(goal, facts) if one.code == "frozen")
    return [next_step(goal, facts), *(one.advice for one in (*cluster_health(config, facts).alarms, *frozen))]


def take_link_down(scene):
    def ip(call):
        interface = "eth1" if call.argv[-1] == "10.99.1.11" else "eth0"
        call.out(f"3: {interface}    inet {call.argv[-1]}/24 scope global {interface}\n")
        return 0

    machine = scene.world.machines[0]
    machine.tools["ip"] = ip
    for interface, state in (("eth0", "up"), ("eth1", "down")):
        machine.files.makedirs(f"/sys/class/net/{interface}")
        machine.files.live[f"/sys/class/net/{interface}/operstate"] = f"{state}\n".__str__
    scene.wires(False)


def test_status_the_alarm_and_the_history_say_who_fenced_whom_and_why(tmp_path):
    async def act(scene):
        await scene.brought_up()
        async with recording(scene, tmp_path) as found:
            take_link_down(scene)
            await sleep(60)
            assert scene.power() == (True, False)
            facts, (incident,) = await look(scene), incidents(scene, found)
            (alarm,) = (one for one in cluster_health(scene.world.config, facts).alarms if one.code == "node-off")
            for text in (status(scene, facts), alarm.evidence, words(incident)):
                assert f"{ONE} switched {OTHER} off" in text
                assert (
                    f"The interface eth1 (10.99.1.11) was down on {ONE}. {OTHER} still answered at 10.99.0.12." in text
                )
            assert f"off at {facts.node(ONE).last_fence.clock[:4]}" in alarm.evidence
            (fence,) = (one for one in incident.deeds if one.what is DeedKind.NODE_FENCE)
            assert fence.at == pytest.approx(scene.stack.shooting.shots[0][0], abs=3)

    play(1, act)


def test_a_power_cut_is_not_told_as_a_node_that_was_switched_off(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            scene.stack.cut(0)
            await sleep(60)
            for text in (status(scene, await look(scene)), words(incidents(scene, found)[0])):
                assert f"{ONE} was off already when {OTHER} asked its power switch" in text
                assert f"switched {ONE} off" not in text

    served(1, act, with_fencing(service_config()))


def test_nobody_is_sent_to_a_power_switch_while_a_fence_runs():
    async def act(scene):
        await scene.brought_up()
        scene.wires(False)
        with anyio.fail_after(60):
            facts = await look(scene)
            while not any(node.fencing for node in facts.nodes):
                await sleep(0.1)
                facts = await look(scene)
        assert {one.first.kind for one in all_advice(scene, facts)} == {ManualTaskKind.WAIT}

    play(1, act, stack_config(fence_delay=20))


@pytest.mark.parametrize(("asker", "victim"), [NAMES, NAMES[::-1]])
def test_only_a_fence_that_fails_or_hangs_needs_a_person_and_never_against_the_node_that_asks(asker, victim):
    async def act(scene):
        await scene.brought_up()
        facts = await look(scene)
        node = facts.node(asker)
        for age, said, task in (
            (5, "", (ManualTaskKind.WAIT, asker)),
            (5, "no answer", (ManualTaskKind.SWITCH_OFF, victim)),
            (FENCE_SECONDS + 1, "", (ManualTaskKind.SWITCH_OFF, victim)),
        ):
            asking = facts.with_node(evolve(node, fencing=(PendingFenceFact(victim, node.uptime - age, said),)))
            (alarm,) = (one for one in cluster_health(scene.world.config, asking).alarms if one.code == "fencing")
            assert (alarm.advice.first.kind, alarm.advice.first.node) == task

    play(1, act)


def test_no_take_over_is_promised_by_a_node_that_has_booted_alone():
    async def act(scene):
        await scene.brought_up()
        goal = scene.world.config.build_goal(Direction.UP)
        scene.stack.cut(0)
        assert take_over_to_promise(goal, await look(scene)) == (ONE, OTHER)
        scene.stack.cut(1)
        await sleep(5)
        scene.world.power_on(1)
        await sleep(120)
        facts = await look(scene)
        assert (lost_node_and_successor(goal, facts), take_over_to_promise(goal, facts)) == ((ONE, OTHER), None)

    play(1, act)
