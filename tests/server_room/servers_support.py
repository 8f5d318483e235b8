"""Two servers as folders with /sys, /proc, /dev and /run, whose smartctl plays back recorded answers."""

import json
import os
from pathlib import Path
from types import SimpleNamespace

import anyio
from attrs import evolve

from fixtures.local_transport import LocalTransport
from fixtures.sim.layers.service.serving import service_config
from fixtures.situations import ONE, OTHER
from orchestrator.probes.probe import Question
from orchestrator.subjects.smart.probe import ask_disks

RECORDED = Path(__file__).parents[2] / "fixtures/captures/smartctl"
ROOT = "/no-such-root"
SMARTCTL = """#!/bin/sh
for device; do :; done
echo "$*" >>"$SERVER/calls"
case $* in *--test=*) exit 0 ;; esac
cat "$SERVER/answers/${device##*/}"
exit "$(cat "$SERVER/answers/${device##*/}.code")"
"""


def recorded(name):
    return json.loads((RECORDED / f"{name}.json").read_text())


def healthy_disk():
    """It has just passed a long self-test."""
    said = recorded("sas")
    return said | {
        "scsi_self_test_0": {"code": {"value": 2}, "result": {"value": 0}, "power_on_time": said["power_on_time"]}
    }


def in_power_mode(mode):
    """What smartctl says with --nocheck, and exit code 3."""
    return {"smartctl": {"messages": [{"string": f"Device is in {mode} mode, exit(3)", "severity": "information"}]}}


class Server:
    """Its system is on sda1. Its data is on a logical volume, on sdb or on a RAID 1 of sdb1 and sdc1."""

    def __init__(self, root, data_path):
        self.root, self.data_path = root, data_path
        self.write("bin/smartctl", SMARTCTL).chmod(0o755)
        for tool in ("sh", "timeout", "cat", "mkdir", "mv"):
            (root / "bin" / tool).symlink_to(f"/usr/bin/{tool}")
        self.write("proc/self/mountinfo", "22 1 8:1 / / rw shared:1 - ext4 /dev/root rw\n")
        self.write("calls", "")
        self.set_uptime(100)
        for name in ("sda", "sdb", "sdc"):
            self.add_disk(name)
        self.link("sys/dev/block/8:1", "sys/block/sda/sda1")
        self.add_device("dm-0", "sdb")
        self.link(data_path.lstrip("/"), "dev/dm-0")

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        return self.root / path

    def link(self, path, target):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).symlink_to(self.root / target)

    def set_uptime(self, seconds):
        self.write("proc/uptime", f"{seconds}.00 1.00\n")

    def add_device(self, name, *below, within=""):
        folder = f"sys/block/{within}/{name}"
        self.write(f"{folder}/uevent", "")
        self.write(f"dev/{name}", "")
        self.link(f"sys/class/block/{name}", folder)
        self.put_on(name, *below)

    def put_on(self, name, *below):
        for old in (self.root / f"sys/class/block/{name}").glob("slaves/*"):
            old.unlink()
        for one in below:
            self.link(f"sys/class/block/{name}/slaves/{one}", f"sys/class/block/{one}")

    def add_disk(self, name):
        self.add_device(name)
        self.add_device(f"{name}1", within=name)
        self.write(f"sys/block/{name}/{name}1/partition", "1\n")
        self.write(f"sys/block/{name}/device/vendor", "ATA     \n")
        self.write(f"sys/block/{name}/dev", f"8:{name}\n")
        self.set_serial(name, f"OF-{name.upper()}")
        self.answers(name, healthy_disk())

    def set_serial(self, name, serial):
        self.write(f"run/udev/data/b8:{name}", f"S:disk/by-id/x\nE:ID_MODEL=Some_Disk\nE:ID_SERIAL_SHORT={serial}\n")

    def answers(self, name, said, code=0):
        self.write(f"answers/{name}", json.dumps(recorded(said) if isinstance(said, str) else said))
        self.write(f"answers/{name}.code", str(code))

    def make_mirror(self, states=("in_sync", "in_sync"), action="idle"):
        if not (self.root / "dev/md0").exists():
            self.add_device("md0", "sdb1", "sdc1")
        self.put_on("dm-0", "md0")
        missing = 2 - states.count("in_sync")
        values = {"level": "raid1", "raid_disks": 2, "degraded": missing, "sync_action": action}
        for name, value in (values | {"dev-sdb1/state": states[0], "dev-sdc1/state": states[1]}).items():
            self.write(f"sys/block/md0/md/{name}", f"{value}\n")

    def take_calls(self):
        calls = (self.root / "calls").read_text().splitlines()
        self.write("calls", "")
        return calls


class Servers:
    """It is also the transport. A node's PATH has no real smartctl. `programs`: the calls that may start a process."""

    def __init__(self, folder, facts, config=None):
        self.config, self.facts, self.programs, self.silent = config or service_config(), facts, 0, set()
        self.each = {name: Server(folder / name, self.config.backing_disk_of("r0", name)) for name in (ONE, OTHER)}
        self.one, self.other = self.each.values()

    async def run(self, command):
        root = self.each[command.host].root
        self.programs += not command.only_builtins
        path = os.devnull if command.only_builtins and not (root / "bin/smartctl").exists() else root / "bin"
        words = (word.replace(ROOT, str(root)) for word in command.argv[1:])
        argv = (
            ("false",) if command.host in self.silent else ("env", f"SERVER={root}", f"PATH={path}", "/bin/sh", *words)
        )
        outcome = await LocalTransport().run(evolve(command, argv=argv))
        assert not outcome.stderr
        return outcome

    def ask(self, **options):
        remote = SimpleNamespace(config=self.config, transport=self)
        return anyio.run(ask_disks, Question(remote, self.facts, 0.0, **options), ROOT)

    def let_pass(self, uptime):
        for server in self.each.values():
            server.set_uptime(uptime)
