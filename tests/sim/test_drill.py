"""`orchestrate drill` as a user types it, on simulated nodes under a supervisor. No confirmed write may be lost."""

from __future__ import annotations

import json
import signal
from contextlib import contextmanager
from functools import partial

import anyio
import click
import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import service_config, with_fencing
from fixtures.sim.seeds import NAMES
from fixtures.sim.shell import register_library
from orchestrator.node.records import format_drill_record, parse_node_records
from orchestrator.subjects.drill import command
from orchestrator.subjects.drill.job import DrillJob
from orchestrator.subjects.drill.run import SCRIPT
from orchestrator.subjects.up_down.move_command import move
from states.model.drill_record import DrillRecord, DrillResult
from tests.installation.released_file_server_support import keys_that_have_gone
from tests.sim.service_quorum_support import voted
from tests.sim.service_supervised_support import supervised, until_answered
from tests.sim.service_support import served

register_library(SCRIPT)

ONE, OTHER = NAMES
RECORD, HOLD = "/var/lib/orchestrate/drill/last", "/etc/systemd/system/orchestrate-drill.service"
PAIRS = {"agents": service_config, "tickets": lambda: with_fencing(service_config()), "tie-breaker": voted}


class Owner:
    """Types commands. `crashes`: the nodes whose kernel was told to restart. Such a node has no power for `boot_seconds`,
    and for good if that is None."""

    def __init__(self, scene, folder, boot_seconds=60.0):
        self.scene, self.boot_seconds, self.crashes = scene, boot_seconds, []
        self.terminal = Terminal(scene.world, scene.world.config, folder)
        for index, machine in enumerate(scene.world.machines):
            machine.files.sinks["/proc/sysrq-trigger"] = partial(self._sysrq, index)
            machine.files.live["/proc/sysrq-trigger"] = str

    def _sysrq(self, index, text):
        assert text == "b"
        self.crashes.append(NAMES[index])
        self.scene.stack.cut(index)
        if self.boot_seconds is not None:
            self.scene.stack.spawn(self._boot, index)

    async def _boot(self, index):
        await sleep(self.boot_seconds)
        self.scene.world.power_on(index)

    async def type(self, *words):
        return await self.terminal.type("-c", str(self.terminal.file), *words)

    async def last_drill(self):
        return json.loads((await self.type("status", "--json")).out)["drill"]

    async def refusal(self):
        said = await self.type("drill", "--yes", "--json")
        assert self.crashes == []
        assert not any(one.on and one.files.exists(RECORD) for one in self.scene.world.machines)
        return json.loads(said.out)["error"]


@pytest.mark.parametrize("kind", PAIRS)
def test_it_times_the_pause_moves_the_service_back_and_both_nodes_keep_the_result(tmp_path, kind):
    results = []

    async def act(scene, watchman):
        owner = Owner(scene, tmp_path, 60.0 if kind == "tie-breaker" else None)  # else only the drill switches it on
        assert await owner.last_drill() is None
        said = await owner.type("drill", "--yes", "--json")
        assert said.code == 0, said.err
        results.append(result := json.loads(said.out))
        assert (result["result"], result["crashed"], result["standby"]) == ("passed", ONE, OTHER)
        assert (owner.crashes, scene.stack.answering) == ([ONE], [0])
        assert f"promote-alone:r0:{OTHER}" in watchman.sent()
        assert {**await owner.last_drill(), "services": ["files"], "findings": []} == result
        assert f": passed: {ONE} crashed, and {OTHER} served after " in (await owner.type("status")).out
        assert len({one.files.read(RECORD) for one in scene.world.machines[:2]}) == 1
        status = json.loads((await owner.type("status", "--json")).out)
        assert not keys_that_have_gone("drill", result) | keys_that_have_gone("status", status)

    _, gaps, _ = supervised(tmp_path, act, PAIRS[kind]())
    assert results[0]["pause_seconds"] == pytest.approx(max(gaps), abs=1.0), "that is how long the client waited"


