"""What `up`, `status` and `check` make of the kernel's words, on simulated nodes."""

import json
from importlib import import_module
from itertools import count, repeat

import pytest

from fixtures.obedient.terminal import Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import UNITS, ServiceStack, file_server_config, service_config
from fixtures.sim.layers.stage import play
from orchestrator.layers.node_file import OUR_SHARES
from orchestrator.subjects.shares import trial
from orchestrator.subjects.shares.section import ShareSection
from orchestrator.subjects.symptoms.waiting_writes import waits_for_own_disk
from orchestrator.transport import CommandExited

BROKE = "drbd r0: peer( Primary -> Unknown ) conn( Connected -> ProtocolError ) pdsk( UpToDate -> DUnknown )"
CHANGED = "block drbd1: Digest mismatch, buffer modified by upper layers during write: 18434s +4096"
WRONG = "drbd r0/0 drbd1 linux-nas01: Digest integrity check FAILED: 18434s +4096"


class Pair:
    def __init__(self, scene, folder):
        self.scene, self.machines = scene, scene.world.machines
        self.terminal = Terminal(scene.world, scene.world.config, folder)

    async def type(self, *words):
        return json.loads((await self.terminal.type("-c", str(self.terminal.file), *words, "--json")).out)

    async def findings(self):
        return {one["code"]: one for one in await self.type("check")}

    async def symptoms(self):
        return [one["code"] for one in (await self.type("status")).get("symptoms", ())]

    def log(self, index, *lines):
        for line in lines:
            self.machines[index].files.write("/dev/kmsg", f"{line}\n")


@pytest.fixture
def on_pair(tmp_path):
    def run(act, config=None):
        async def live(scene):
            await scene.brought_up()
            await act(Pair(scene, tmp_path))

        assert not play(0, live, config or service_config(), make=ServiceStack).unknown()

    return run


@pytest.mark.parametrize(
    ("logged", "tool"),
    [
        ("EXT4-fs (drbd1): group descriptors corrupted!", "orchestrate fsck --repair"),
        ("XFS (drbd1): Unmount and run xfs_repair", "orchestrate fsck --repair"),
        ("ext4: Unknown parameter 'notime'", "`options`"),
        ("newfs: it's a message that $(nobody) knows", "journalctl"),
    ],
)
def test_a_failed_mount_is_quoted_and_not_advised_again_until_it_has_worked(on_pair, logged, tool):
    async def act(pair):
        def refuse(call):
            pair.log(0, logged, "[UFW BLOCK] IN=eth0 OUT= SRC=192.0.2.9")
            return call.say("wrong fs type, bad option, bad superblock", 32)

        await pair.type("down")
        pair.log(0, "an old line")
        await sleep(1)
        tools = pair.machines[0].tools
        usual, tools["mount"] = tools["mount"], refuse
        error = (await pair.type("up"))["error"]
        assert error["seen"].endswith(f"kernel: {logged}")
        assert "an old line" not in error["seen"]
        assert tool in error["advice"]["task"]["words"]
        assert (await pair.type("status"))["advice"]["task"] == error["advice"]["task"]
        assert logged in str((await pair.findings())["step-failed"])
        tools["mount"] = usual
        assert (await pair.type("up"))["reached"]
        await pair.type("down")
        assert (await pair.type("status"))["advice"]["task"] is None

    on_pair(act)


def test_a_standby_on_which_a_move_has_failed_is_named_until_one_succeeds(on_pair):
    async def act(pair):
        (name,) = pair.terminal.config.service
        pair.scene.stack.broken[1].add(UNITS[0])
        assert "error" in await pair.type("move", name)
        assert "failed-on-standby" in await pair.findings()
        pair.scene.stack.broken[1].clear()
        for _ in range(2):
            await pair.type("move", name)
        assert "failed-on-standby" not in await pair.findings()

    on_pair(act)


