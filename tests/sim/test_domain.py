"""The layer `domain` on the simulator, which has no controller: a record stands for the join."""

from __future__ import annotations

from attrs import evolve

from fixtures.sim.layers.service.serving import file_server_config
from orchestrator.config.file_server import apply_file_server_defaults
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.subjects.domain.section import DomainSection
from orchestrator.subjects.domain.settings import membership_path
from orchestrator.text.node_records import RECORD_PATHS
from tests.sim.service_support import ONE, OTHER, on, served


def test_up_restarts_samba_once_after_the_join_and_a_move_starts_it_as_a_member():
    config = apply_file_server_defaults(evolve(file_server_config(), domain=DomainSection("ad.example.com")))

    async def act(scene):
        first, second = (machine.files for machine in scene.world.machines)
        assert not first.exists(RECORD_PATHS["DOMAIN_SETTINGS_FILE"])
        for files in (first, second):
            files.makedirs(membership_path(config).rpartition("/")[0])
            files.write(membership_path(config), "AD.EXAMPLE.COM OFFICE FILES 1000000-9999999 900000-999999\n")
            line = f"{config.samba_addresses[0]} {config.server_name.lower()}.ad.example.com # orchestrate: [domain]\n"
            files.write("/etc/hosts", line)
        first.remove(f"{RECORD_PATHS['PREPARED_DIR']}/domain.files")
        since = len(scene.stack.log)
        assert (await scene.up()).code == 0
        assert on(scene, ONE, since) == ["stop winbind", "stop smbd", "start smbd", "start winbind"]
        assert (await scene.up()).sent == ()
        assert (await scene.operator.go(goal_for_service_move(config, "files", OTHER))).code == 0
        done = on(scene, OTHER, since)
        assert done.index("start smbd") < done.index("start winbind") < done.index("address add")
        assert "security = ads" in second.read(RECORD_PATHS["DOMAIN_SETTINGS_FILE"])

    served(1, act, config)
