"""A node that is slow to answer is not taken for a dead one, and a dead one is still found as fast. Every `sleep` is on
the virtual clock."""

from __future__ import annotations

from unittest import mock

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.health_checks import Clients
from fixtures.sim.layers.service.serving import service_config
from fixtures.sim.recording import Recording
from fixtures.sim.supervising import Watchman
from fixtures.sim.transport import SimTransport
from orchestrator.cli.impatient_look import KNOWN_OFF_SECONDS, ImpatientLook, _ImpatientRunner
from orchestrator.config.supervise import SuperviseSection
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.remote_command import Command
from orchestrator.subjects.service.run_health_checks import add_health_check_results
from orchestrator.subjects.service.section import CheckSection
from orchestrator.supervisor.lead import LATE_LEADER_SECONDS
from states.health.assessment import Assessment
from states.model.state_enums import Direction
from states.model.supervisor_status import LOCK_EXPIRES_SECONDS
from states.watch.dns_node_choice import LoadLimits, PublishedNodesChoice, choose_nodes_to_publish
from tests.sim import supervise_support
from tests.sim.service_supervised_support import ONE, OTHER, supervised, until_answered
from tests.sim.service_support import served
from tests.support.on_nodes_stories import alarms, leaders, serves, shots, tell, throughout, until

OBSERVED = evolve(service_config(), supervise=SuperviseSection(policy="observe"))


def raised(watchman):
    return [line for line in watchman.told.lines if line.startswith("alarm ")]


def saturate(machine):
    machine.load_average, machine.runnable = 8.0, 9


def test_a_server_that_starves_is_a_warning_after_three_minutes_and_no_outage(tmp_path):
    async def act(scene, watchman):
        scene.world.machines[0].starved = True
        await sleep(180)
        assert raised(watchman) == []
        assert f"{ONE} did not answer in time" in watchman.told.snapshots[-1].health.serving.summary
        await sleep(30)
        assert raised(watchman) == [f"alarm node-slow:{ONE}, warning"]
        scene.world.machines[0].starved = False
        await sleep(20)
        assert (watchman.told.alarms, watchman.sent()) == ([], [])

    supervised(tmp_path, act)


def test_the_history_has_no_outage_for_a_server_that_starves(tmp_path):
    async def live(scene):
        watchman = Watchman(scene, tmp_path)
        watchman.more = (found := Recording(watchman, "admin1", mock.Mock()),)
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            for starved, seconds in ((False, 10), (True, 40), (False, 15)):
                scene.world.machines[0].starved = starved
                await sleep(seconds)
            assert any("did not answer in time" in getattr(one, "why", "") for one in found.recent.records)
            assert not any(one.outages for one in found.recent.history(scene.world.now()).incidents)
            group.cancel_scope.cancel()

    served(1, live, None, ())


def test_without_drbd_the_clients_address_shows_that_the_server_runs(tmp_path):
    async def act(scene, watchman):
        await scene.world.machines[1].run(("drbdadm", "down", "r0"))
        await sleep(10)
        scene.world.machines[0].starved = True
        await sleep(45)
        assert watchman.told.snapshots[-1].facts.sign_of_life(ONE) == "the clients' address answers"
        assert not [line for line in raised(watchman) if "not-served" in line or "node-unreachable" in line]

    supervised(
        tmp_path,
        act,
        evolve(OBSERVED, service={"files": evolve(OBSERVED.service["files"], check=CheckSection(ports=[80]))}),
        before=lambda scene: Clients(scene.stack),
    )


def test_of_two_that_serve_the_slow_one_stays_in_the_name(tmp_path):
    async def act(scene, watchman):
        scene.world.machines[1].starved = True
        await sleep(30)
        snapshot, both = watchman.told.snapshots[-1], PublishedNodesChoice((ONE, OTHER))
        assert f"{OTHER} did not answer in time, so {OTHER} may be serving" in snapshot.health.serving.summary
        assert choose_nodes_to_publish(snapshot, LoadLimits(), both).nodes == (ONE, OTHER)
        assert (raised(watchman), watchman.sent()) == ([], [])

    supervise_support.supervised(tmp_path, act)


def test_status_does_not_call_a_node_off_that_is_back_and_slow(tmp_path):
    async def act(scene, watchman):
        scene.stack.cut(0)
        await until_answered(scene, 1, 60)
        await sleep(20)
        assert watchman.told.snapshots[-1].facts.nodes_known_off == {ONE}
        watchman.kill()
        scene.world.power_on(0)
        await sleep(30)
        scene.world.machines[0].starved, began = True, anyio.current_time()
        config = scene.world.config
        facts = await look_at_all_nodes(_ImpatientRunner(ImpatientLook(config), SimTransport(scene.world, "desk")))
        assert anyio.current_time() - began < KNOWN_OFF_SECONDS + 5
        assert (facts.nodes_fenced, facts.nodes_known_off) == ({ONE}, set())
        said = [one.what for one in Assessment(config.build_goal(Direction.UP), facts).problems]
        assert f"{ONE} did not answer in time, and the other node continues without it" in said
        scene.world.machines[0].starved = False

    supervised(tmp_path, act)


@pytest.mark.parametrize("busy", [0, 1], ids=["server", "asker"])
def test_a_slow_service_on_busy_nodes_is_left_alone_and_one_that_hangs_is_restarted(tmp_path, busy):
    config, clients = service_config(), []
    check = CheckSection(urls=["http://files.example/health"], grace=0)

    async def act(scene, watchman):
        saturate(scene.world.machines[busy])
        clients[0].busy, remote = 25, watchman.supervisor.remote
        facts = await add_health_check_results(remote, watchman.supervisor.observer.facts)
        assert Assessment(remote.config.build_goal(Direction.UP), facts).serving.nodes == (ONE,)
        assert "not checked: it did not answer in time" in facts.node(ONE).layer("units files").detail
        await sleep(60)
        assert (raised(watchman), watchman.sent()) == ([], [])
        clients[0].busy = 0
        clients[0].hung.add(0)
        await until(300, lambda: not clients[0].hung)

    checked = evolve(config, service={"files": evolve(config.service["files"], check=check)})
    supervised(tmp_path, act, checked, before=lambda scene: clients.append(Clients(scene.stack)))


def test_two_starving_nodes_raise_no_alarm_and_a_power_cut_is_then_taken_over():
    async def story(pair):
        for machine in pair.world.machines[:2]:
            machine.starved = True
        await throughout(40, lambda: not alarms(pair) and serves(pair, 0))
        for machine in pair.world.machines[:2]:
            machine.starved = False
        await throughout(25, lambda: not alarms(pair) and serves(pair, 0))
        assert shots(pair) == []
        pair.stack.cut(0)
        await until(25, lambda: serves(pair, 1))

    tell(story, witness=False)


def test_a_leader_that_is_late_with_its_lock_keeps_the_lead_for_a_while():
    async def story(pair):
        with mock.patch("orchestrator.node.follow.node_follower.renew_lock_command", renew_nothing):
            await throughout(int(LOCK_EXPIRES_SECONDS + LATE_LEADER_SECONDS) - 4, lambda: leaders(pair) == [1])
            await until(20, lambda: 0 in leaders(pair))

    tell(story, witness=False)


def renew_nothing(node, *_):
    return Command(node, ("false",))
