"""A pair with a supervisor on each node, with fence agents or a witness. Node 0 serves when a story begins.
tests/lab/test_on_nodes.py and test_witness.py tell these stories on real kernels."""

from __future__ import annotations

from unittest import mock

import pytest

from fixtures.sim.clock import sleep
from fixtures.sim.on_nodes.guard import GUARD_UNIT
from fixtures.sim.on_nodes.logins import AUTHORIZED_KEYS
from orchestrator.config.on_node_paths import NODE_UNIT
from orchestrator.subjects.witness import files as device
from orchestrator.subjects.witness.guard import Guard
from states.model.state_enums import DiskState
from tests.support.on_nodes_stories import alarms, half, leaders, record, repair, serves, shots, tell, throughout, until

NOTICE_SECONDS = 4
FENCING_SECONDS = 15
START_SECONDS = 6
"""The simulator gives the mount and the two units up to 1.6 s, and runs a script up to three times slower."""


async def until_taken_over(pair, survivor):
    """With a witness, the survivor has to wait as long as its round says."""
    arbiter_seconds = int(record(pair, survivor, "round")[2]) if pair.world.config.witness else FENCING_SECONDS
    await until(NOTICE_SECONDS + arbiter_seconds + START_SECONDS, lambda: serves(pair, survivor))


# -- with either arbiter -----------------------------------------------------------------------------------------------


async def a_second_up_sends_nothing(pair):
    said = await pair.scene.up()
    assert (said.code, said.sent) == (0, ())


async def each_node_takes_over_after_a_power_cut_of_the_other(pair):
    for dead, survivor in ((0, 1), (1, 0)):
        pair.stack.cut(dead)
        await until_taken_over(pair, survivor)
        await repair(pair)
        assert serves(pair, survivor)
    assert pair.resets == shots(pair) == []


async def the_primary_goes_on_and_leads_after_a_power_cut_of_the_standby(pair):
    pair.stack.cut(1)
    await until(5, lambda: half(pair, 0).suspended)
    await until(5, lambda: serves(pair, 0))
    await until(60, lambda: leaders(pair) == [0] and alarms(pair))
    assert pair.resets == []


async def the_primary_goes_on_without_the_replication_cable(pair):
    pair.scene.wires(False)
    await until(15, lambda: serves(pair, 0))
    await throughout(20, lambda: serves(pair, 0))
    assert (await pair.world.machines[1].run(("drbdadm", "primary", "r0"))).code != 0
    assert pair.resets == shots(pair) == []


async def a_reboot_is_a_hand_over(pair):
    pair.stack.spawn(pair.reboot, 0)
    await until(15, lambda: serves(pair, 1))
    assert pair.world.machines[0].on
    assert record(pair, 1, "peer-reboots")
    await until(60, lambda: pair.world.machines[0].boots == 2 or not serves(pair, 1))
    assert serves(pair, 1)
    assert pair.resets == shots(pair) == []


async def after_a_blackout_the_pair_needs_no_third_machine(pair):
    pair.witness.machine.power_off()
    for index in (0, 1):
        pair.stack.cut(index)
    await sleep(20)
    for index in (0, 1):
        pair.world.power_on(index)
    await until(60, lambda: serves(pair, 0) or serves(pair, 1))
    assert pair.resets == shots(pair) == []


async def only_the_node_that_served_last_starts_alone(pair):
    pair.stack.cut(1)
    await until(10, lambda: serves(pair, 0))
    await throughout(60, lambda: serves(pair, 0))
    pair.stack.cut(0)
    pair.world.power_on(1)
    await throughout(120, lambda: not half(pair, 1).primary)
    pair.stack.cut(1)
    pair.world.power_on(0)
    await until(120, lambda: serves(pair, 0))


async def a_restart_of_the_switch_resets_no_node(pair):
    pair.scene.wires(False)
    for index in (0, 1):
        pair.front_cable(index, works=False)
    await sleep(40)
    assert half(pair, 0).suspended
    await repair(pair)
    assert serves(pair, 0)
    assert pair.resets == shots(pair) == []


