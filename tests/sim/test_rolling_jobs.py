"""Rolling jobs in both layouts, while a colleague types on another machine with an empty journal."""

import json
from contextlib import contextmanager
from functools import partial
from itertools import count
from unittest import mock

import pytest

from fixtures.obedient.terminal import BOOT_SECONDS, Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import ServiceStack, service_config, with_fencing
from fixtures.sim.layers.stage import NAMES, play
from orchestrator.abilities.updates import apt
from orchestrator.cli import common
from orchestrator.run.job_record_writer import ALIVE_SECONDS
from orchestrator.run.rolling_job import RollingJob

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
STEPS_OF_AN_UPDATE = 8
both_layouts = pytest.mark.parametrize("layout", LAYOUTS)


class Pair:
    """Simulated nodes with an apt that takes a minute, and a `systemctl reboot`."""

    def __init__(self, scene, folder):
        self.scene, self.terminal = scene, Terminal(scene.world, scene.world.config, folder)
        self.rebooted, self.installed, self.meanwhile, self.holders = [], [], [], count()
        for index, machine in enumerate(scene.world.machines):
            machine.tools["apt-get"] = partial(self._install, index)
            machine.tools["systemctl"] = partial(self._systemctl, index, machine.tools["systemctl"])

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

    async def status(self):
        return json.loads((await self.type("status", "--json", code=None)).out)

    async def assert_updated_and_whole(self):
        status = await self.status()
        assert (status["served"]["answer"], status["advice"], status.get("job")) == ("yes", None, None)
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
    """The command reaches no node from that step on, so the nodes see what they would see if it were killed."""
    send, numbers = RollingJob._send, count()

    async def send_or_die(job, *arguments):
        is_due = next(numbers) == step_number
        job.remote.transport.dead |= is_due and not after
        turn = await send(job, *arguments)
        job.remote.transport.dead |= is_due
        return turn

    with mock.patch.object(RollingJob, "_send", send_or_die):
        yield


@both_layouts
def test_a_colleague_sees_an_update_and_cannot_disturb_it(tmp_path, layout):
    async def act(pair):
        async def colleague(index):
            status = await pair.status()
            job = status["job"]
            assert (job["kind"], job["runs"], job["node"], job["percent"]) == ("update", True, NAMES[index], 45)
            assert status["advice"]["task"]["kind"] == "wait"
            words = (await pair.type("status")).out
            assert f"{NAMES[index]} (node 1 of 2) is installing its updates: 45 %" in words
            assert "orchestrate down" not in words
            for command in ("up", "up --degraded", "down", "restart --rolling", "update", "verify r0"):
                assert "The update" in (await pair.type(*command.split(), code=75)).err, command
            assert not pair.runs_drbd(index)
            checked.append(index)

        checked = []
        pair.meanwhile.append(colleague)
        assert sorted(json.loads((await pair.type("update", "--json")).out)["rebooted"]) == list(NAMES)
        assert checked
        await pair.assert_updated_and_whole()
        assert "install-updates" in (tmp_path / "machine-2/orchestrate/sim/journal.jsonl").read_text()

    on_pair(tmp_path, layout, act)


@both_layouts
def test_a_node_that_an_older_release_starts_meanwhile_is_stopped_before_its_reboot(tmp_path, layout):
    async def act(pair):
        async def start(index):
            with mock.patch("orchestrator.run.lease_holder.seen_job", return_value=None):
                await pair.type("up")
            assert pair.runs_drbd(index)

        pair.meanwhile.append(start)
        await pair.type("update")
        await pair.assert_updated_and_whole()

    on_pair(tmp_path, layout, act)


@pytest.mark.parametrize("step", [1, *(number for number in range(STEPS_OF_AN_UPDATE) if number != 1)])
@pytest.mark.parametrize("after", [True, False], ids=["after", "before"])
@both_layouts
def test_another_machine_finishes_an_update_that_was_killed(tmp_path, layout, step, after):
    async def act(pair):
        with cut_off_at(step, after=after):
            assert (await pair.type("update", code=None)).code
        await sleep(ALIVE_SECONDS + BOOT_SECONDS)
        status = await pair.status()
        assert (status["job"]["runs"], status["advice"]["argv"][-1]) == (False, "update")
        await pair.type("update")
        await pair.assert_updated_and_whole()

    on_pair(tmp_path, layout, act)


@both_layouts
def test_a_resumed_restart_reboots_no_node_twice_and_up_gives_a_job_up(tmp_path, layout):
    async def act(pair):
        for finish in (("restart", "--rolling", "--reboot"), ("up",)):
            pair.rebooted.clear()
            with cut_off_at(4, after=True):
                await pair.type("restart", "--rolling", "--reboot", code=None)
            await pair.type("up", code=75)
            await sleep(ALIVE_SECONDS)
            assert (await pair.status())["advice"]["argv"][-3:] == ["restart", "--rolling", "--reboot"]
            said = await pair.type(*finish)
            assert ("This command ends that job" in said.err, "interrupted" in said.out) == (finish == ("up",), False)
            assert pair.rebooted == [(name, False) for name in NAMES]
            assert (await pair.status())["advice"] is None

    on_pair(tmp_path, layout, act)


@both_layouts
def test_the_advice_brings_the_files_back_if_the_serving_node_dies_meanwhile(tmp_path, layout):
    async def act(pair):
        async def cut_other(index):
            lost.append(1 - index)
            pair.scene.stack.cut(1 - index)

        lost = []
        pair.meanwhile.append(cut_other)
        await pair.type("update", code=6)
        assert (await pair.status())["advice"]["task"]["node"] == NAMES[lost[0]]
        pair.scene.world.power_on(lost[0])
        await sleep(BOOT_SECONDS)
        assert (await pair.status())["advice"]["argv"][-1] == "up"
        assert "orchestrate update" in (await pair.type("up")).err.replace(f"-c '{pair.terminal.file}' ", "")
        await pair.type("update")
        await pair.assert_updated_and_whole()

    on_pair(tmp_path, layout, act)
