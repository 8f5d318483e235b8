"""Simulated pairs for long jobs. Each command is typed on another machine, with an empty journal."""

import json
from collections.abc import Callable
from contextlib import contextmanager
from functools import partial
from itertools import count
from typing import NamedTuple
from unittest import mock

import pytest
from attrs import evolve

from fixtures.obedient.terminal import BOOT_SECONDS, Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import ServiceStack, service_config, with_fencing
from fixtures.sim.layers.stage import NAMES, play
from fixtures.sim.supervising import Watchman
from orchestrator.cli import common
from orchestrator.errors import StepFailedError
from orchestrator.run.job import JobSite, RunningJob
from orchestrator.run.lease_holder import LeaseHolder
from orchestrator.run.step_executor import StepExecutor
from orchestrator.subjects.updates import apt
from orchestrator.tasks import background_tasks
from tests.sim.node_programs_support import ABILITIES, STORED, NodePrograms

APT = """
look_for_updates() {
    printf '==simulated\\n'; [ -e /var/updated ] || printf 'Inst libc6 [1] (2 Debian)\\n'
    [ ! -e /run/reboot-required ] || printf '==reboot\\n'
}
download_updates() { :; }
install_updates() { : >/run/reboot-required; apt-get upgrade && : >/var/updated && sync; }
is_reboot_marked() { [ -e /run/reboot-required ]; }
update_progress() { printf 'pmstatus:libc6:45.0:Unpacking\\n'; }
"""
LAYOUTS = {"both serve": {}, "one serves": {"config": with_fencing(service_config()), "make": ServiceStack}}
both_layouts = pytest.mark.parametrize("layout", LAYOUTS)


class Pair:
    """Simulated nodes with an apt that takes a minute, and a `systemctl reboot`."""

    def __init__(self, scene, folder):
        self.scene, self.terminal = scene, Terminal(scene.world, scene.world.config, folder)
        self.rebooted, self.installed, self.meanwhile, self.holders = [], [], [], count()
        self.crashed = []
        for index, machine in enumerate(scene.world.machines):
            machine.tools["apt-get"] = partial(self._install, index)
            machine.tools["systemctl"] = partial(self._systemctl, index, machine.tools["systemctl"])
            machine.tools["my-backup"] = lambda _: 0
            machine.files.sinks["/proc/sysrq-trigger"] = partial(self._crash, index)
            machine.files.live["/proc/sysrq-trigger"] = str

    def _crash(self, index, _text):
        self.crashed.append(NAMES[index])
        self.scene.stack.cut(index)

    def runs_drbd(self, index):
        return self.scene.world.drbd.volumes[0].half(index).configured

    async def _install(self, index, _call):
        self.installed.append(NAMES[index])
        await sleep(60)
        while self.meanwhile:
            await self.meanwhile.pop()(index)
        return 0

    async def _systemctl(self, index, usual, call):
        if call.argv[1:] != ["reboot"]:
            code = usual(call)
            return code if isinstance(code, int) else await code
        self.rebooted.append((NAMES[index], self.runs_drbd(index)))
        self.scene.stack.spawn(self._reboot, index)
        return 0

    async def _reboot(self, index):
        await sleep(1)
        self.scene.world.machines[index].files.sync_all()
        self.scene.world.power_off(index)
        await sleep(BOOT_SECONDS)
        self.scene.world.power_on(index)

    async def type(self, *words, code=0):
        with mock.patch.object(common, "own_holder_id", return_value=f"machine:{next(self.holders)}:1"):
            said = await self.terminal.type("-c", str(self.terminal.file), *words)
        assert code in (None, said.code), said
        return said

    @contextmanager
    def stop_before_any_change(self):
        """A command that no job keeps away then fails, instead of changing the pair."""
        let_through = mock.Mock(side_effect=StepFailedError("no job is in the way"))
        with (
            mock.patch.object(JobSite, "begin_run", let_through),
            mock.patch.object(LeaseHolder, "mark_nodes_up_or_down", let_through),
            mock.patch.object(StepExecutor, "send_steps", let_through),
        ):
            yield

    async def status(self):
        return json.loads((await self.type("status", "--json", code=None)).out)

    async def assert_updated_and_whole(self):
        status = await self.status()
        assert (status["served"]["answer"], status["advice"], status.get("jobs")) == ("yes", None, None)
        assert (sorted(self.installed), sorted(self.rebooted)) == (list(NAMES), [(name, False) for name in NAMES])


