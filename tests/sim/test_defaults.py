"""A new pair gets the safe defaults. A pair that runs without them gets those that no client notices."""

import re

import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import ServiceStack, file_server_config
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.routine_work import with_keys
from orchestrator.subjects.adoption.validate import with_defaults as apply_safe_defaults
from orchestrator.subjects.shares.section import ShareSection
from tests.sim.jobs_support import Pair

RESOURCE, SHARES = "/etc/drbd.d/r0.res", "/etc/samba/orchestrate.conf"
WITHOUT_DEFAULTS = {
    "both serve": {"config": stack_config()},
    "one serves": {"config": file_server_config(opt=ShareSection()), "make": ServiceStack},
}
both_layouts = pytest.mark.parametrize("layout", WITHOUT_DEFAULTS)


def files(pair, path):
    return [machine.files.read(path) for machine in pair.scene.world.machines]


def secrets(pair):
    return [re.findall(r'shared-secret "?(\w{48})"?;', text) for text in files(pair, RESOURCE)]


def on_running_pair(folder, layout, act):
    async def live(scene):
        await scene.brought_up()
        pair = Pair(scene, folder)
        pair.terminal.config = apply_safe_defaults(scene.world.config)
        await act(pair)

    play(0, live, **WITHOUT_DEFAULTS[layout])


@both_layouts
def test_a_new_pair_has_them_all(tmp_path, layout):
    async def act(scene):
        pair = Pair(scene, tmp_path)
        said = await pair.type("up")
        (first,), (second,) = secrets(pair)
        assert first == second not in said.out + said.err
        (mount,) = scene.world.config.mounts.values()
        for resource, shares in zip(files(pair, RESOURCE), files(pair, SHARES), strict=True):
            assert ("verify-alg sha256;" in resource, "fencing resource-and-stonith;" in resource) == (True, True)
            assert ('admin users = "@admins"' in shares, f"path = {mount}/opt\n" in shares) == (True, True)
            assert ("clustering = yes" in shares) == (layout == "both serve")
        assert "Nothing to do" in (await pair.type("up")).out

    play(0, act, **WITHOUT_DEFAULTS[layout] | {"config": apply_safe_defaults(WITHOUT_DEFAULTS[layout]["config"])})


def test_a_running_pair_keeps_its_folder_and_its_plain_sambas_until_the_owner_agrees(tmp_path):
    async def act(pair):
        shares, logged = files(pair, SHARES), len(pair.scene.stack.log)
        pair.terminal.file.write_text('[share.opt]\npath = "opt"\n')
        planned = await pair.type("plan", code=10)
        assert all(words in planned.out for words in ("needs your consent", "common locks", "now serves /opt/opt"))
        assert "up --yes" in (await pair.type("up", code=3)).err
        await pair.type("restart", "--rolling", code=3)
        assert (files(pair, SHARES), pair.scene.stack.log[logged:]) == (shares, [])

    on_running_pair(tmp_path, "both serve", act)


def test_a_running_pair_gets_the_defaults_that_take_nothing_away(tmp_path):
    async def act(pair):
        assert "@admins may now administer opt." in (await pair.type("up")).out
        (first,), (second,) = secrets(pair)
        assert first == second
        assert all("fencing resource-and-stonith" in text for text in files(pair, RESOURCE))
        await pair.type("plan")
        await pair.type("restart", "--rolling")
        await pair.type("verify", "r0")
        assert ((await pair.status())["advice"], secrets(pair)) == (None, [[first], [first]])

    on_running_pair(tmp_path, "one serves", act)


def test_only_the_first_up_closes_a_cluster_toml_with_a_password_to_other_users(tmp_path):
    async def act(scene):
        pair, modes = Pair(scene, tmp_path), []
        pair.terminal.config = with_keys(scene.world.config, shared_secret="a-word-of-the-owner")  # noqa: S106 - fake
        pair.terminal.file.write_text('[resource.r0]\nshared_secret = "a-word-of-the-owner"\n')
        for command in ("plan", "up", "up"):
            pair.terminal.file.chmod(0o644)
            await pair.type(command, code=None)
            modes.append(pair.terminal.file.stat().st_mode & 0o777)
        assert modes == [0o644, 0o640, 0o644]

    play(0, act, **WITHOUT_DEFAULTS["one serves"])


def test_a_secret_waits_until_both_nodes_can_get_it(tmp_path):
    async def act(pair):
        pair.scene.stack.cut(1)
        await pair.type("up", code=None)
        assert secrets(pair)[0] == []

    on_running_pair(tmp_path, "one serves", act)


@pytest.mark.parametrize("command", [("up",), ("restart", "--rolling")])
def test_a_node_that_has_lost_its_file_gets_the_secret_of_its_peer(tmp_path, command):
    async def act(pair):
        await pair.type("up")
        before = secrets(pair)
        await pair.terminal.type_on("linux-nas02", "rm", RESOURCE)
        await pair.type(*command)
        assert secrets(pair) == before != [[], []]

    on_running_pair(tmp_path, "one serves", act)


def test_a_resource_file_that_somebody_has_changed_stays(tmp_path):
    async def act(pair):
        machine = pair.scene.world.machines[1]
        machine.files.write(RESOURCE, machine.files.read(RESOURCE) + "# mine\n")
        before = files(pair, RESOURCE)
        assert "--apply-config" in (await pair.type("up", code=3)).err
        assert files(pair, RESOURCE)[1] == before[1]

    on_running_pair(tmp_path, "one serves", act)


@both_layouts
def test_a_new_pair_replicates_among_its_clients_only_if_cluster_toml_says_so(tmp_path, layout):
    def with_replication_on(config, address_of):
        nodes = {name: evolve(one, replication_address=address_of(one)) for name, one in config.node.items()}
        return evolve(config, node=nodes)

    async def act(scene):
        pair = Pair(scene, tmp_path)
        pair.terminal.config = with_replication_on(scene.world.config, lambda _: "")
        said = await pair.type("up", code=3)
        assert "replication_address" in said.err
        assert not any(machine.files.exists(RESOURCE) for machine in scene.world.machines)
        pair.terminal.config = scene.world.config
        await pair.type("up")
        pair.terminal.config = with_replication_on(scene.world.config, lambda _: "")
        await pair.type("up")

    config = with_replication_on(WITHOUT_DEFAULTS[layout]["config"], lambda node: node.address)
    play(0, act, **WITHOUT_DEFAULTS[layout] | {"config": config})