async def the_primary_outlives_the_standby_without_supervisors(pair):
    for systemd in pair.stack.systemd:
        await systemd.daemons.stop(NODE_UNIT)
    pair.stack.cut(1)
    await until(10, lambda: serves(pair, 0))
    await pair.world.machines[0].run(("systemctl", "restart", NODE_UNIT))


# -- with fence agents -------------------------------------------------------------------------------------------------


async def a_primary_without_any_cable_is_switched_off(pair):
    pair.scene.wires(False)
    pair.front_cable(0, works=False)
    await until(25, lambda: serves(pair, 1))
    assert shots(pair) == [0]


# -- with a witness ----------------------------------------------------------------------------------------------------


async def a_primary_without_any_cable_withdraws_and_later_resets_itself(pair):
    pair.scene.wires(False)
    pair.front_cable(0, works=False)
    await until(30, lambda: serves(pair, 1))
    assert half(pair, 0).suspended
    pair.front_cable(0, works=True)
    await until(60, lambda: pair.faults() or pair.resets)
    assert pair.resets == [(0, "sysrq")]


async def a_primary_without_its_clients_is_forced_out(pair):
    pair.front_cable(0, works=False)
    await until(90, lambda: serves(pair, 1))
    await repair(pair)
    assert pair.resets == [(0, "sysrq")]


async def the_watchdog_resets_a_loser_whose_guard_is_stuck(pair):
    pair.scene.wires(False)
    pair.front_cable(0, works=False)
    await until(5, lambda: half(pair, 0).suspended)
    pair.guards[0].stuck = True
    await until(30, lambda: serves(pair, 1))
    assert pair.resets == [(0, "watchdog")]


async def a_stuck_guard_on_the_standby_is_replaced_at_the_take_over(pair):
    pair.guards[1].stuck = True
    pair.stack.systemd[0].daemons.kill(GUARD_UNIT)
    await throughout(10, lambda: [one.watchdog.armed for one in pair.guards] == [True, False])
    pair.stack.cut(0)
    await until(40, lambda: serves(pair, 1))
    assert pair.guards[1].watchdog.armed
    assert pair.resets == []


async def a_standby_that_has_missed_writes_does_not_take_over(pair, meanwhile=None):
    pair.scene.wires(False)
    pair.front_cable(1, works=False)
    await until(10, lambda: serves(pair, 0))
    pair.stack.cut(0)
    if meanwhile:
        await meanwhile()
    pair.front_cable(1, works=True)
    await sleep(60)
    assert not half(pair, 1).primary
    assert record(pair, 1, "round")[1] == ("gone" if meanwhile else "lost")


async def a_witness_that_forgets_the_winner_makes_no_second_one(pair):
    await a_standby_that_has_missed_writes_does_not_take_over(pair, pair.witness.forget)


async def a_witness_that_forgets_gets_a_new_round(pair):
    before = record(pair, 0, "round")[:1]
    await pair.witness.forget()
    await until(60, lambda: record(pair, 0, "round")[:1] != before)
    await repair(pair)
    pair.stack.cut(0)
    await until_taken_over(pair, 1)


async def without_the_witness_the_primary_gets_the_round(pair):
    pair.witness.machine.power_off()
    await until(90, lambda: record(pair, 0, "round")[:2] == ["given", "won"] and "no-witness" in alarms(pair))
    assert record(pair, 1, "round") == []
    pair.stack.cut(1)
    await until(10, lambda: serves(pair, 0))


async def a_witness_that_has_lost_the_keys_counts_as_lost(pair):
    files = pair.witness.machine.files
    files.rename(AUTHORIZED_KEYS, "/root/keys")
    await until(40, lambda: record(pair, 0, "round")[:2] == ["given", "won"])
    files.rename("/root/keys", AUTHORIZED_KEYS)


async def without_cable_and_witness_the_standby_gives_way_over_ssh(pair):
    pair.witness.plugged = False
    pair.scene.wires(False)
    await until(30, lambda: serves(pair, 0))
    assert half(pair, 1).disk is DiskState.OUTDATED


async def without_standby_and_witness_the_primary_waits(pair):
    pair.witness.plugged = False
    pair.stack.cut(1)
    await until(15, lambda: pair.stack.answering == [])
    await throughout(30, lambda: half(pair, 0).suspended)
    pair.witness.plugged = True
    await until(15, lambda: serves(pair, 0))
    assert pair.resets == []