def on_pair(folder, layout, act):
    async def live(scene):
        await scene.brought_up()
        pair = Pair(scene, folder)
        await pair.type("up")
        await act(pair)

    with mock.patch.object(apt, "SCRIPT", APT):
        play(0, live, **LAYOUTS[layout])


@contextmanager
def cut_off_at(step_number, *, after):
    """The command reaches no node from that step on, so the nodes see what they would see if it were killed. Yields the
    events of the rows that it has begun."""
    take, events = RunningJob.take, []

    async def take_or_die(running, row, node, work):
        is_due, transport = len(events) == step_number, running.site.remote.transport
        events.append(row.event)

        async def work_or_die():
            if not is_due:
                return await work()
            if after:
                await work()
            transport.dead = True
            raise StepFailedError("killed")

        return await take(running, row, node, work_or_die)

    with mock.patch.object(RunningJob, "take", take_or_die):
        yield events


async def with_abilities(pair, _programs):
    pair.terminal.config = evolve(pair.terminal.config, **ABILITIES)


async def with_thick_volumes(pair, programs):
    await with_abilities(pair, programs)
    for node, volume in programs.volumes.items():
        programs.volumes[node] = evolve(volume, pool="", pool_kib=0, free_kib=2 * volume.kib)


async def with_failed_pool(pair, programs):
    await with_abilities(pair, programs)
    programs.pools[NAMES[1]] = evolve(programs.pools[NAMES[1]], is_active=False)


async def with_stopped_pair_to_fill(pair, programs):
    await pair.type("down")
    await with_abilities(pair, programs)
    pair.terminal.config = evolve(pair.terminal.config, backup=evolve(ABILITIES["backup"], restore=STORED))


class JobCase(NamedTuple):
    """`steps`: how many rows it takes, with those of a job inside it. `is_done` gets the pair and its programs."""

    words: tuple
    steps: int
    is_done: Callable
    prepare: Callable = with_abilities


JOBS = {
    "update": JobCase(("update",), 8, lambda pair, _: sorted(pair.installed) == list(NAMES)),
    "restart": JobCase(("restart", "--rolling"), 4, lambda pair, _: pair.runs_drbd(0) and pair.runs_drbd(1)),
    "conversion": JobCase(
        ("up", "--convert-volumes"),
        8,
        lambda _, programs: (
            programs.done.count("make_thin") == 2 and all(one.is_ready for one in programs.volumes.values())
        ),
        with_thick_volumes,
    ),
    "pool": JobCase(
        ("rebuild-pool", NAMES[1], "--yes"),
        3,
        lambda pair, programs: programs.done.count("rebuild_pool") == 1 and pair.runs_drbd(1),
        with_failed_pool,
    ),
    "drill": JobCase(("drill", "--yes"), 4, lambda pair, _: len(pair.crashed) == 1, mock.AsyncMock()),
    "backup": JobCase(("backups", "now"), 3, lambda _, programs: "backup" in programs.done),
    "own-backup": JobCase(("backup", "r0", "--", "my-backup"), 3, lambda _, programs: programs.done[-1] == "alone"),
    "rebuild": JobCase(("up",), 2, lambda _, programs: programs.done.count("restore") == 1, with_stopped_pair_to_fill),
    "version": JobCase(("versions", "take"), 3, lambda _, programs: len(programs.versions) > 1),
    "restore": JobCase(
        ("versions", "restore", "files/Müller's offer", "--at", "2024-01-01", "--yes"),
        5,
        lambda _, programs: programs.done.index("finish") < programs.done.index("restore"),
    ),
    "backup-restore": JobCase(
        ("backups", "restore", "files/Müller's offer", "--at", "2026-02-01", "--yes"),
        5,
        lambda _, programs: programs.done.index("finish") < programs.done.index("file-restore"),
    ),
    "undo-damage": JobCase(
        ("ransomware", "restore", "--yes"),
        5,
        lambda _, programs: "ransomware.undo" in programs.done and not programs.incident.is_undecided,
    ),
}


def on_pair_with_programs(folder, layout, act, *, supervised=False):
    async def with_programs(pair):
        async with background_tasks() as group:
            if supervised:
                group.start_soon(Watchman(pair.scene, folder).run)
                await sleep(20)
            with NodePrograms(pair.terminal.config).in_use() as programs:
                await act(pair, programs)

    on_pair(folder, layout, with_programs)
