"""The history of a simulated service agrees with what its client measured. Every `sleep` is on the virtual clock."""

from __future__ import annotations

from functools import partial
from unittest import mock

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.drbd.kernel import Written
from fixtures.sim.layers.service.health_checks import Clients
from fixtures.sim.layers.service.serving import UNITS, service_config, with_fencing
from fixtures.sim.layers.stage import WHERE, play
from fixtures.sim.seeds import NAMES
from fixtures.sim.transport import SimTransport
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.config.supervise import SuperviseSection
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command
from orchestrator.run.history import FOLDER, read_history
from orchestrator.subjects.service.section import CheckSection
from orchestrator.supervisor.lead import LeadWaiter
from orchestrator.supervisor.observe.condition_tracker import ConditionTracker
from orchestrator.supervisor.observe.observer import CALM_SECONDS, CALM_SNAPSHOT_SECONDS, Observer
from orchestrator.supervisor.standby_history import READ_SECONDS, StandbyHistory
from orchestrator.supervisor.supervisor import Supervisor
from states.history.incident_words import describe_cause, incident_events
from states.history.incidents import IncidentKind, history_from_records
from states.history.periods import start_of_open_outage
from states.history.records import WRITES_WAITED, Condition, Served, SignOfLife
from states.model.facts import LayerFact
from states.model.state_enums import Direction, Layer
from states.model.supervisor_status import LOCK_EXPIRES_SECONDS
from states.watch.alarm_timing import OUTAGE_SECONDS
from states.watch.cluster_condition import condition_of, when_condition_began
from tests.sim.history_support import incidents, recording, words
from tests.sim.service_support import served

ONE, OTHER = NAMES
TOLERANCE_SECONDS = 2.0


async def measure(scene, works):
    """When a client ceased to be served, and when it was served again."""
    times = []
    with anyio.fail_after(300):
        for wanted in (False, True):
            while bool(works()) is not wanted:
                await sleep(0.05)
            times.append(scene.world.now())
    return times


def assert_agrees(incident, measured):
    (outage,) = incident.outages
    assert [outage.start, outage.end] == pytest.approx(measured, abs=TOLERANCE_SECONDS)
    assert outage.end - outage.start == pytest.approx(measured[1] - measured[0], abs=TOLERANCE_SECONDS)


def config_with_url_check():
    config, check = service_config(), CheckSection(urls=["http://files.example/health"])
    return evolve(config, service={"files": evolve(config.service["files"], check=check)})


