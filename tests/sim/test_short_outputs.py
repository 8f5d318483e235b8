"""After the first time, `up` and `down` print only what has changed or is wrong."""

import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.layers.service.serving import ADDRESS, ServiceStack, file_server_config
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.on_nodes.stack import on_nodes_config, play_on_nodes
from fixtures.sim.seeds import NAMES
from orchestrator.subjects.shares.section import ShareSection
from tests.support.on_nodes_stories import until_whole

ONE, OTHER = NAMES
LAYOUTS = {"one serves": (file_server_config, ServiceStack), "both serve": (stack_config, SimStack)}


def on_one_machine(tmp_path, layout, act):
    """`act` gets the terminal, and a function that types a command and returns the lines of its stdout."""
    make_config, stack = LAYOUTS[layout]
    config = make_config()
    config = evolve(config, cluster=evolve(config.cluster, journal=str(tmp_path / "journal.jsonl")))

    async def live(scene):
        terminal = Terminal(scene.world, config, tmp_path)

        async def typed(*words, code=0):
            said = await terminal.type("-c", str(terminal.file), *words)
            print(f"$ {' '.join(words)}\n{said.err}--\n{said.out}")  # pytest shows it after a failure
            assert said.code == code
            return said.out.splitlines()

        await act(terminal, typed)

    assert not play(0, live, config, cell_kib=64 * 1024, make=stack).unknown()


def has(lines, words):
    return any(words in line for line in lines)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_node_is_stopped_and_started_without_a_table(tmp_path, layout):
    async def act(_, typed):
        assert has(await typed("up"), " % full")
        stopped = await typed("down", "--node", OTHER)
        assert has(stopped, f"DRBD on {OTHER} was stopped")
        assert stopped[-1].endswith(" up")
        assert len(stopped) <= 8
        assert not has(stopped, "│")
        status = await typed("status")
        assert not has(status, "┃ part")
        for lines in (stopped, status, await typed("status", "--layers")):
            assert not has(lines, "Diskless")
            assert not has(lines, "cannot be reached")
        started = await typed("up")
        assert ONE in started[0]
        assert len(started) <= 2
        assert has(await typed("up", "--verbose"), " % full")

    on_one_machine(tmp_path, layout, act)


def test_the_way_to_the_shares_is_told_only_once(tmp_path):
    async def act(terminal, typed):
        def change(**shares):
            terminal.config = terminal.world.config = evolve(terminal.config, share=file_server_config(**shares).share)

        change(files=ShareSection(write=["anna"]))
        first = await typed("up")
        assert has(first, f"smb://{ADDRESS}/files")
        assert has(first, " IN  A ")
        change(files=ShareSection(write=["anna", "bob"]))
        second = await typed("up", "--apply-config")
        assert not has(second, "smb://")
        assert not has(second, " IN  A ")
        assert not has(second, "Nothing to do")
        change(plans=ShareSection(write=["anna"]))
        renamed = await typed("up", "--apply-config")
        assert (has(renamed, "The share plans is new."), has(renamed, "smb://")) == (True, False)
        assert not has(renamed, " IN  A ")
        assert has(await typed("up", "--verbose"), " IN  A ")

    on_one_machine(tmp_path, "one serves", act)


def test_a_step_that_has_failed_is_not_called_refused(tmp_path):
    async def act(terminal, _):
        for size, code in (("100M", 0), ("2000M", 4)):
            sized = {name: evolve(one, size=size) for name, one in terminal.config.filesystem.items()}
            terminal.config = terminal.world.config = evolve(terminal.config, filesystem=sized)
            said = await terminal.type("-c", str(terminal.file), "up")
            assert said.code == code, said.err
        assert f"orchestrate: could not enlarge the logical volume (opt) on {ONE}\n  seen: " in said.err
        assert "refused" not in said.err
        assert "step-failed" not in said.err

    on_one_machine(tmp_path, "both serve", act)


@pytest.mark.parametrize("seed", range(3))
def test_up_with_a_changed_file_does_not_complain_of_the_supervisors_that_it_has_restarted(tmp_path, seed):
    async def act(pair):
        await pair.scene.brought_up()
        await until_whole(pair)
        changed = pair.world.config = evolve(config, supervise=evolve(config.supervise, flaps=7))
        terminal = Terminal(pair.world, changed, tmp_path)
        said = await terminal.type("-c", str(terminal.file), "up")
        assert (said.code, "another cluster.toml" in said.out) == (0, False), said

    config = on_nodes_config(witness=False)
    play_on_nodes(seed, act, config)
