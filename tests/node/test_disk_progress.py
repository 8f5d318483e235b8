"""A script is ended when its disks stand still, and not while they work. Real processes, and counters in a folder."""

from __future__ import annotations

import anyio
import pytest
from trio.testing import MockClock

from orchestrator.node import disk_progress
from orchestrator.remote_command import Command
from orchestrator.transport import CommandExited, OutcomeUnknown, TransportFailure

# Each period of the watch ends when the script says so, so nothing here depends on the machine's speed.
SLEEP = "#!/bin/sh\necho $$ >began; read -r _ <over\n"
PERIOD = "read -r _ <began; echo 0 0 {} 0 0 0 {} 0 0 0 0 {} >sdb/stat; echo >over\n"


class ThisMachine:
    def __init__(self, folder):
        self.folder = folder

    async def run(self, command):
        line = command.shell_command_line().replace("/sys/class/block", str(self.folder))
        done = await anyio.run_process(f"mkfifo began over never; PATH=$PWD:$PATH {line}", cwd=self.folder, check=False)
        return CommandExited(done.returncode, done.stdout, done.stderr)


def run(folder, script):
    (folder / "sleep").write_text(SLEEP)
    (folder / "sleep").chmod(0o755)
    (folder / "sdb").mkdir()
    (folder / "sdb/stat").write_text("0 0 0 0 0 0 0 0 0 0 0\n")
    (folder / "volume").symlink_to("sdb")
    command = Command("a", ("sh", "-c", script), limit=300)
    return anyio.run(
        disk_progress.run_while_disks_work, ThisMachine(folder), command, ("/dev/gone", f"{folder}/volume")
    )


def test_reads_writes_and_discards_of_terabytes_are_progress(tmp_path):
    many = 15 * 2**31
    work = PERIOD.format(many, 0, "") + PERIOD.format(many, many, "") + PERIOD.format(many, many, f"0 0 {many} 0")
    assert run(tmp_path, f"{work}read -r _ <began; echo done; (exit 7)") == CommandExited(7, b"done\n", b"")


@pytest.mark.parametrize("sectors", [0, 4096])
def test_a_script_ends_when_its_disk_only_answers_looks(tmp_path, sectors):
    work = PERIOD.format(0, 10**9, "") + PERIOD.format(sectors, 10**9, "")
    assert run(tmp_path, f"{work}read -r _ <never").code == 124


def test_a_node_that_cannot_end_its_script_is_given_up_once_its_counters_stand():
    counters = [b"5\n", b"900000\n", b"900000\n"]

    class Hanging:
        async def run(self, command):
            if command.idle_limit:
                await anyio.sleep_forever()
            return CommandExited(0, counters.pop(0), b"")

    outcome = anyio.run(
        disk_progress.run_while_disks_work,
        *(Hanging(), Command("a", ("sh", "-c", "mkfs")), ("/dev/drbd0",)),
        backend="trio",
        backend_options={"clock": MockClock(autojump_threshold=0)},
    )
    assert isinstance(outcome, OutcomeUnknown)
    assert (outcome.why, counters) == (TransportFailure.TIMEOUT, [])
