"""A running smbd keeps its databases open, so it has to be restarted when the pair gets one identity."""

from __future__ import annotations

from attrs import evolve

from fixtures.sim.layers.service.serving import file_server_config
from tests.sim.service_support import ONE, on, served


def test_the_first_share_beside_a_hand_made_samba_restarts_it():
    async def act(scene):
        scene.world.config = file_server_config()
        since = len(scene.stack.log)
        said = await scene.operator.run(apply_config=True)
        assert (said.code, said.text) == (0, "")
        order = ["stop smbd", "start users", "start smbd"]
        assert [one for one in on(scene, ONE, since) if one in order] == order
        assert (await scene.up()).sent == ()

    served(1, act, evolve(file_server_config(), share={}))
