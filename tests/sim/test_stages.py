"""A file server's commands print a few stages, and with --verbose each step."""

from fixtures.obedient.terminal import Terminal
from fixtures.sim.layers.service.serving import ServiceStack, file_server_config
from fixtures.sim.layers.stage import play


def test_the_first_up_and_a_move(tmp_path):
    async def act(scene):
        terminal = Terminal(scene.world, scene.world.config, tmp_path)
        terminal.file.touch()
        printed = [
            await terminal.type("-c", str(terminal.file), *words.split())
            for words in ("up", "move files", "move files --verbose")
        ]
        assert [one.code for one in printed] == [0, 0, 0], printed
        first, move, verbose = ([line for line in one.err.splitlines() if "copying" not in line] for one in printed)
        assert "Starting the first copy, from linux-nas01 ..." in first
        assert not [line for line in first if "force primary" in line or " -> " in line]
        assert move[1:-1] == [  # the other two lines say that the simulated Samba cannot be asked
            "Stopping the shares on linux-nas01 ...",
            "Unmounting the file system on linux-nas01 ...",
            "Mounting the file system on linux-nas02 ...",
            "Starting the shares on linux-nas02 ...",
        ]
        assert any(line.startswith("  linux-nas02: r0: demote: ") for line in verbose)

    assert not play(0, act, file_server_config(), make=ServiceStack).unknown()
