"""What a supervisor itself may meet: a second one, a clock that is set, a command that is at work for hours, a full
disk.

Every `sleep` here is on the virtual clock.
"""

from __future__ import annotations

from pathlib import Path

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import sleep
from fixtures.sim.layers.stage import Scene, stack_config
from fixtures.sim.seeds import NAMES
from fixtures.sim.supervising import Watchman
from fixtures.sim.transport import SimTransport
from orchestrator.config.supervise import SuperviseSection
from orchestrator.errors import LeaseHeldError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.supervisor import repair_history_from_journal
from states.health.serving_summary import ServingState, summarize_serving
from states.model.supervisor_status import SUPERVISOR_SUFFIX
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.run.journal_support import file_size_limit
from tests.sim.supervise_support import supervised, until_whole, until_whole_again

SOMEBODY = "somebody:9:9"


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_of_two_supervisors_one_is_left_after_a_power_cut_of_both_nodes(tmp_path: Path, seed: int) -> None:
    """One stands by, and tries every 10 s. While nothing answers nobody refuses it; once the nodes are back somebody
    has to."""

    async def act(scene: Scene, watchman: Watchman) -> None:
        others: list[Watchman] = []

        async def stand_by() -> None:
            while True:
                folder = tmp_path / f"other{len(others)}"
                folder.mkdir()
                others.append(Watchman(scene, folder, f"other:{len(others)}:0"))
                await others[-1].run()
                await sleep(10)

        async with anyio.create_task_group() as group:
            group.start_soon(stand_by)
            await anyio.sleep(30)  # three tries
            assert isinstance(others[0].ended, LeaseHeldError)
            for index in (0, 1):
                scene.stack.cut(index)
            await anyio.sleep(20)  # two tries more, and nothing answers them
            for index in (0, 1):
                scene.world.power_on(index)
            await anyio.sleep(300)  # both nodes are up again, and whoever has to go has gone
            watching = {machine.files.read("/run/orchestrate/watching").split()[0] for machine in scene.world.machines}
            assert len(watching) == 1, watching
            assert (watchman.ended is None) is (watching == {watchman.name}), "who does not watch has ended"
            group.cancel_scope.cancel()

    supervised(tmp_path, act, seed=seed)


def test_a_clock_that_is_set_back_puts_no_repair_off(tmp_path: Path) -> None:
    async def act(scene: Scene, watchman: Watchman) -> None:
        assert watchman.supervisor is not None
        assert (await scene.up()).code == 0  # a command has been at work: nothing is begun for a moment after it
        right = watchman.supervisor.clock
        watchman.supervisor.clock = lambda: right() - 3600
        scene.stack.services.end(0, "smbd")
        await anyio.sleep(30)  # far less than the hour by which the clock is wrong
        assert watchman.sent() == [f"start-layer:samba:{NAMES[0]}"]

    supervised(tmp_path, act)


def test_a_clock_that_was_behind_at_the_start_gives_nothing_up() -> None:
    """Repairs of half a year, and a machine that begins with its clock a year behind: none of them was just now."""
    past = [{"kind": "run", "run": "1", "holder": f"me:1:0{SUPERVISOR_SUFFIX}", "at": 0.0}]
    past += [
        {"kind": "intent", "run": "1", "key": f"start-layer:samba:{NAMES[0]}", "at": 1e9 + days * 86400}
        for days in (0, 60, 120)
    ]
    assert len(repair_history_from_journal(past, 1e9 + 120 * 86400 + 60, 3, 600).tried) == 1
    assert not repair_history_from_journal(past, 1e9 - 365 * 86400, 3, 600).tried


def test_what_nobody_can_see_has_not_ended_with_a_restart(tmp_path: Path) -> None:
    """smbd is dead on a node that then cannot be reached, and the supervisor begins anew: the alarm stands until
    somebody has looked."""

    async def act(scene: Scene, watchman: Watchman) -> None:
        dead = f"layer-down:samba on {NAMES[1]}"
        scene.stack.services.end(1, "smbd")
        await anyio.sleep(20)  # of the virtual clock, like all here: it is seen and told
        assert dead in watchman.told.alarms
        scene.world.management(1, False)
        await anyio.sleep(120)  # the node is missed, and told of
        watchman.scope.cancel()
        await anyio.sleep(1)  # it has let go of the nodes
        again = Watchman(scene, tmp_path)
        async with anyio.create_task_group() as group:
            group.start_soon(again.run)
            await anyio.sleep(120)  # far longer than any alarm needs to come or go
            assert dead in again.told.alarms
            scene.world.management(1, True)
            assert (await scene.up()).code == 0
            await anyio.sleep(60)  # the looks after the command are over
            assert not again.told.alarms
            again.scope.cancel()

    supervised(tmp_path, act, evolve(stack_config(), supervise=SuperviseSection(layers={"samba": "observe"})))


