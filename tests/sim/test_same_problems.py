"""The typed commands tell what a running supervisor raises, in both layouts."""

import json
from contextlib import asynccontextmanager
from unittest.mock import Mock

import anyio
import pytest
from attrs import evolve

from fixtures.obedient.terminal import EPOCH, Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import UNITS, ServiceStack, service_config
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.supervising import NAME, Watchman
from fixtures.sim.transport import SimTransport
from orchestrator.config import Config
from orchestrator.config.supervise import SuperviseSection
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.supervisor.daemon import create_routine_listeners
from orchestrator.supervisor.listeners.alerts import ALERTS_NOT_DELIVERED
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.model.problem import Problem

LAYOUTS = {"one node serves": (service_config, ServiceStack), "both serve": (stack_config, SimStack)}


class OwnAlarms(WithoutCounts):
    """A listener that has the alarms which a test gives it."""

    alarms = ()

    def on_snapshot(self, snapshot):
        pass

    async def run(self):
        await anyio.sleep_forever()


class Pair:
    def __init__(self, scene, terminal, told, listener):
        self.scene, self.terminal, self.told, self.listener = scene, terminal, told, listener

    async def type(self, *words):
        return await self.terminal.type("-c", str(self.terminal.file), *words)

    async def all_tell(self, *wanted):
        """Wait for the supervisor's alarms, and hold every command against them."""
        with anyio.fail_after(300):
            while {(one.code, one.severity.value) for one in self.told.snapshots[-1].alarms} != set(wanted):
                await sleep(1)
        raised = self.told.snapshots[-1].alarms
        plugin, status, check = (
            await self.type("status", "--plugin"),
            await self.type("status"),
            await self.type("check"),
        )
        assert plugin.code == max((one.severity.rank for one in raised), default=0), plugin
        assert status.code == (10 if "danger: " in status.out else 0) == (10 if plugin.code == 2 else 0), status
        assert f" alarms={len(raised)};" in plugin.out
        assert all(one.headline in status.out for one in raised), status
        findings = {(one["code"], one["weight"]) for one in json.loads((await self.type("check", "--json")).out)}
        assert {(one.code, one.severity.weight) for one in raised} <= findings
        assert not raised or (check.code, "nothing found" in check.out) == (3, False)
        as_json = json.loads((await self.type("status", "--json")).out)["alarms"]
        (dry_run,) = json.loads((await self.type("supervise", "--check", "--json")).out)
        assert (
            {one["what"] for one in as_json}
            == {one["what"] for one in dry_run["alarms"]}
            == {one.what for one in raised}
        )
        return status.out


@asynccontextmanager
async def supervised(scene, folder, monkeypatch):
    world = scene.world
    terminal = Terminal(world, world.config, folder)
    terminal.file.touch()
    for module in ("orchestrator.cli.overview", "orchestrator.supervisor.daemon"):
        monkeypatch.setattr(f"{module}.load_each", lambda *_: {terminal.file: evolve(world.config, path=terminal.file)})
    remote = NodeScriptRunner(world.config, SimTransport(world, NAME), world.now)
    with Journal(folder / "verify.jsonl", world.now) as journal:
        more = create_routine_listeners(remote, journal, NAME, lambda: EPOCH + world.now(), Mock())
        listener = OwnAlarms()
        watchman = Watchman(scene, folder, more=(*more, listener))
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            await sleep(10)
            yield Pair(scene, terminal, watchman.told, listener)
            watchman.kill()
    assert (watchman.said, watchman.ended) == ([], None)


@pytest.fixture
def on_pair(tmp_path, monkeypatch):
    def run(layout, act, policy="observe", **supervise):
        async def live(scene):
            await scene.brought_up()
            async with supervised(scene, tmp_path, monkeypatch) as pair:
                await act(pair)

        make_config, stack = LAYOUTS[layout]
        section = SuperviseSection(policy=policy, sweep=10, look_every=60, **supervise)
        assert not play(0, live, evolve(make_config(), supervise=section), make=stack).unknown()

    return run


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_next_kernel_without_drbd_and_a_full_file_system(on_pair, layout):
    async def act(pair):
        assert " % full: " in await pair.all_tell()
        files = pair.scene.world.machines[1].files
        files.makedirs("/boot")
        files.write("/boot/vmlinuz-99.0.0", "")
        await pair.all_tell(("next-kernel", "warning"))
        pair.scene.stack.percent = 100
        status = await pair.all_tell(("next-kernel", "warning"), ("file-system-full", "critical"))
        assert " is full: " in status.splitlines()[1]

    on_pair(layout, act)


def test_a_file_server_without_backup_and_alerts(on_pair, monkeypatch):
    monkeypatch.setattr(Config, "is_file_server", True)

    async def act(pair):
        assert "no backup" in await pair.all_tell(("no-backup", "warning"), ("no-alerts", "warning"))

    on_pair("both serve", act)


def test_a_verify_that_cannot_start(on_pair):
    on_pair("one node serves", lambda pair: pair.all_tell(("verify-overdue", "warning")), verify_days=7)


def test_a_standby_without_its_disk(on_pair):
    async def act(pair):
        assert (await pair.terminal.type_on("linux-nas02", "drbdadm", "detach", "r0")).code == 0
        status = await pair.all_tell(("not-whole", "warning"))
        assert ("Diskless" in status, "Down" in status) == (True, False)
        moves = [one.to_json_dict() for one in pair.told.snapshots[-1].moves if one.machine == "r0"]
        assert [one["to"] for one in moves] == ["Primary", "Degraded"]

    on_pair("one node serves", act)


def test_an_alarm_that_only_the_leader_knows(on_pair):
    async def act(pair):
        pair.listener.alarms = (Problem(ALERTS_NOT_DELIVERED, "mail", "no alert reaches mail", "secret", "repair it"),)
        await sleep(15)
        assert [one.code for one in pair.told.snapshots[-1].alarms] == ["alerts-not-delivered"]
        said = [await pair.type(*words) for words in (("status",), ("status", "--plugin"), ("check",))]
        assert [(one.code, "no alert reaches mail" in one.out) for one in said] == [(0, True), (1, True), (3, True)]
        assert "secret" not in pair.scene.world.machines[0].files.read("/run/orchestrate/watching.alive")
        pair.listener.alarms = ()
        await sleep(15)
        await pair.all_tell()

    on_pair("one node serves", act)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_owner_is_not_told_to_interrupt_a_repair(on_pair, layout, monkeypatch):
    async def act(pair):
        has_begun, may_go_on, run_steps = anyio.Event(), anyio.Event(), NodeScriptRunner.run_steps

        async def held_back(*arguments, **more):
            has_begun.set()
            await may_go_on.wait()
            return await run_steps(*arguments, **more)

        monkeypatch.setattr(NodeScriptRunner, "run_steps", held_back)
        unit = UNITS[0] if pair.scene.world.config.service else "smbd"
        assert (await pair.terminal.type_on("linux-nas01", "systemctl", "stop", unit)).code == 0
        with anyio.fail_after(120):
            await has_begun.wait()
        advice = json.loads((await pair.type("status", "--json")).out)["advice"]
        assert (advice["task"]["kind"], advice["argv"][-1]) == ("wait", "status")
        assert advice["task"]["words"] in (await pair.type("check")).out
        may_go_on.set()
        await sleep(60)
        assert "next step" not in await pair.all_tell()

    on_pair(layout, act, policy="repair")
