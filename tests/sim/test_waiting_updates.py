"""`up` holds back the automatic updates of the pair's daemons, and `status` says when some wait."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.layers.service.serving import service_config
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.seeds import NAMES, config_for
from fixtures.sim.transport import SimTransport
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.updates.hold_back import HELD_UPDATES, WAITING_FILE, daemons_of
from tests.support.parts import keep

SETTINGS = "/etc/apt/apt.conf.d/52orchestrate", "/etc/needrestart/conf.d/orchestrate.conf", WAITING_FILE


def service_with(*units):
    config = service_config()
    return evolve(config, service={"files": evolve(config.service["files"], units=list(units))})


@pytest.mark.parametrize(
    ("config", "packages"),
    [
        (stack_config(), "corosync dlm-controld lvm2-lockd samba winbind ctdb"),
        (service_with("smb.service"), "samba winbind ctdb"),
        (service_with("nfs-server", "nginx"), "nfs-kernel-server nfs-common"),
        (service_with("nginx"), ""),
        (config_for(), ""),
    ],
)
def test_only_the_daemons_that_the_pair_uses_are_held_back(config, packages):
    assert " ".join(daemons_of(config)[0]) == packages


def test_up_writes_the_settings_where_apt_is_and_they_go_with_the_daemons():
    async def act(scene):
        world, (debian, other) = scene.world, (one.files for one in scene.world.machines)
        terminal = Terminal(world, world.config, scene.operator.folder)

        async def typed(command):
            done = await terminal.type("-c", str(terminal.file), command)
            assert done.code == 0, done.err
            return " ".join(done.out.split())

        debian.makedirs("/etc/apt/apt.conf.d")
        await scene.brought_up()
        await typed("up")
        assert all(map(debian.exists, SETTINGS))
        assert not any(map(other.exists, SETTINGS))
        assert "orchestrate update" not in await typed("status")
        debian.write(WAITING_FILE, "samba\ncorosync\n")
        await typed("up")
        assert f"Updates of corosync and samba wait on {NAMES[0]}. To install them: orchestrate" in await typed(
            "status"
        )

        remote = NodeScriptRunner(world.config, SimTransport(world, "owner"), world.now)
        bare = evolve(world.config, filesystem={}, share={})
        await keep(HELD_UPDATES, bare, remote.transport, await look_at_all_nodes(remote))
        assert not any(map(debian.exists, SETTINGS))

    play(1, act)