@pytest.mark.parametrize(("sender", "code"), [((CHANGED,), "buffers-changed"), ((), "digest-failed")])
def test_a_wrong_checksum_is_a_problem_at_first_and_a_note_later(on_pair, sender, code):
    async def act(pair):
        pair.log(0, *sender, "drbd r0: sock was shut down by peer", BROKE)
        pair.log(1, WRONG, "drbd r0: error receiving Data, e: -5 l: 4100!", BROKE)
        assert await pair.symptoms() == [code]
        assert (await pair.type("status"))["advice"] is None
        await sleep(3700)
        assert await pair.symptoms() == []
        assert code in await pair.findings()

    on_pair(act)


def test_frequent_breaks_are_quoted_with_a_reason_that_is_not_known(on_pair):
    async def act(pair):
        others = (BROKE.replace("r0", "r01"), BROKE.replace("Connected", "WFReportParams"))
        pair.log(0, BROKE, BROKE, *others, BROKE.replace("ProtocolError", "TearDown"))
        assert "connection-breaks" not in await pair.findings()
        pair.log(0, "drbd r0: something new", BROKE)
        assert "something new" in str((await pair.findings())["connection-breaks"])

    on_pair(act)


def test_errors_of_a_mounted_file_system_count_until_it_is_checked(on_pair):
    async def act(pair):
        files = pair.machines[0].files
        for errors, found in ((2, ["file-system-errors"]), (0, [])):
            files.live["/sys/fs/ext4/drbd1/errors_count"] = lambda errors=errors: f"{errors}\n"
            assert await pair.symptoms() == found
        files.live["/sys/fs/xfs/drbd1/stats"] = lambda: ""
        pair.log(0, "XFS (drbd1): Metadata corruption detected at xfs_dinode_verify")
        assert await pair.symptoms() == ["file-system-errors"]
        pair.log(0, "XFS (drbd1): Mounting V5 Filesystem")
        assert (await pair.type("status"))["advice"]["argv"][-3:] == ["fsck", "r0", "--yes"]
        pair.scene.world.power_off(0)
        assert await pair.symptoms() == ["file-system-errors"]

    on_pair(act)


def test_the_damage_of_another_device_is_no_alarm(on_pair):
    async def act(pair):
        pair.machines[0].files.live["/sys/fs/xfs/drbd1/stats"] = lambda: ""
        pair.log(0, "XFS (drbd10): Metadata corruption detected")
        assert await pair.symptoms() == []

    on_pair(act)


@pytest.mark.parametrize("virtual", [True, False])
def test_a_virtual_standby_that_has_vanished_and_booted_may_be_restored(on_pair, virtual):
    async def act(pair):
        pair.machines[1].tools["systemd-detect-virt"] = lambda _: int(not virtual)
        assert "maybe-restored" not in await pair.findings()
        assert (await pair.terminal.type("-c", str(pair.terminal.file), "maintenance", "on")).code == 0
        for switch in (pair.scene.world.power_off, pair.scene.world.power_on):
            switch(1)
            await sleep(60)
        assert (await pair.type("up"))["reached"]
        assert ("maybe-restored" in await pair.findings()) is virtual

    on_pair(act)


def keep_writes_waiting(machine, device, write_times):
    machine.files.live[f"/sys/class/block/{device}/inflight"] = lambda: "0 3\n"
    machine.files.live[f"/sys/class/block/{device}/stat"] = lambda: f"1 0 8 1 9 0 72 {next(write_times)} 3 5 5\n"


def test_writes_that_wait_are_blamed_on_a_disk_only_if_that_stands_still(on_pair):
    async def act(pair):
        keep_writes_waiting(pair.machines[0], "drbd1", count())
        assert await pair.symptoms() == []
        keep_writes_waiting(pair.machines[0], "drbd1", repeat(7))
        assert await pair.symptoms() == ["writes-wait"]
        status = await pair.type("status")
        assert (status["served"]["answer"], status["served"]["summary"][:12]) == ("partly", "Writes hang.")
        assert not status["advice"]["task"]["node"]
        standby = pair.terminal.config.storage_nodes[1]
        disk = pair.terminal.config.resource_placement("r0", standby).volumes[0].disk
        keep_writes_waiting(pair.machines[1], disk.rpartition("/")[2], repeat(7))
        pair.log(1, "device-mapper: thin: 253:2: switching pool to out-of-data-space (queue IO) mode")
        task = (await pair.type("status"))["advice"]["task"]
        assert (task["node"], "thin pool" in task["words"]) == (standby, True)

    on_pair(act)


