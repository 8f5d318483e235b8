"""The real avahi-daemon and wsdd2 follow the address, as clients in the containers' own network see it."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.clients import discovery
from fixtures.lab.containers import NAMES
from fixtures.sim.layers.service.serving import ADDRESS, WHERE, file_server_config
from orchestrator.config.stack_sections import SambaSection
from orchestrator.subjects.discovery import files
from orchestrator.subjects.shares.section import ShareSection
from tests.ctdb.pair_support import until
from tests.support.containers import started

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]  # the image may have to be built

CONFIG = evolve(
    file_server_config(**{"R&D Macs": ShareSection(time_machine="1G")}),
    samba=SambaSection(name="files", announce=True, streams=True),
)
START_BROWSER = "mkdir -p /run/dbus && dbus-daemon --system && avahi-daemon -D"
TROUBLE = f"{files.RUN_FOLDER}/trouble"


def ask(client):
    return json.loads(client.run("python3 /root/discovery.py $1 files", client.address, check=True).stdout)


def until_listed(client):
    until(lambda: all(ask(client).values()))
    return ask(client)


def browse(client, kind):
    """Name, host, address, port and text of each service."""
    rows = (line.split(";") for line in client.run("avahi-browse -rtp $1", kind, check=True).stdout.splitlines())
    return {(row[3], *row[6:]) for row in rows if row[0] == "=" and row[2] == "IPv4"}


def daemons(node):
    return node.run("pgrep -r R,S,D -x 'avahi-daemon|wsdd2'").stdout


def assert_only_the_node_has_the_mount(node):
    """A copy of it would prevent each move. And the node sees none of the daemons' own mounts."""
    own, pids = node.read("/proc/mounts"), daemons(node).split()
    assert (WHERE in own, "/etc/" in own, len(pids) >= 2) == (True, False, True)
    for pid in pids:
        assert WHERE not in node.run("nsenter --mount --target $1 cat /proc/mounts", pid, check=True).stdout


def test_the_name_follows_the_address_and_a_daemon_that_fails_comes_back(tmp_path):
    with started(tmp_path, (*NAMES, "client")) as (first, second, client):
        client.write("/root/discovery.py", Path(discovery.__file__).read_text())
        first.run("mount --make-rshared /", check=True)  # as systemd does
        words = (word for pair in files.announcer_files(CONFIG).items() for word in pair)
        no_systemd = "systemctl() { :; }"
        install = f"{files.SCRIPT}\n{no_systemd}\nreplace_unit '' {shlex.join(words)} && mkdir $run_folder"
        for node in (first, second):
            node.run("sh", stdin=install, check=True)
            node.run('"$@" >/root/log 2>&1 &', *files.announcer_command(CONFIG))
        until(lambda: first.run(f"test -e {TROUBLE}").returncode == 0)
        assert ask(client) == {"computers": [], "addresses": []}

        first.run(f"ip address add {ADDRESS}/24 dev vec0", check=True)
        seen = until_listed(client)
        assert ([name for _, name in seen["computers"]], seen["addresses"]) == (
            ["FILES/Workgroup:WORKGROUP"],
            [ADDRESS],
        )
        assert_only_the_node_has_the_mount(first)
        client.run(START_BROWSER, check=True)
        until(lambda: browse(client, "_smb._tcp"))
        assert browse(client, "_smb._tcp") == {("files", "files.local", ADDRESS, "445", "")}
        ((*_, text),) = browse(client, "_adisk._tcp")
        assert "dk0=adVN=R&D Macs,adVF=0x82" in text

        first.run(f"ip address del {ADDRESS}/24 dev vec0", check=True)
        until(lambda: not daemons(first))
        assert ADDRESS in client.run("avahi-resolve -4n files.local").stdout, "a client keeps the name during a move"
        second.run(f"ip address add {ADDRESS}/24 dev vec0", check=True)
        assert until_listed(client) == seen
        assert_only_the_node_has_the_mount(second)

        second.run("mv /usr/sbin/wsdd2 /root && kill $(pgrep -x wsdd2)", check=True)
        until(lambda: second.read(TROUBLE) == "wsdd2 is not installed\n")
        assert ask(client) == {"computers": [], "addresses": [ADDRESS]}
        second.run("mv /root/wsdd2 /usr/sbin", check=True)
        assert until_listed(client) == seen
