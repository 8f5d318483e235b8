"""A resource file that `orchestrate` wrote follows cluster.toml, unless a person has changed it or data is at stake."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.sim.routine_work import edit
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.drbd.definitions.checksum_line import is_unchanged, without_checksum
from states.model.state_enums import Direction
from tests.sim.routine_work_support import OTHER, on_a_service, refused

FILE = "/etc/drbd.d/r0.res"
SECRET = {"shared_secret": "words"}


def files(scene):
    return [machine.files.read(FILE) for machine in scene.world.machines]


def test_it_follows_again_and_again():
    async def act(scene):
        await scene.brought_up()
        for tenths in (31, 32):
            edit(scene, ping_timeout=tenths)
            assert (await scene.up()).code == 0
            assert [(f"ping-timeout {tenths};" in text, is_unchanged(text)) for text in files(scene)] == [
                (True, True)
            ] * 2

    on_a_service(act)


@pytest.mark.parametrize(
    ("change", "follows_later"),
    [(lambda text: text.replace("resource r0", "# by hand\nresource r0"), False), (without_checksum, True)],
    ids=["by a person", "of an earlier release"],
)
def test_another_file_needs_the_flag(change, follows_later):
    async def act(scene):
        await scene.brought_up()
        for machine, text in zip(scene.world.machines, files(scene), strict=True):
            machine.files.write(FILE, change(text))
        edit(scene, ping_timeout=31)
        await refused(scene, "config-drift", "--apply-config")
        assert (await scene.operator.run(apply_config=True)).code == 0
        assert [(is_unchanged(text), "# by hand" in text) for text in files(scene)] == [
            (follows_later, not follows_later)
        ] * 2

    on_a_service(act)


@pytest.mark.parametrize("keys", [{"shared_secret": ""}, {"protocol": "A"}], ids=str)
def test_a_safeguard_goes_only_with_the_flag(keys):
    async def act(scene):
        edit(scene, **SECRET)
        await scene.brought_up()
        before = files(scene)
        edit(scene, **keys)
        scene.world.config = evolve(scene.world.config, given={"r0": frozenset(keys)})
        assert (await scene.up()).code == 3
        assert files(scene) == before

    on_a_service(act)


def test_neither_a_move_nor_a_supervisor_changes_it():
    async def act(scene):
        await scene.brought_up()
        before = files(scene)
        edit(scene, ping_timeout=31)
        config = scene.world.config
        repair = evolve(config.build_goal(Direction.UP), unasked=True)
        for goal in (goal_for_service_move(config, next(iter(config.service)), OTHER), repair):
            await scene.operator.go(goal)
        assert files(scene) == before

    on_a_service(act)