def test_it_refuses_without_a_supervisor(tmp_path):
    async def act(scene):
        error = await Owner(scene, tmp_path).refusal()
        assert (error["rule"], error["exit_code"]) == ("drill-needs-take-over", 3)
        assert "no supervisor" in error["seen"]

    served(1, act)


def test_it_refuses_if_only_a_person_can_say_that_the_node_is_off(tmp_path):
    async def act(scene, watchman):
        assert "you have to confirm" in (await Owner(scene, tmp_path).refusal())["seen"]

    supervised(tmp_path, act, service_config(fencing=False))


def test_it_refuses_a_pair_that_is_not_whole(tmp_path):
    async def act(scene, watchman):
        owner = Owner(scene, tmp_path)
        assert (await owner.type("maintenance", "on", OTHER)).code == 0
        assert (await owner.refusal())["rule"] == "drill-needs-take-over"
        assert (await owner.type("maintenance", "off", OTHER)).code == 0
        scene.wires(False)
        await sleep(20)
        assert (await owner.refusal())["exit_code"] == 3
        scene.stack.cut(1)
        assert (await owner.refusal())["exit_code"] == 6

    supervised(tmp_path, act)


def test_it_refuses_on_the_node_that_it_would_crash(tmp_path, monkeypatch):
    async def act(scene, watchman):
        monkeypatch.setattr(command, "own_boot_id", lambda: scene.world.machines[0].boot_id)
        error = await Owner(scene, tmp_path).refusal()
        assert error["rule"] == "drill-from-elsewhere"
        assert f"type on {OTHER}" in error["type_next"]

    supervised(tmp_path, act)


def test_it_says_what_it_costs_and_does_nothing_without_an_answer(tmp_path):
    async def act(scene, watchman):
        owner = Owner(scene, tmp_path)
        said = await owner.type("drill")
        assert (said.code, owner.crashes, await owner.last_drill()) == (2, [], None)
        assert f"This drill crashes {ONE}" in said.err
        assert "Clients wait for about" in said.err

    supervised(tmp_path, act)


def test_it_refuses_if_the_service_has_moved_while_it_asked(tmp_path, monkeypatch):
    def move_and_say_yes(question):
        click.get_current_context().invoke(move, service="files", quiet=True)

    async def act(scene, watchman):
        owner = Owner(scene, tmp_path)
        monkeypatch.setattr(command, "confirm_or_abort", move_and_say_yes)
        said = await owner.type("drill")
        assert (said.code, owner.crashes, scene.stack.answering) == (3, [], [1])
        assert "since the question was asked" in said.err

    supervised(tmp_path, act)


def test_a_kernel_that_cannot_be_crashed_is_left_as_it_was(tmp_path):
    async def act(scene, watchman):
        owner = Owner(scene, tmp_path)
        del scene.world.machines[0].files.live["/proc/sysrq-trigger"]
        said = await owner.type("drill", "--yes")
        assert said.code == 4
        assert "its kernel has no /proc/sysrq-trigger" in said.err
        assert "next: nothing" in said.err
        assert not scene.world.machines[0].files.exists(HOLD)

    supervised(tmp_path, act)


def test_it_fails_if_the_fence_agent_is_broken_and_says_what_to_type(tmp_path, monkeypatch):
    monkeypatch.setattr("orchestrator.subjects.drill.run.TAKE_OVER_SECONDS", 30.0)

    async def act(scene, watchman):
        owner = Owner(scene, tmp_path, None)
        del scene.stack.shooting.addresses["10.99.2.11"]
        said = await owner.type("drill", "--yes", "--json")
        assert said.code == 5, said.err
        assert f"{OTHER} did not take over" in said.err
        assert (await owner.last_drill())["result"] == "failed"
        assert "Connection timed out" in said.err
        assert said.advice["argv"][3:5] == ["fence", ONE], said.err
        said = await owner.terminal.type(*said.advice["argv"][1:], "--json")
        assert said.advice["argv"][3:5] == ["fence-ack", ONE], said.err
        assert (await owner.terminal.type(*said.advice["argv"][1:])).code == 0
        await until_answered(scene, 1, 120)

    supervised(tmp_path, act, with_fencing(service_config()))


