"""A supervisor installs the held updates at night, in both layouts, and leaves the pair no worse if it cannot.
tests/updates/test_apt.py has the real apt, and tests/lab/test_nightly_update.py real packages."""

import time
from contextlib import asynccontextmanager
from functools import partial
from unittest import mock

import anyio
import pytest
from attrs import evolve

from fixtures.obedient.terminal import EPOCH
from fixtures.sim.clock import sleep
from fixtures.sim.layers.stage import NAMES
from fixtures.sim.supervising import Watchman
from fixtures.sim.transport import SimTransport
from orchestrator.config.supervise import SuperviseSection
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.subjects.updates import apt, nightly
from orchestrator.subjects.updates.hold_back import SINCE_FILE, WAITING_FILE
from orchestrator.supervisor.daemon import create_routine_listeners
from tests.sim.jobs_support import both_layouts, on_pair
from tests.support import on_nodes_stories as stories

ALARM = "updates-not-installed"
NODES_EPOCH = 1_700_000_000
APT = f"""
look_for_updates() {{ printf '==simulated\\nInst libc6 [1] (2 Debian)\\n'; [ ! -s {WAITING_FILE} ] || samba; }}
samba() {{ echo 'Inst samba [1] (2 Debian-Security:13/stable-security [amd64])'; }}
limit_updates() {{ only=$1; }}
look_at_limited_updates() {{ printf '==release\\n13\\n==simulated\\n'; samba; }}
download_updates() {{ :; }}
install_updates() {{ [ "$only" = samba=2 ] && apt-get install && : >{WAITING_FILE} && sync; }}
is_reboot_marked() {{ :; }}
update_progress() {{ :; }}
"""


@pytest.fixture(autouse=True)
def samba_is_held(monkeypatch):
    """The simulated service has other units."""
    monkeypatch.setattr(nightly, "daemons_of", lambda _: (("samba",), ()))


def hours(now, first_minute, last_minute):
    return "-".join(time.strftime("%H:%M", time.localtime(now + 60 * one)) for one in (first_minute, last_minute))


def offer_samba(machine, now):
    """Automatic updates are on."""

    async def systemctl(usual, call):
        code = 0 if "apt-daily-upgrade.timer" in call.argv else usual(call)
        return code if isinstance(code, int) else await code

    machine.tools |= dict.fromkeys(("unattended-upgrade", "dpkg"), lambda _: 0)
    machine.tools["apt-config"] = lambda call: call.out("interval='1'\n") or 0
    machine.tools["systemctl"] = partial(systemctl, machine.tools["systemctl"])
    machine.files.write(WAITING_FILE, "samba\n")
    machine.files.write(SINCE_FILE, f"{now:.0f}\n")
    machine.files.sync_all()


def on_waiting_pair(folder, layout, act, night=(-1, 8)):
    """`night`: in minutes from now."""

    async def with_updates(pair):
        world = pair.scene.world
        section = SuperviseSection(sweep=2, look_every=60, update_hours=hours(EPOCH + world.now(), *night))
        world.config = pair.terminal.config = evolve(
            world.config, supervise=evolve(section, without=("alerts", "backup"))
        )
        for machine in world.machines:
            offer_samba(machine, EPOCH + world.now())
        with mock.patch.object(apt, "SCRIPT", APT):
            await act(pair)

    on_pair(folder, layout, with_updates)


@asynccontextmanager
async def supervised(pair, name="watch:1:0"):
    world, folder = pair.scene.world, pair.terminal.folder
    remote = NodeScriptRunner(world.config, SimTransport(world, name), world.now)
    with Journal(folder / f"{name}.jsonl", world.now) as journal:
        more = create_routine_listeners(remote, journal, name, lambda: EPOCH + world.now(), mock.Mock())
        watchman = Watchman(pair.scene, folder, name, more=more)
        async with anyio.create_task_group() as group:
            group.start_soon(watchman.run)
            try:
                yield watchman
            finally:
                remote.transport.dead = True
                watchman.kill()
                print(*watchman.told.lines, sep="\n")
    assert (watchman.said, watchman.ended) == ([], None)


async def until_whole(pair):
    with anyio.fail_after(600):
        while (status := await pair.status()).get("jobs") or not all(map(pair.runs_drbd, (0, 1))) or status["advice"]:
            await sleep(30)
    assert status["served"]["answer"] == "yes"


async def alarm_of(pair, watchman):
    """Waits for the supervisor's alarm, which `status` and the plugin have to show, too. Returns its evidence."""
    await stories.until(900, lambda: f"{ALARM}:updates" in watchman.told.alarms)
    (alarm,) = (one for one in watchman.told.snapshots[-1].alarms if one.code == ALARM)
    assert alarm.headline in (await pair.type("status", code=None)).out
    assert (await pair.type("status", "--plugin", code=None)).code
    return alarm.evidence


@both_layouts
def test_both_nodes_get_the_held_package_when_the_night_begins(tmp_path, layout):
    async def act(pair):
        async def only_this_node_is_stopped(index):
            assert (pair.runs_drbd(index), pair.runs_drbd(1 - index)) == (False, True)

        assert "no supervisor runs" in (await pair.type("status", code=None)).out
        pair.meanwhile.append(only_this_node_is_stopped)
        async with supervised(pair) as watchman:
            await sleep(100)
            assert "installs the waiting updates by itself" in (await pair.type("status")).out
            assert not pair.installed
            await stories.until(600, lambda: len(pair.installed) == 2)
            await sleep(60)
            await until_whole(pair)
            assert (sorted(pair.installed), pair.rebooted) == (list(NAMES), [])
            assert not [line for line in watchman.told.lines if line.startswith("alarm") and "notice" not in line]

    on_waiting_pair(tmp_path, layout, act, night=(3, 10))


