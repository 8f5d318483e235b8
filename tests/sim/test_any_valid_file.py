"""No command that only reads crashes on a valid cluster.toml, whichever optional keys it has.

Each seed draws a file and a state of the simulated pair. `VALID_FILE_SEEDS=500` tries more of them."""

from __future__ import annotations

import json
import os
import random

import pytest
from attrs import evolve

from fixtures.obedient.terminal import Terminal
from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import ServiceStack
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import play
from fixtures.sim.transport import SimTransport
from orchestrator.cli import support_bundle, watch
from orchestrator.config import load
from orchestrator.errors import ConfigError

ONE, TWO = "node.linux-nas01", "node.linux-nas02"
REQUIRED = f"""cluster.name = "sim"
{ONE}.address = "10.99.0.11"
{TWO}.address = "10.99.0.12"
resource.r0.disk = "/dev/vda3"
"""
SERVICE = 'service.files.resource = "r0"\n'
GFS2 = 'filesystem.opt.resource = "r0"\nfilesystem.opt.mount = "/opt"\n'
AGENTS = "; ".join(
    f'{node}.fence.agent = "fence_ipmilan"; {node}.fence.options.ip = "10.99.2.{end}"'
    for node, end in ((ONE, 11), (TWO, 12))
)
# A line is one choice. `|` parts its alternatives, and `;` keys that come together.
SIMULATED = f"""
{ONE}.replication_address = "10.99.1.11"; {TWO}.replication_address = "10.99.1.12"
{AGENTS} | {AGENTS} | {ONE}.fence.method = "manual"; {TWO}.fence.method = "manual"
{ONE}.fence.action = "reboot" | {TWO}.fence.timeout = 30
{ONE}.address_on_nodes = "10.99.1.11" | {TWO}.port = 2222
cluster.accept_no_fencing = true
cluster.journal = "journal.jsonl"
resource.r0.minor = 1
resource.r0.port = 7000
resource.r0.primaries = 0 | resource.r0.primaries = 1 | resource.r0.primaries = 2
resource.r0.skip_initial_sync = true
resource.r0.shared_secret = "it's :x: [b]"
resource.r0.verify_alg = "crc32c"
resource.r0.manage_firewall = false | resource.r0.ping_timeout = 30 | resource.r0.stall_after = 5
resource.r0.fencing = "resource-and-stonith" | resource.r0.fencing = "dont-care"
resource.r0.resync.c_plan_ahead = 0 | resource.r0.resync.c_max_rate = "250K" | resource.r0.resync.max_buffers = 32
service.files.mount = "/srv/files"
service.files.address = "10.99.0.50/24"
service.files.units = ["web"] | service.files.units = ["database", "web"]
service.files.prefer = "linux-nas02"
service.files.options = "noatime" | service.files.interface = "eth0" | service.files.address_first = true
service.files.check.ports = [80] | service.files.check.urls = ["http://files.example/?a=b"]
service.files.check.automatic = false | service.files.check.grace = 0
filesystem.opt.vg = "data" | filesystem.opt.lv = "files" | filesystem.opt.options = "noatime,acl"
share.opt.filesystem = "opt" | share.opt.filesystem = "opt"; share.opt.path = "a"
samba.clustering = "none" | samba.serve_on = ["linux-nas02"]
corosync.token = 1000 | corosync.fence_delay = 0
supervise.policy = "observe" | supervise.policy = "off" | supervise.resources.r0 = "observe"
supervise.verify_days = 30 | supervise.verify_days = 7; supervise.verify_hours = "22:00-04:00"
supervise.listen = "" | supervise.page.token_file = "missing"
supervise.alerts.command = ["true"] | supervise.alerts.mail_to = ["root"]
supervise.names.backend = "hosts"; supervise.names.name = "nas.example"; supervise.names.file = "hosts"
"""
# The owner adds these to the file of a pair that runs without them.
ADDED_LATER = """
supervise.on_nodes = true | supervise.on_nodes = true | supervise.hand_over = true
witness.address = "10.99.0.5"; witness.user = "witness"
witness.watchdog = "none" | witness.interval = 2
ssh.user = "admin"; ssh.sudo = true | ssh.legacy = true | ssh.key = "missing"
cluster.drbd_version = 9 | cluster.own_files = ["/etc/samba/smb.conf"] | resource.r0.protocol = "A"
resource.r0.size = "15T" | resource.r0.data_on = "linux-nas02" | resource.r0.meta_disk = "/dev/vdc"
resource.r0.after_sb_0pri = "discard-younger-primary"; resource.r0.accept_auto_discard = true
resource.r0.volume.1 = {minor = 5, disk = "/dev/vdd"} | resource.r1 = {minor = 6, port = 7800, disk = "/dev/vde"}
service.more.resource = "r1"; service.more.units = ["cron"] | filesystem.opt.also_on = ["r1"]
service.files.type = "xfs" | service.files.vg = "data" | service.files.vg = "data"; service.files.lv = "files"
service.files.size = "1T" | filesystem.opt.size = "1T" | service.files.address = "fd00:a:b::50/64"
samba.clustering = "ctdb" | nfs.node = "linux-nas01"
"""
COMMANDS = (
    *("status --why", "status --json", "status --plugin", "check --test-fencing", "check --json", "check --offline"),
    *("plan", "plan --json --apply-config", "plan --down", "supervise --check", "watch --once", "graph"),
    *("recover-splitbrain r0 --plan", "history", "history --json --offline", "journal"),
)
STATES = ("serving", "blank", "serving", "one is off", "serving", "apart", "down")
CRASHED = "a bug"


