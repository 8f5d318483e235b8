"""When trials are made, and when a failure counts. The clock is virtual."""

from __future__ import annotations

from collections import Counter
from types import SimpleNamespace
from unittest import mock

import anyio
import pytest
import trio.testing

from fixtures.sim.on_nodes.stack import on_nodes_config
from orchestrator.subjects.rehearsal import supervise as rehearser
from orchestrator.subjects.rehearsal.record import parse_record
from orchestrator.transport import CommandExited
from states.health.assessment import Assessment
from tests.states.on_nodes_support import GOAL, ONE, OTHER, SERVING, lost


class Standby:
    """In the place of the TrialRunner and of SystemChanges. `broken`: the functions that fail."""

    def __init__(self, folder):
        self.config, self.folder = on_nodes_config(witness=False), folder
        self.facts, self.leases, self.changes, self.broken, self.calls = SERVING, (), 0, set(), Counter()
        self.transport, self.marker, self.kernel, self.firewall = self, b"same", {}, False

    async def run(self, command):
        return CommandExited(0, self.marker if command.argv[2].endswith("1234") else b"1234", b"")

    async def run_trials(self, _, trials):
        self.calls.update(one.call[0] for one in trials)
        return {one: one.call[0] * (one.call[0] in self.broken) for one in trials}

    def count(self, *, standing_by):
        if self.changes is None:
            raise OSError("no more watches")
        return self.changes

    def state_of(self, pattern):
        return self.kernel.get(pattern)

    def may_have_firewall(self):
        return self.firewall

    def close(self):
        pass

    async def read_dependencies(self, _, calls):
        self.calls.update(one[0] for one in calls)
        return {}

    def snapshot(self):
        return SimpleNamespace(
            facts=self.facts, leases=self.leases, repairing=False, health=Assessment(GOAL, self.facts)
        )

    async def failures_after(self, seconds):
        await anyio.sleep(seconds)
        return [one.said for one in parse_record((self.folder / "record").read_text(), 0).failures]


async def a_decay_is_told_within_two_minutes_and_so_is_its_end(node):
    node.broken, node.changes = {"try_systemd"}, 1
    assert await node.failures_after(90) == ["try_systemd"]
    node.broken = set()
    assert await node.failures_after(60) == []


async def a_trial_is_repeated_only_if_its_inputs_have_changed(node):
    node.calls.clear()
    await anyio.sleep(120)
    assert node.calls.keys() == {"try_run_folder", "try_records", "try_agents", "try_memory"}
    node.broken, node.kernel = {"try_handler"}, {"/sys/module/drbd/parameters/usermode_helper": "/bin/true"}
    assert await node.failures_after(70) == ["try_handler"]
    assert "try_mount" not in node.calls


async def a_firewall_is_compared_in_each_round(node):
    node.calls.clear()
    node.firewall = True
    await anyio.sleep(110)
    assert node.calls["print_network"] == 2


async def a_change_of_the_system_changes_the_checksum_so_that_the_node_gets_a_look(node):
    def checksum():
        return (node.folder / "record").read_text().split()[1]

    before = checksum()
    await anyio.sleep(120)
    assert checksum() == before
    node.changes = 1
    await anyio.sleep(rehearser.RENEW_SECONDS)
    assert checksum() != before


async def without_inotify_each_round_tries_everything(node):
    node.broken, node.changes = {"try_systemd"}, None
    assert await node.failures_after(90) == ["try_systemd"]
    assert [one.args for one in node.log.mock_calls] == [("changes_not_followed",)]
    node.log.reset_mock()


async def one_failure_is_no_alarm(node):
    node.broken = {"try_agents"}
    await anyio.sleep(rehearser.ROUND_SECONDS)
    assert node.calls["try_agents"] == 2
    node.broken = set()
    assert not any([await node.failures_after(1) for _ in range(100)])


async def a_bmc_that_refuses_is_asked_rarely_unless_up_asks(node):
    node.broken = {"try_agents"}
    assert await node.failures_after(1500) == ["try_agents"]
    assert node.calls["try_agents"] <= 8
    assert node.calls["try_systemd"] == 2
    node.broken = set()
    (node.folder / "request").touch()
    assert await node.failures_after(5) == []
    assert not (node.folder / "request").exists()


async def a_request_right_after_a_good_rehearsal_needs_no_second_one(node):
    for pause, rehearsals in ((0, 1), (20, 2)):
        await anyio.sleep(pause)
        (node.folder / "request").touch()
        assert await node.failures_after(5) == []
        assert (node.calls["try_systemd"], (node.folder / "request").exists()) == (rehearsals, False)
    node.changes += 1
    (node.folder / "request").touch()
    await node.failures_after(5)
    assert node.calls["try_systemd"] == 3


async def nothing_is_tried_during_a_command_or_without_the_peer(node):
    before, node.leases = node.calls.copy(), ((ONE, "admin:1:0"),)
    await anyio.sleep(120)
    node.leases, node.facts = (), lost(SERVING, ONE)
    await anyio.sleep(120)
    assert node.calls == before


async def an_old_copy_is_told_until_the_markers_are_the_same_again(node):
    for node.marker, failures in ((b"differs", 1), (b"", 1), (b"same", 0), (b"at 7", 0)):
        assert len(await node.failures_after(55)) == failures


@pytest.mark.parametrize(
    "story",
    [
        a_decay_is_told_within_two_minutes_and_so_is_its_end,
        a_trial_is_repeated_only_if_its_inputs_have_changed,
        a_firewall_is_compared_in_each_round,
        a_request_right_after_a_good_rehearsal_needs_no_second_one,
        a_change_of_the_system_changes_the_checksum_so_that_the_node_gets_a_look,
        without_inotify_each_round_tries_everything,
        one_failure_is_no_alarm,
        an_old_copy_is_told_until_the_markers_are_the_same_again,
        a_bmc_that_refuses_is_asked_rarely_unless_up_asks,
        nothing_is_tried_during_a_command_or_without_the_peer,
    ],
)
def test_rehearser(story, tmp_path):
    node, log = Standby(tmp_path), mock.Mock()
    node.log = log

    async def play():
        async with anyio.create_task_group() as group:
            group.start_soon(
                rehearser.Rehearser(
                    node, OTHER, node.snapshot, log, tmp_path / "record", tmp_path / "request", node
                ).run
            )
            assert await node.failures_after(5) == []
            await story(node)
            group.cancel_scope.cancel()

    with mock.patch.object(rehearser, "keep_reserve"):
        anyio.run(play, backend="trio", backend_options={"clock": trio.testing.MockClock(autojump_threshold=0)})
    assert log.mock_calls == []