def test_trouble_that_lasts_is_told_whoever_is_at_work(tmp_path: Path) -> None:
    """A command that holds the lease for hours, and all that while smbd is dead on both: nobody serves, and that is
    critical."""

    async def act(scene: Scene, watchman: Watchman) -> None:
        remote = NodeScriptRunner(scene.world.config, SimTransport(scene.world, SOMEBODY), scene.world.now)
        epochs = {name: (await remote.take_lease_and_look(name, SOMEBODY)).epoch or 0 for name in NAMES}

        async def renew() -> None:
            while True:
                for name, epoch in epochs.items():
                    await remote.renew_lease(name, SOMEBODY, epoch)
                await sleep(5)

        async with anyio.create_task_group() as group:
            group.start_soon(renew)
            for index in (0, 1):
                scene.stack.services.end(index, "smbd")
            await anyio.sleep(50)  # it may be a step of that command
            assert watchman.told.alarms == []
            await anyio.sleep(150)  # less than LONG: the outage is told, and not yet its cause
            assert watchman.told.alarms == ["not-served:r0"]
            await anyio.sleep(200)  # more than LONG, together
            assert watchman.told.alarms == [*(f"layer-down:samba on {name}" for name in NAMES), "not-served:r0"]
            assert {alarm.severity.value for alarm in watchman.told.snapshots[-1].alarms} == {"critical"}
            group.cancel_scope.cancel()
        for name in NAMES:
            await remote.release_lease(name, SOMEBODY)
        await until_whole(watchman, 60)

    supervised(tmp_path, act)


def test_who_begins_anew_knows_that_a_node_that_is_off_is_in_maintenance(tmp_path: Path) -> None:
    async def act(scene: Scene, watchman: Watchman) -> None:
        await NodeScriptRunner(
            scene.world.config, SimTransport(scene.world, SOMEBODY), scene.world.now
        ).set_maintenance_mark(NAMES[1], "new memory")
        await anyio.sleep(5)  # the mark is heard
        scene.stack.cut(1)
        await anyio.sleep(60)  # the node is missed, fenced, and would be told of
        assert watchman.told.alarms == []
        watchman.scope.cancel()
        await anyio.sleep(1)  # it has let go of the nodes
        again = Watchman(scene, watchman.folder)
        async with anyio.create_task_group() as group:
            group.start_soon(again.run)
            await anyio.sleep(60)  # whatever it would tell is told by then
            assert again.told.alarms == []
            assert again.told.snapshots[-1].maintenance == {NAMES[1]}
            group.cancel_scope.cancel()

    supervised(tmp_path, act)


def test_a_full_disk_is_told_and_nothing_is_repaired_until_there_is_room(tmp_path: Path) -> None:
    async def act(scene: Scene, watchman: Watchman) -> None:
        with file_size_limit(watchman.journal.stat().st_size):
            scene.stack.services.end(0, "smbd")
            await anyio.sleep(60)  # it has tried, more than once
            mine = f"journal-not-written:{scene.world.config.cluster.name}"
            assert watchman.told.alarms == [mine, f"layer-down:samba on {NAMES[0]}", "repair-failed:supervisor"]
            assert watchman.sent() == []
        await until_whole(watchman, 120)

    supervised(tmp_path, act)


def test_room_on_a_full_disk_is_noticed_though_nothing_has_to_be_repaired(tmp_path: Path) -> None:
    async def act(scene: Scene, watchman: Watchman) -> None:
        with file_size_limit(watchman.journal.stat().st_size):
            scene.world.management(1, False)
            await anyio.sleep(60)  # the node is missed, which cannot be written
            scene.world.management(1, True)
            await anyio.sleep(60)  # all is well again but the disk
            assert watchman.told.alarms == [f"journal-not-written:{scene.world.config.cluster.name}"]
        await until_whole(watchman, 30)

    supervised(tmp_path, act)


def test_a_down_that_was_refused_has_changed_nothing(tmp_path: Path) -> None:
    async def act(scene: Scene, watchman: Watchman) -> None:
        scene.world.management(1, False)
        assert (await scene.down()).code == 6
        scene.world.management(1, True)
        await until_whole(watchman, 120)
        assert watchman.told.snapshots[-1].maintenance == frozenset()
        scene.stack.services.end(0, "smbd")
        await until_whole_again(watchman, 60)

    supervised(tmp_path, act)


def test_the_end_of_maintenance_is_no_up(tmp_path: Path) -> None:
    """Taken down for new memory: whoever ends the maintenance has not yet closed the case."""

    async def act(scene: Scene, watchman: Watchman) -> None:
        remote = NodeScriptRunner(scene.world.config, SimTransport(scene.world, "somebody"), scene.world.now)
        for name in NAMES:
            await remote.set_maintenance_mark(name, "new memory")
        assert (await scene.down()).code == 0
        for name in NAMES:
            await remote.set_maintenance_mark(name, "-")
        await anyio.sleep(400)  # of the virtual clock: far longer than any repair waits
        assert watchman.sent() == []
        assert (await scene.up()).code == 0
        await until_whole(watchman, 60)

    supervised(tmp_path, act)


def test_it_is_not_said_that_nobody_serves_while_a_command_has_begun_to(tmp_path: Path) -> None:
    """`up` waits for a long copy, with one side Primary."""
    said: list[tuple[bool, bool]] = []

    class Listener:
        def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
            serves = summarize_serving(snapshot.goal, snapshot.facts).answer is ServingState.YES
            said.append((serves, any(alarm.code == "not-served" for alarm in snapshot.alarms)))

        async def run(self) -> None:
            await anyio.sleep_forever()

    async def act(scene: Scene, watchman: Watchman) -> None:
        for index in (0, 1):
            scene.stack.cut(index)
        await anyio.sleep(30)
        for index in (0, 1):
            scene.world.power_on(index)
        with anyio.fail_after(120):
            while "not-served:r0" not in watchman.told.alarms:
                await sleep(0.5)
        assert watchman.supervisor is not None
        watchman.supervisor.listeners += (Listener(),)
        assert (await scene.up()).code == 0
        await anyio.sleep(10)

    config = stack_config()
    supervised(tmp_path, act, evolve(config, supervise=evolve(config.supervise, policy="observe")))
    assert (False, True) in said
    assert (True, False) in said
    assert (True, True) not in said