def with_random_keys(path, text, choices, rng):
    """Write the file with some of the choices. One that the file does not admit is left out."""
    lines = [rng.choice(line.split(" | ")).replace("; ", "\n") for line in choices.strip().splitlines()]
    for line in (one for one in lines if rng.random() < 0.6):
        path.write_text(f"{text}{line}\n")
        try:
            load(path)
        except ConfigError:
            continue
        text = path.read_text()
    path.write_text(text)
    return load(path)


async def bring_into(scene, state):
    if state != "blank":
        await scene.up()  # a refusal leaves a state, too
    if state == "one is off":
        scene.world.power_off(scene.rng.randrange(2))
    elif state == "apart":
        scene.wires(works=False)
    elif state == "down":
        await scene.down()
    await sleep(30)


async def read_in_every_way(terminal):
    for command in COMMANDS:
        said = await terminal.type("-c", str(terminal.file), *command.split())
        assert CRASHED not in said.out + said.err, (command, said)
        assert "Usage:" not in said.err, (command, said)
        assert said.code != 1 or "--plugin" in command, (command, said)
        assert "--json" not in command or json.loads(said.out) is not None


@pytest.mark.parametrize("seed", range(int(os.environ.get("VALID_FILE_SEEDS", "21"))))
def test_no_reading_command_crashes(seed, tmp_path, monkeypatch):
    rng, path = random.Random(seed), tmp_path / "the pair.toml"
    monkeypatch.setattr(watch, "_cancel_on_sigterm", lambda _: sleep(0))  # the virtual clock has no signals
    part = rng.choice(('mount = "/srv/files"', 'address = "10.99.0.50/24"', 'units = ["web"]'))
    kind = (f"{SERVICE}service.files.{part}\n", GFS2, f"{SERVICE}service.files.{part}\n", "")[seed % 4]
    config = with_random_keys(path, REQUIRED + kind, SIMULATED, rng)

    async def act(scene):
        await bring_into(scene, STATES[seed % len(STATES)])
        terminal = Terminal(scene.world, config, tmp_path)
        await read_in_every_way(terminal)
        changed = evolve(terminal, config=with_random_keys(path, path.read_text(), ADDED_LATER, rng))
        await read_in_every_way(changed)
        monkeypatch.setattr(support_bundle, "make_transport", lambda _: SimTransport(scene.world, "bundle"))
        monkeypatch.setattr(support_bundle, "_read_supervisor_log", lambda: "")
        said = await changed.type("-c", str(path), "support-bundle", "--to", str(tmp_path / "bundle"))
        assert (said.code, CRASHED in said.out) == (0, False), said

    play(seed, act, config, make=ServiceStack if config.service else SimStack)


def test_check_has_no_row_for_the_clients_cable_of_a_service_without_an_address(tmp_path):
    path = tmp_path / "the pair.toml"
    path.write_text(f'{REQUIRED}{SERVICE}service.files.mount = "/srv/files"\n')

    async def act(scene):
        await scene.brought_up()
        said = await Terminal(scene.world, load(path), tmp_path).type("-c", str(path), "check")
        assert (said.code, "linux-nas01 dies" in said.out, "network of its clients" in said.out) == (0, True, False)

    play(0, act, load(path), make=ServiceStack)