async def begin_maintenance(pair):
    await pair.type("maintenance", "on", NAMES[0], "--why", "new memory")


async def lose_a_node(pair):
    pair.scene.stack.cut(1)


async def begin_a_backup(pair):
    job = f'{{"kind": "backup", "since": 1, "is_left_to_node": false, "by": "a@b", "node": "{NAMES[0]}", "doing": "x"}}'
    script = "mkdir -p /var/lib/orchestrate/jobs /run/orchestrate/jobs; read -r boot </proc/sys/kernel/random/boot_id"
    script += f"; echo '1 other {job}' >/var/lib/orchestrate/jobs/backup.job"
    await pair.scene.world.machines[0].run(
        ("sh", "-c", f'{script}; echo "other $boot 99999 - 1" >/run/orchestrate/jobs/backup.job')
    )


@pytest.mark.parametrize(
    ("trouble", "seen"),
    [
        (begin_maintenance, "new memory"),
        (lose_a_node, "cannot be reached"),
        (begin_a_backup, "the backup has not ended"),
    ],
)
@both_layouts
def test_no_node_is_stopped_unless_the_pair_is_ready(tmp_path, layout, trouble, seen):
    async def act(pair):
        await trouble(pair)
        async with supervised(pair) as watchman:
            assert seen in await alarm_of(pair, watchman)
            assert (pair.installed, pair.runs_drbd(0)) == ([], True)

    on_waiting_pair(tmp_path, layout, act, night=(-1, 3))


@pytest.mark.parametrize("turn", [1, 2])
@both_layouts
def test_after_a_failed_installation_its_node_is_started_and_no_other_is_touched(tmp_path, layout, turn):
    async def act(pair):
        async def fail(usual, call):
            await usual(call)
            return call.say("No space left on device", 100) if len(pair.installed) == turn else 0

        for machine in pair.scene.world.machines:
            machine.tools["apt-get"] = partial(fail, machine.tools["apt-get"])
        async with supervised(pair) as watchman:
            assert "No space left on device" in await alarm_of(pair, watchman)
            await until_whole(pair)
            await sleep(150)
            assert len(pair.installed) == turn
            for machine in pair.scene.world.machines:
                machine.files.write(WAITING_FILE, "")
            await stories.until(150, lambda: not watchman.told.alarms)

    on_waiting_pair(tmp_path, layout, act, night=(-1, 60))


@both_layouts
def test_the_next_supervisor_starts_the_node_of_an_interrupted_update_when_apt_has_ended(tmp_path, layout):
    async def act(pair):
        async def take_long(index):
            await stories.throughout(200, lambda: not pair.runs_drbd(index))

        pair.meanwhile.append(take_long)
        async with supervised(pair):
            await stories.until(300, lambda: pair.installed)
        async with supervised(pair, "watch:2:0") as watchman:
            assert "was interrupted" in await alarm_of(pair, watchman)
            await until_whole(pair)
            assert len(pair.installed) == 1

    on_waiting_pair(tmp_path, layout, act, night=(-1, 60))


@both_layouts
def test_the_files_come_back_by_themselves_if_the_serving_node_reboots_meanwhile(tmp_path, layout):
    async def act(pair):
        async def cut_other(index):
            pair.scene.stack.cut(1 - index)

        pair.meanwhile.append(cut_other)
        async with supervised(pair) as watchman:
            await alarm_of(pair, watchman)
            pair.scene.world.power_on(1 - NAMES.index(pair.installed[0]))
            await until_whole(pair)

    on_waiting_pair(tmp_path, layout, act, night=(-1, 60))


@both_layouts
def test_maintenance_that_begins_meanwhile_keeps_the_second_node_running(tmp_path, layout):
    async def act(pair):
        pair.meanwhile.append(lambda index: pair.type("maintenance", "on", NAMES[1 - index], "--why", "new memory"))
        async with supervised(pair) as watchman:
            assert "new memory" in await alarm_of(pair, watchman)
            assert (len(pair.installed), pair.runs_drbd(0), pair.runs_drbd(1)) == (1, True, True)

    on_waiting_pair(tmp_path, layout, act, night=(-1, 60))


def test_a_supervisor_on_a_node_keeps_the_lead_until_both_nodes_are_updated():
    config = stories.on_nodes_config(witness=False)
    config = evolve(config, supervise=evolve(config.supervise, update_hours=hours(NODES_EPOCH, -60, 60)))

    async def story(pair):
        async def install(index, _call):
            await sleep(30)
            installed.append((index, stories.leaders(pair)))
            return 0

        installed = []
        for index, machine in enumerate(pair.world.machines):
            machine.tools["apt-get"] = partial(install, index)
            offer_samba(machine, machine.epoch + pair.world.now())
        await stories.until(600, lambda: len(installed) == 2)
        await stories.until_whole(pair)
        assert (installed, stories.leaders(pair), stories.shots(pair)) == ([(1, [1]), (0, [1])], [0], [])

    with mock.patch.object(apt, "SCRIPT", APT), mock.patch.object(stories, "on_nodes_config", return_value=config):
        stories.tell(story, witness=False)