FAULTS = {
    "the node that serves loses its power": (lambda scene: scene.stack.cut(0), f"{ONE} was lost."),
    "the standby loses its power": (lambda scene: scene.stack.cut(1), f"{OTHER} was lost."),
    "the replication link fails": (lambda scene: scene.wires(False), WRITES_WAITED),
    "a unit ends": (
        lambda scene: scene.stack.running[0].discard(UNITS[1]),
        f"the server program of files on {ONE} is down.",
    ),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_an_outage_has_the_times_that_the_client_measured(tmp_path, fault):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            assert incidents(scene, found) == ()
            FAULTS[fault][0](scene)
            measured = await measure(scene, lambda: scene.stack.write(1))
            await sleep(15)
            (incident,) = incidents(scene, found)
            assert_agrees(incident, measured)
            assert incident.kind is IncidentKind.OUTAGE
            assert describe_cause(incident).endswith(FAULTS[fault][1])

    served(1, act)


def test_a_reboot_with_a_hand_over_is_planned(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            await scene.stack.shut_down(0)
            await sleep(30)
            first = incidents(scene, found)[0]
            assert (first.kind, describe_cause(first)) == (IncidentKind.PLANNED, f"{ONE} was shut down.")

    served(1, act, with_fencing(service_config()))


def test_both_nodes_serve_and_the_survivor_waits_for_the_fence(tmp_path):
    async def act(scene):
        await scene.brought_up()
        async with recording(scene, tmp_path) as found:
            scene.stack.cut(1)
            measured = await measure(scene, lambda: scene.stack.volumes.write(0, WHERE, 1) is not Written.WAITS)
            await sleep(15)
            (incident,) = incidents(scene, found)
            assert_agrees(incident, measured)

    play(1, act)


@pytest.mark.parametrize("seconds", [20, 2], ids=["later", "before the first round"])
def test_a_program_that_hangs_is_dated_by_its_checks(tmp_path, seconds):
    async def act(scene):
        clients = Clients(scene.stack)
        async with recording(scene, tmp_path, seconds=seconds) as found:
            clients.hung.add(0)
            measured = await measure(scene, lambda: not clients.hung and scene.stack.answering)
            await sleep(15)
            (incident,) = incidents(scene, found)
            assert_agrees(incident, measured)

    served(1, act, config_with_url_check())


@pytest.mark.parametrize("seconds", range(20, 23))
@pytest.mark.parametrize("node", [0, 1], ids=["of the node that serves", "of the standby"])
def test_a_clients_cable_that_is_out_too_briefly_for_an_alarm_is_an_outage_if_it_was_the_servers(
    tmp_path, node, seconds
):
    async def act(scene):
        clients = Clients(scene.stack)
        async with recording(scene, tmp_path, seconds=seconds) as found:
            began = scene.world.now()
            clients.cut.add(node)
            await sleep(6)
            clients.cut.clear()
            await sleep(20)
            assert not found.watchman.sent()
            if node == 1:
                assert not any(one.outages for one in incidents(scene, found))
                return
            (incident,) = incidents(scene, found)
            (outage,) = incident.outages
            assert [outage.start, outage.end] == pytest.approx([began, began + 6], abs=TOLERANCE_SECONDS)
            assert describe_cause(incident).endswith(f"on {ONE} did not answer.")

    served(1, act, config_with_url_check())


@pytest.mark.parametrize("seconds", range(20, 25))
def test_an_address_that_is_deleted_is_dated_between_two_probes(tmp_path, seconds):
    async def act(scene):
        Clients(scene.stack)
        async with recording(scene, tmp_path, seconds=seconds) as found:
            scene.stack.addresses[0].clear()
            measured = await measure(scene, lambda: scene.stack.answering)
            await sleep(15)
            assert_agrees(incidents(scene, found)[0], measured)

    served(1, act)


def test_a_node_that_only_the_supervisor_cannot_reach_is_no_outage(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            scene.world.reach[0] = False
            await sleep(30)
            scene.world.reach[0] = True
            await sleep(40)
            (incident,) = incidents(scene, found)
            assert (incident.kind, incident.outages) == (IncidentKind.UNKNOWN, ())
            assert describe_cause(incident) == f"{ONE} could not be reached."

    served(1, act)


def test_a_node_that_is_cut_off_and_comes_back_had_an_outage_while_its_writes_waited(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            scene.world.reach[0] = False
            scene.wires(False)
            measured = await measure(scene, lambda: scene.stack.write(1))
            await sleep(20)
            scene.world.reach[0] = True
            scene.wires(True)
            await sleep(40)
            assert_agrees(incidents(scene, found)[0], measured)

    served(1, act, service_config(fencing=False))


def test_a_move_is_planned_and_names_who_typed_it(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            who = f"move root@desk {scene.world.now():.0f}"
            with mock.patch("fixtures.sim.runs.NodeScriptRunner", partial(NodeScriptRunner, who=who)):
                await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))
            await sleep(15)
            (incident,) = incidents(scene, found)
            assert incident.kind is IncidentKind.PLANNED
            assert describe_cause(incident) == 'root@desk typed "orchestrate move".'
            assert f"until {OTHER} took over." in words(incident)
            assert found.recent.history(scene.world.now()).availability == 1

    served(1, act)


def test_a_late_look_dates_the_end_by_the_nodes_record_of_its_address(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            seen = found.watchman.told.snapshots[-1]
        node = seen.facts.node(ONE)
        added = node.layer("address files")
        assert 0 < added.serves_since < node.ended
        tracker = ConditionTracker(scene.world.config, "x 0")
        down = node.with_layer(evolve(added, state=Layer.DOWN, serves_since=0.0))
        tracker.new_conditions(evolve(seen, facts=seen.facts.with_node(down)), seen.at)
        late = node.with_layer(evolve(added, serves_since=node.ended - 7))
        (served_again,) = tracker.new_conditions(evolve(seen, facts=seen.facts.with_node(late)), seen.at + 20)
        assert served_again.at == pytest.approx(seen.at + 13)

    served(1, act)


def test_a_late_look_dates_the_end_of_a_freeze_by_the_nodes_record_that_its_peer_is_off(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            before = found.watchman.told.snapshots[-1]
            scene.stack.cut(0)
            await sleep(60)
            seen = found.watchman.told.snapshots[-1]
        node = seen.facts.node(OTHER)
        assert 0 < node.off_since < node.ended
        old = node.with_layer(evolve(node.layer("address files"), serves_since=0.0))
        frozen = evolve(condition_of(before, command=False), served=Served.NO, nodes=())
        late = evolve(seen, facts=seen.facts.with_node(evolve(old, off_since=node.ended - 4)))
        new = condition_of(late, command=False)
        began = when_condition_began(new, frozen, late, turned=new.at - 15, started={}, link_timeout=3)
        assert began == pytest.approx(new.at - 4)

    served(1, act)


def test_the_next_supervisor_tells_the_same_incident_from_the_nodes(tmp_path):
    """The second one has an empty folder. The third one is the first again, and gets what it has missed."""

    async def act(scene):
        async with recording(scene, tmp_path / "first") as first:
            scene.stack.cut(0)
            measured = await measure(scene, lambda: scene.stack.write(1))
            await sleep(5)
            assert incidents(scene, first)[0].ongoing
        async with recording(scene, tmp_path / "second", "admin2") as second:
            scene.world.power_on(0)
            await sleep(70)
            (incident,) = incidents(scene, second)
        assert_agrees(incident, measured)
        assert not incident.ongoing
        assert f"The supervisor on admin1 had {OTHER} switch its peer off" in words(incident)
        assert f"attached the disk of r0 on {ONE}" in words(incident).partition("The supervisor on admin2")[2]
        assert f"only {OTHER} had the newest data" in words(incident)
        assert f"The supervisor made {OTHER} Primary of r0." in [one.words for one in incident_events(incident)]
        scene.world.reach[1] = False  # the node that was off has got all of it, too
        async with recording(scene, tmp_path / "first", "admin3") as third:
            await sleep(15)
            assert words(incidents(scene, third)[0]) == words(incident)
        assert set(second.recent.records) <= set(read_history(third.watchman.journal))
        scene.world.reach[1] = True

    served(1, act)


@pytest.mark.parametrize("victim", [0, 1])
def test_a_supervisor_that_dies_with_its_node_leaves_the_time_on_the_other_one(tmp_path, victim):
    async def act(scene):
        async def lead_on_survivor():
            await sleep(LOCK_EXPIRES_SECONDS + 2)
            async with recording(scene, tmp_path / "second", NAMES[1 - victim]) as second:
                await sleep(30)
                found.extend(incidents(scene, second))

        found = []
        # No supervisor sees when DRBD notices the loss, so the history goes by its settings, which allow 2 to 3 s.
        scene.world.tempo = evolve(scene.world.tempo, notice=(2.0, 3.0))
        async with anyio.create_task_group() as group:
            async with recording(scene, tmp_path / "first", NAMES[victim]) as first:
                first.watchman.kill()
                scene.stack.cut(victim)
                group.start_soon(lead_on_survivor)
            measured = await measure(scene, lambda: scene.stack.write(1))
        (incident,) = found
        assert_agrees(incident, measured)
        assert describe_cause(incident) == f"{NAMES[victim]} was lost."

    served(1, act)


def test_a_supervisor_that_does_not_lead_shows_the_history_and_tells_what_the_lost_leader_could_not(tmp_path):
    async def act(scene):
        async def stand_by_and_lead():
            observer = Observer(remote, remote.config.build_goal(Direction.UP), world.now, stands_by=True, host=ONE)
            turn = await LeadWaiter(remote, ONE, lambda _: None, history).wait_for_turn(observer)
            with mock.patch("fixtures.sim.supervising.Observer", partial(Observer, silent=turn.silent)):
                async with recording(scene, tmp_path / "second", ONE, turn.seen_as_standby) as second:
                    found.extend(incidents(scene, second))

        world, found = scene.world, []
        remote = NodeScriptRunner(world.config, SimTransport(world, "standby:1:0"), world.now)
        history = StandbyHistory(world.config, remote.transport, world.now, mock.Mock(), ONE)
        on_standby = partial(NodeScriptRunner, who=f"supervise root@{OTHER} {world.now():.0f}")
        async with anyio.create_task_group() as group:
            with mock.patch("fixtures.sim.supervising.NodeScriptRunner", on_standby):
                async with recording(scene, tmp_path / "first", OTHER) as first:
                    group.start_soon(stand_by_and_lead)
                    scene.stack.running[0].discard(UNITS[1])
                    await sleep(100)
                    (shown,) = history.recent.history(world.now()).incidents
                    assert words(shown) == words(incidents(scene, first)[0])
                    assert sum(isinstance(one, SignOfLife) for one in history.recent.records) == 1
                    first.watchman.kill()
                    scene.stack.cut(1)
            measured = await measure(scene, lambda: scene.stack.write(1))
        assert_agrees(found[-1], measured)
        assert [one.condition.watch.endswith("standby") for one in found[-1].periods if one.condition][:1] == [True]
        assert describe_cause(found[-1]) == f"{OTHER} was lost."

    served(1, act, with_fencing(service_config()))


@pytest.mark.parametrize(("severity", "is_read_soon"), [("critical", True), ("notice", False)])
def test_a_standby_soon_shows_the_end_of_a_critical_alarm_that_only_the_leader_saw(severity, is_read_soon):
    async def act(scene):
        world = scene.world
        remote = NodeScriptRunner(world.config, SimTransport(world, "standby:1:0"), world.now)
        history = StandbyHistory(world.config, remote.transport, world.now, mock.Mock(), ONE)
        stored = [Condition(world.now(), "leader", 1, Served.YES, alarms=("it is full",), severities=(severity,))]
        observer = Observer(remote, world.config.build_goal(Direction.UP), world.now, stands_by=True, host=ONE)
        with mock.patch("orchestrator.supervisor.standby_history.read_history_on_node", return_value=stored):
            async with anyio.create_task_group() as group:
                group.start_soon(observer.run, history.on_snapshot)
                group.start_soon(history.run)
                await sleep(150)
                stored.append(Condition(world.now(), "leader", 2, Served.YES))
                await sleep(READ_SECONDS + 1)
                group.cancel_scope.cancel()
        assert [one in history.recent.records for one in stored] == [True, is_read_soon]

    served(1, act, service_config())


def test_an_outage_that_ends_while_no_supervisor_runs_is_dated_by_the_start_of_its_units(tmp_path):
    async def act(scene):
        Clients(scene.stack)
        async with recording(scene, tmp_path) as first:
            scene.stack.running[0].discard(UNITS[1])
            began = scene.world.now()
            await sleep(4)
            first.watchman.kill()
        await sleep(5)
        await SimTransport(scene.world, "desk:1:0").run(Command(ONE, ("systemctl", "start", UNITS[1])))
        measured = [began, scene.world.now()]
        await sleep(15)
        async with recording(scene, tmp_path, "admin2") as second:
            assert_agrees(incidents(scene, second)[0], measured)

    served(1, act, evolve(service_config(), supervise=SuperviseSection(policy="observe")))


def test_a_supervisor_that_is_restarted_in_an_outage_tells_it_at_once(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as first:
            scene.stack.running[0].discard(UNITS[1])
            await sleep(4)
            first.watchman.kill()
        await sleep(OUTAGE_SECONDS)
        began = start_of_open_outage(read_history(first.watchman.journal), scene.world.now())
        assert "not-served:r0" not in first.watchman.told.alarms
        with mock.patch("fixtures.sim.supervising.Supervisor", partial(Supervisor, outage_since=began)):
            async with recording(scene, tmp_path, "admin2", seconds=OUTAGE_SECONDS / 2) as second:
                assert "not-served:r0" in second.watchman.told.alarms

    served(1, act, evolve(service_config(), supervise=SuperviseSection(policy="observe")))


@pytest.mark.parametrize("earlier_step", [None, 6.0])
def test_a_step_that_is_reported_after_the_look_still_dates_the_end(tmp_path, earlier_step):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            well = found.watchman.told.snapshots[-1]
        stopped = well.facts.node(ONE).with_layer(LayerFact("units files", Layer.DOWN))
        tracker = ConditionTracker(scene.world.config, "x 0")
        records = tracker.new_conditions(well, 0.0)
        records += tracker.new_conditions(evolve(well, facts=well.facts.with_node(stopped)), 5.0)
        tracker.started |= {} if earlier_step is None else {ONE: earlier_step}
        records += tracker.new_conditions(well, 12.0)
        tracker.started[ONE] = 8.0
        records += tracker.new_conditions(well, 13.0)
        assert [(one.start, one.end) for one in history_from_records(records, 0, None, 20).outages] == [(5, 8)]
        assert tracker.new_conditions(well, 14.0) == []

    served(1, act)


def test_heartbeats_of_a_cluster_at_rest_are_not_judged_one_by_one(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path, seconds=CALM_SECONDS + 5) as found:
            counter = mock.Mock(spec=["on_snapshot"])
            found.watchman.supervisor.listeners += (counter,)
            await sleep(20)
            assert 20 / CALM_SNAPSHOT_SECONDS - 1 <= counter.on_snapshot.call_count <= 10  # of 40 heartbeats

    served(1, act)


def test_a_cluster_that_is_well_adds_nothing_and_an_observer_writes_nothing_on_the_nodes(tmp_path):
    async def act(scene):
        async with recording(scene, tmp_path) as found:
            await sleep(45)
            assert len(found.recent.records) == 1
        assert not any(one.files.exists(str(FOLDER)) for one in scene.world.machines)

    served(1, act, evolve(service_config(), supervise=SuperviseSection(policy="observe")))