def drbd_statistics(written, lower_pending, pending, unacked):
    return (
        f"exists device name:r0 volume:0 minor:1 disk:UpToDate size:524236 read:8 written:{written} al-writes:13 "
        f"bm-writes:0 upper-pending:2 lower-pending:{lower_pending} al-suspended:no blocked:no\n"
        "exists peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 replication:Established peer-disk:UpToDate "
        f"resync-suspended:no received:368 sent:543675 out-of-sync:0 pending:{pending} unacked:{unacked}\n"
    )


@pytest.mark.parametrize(
    ("before", "after", "blamed"),
    [
        pytest.param((8, 2, 0, 2), (8, 2, 0, 2), True, id="the peer's writes wait"),
        pytest.param((8, 2, 0, 0), (8, 2, 0, 0), True, id="its own writes wait"),
        pytest.param((8, 4, 1, 2), (8, 4, 1, 2), True, id="both write"),
        pytest.param((8, 2, 0, 2), (12, 2, 0, 2), False, id="a slow disk"),
        pytest.param((8, 0, 2, 0), (8, 0, 2, 0), False, id="it waits for the peer"),
        pytest.param((8, 5, 2, 0), (8, 5, 2, 0), False, id="its activity log waits for the peer"),
    ],
)
def test_drbd_tells_which_disk_stands_still(before, after, blamed):
    assert waits_for_own_disk(drbd_statistics(*before), drbd_statistics(*after), 0) is blamed
    assert not waits_for_own_disk(drbd_statistics(*before), drbd_statistics(*after), 1)


def test_up_status_and_move_tell_of_a_share_that_refuses(on_pair, monkeypatch):
    """tests/shares has the trial itself, with a real Samba."""
    refusing = set()

    async def call_node(_transport, node, *_, **__):
        return CommandExited(
            0, b"==refuses B\xc3\xbcro Daten\nNT_STATUS_UNSUCCESSFUL\nno opname\n" * (node in refusing), b""
        )

    async def act(pair):
        serving, standby = pair.terminal.config.storage_nodes
        refusing.add(standby)
        said = await pair.type("status")
        assert (said["served"]["answer"], [one["severity"] for one in said["alarms"]]) == ("yes", ["warning"])
        assert "no opname" in (await pair.type("move", "files"))["error"]["seen"]
        refusing.add(serving)
        said = await pair.type("status")
        assert (said["served"]["answer"], said["nodes"][serving]["layers"]["shares files"]) == ("partly", "Failed")
        assert {one["code"] for one in said["alarms"]} == {"share-refuses"}
        up = await pair.type("up")
        assert "no opname" in up["warnings"][0]
        assert up["advice"]["task"]["node"] == serving

    monkeypatch.setattr(
        import_module("orchestrator.subjects.up_down.before_move"), "protocols_of", lambda _: ()
    )  # the simulator lists no open files
    monkeypatch.setattr(trial, "call_node", call_node)
    on_pair(act, file_server_config())


def test_up_refuses_a_new_share_above_a_stricter_one_before_it_changes_anything(on_pair):
    async def act(pair):
        pair.terminal.config = file_server_config(**pair.terminal.config.share, all=ShareSection(path="."))
        assert (await pair.type("up", "--apply-config"))["error"]["rule"] == "reaches-into-stricter"
        assert not any("[all]" in machine.files.read(OUR_SHARES) for machine in pair.machines)

    on_pair(act, file_server_config())
