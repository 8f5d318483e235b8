"""A service that runs and serves nobody is found from the other node, and is repaired without flapping."""

from __future__ import annotations

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.health_checks import Clients
from fixtures.sim.layers.service.serving import UNITS, service_config
from orchestrator.config.supervise import SuperviseSection
from orchestrator.subjects.service.run_health_checks import add_health_check_results
from orchestrator.subjects.service.section import CheckSection
from states.health.service_status import service_statuses
from states.model.service_checks import failed_check_advice
from states.model.state_enums import Direction
from tests.sim.service_supervised_support import ONE, OTHER, supervised, until_answered


def watched(tmp_path, act, *, fencing=True, policy="repair", **keys):
    """The check has passed before `act` begins."""
    config = service_config(fencing=fencing)
    check = CheckSection(urls=["http://files.example/health"], **keys)
    config = evolve(
        config,
        service={"files": evolve(config.service["files"], check=check)},
        supervise=SuperviseSection(policy=policy),
    )

    async def play(scene, watchman):
        await sleep(10)
        assert not watchman.told.alarms
        await act(scene, watchman, clients[0])

    clients = []
    supervised(tmp_path, play, config, before=lambda scene: clients.append(Clients(scene.stack)))


def stops(watchman):
    return [key.rpartition(":")[2] for key in watchman.sent() if key.startswith("stop-layer:units")]


def critical(watchman):
    return [alarm for alarm in watchman.supervisor.alarms.values() if alarm.severity.value == "critical"]


def test_a_program_that_hangs_is_restarted_where_it_runs(tmp_path):
    async def act(scene, watchman, clients):
        clients.hung.add(0)
        with anyio.fail_after(90):  # a simulated command takes up to three times as long
            while clients.hung:
                await sleep(0.5)
        await sleep(90)
        assert (stops(watchman), scene.stack.answering, list(watchman.told.alarms)) == ([ONE], [0], [])

    watched(tmp_path, act)


@pytest.mark.parametrize(("busy", "runs"), [(7, True), (600, False)])
def test_status_and_supervise_tell_a_busy_server_from_one_that_hangs(tmp_path, busy, runs):
    async def act(scene, watchman, clients):
        clients.busy, remote = busy, watchman.supervisor.remote
        facts = await add_health_check_results(remote, watchman.supervisor.observer.facts)
        assert service_statuses(remote.config.build_goal(Direction.UP), facts)[0].runs is runs
        assert runs or failed_check_advice(facts).command == ("orchestrate", "move", "files", "--to", OTHER)
        await sleep(70)
        assert bool(critical(watchman)) is not runs

    watched(tmp_path, act, policy="observe", grace=0)


def test_it_moves_if_the_restart_does_not_help(tmp_path):
    async def act(scene, watchman, clients):
        clients.stuck.add(0)
        await until_answered(scene, 1, 120)  # each of the two faults is found after three rounds, in up to 50 s
        await sleep(60)
        assert (stops(watchman), list(watchman.told.alarms)) == ([ONE, ONE], [])

    watched(tmp_path, act, grace=10)


def test_a_fault_on_both_nodes_ends_in_an_alarm_and_not_in_flapping(tmp_path):
    async def act(scene, watchman, clients):
        clients.stuck |= {0, 1}
        await sleep(750)
        assert stops(watchman) == [ONE, ONE, OTHER]
        assert any(alarm.code == "flapping" and "does not answer" in alarm.evidence for alarm in critical(watchman))
        clients.stuck.clear()
        await sleep(20)
        assert not watchman.told.alarms

    watched(tmp_path, act, grace=10)


def test_a_program_that_starts_slowly_is_left_alone(tmp_path):
    async def act(scene, watchman, clients):
        clients.slow = 45
        scene.stack.running[0].discard(UNITS[-1])
        await sleep(90)
        assert (stops(watchman), list(watchman.told.alarms)) == ([], [])

    watched(tmp_path, act)


def test_nothing_is_done_because_the_asking_node_is_cut_off(tmp_path):
    async def act(scene, watchman, clients):
        clients.cut.add(1)
        await sleep(90)
        assert (watchman.sent(), critical(watchman)) == ([], [])
        assert list(watchman.told.alarms) == [f"layer-unseen:checks files on {OTHER}"]

    watched(tmp_path, act)


def test_it_moves_away_from_a_node_that_clients_do_not_reach(tmp_path):
    async def act(scene, watchman, clients):
        clients.cut.add(0)
        await until_answered(scene, 1, 45)
        await sleep(90)
        assert (stops(watchman), scene.stack.shooting.shots) == ([ONE], [])

    watched(tmp_path, act)


@pytest.mark.parametrize("fencing", [True, False])
def test_one_cable_for_clients_and_ssh_is_pulled(tmp_path, fencing):
    async def act(scene, watchman, clients):
        clients.cut.add(0)
        scene.world.reach[0] = False
        if fencing:
            await until_answered(scene, 1, 60)
            assert watchman.sent()[:2] == [f"fence-peer:r0:{OTHER}", f"promote-alone:r0:{OTHER}"]
            return
        await sleep(90)
        assert not watchman.sent()
        assert any(
            "gets no answer" in alarm.evidence and f"switch {ONE} off" in alarm.remedy for alarm in critical(watchman)
        )

    watched(tmp_path, act, fencing=fencing)


def test_a_node_that_only_lacks_ssh_is_not_fenced(tmp_path):
    async def act(scene, watchman, clients):
        scene.world.reach[0] = False
        await sleep(90)
        assert (watchman.sent(), critical(watchman)) == ([], [])

    watched(tmp_path, act)
