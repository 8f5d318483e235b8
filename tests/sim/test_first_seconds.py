"""While a pair repairs itself, neither the page, an alarm nor `status` asks a person to act."""

import pytest

from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import UNITS
from fixtures.sim.seeds import NAMES
from orchestrator.probes.health import cluster_health
from tests.sim.first_seconds_support import PAIRS
from tests.support.on_nodes_stories import until

FILE_SERVERS = ["both serve", "one serves", "on the nodes", "with a witness"]
BRINGS_NODE_BACK = {"switch-on", "make-reachable"}


def on_pair(name, tmp_path, act):
    PAIRS[name](tmp_path, act, 1)


@pytest.mark.parametrize("dead", [0, 1])
@pytest.mark.parametrize("pair", FILE_SERVERS)
def test_all_that_a_dead_node_asks_for_is_its_power(tmp_path, pair, dead):
    async def act(outputs):
        async with outputs.followed():
            outputs.scene.stack.cut(dead)
            await sleep(25)
        assert {"switch-on"} <= {one.task for one in outputs.requests} <= BRINGS_NODE_BACK, outputs.requests
        assert not outputs.competing
        outputs.scene.world.power_on(dead)
        async with outputs.followed():
            await sleep(40)
        assert {one.task for one in outputs.requests} <= BRINGS_NODE_BACK, outputs.requests
        assert outputs.is_well

    on_pair(pair, tmp_path, act)


@pytest.mark.parametrize("pair", FILE_SERVERS)
def test_a_cut_replication_cable_asks_for_nothing_until_a_node_has_gone_on(tmp_path, pair):
    async def act(outputs):
        async with outputs.followed():
            outputs.scene.wires(False)
            await sleep(25)
        assert outputs.requests
        assert {one.task for one in outputs.requests} <= {*BRINGS_NODE_BACK, "repair-network"}, outputs.requests
        assert not [one for one in outputs.requests if one.about.endswith("critical") or "IO continues" in one.text]

    on_pair(pair, tmp_path, act)


def test_no_page_says_to_act_while_a_node_without_its_clients_network_is_replaced(tmp_path):
    async def act(outputs):
        async with outputs.followed():
            outputs.front_cable(0, works=False)
            await sleep(70)
        assert {one.asks for one in outputs.words if one.about == "outlook"} == {False}
        assert outputs.scene.world.drbd.volumes[0].half(1).primary

    on_pair("on the nodes", tmp_path, act)


@pytest.mark.parametrize("pair", FILE_SERVERS)
def test_a_node_that_dies_after_its_ssh_is_not_to_be_fenced_by_hand(tmp_path, pair):
    async def act(outputs):
        async with outputs.followed():
            outputs.scene.world.management(0, works=False)
            await sleep(4)
            outputs.scene.stack.cut(0)
            await sleep(25)
        assert not [one for one in outputs.requests if " fence" in one.text or one.about.startswith("refused")]

    on_pair(pair, tmp_path, act)


@pytest.mark.parametrize("pair", FILE_SERVERS[:3])
def test_a_daemon_that_is_started_again_asks_for_nothing(tmp_path, pair):
    async def act(outputs):
        unit = UNITS[0] if outputs.scene.world.config.service else "smbd"
        await outputs.terminal.type_on(NAMES[0], "systemctl", "stop", unit)
        async with outputs.followed():
            await sleep(15)
        assert any(one.task == "wait" for one in outputs.words)
        assert (outputs.requests, outputs.is_well) == ([], True)

    on_pair(pair, tmp_path, act)


def test_a_split_brain_that_loses_nothing_asks_for_nothing(tmp_path):
    async def act(outputs):
        world = outputs.scene.world
        outputs.scene.wires(False)
        await until(10, lambda: not any(world.drbd.volumes[0].half(index).connected for index in (0, 1)))
        world.write(world.drbd.volumes[0], 0, 3)
        outputs.scene.wires(True)
        async with outputs.followed():
            await sleep(15)
        assert any(one.about.startswith("split-brain") for one in outputs.words)
        assert (outputs.requests, outputs.is_well) == ([], True)

    on_pair("DRBD alone", tmp_path, act)


@pytest.mark.parametrize("pair", FILE_SERVERS[:2])
def test_a_pair_out_of_sight_is_no_outage(tmp_path, pair):
    async def act(outputs):
        async with outputs.followed():
            for index in (0, 1):
                outputs.scene.world.management(index, works=False)
                await sleep(1)
            await sleep(40)
        assert outputs.troubles == {None, "unknown"}
        assert not [one for one in outputs.words if one.about.startswith(("not-served", "outlook"))]
        health = cluster_health(*await outputs.terminal.look())  # what the plugin prints
        assert (health.level.value, "not known whether clients are served" in health.summary) == ("critical", True)

    on_pair(pair, tmp_path, act)


@pytest.mark.parametrize("pair", FILE_SERVERS[:2])
def test_a_take_over_that_cannot_fence_does_ask(tmp_path, pair):
    async def act(outputs):
        outputs.scene.stack.shooting.addresses.clear()
        outputs.scene.stack.cut(0)
        await sleep(70)
        async with outputs.followed():
            await sleep(5)
        assert {one.output for one in outputs.requests} == {"page", "alarm", "status"}
        assert not [one for one in outputs.words if one.task == "wait"]

    on_pair(pair, tmp_path, act)