WITH_EITHER = (
    a_second_up_sends_nothing,
    each_node_takes_over_after_a_power_cut_of_the_other,
    the_primary_goes_on_and_leads_after_a_power_cut_of_the_standby,
    the_primary_goes_on_without_the_replication_cable,
    a_reboot_is_a_hand_over,
    after_a_blackout_the_pair_needs_no_third_machine,
    only_the_node_that_served_last_starts_alone,
    a_restart_of_the_switch_resets_no_node,
    the_primary_outlives_the_standby_without_supervisors,
)
WITH_AGENTS = (*WITH_EITHER, a_primary_without_any_cable_is_switched_off)
WITH_WITNESS = (
    *WITH_EITHER,
    a_primary_without_any_cable_withdraws_and_later_resets_itself,
    a_primary_without_its_clients_is_forced_out,
    the_watchdog_resets_a_loser_whose_guard_is_stuck,
    a_stuck_guard_on_the_standby_is_replaced_at_the_take_over,
    a_standby_that_has_missed_writes_does_not_take_over,
    a_witness_that_forgets_the_winner_makes_no_second_one,
    a_witness_that_forgets_gets_a_new_round,
    without_the_witness_the_primary_gets_the_round,
    a_witness_that_has_lost_the_keys_counts_as_lost,
    without_cable_and_witness_the_standby_gives_way_over_ssh,
    without_standby_and_witness_the_primary_waits,
)


def runs(stories, *always):
    """Each story with two seeds. All runs are long, except the first one of those in `always`."""
    return [
        pytest.param(story, seed, marks=() if story in always and not seed else pytest.mark.long)
        for seed in range(2)
        for story in stories
    ]


@pytest.mark.parametrize(
    ("story", "seed"),
    runs(
        WITH_AGENTS,
        each_node_takes_over_after_a_power_cut_of_the_other,
        the_primary_goes_on_without_the_replication_cable,
        after_a_blackout_the_pair_needs_no_third_machine,
    ),
)
def test_with_agents(story, seed):
    tell(story, witness=False, seed=seed)


@pytest.mark.parametrize(
    ("story", "seed"),
    runs(
        WITH_WITNESS,
        a_reboot_is_a_hand_over,
        a_primary_without_any_cable_withdraws_and_later_resets_itself,
        the_watchdog_resets_a_loser_whose_guard_is_stuck,
        a_witness_that_forgets_the_winner_makes_no_second_one,
        a_witness_that_forgets_gets_a_new_round,
        without_the_witness_the_primary_gets_the_round,
    ),
)
def test_with_a_witness(story, seed):
    tell(story, witness=True, seed=seed)


def test_the_standby_gets_the_lead_after_a_lease_that_only_a_look_has_seen():
    async def story(pair):
        await pair.stack.systemd[1].daemons.stop(NODE_UNIT)
        await until(30, lambda: leaders(pair) == [0])
        with mock.patch("orchestrator.node.look._current_lease_holder", return_value="admin:1:0"):
            await pair.world.machines[1].run(("systemctl", "restart", NODE_UNIT))
            await throughout(10, lambda: leaders(pair) == [0])
        await until(20, lambda: leaders(pair) == [1])

    tell(story, witness=False)


def test_the_judge_finds_a_guard_that_does_not_withdraw():
    with mock.patch.object(Guard, "_withdraw", return_value=True), pytest.raises(ExceptionGroup) as raised:
        tell(a_primary_without_any_cable_withdraws_and_later_resets_itself, witness=True)
    assert raised.group_contains(AssertionError, match="both nodes had the address")


def test_the_judge_finds_a_witness_that_lets_both_nodes_win():
    generous = device.ANSWER_SCRIPT.replace("s=lost", "s=won")
    with mock.patch.object(device, "ANSWER_SCRIPT", generous), pytest.raises(ExceptionGroup) as raised:
        tell(a_standby_that_has_missed_writes_does_not_take_over, witness=True)
    assert raised.group_contains(AssertionError, match="promote-up-to-date")
