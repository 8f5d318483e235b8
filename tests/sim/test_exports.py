"""Described exports on the simulator: both nodes get them, and a change restarts nothing."""

from __future__ import annotations

from attrs import evolve

from fixtures.sim.layers.service.serving import service_config
from fixtures.sim.transport import SimTransport
from orchestrator.config.file_server import apply_file_server_defaults
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.subjects.exports.files import EXPORTS
from orchestrator.subjects.exports.leftovers import LEFTOVER_EXPORTS
from orchestrator.subjects.exports.section import ExportSection
from tests.sim.service_support import ONE, OTHER, on, served
from tests.support.parts import keep


def exporting(*names):
    plain = service_config()
    service = {"files": evolve(plain.service["files"], units=[] if names else ["nfs-server"])}
    exports = {name: ExportSection(write=["10.99.0.0/24"]) for name in names}
    return apply_file_server_defaults(evolve(plain, service=service, export=exports))


def test_a_change_a_move_and_the_end_of_the_last_export():
    async def act(scene):
        scene.world.config, since = exporting("backup", "new"), len(scene.stack.log)
        assert (await scene.up()).code == 0
        assert on(scene, ONE, since) == ["exportfs -r"]
        assert all("/srv/files/new " in machine.files.read(EXPORTS) for machine in scene.world.machines)

        assert (await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))).code == 0
        assert on(scene, OTHER, since)[-3:] == ["start nfs-server", "address add", "exportfs -r"]
        again = await scene.up()
        assert (again.sent, again.facts.node(ONE).layer("files").notes) == ((), ())

        assert not again.facts.node(OTHER).layer("exports files").notes
        del scene.world.machines[1].files.live["/sys/fs/cgroup/system.slice/nfsdcld.service/cgroup.procs"]
        assert (await scene.up()).facts.node(OTHER).layer("exports files").notes

        scene.world.config = exporting()
        facts, since = (await scene.up()).facts, len(scene.stack.log)
        assert all(node.layer("files").notes for node in facts.nodes)
        await keep(LEFTOVER_EXPORTS, scene.world.config, SimTransport(scene.world, "owner"), facts)
        assert (on(scene, OTHER, since), on(scene, ONE, since)) == (["exportfs -r"], [])
        assert not any(machine.files.exists(EXPORTS) for machine in scene.world.machines)

    served(1, act, exporting("backup"))