def test_it_fails_if_the_node_serves_again_before_the_take_over(tmp_path):
    async def act(scene, watchman):
        owner = Owner(scene, tmp_path, 0.5)
        scene.stack.broken[1].add("web")
        said = await owner.type("drill", "--yes")
        assert said.code == 4, said.err
        assert f"{ONE} served again before {OTHER} took over" in said.err
        assert (await owner.last_drill())["pause_seconds"] is None

    supervised(tmp_path, act, voted())


def test_it_fails_if_the_node_does_not_come_back(tmp_path):
    async def act(scene, watchman):
        owner = Owner(scene, tmp_path, None)
        said = await owner.type("drill", "--yes")
        assert said.code == 5, said.err
        assert f"{ONE} did not come back within 60 s" in said.err
        assert f"move files --to {ONE}" in said.err
        assert (await owner.last_drill())["pause_seconds"] is not None

    supervised(tmp_path, act, evolve(voted(), cluster=evolve(voted().cluster, boot_timeout=60.0)))


@pytest.mark.parametrize(
    ("stage", "seconds", "advised"),
    [
        (1, 0.0, "next: nothing"),
        (1, 2.0, f"move files --to {ONE}"),
        (2, 0.0, f"switch {ONE} on"),
        (3, 0.0, f"move files --to {ONE}"),
        (4, 0.0, f"move files --to {ONE}"),
        (5, 0.0, "next: nothing"),
    ],
)
def test_ctrl_c_says_how_the_pair_is_and_what_to_type(tmp_path, monkeypatch, stage, seconds, advised):
    whole_stage, whole_run, stages, ctrl_c = DrillJob._stage, DrillJob.run, [], []

    async def interrupted_stage(job, work):
        stages.append(work)
        if len(stages) == stage:
            ctrl_c[0].deadline = anyio.current_time() + seconds
            if not seconds:
                await anyio.sleep_forever()
        await whole_stage(job, work)

    async def run_until_ctrl_c(job, *arguments):
        with anyio.CancelScope() as scope:
            ctrl_c.append(scope)
            await whole_run(job, *arguments)

    @contextmanager
    def raise_afterwards():  # as the event loop does, after it has cancelled its task
        yield
        raise KeyboardInterrupt

    async def act(scene, watchman):
        owner = Owner(scene, tmp_path, None)
        said = await owner.type("drill", "--yes")
        assert said.code == 130, said.err
        assert "the drill was interrupted\n  seen: " in said.err
        assert advised in said.err.partition("the drill was interrupted")[2]
        assert (await owner.last_drill())["result"] == "interrupted"
        assert "jobs" not in json.loads((await owner.type("status", "--json")).out)

    monkeypatch.setattr(DrillJob, "_stage", interrupted_stage)
    monkeypatch.setattr(DrillJob, "run", run_until_ctrl_c)
    monkeypatch.setattr(command, "_terminate_as_interrupt", raise_afterwards)
    supervised(tmp_path, act, with_fencing(service_config()))


def test_a_record_is_read_as_it_was_written_and_a_damaged_one_is_left_out():
    record = DrillRecord(1_800_000_000, DrillResult.FAILED, ONE, OTHER, 7.1, "it did not come back")
    for one in (record, evolve(record, result=DrillResult.BEGUN, pause_seconds=None, why="")):
        assert parse_node_records(f"drill {format_drill_record(one)}\n").drill == one
    for line in ("drill", "drill 1 exploded a b 1.0", "drill 1 passed a b nan", f"drill {10**20} passed a b 1.0"):
        assert parse_node_records(f"{line}\n").drill is None


def test_sigterm_ends_it_like_ctrl_c_also_where_sigint_is_ignored():
    async def terminated():
        async with anyio.create_task_group():
            signal.raise_signal(signal.SIGTERM)

    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        with pytest.raises(KeyboardInterrupt), command._terminate_as_interrupt():
            anyio.run(terminated)
    finally:
        signal.signal(signal.SIGINT, before)
