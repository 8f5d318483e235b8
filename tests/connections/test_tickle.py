"""The step that adds an address, with real TCP: clients that only wait are reset by the node that takes over."""

from __future__ import annotations

import shlex
import subprocess
import time
from contextlib import contextmanager

import pytest

from fixtures.lab.containers import NAMES, SHARED
from orchestrator.subjects.connections.steps import TICKLE_SCRIPT, with_tickles
from orchestrator.subjects.service.section import ServiceSection
from orchestrator.text.read_shell_scripts import read_scripts
from tests.service.scripts_support import SCRIPT
from tests.support.containers import started

V4, V6, LIST = "10.99.0.50/24", "fd00:99::50/64", f"{SHARED}/.orchestrate/connections"
SYSTEMD_RUN = '#!/bin/sh\nwhile [ "$1" != python3 ]; do shift; done\n("$@"; echo "ended $?") >/run/said 2>&1 &\n'
SERVER = """
import socket
servers = [socket.create_server(("", 445), backlog=500)]
servers.append(socket.create_server(("", 2049), family=socket.AF_INET6, dualstack_ipv6=True, backlog=500))
print(flush=True)
input()
"""
CLIENTS = """
import socket, sys
waiting = [socket.create_connection((sys.argv[1], int(sys.argv[2])), 60) for _ in range(200)]
print(flush=True)
for one in waiting:
    try:
        one.recv(1)
    except ConnectionResetError:
        print("reset")
"""


@pytest.fixture
def machines(tmp_path):
    with started(tmp_path, (*NAMES, "client")) as made:
        for number, one in enumerate(made, 1):
            one.write("/usr/local/bin/systemd-run", SYSTEMD_RUN, 0o755)
            one.run(f"ip addr add fd00:99::{number}/64 dev vec0 nodad", check=True)
        yield made


@contextmanager
def running(machine, program, *words):
    argv, pipe = machine.argv("python3", "-ISc", program, *words), subprocess.PIPE
    with subprocess.Popen(argv, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            assert process.stdout.readline() == "\n"
            yield process
        finally:
            machine.power_off()


def add_address(node, address):
    call = with_tickles(ServiceSection("r0", SHARED, address), ("add_address", address, "vec0"))
    node.run("sh", stdin=f"{SCRIPT}\n{read_scripts(TICKLE_SCRIPT)}\n{shlex.join(call)}", check=True)


def until(node, condition):
    deadline = time.monotonic() + 60
    while node.run(condition).returncode:
        assert time.monotonic() < deadline, node.run("cat /run/said").stdout
        time.sleep(0.2)  # between two polls


@pytest.mark.parametrize(("address", "port"), [(V4, "445"), (V4, "2049"), (V6, "2049")])
def test_waiting_clients_are_reset_after_a_power_cut_in_spite_of_damaged_lines(machines, address, port):
    first, second, client = machines
    add_address(first, address)
    with running(first, SERVER), running(client, CLIENTS, address.partition("/")[0], port) as clients:
        until(first, f'[ "$(grep -c . {LIST})" = 200 ]')
        first.power_off()
        second.run(rf"printf '445 10.99.\n\377\0\n99999 10.99.0.13 1\n445 10.99.0.77 1\n' >>{LIST}", check=True)
        add_address(second, address)
        assert clients.stdout.read().split() == ["reset"] * 200


def test_it_ends_with_the_address_and_records_the_youngest_connections(machines):
    first, second, client = machines
    add_address(first, V4)
    until(first, "test -s /run/said")
    with running(first, SERVER), running(client, CLIENTS, "10.99.0.50", "445") as clients:
        first.run(f"ip addr del {V4} dev vec0", check=True)
        until(first, "grep -x 'ended 0' /run/said")
        assert first.run(f"stat -c %a {LIST}").stdout == "600\n", "a web server must not hand it out"
        add_address(second, V4)
        assert clients.stdout.read().split() == ["reset"] * 200


@pytest.mark.parametrize("trouble", ["ln -s /mnt .orchestrate", "mkdir -m 777 .orchestrate", f"umount -l {SHARED}"])
def test_the_list_is_written_only_into_a_folder_of_root_in_the_mount(machines, trouble):
    first, _, client = machines
    first.run(f"cd {SHARED} && {trouble}", check=True)
    add_address(first, V4)
    with running(first, SERVER), running(client, CLIENTS, "10.99.0.50", "445"):
        until(first, '[ "$(grep -c . /run/said)" = 2 ]')
        assert first.run(f"test -e {LIST} || grep ^ended /run/said").returncode == 1


@pytest.mark.parametrize("fault", ["exit 1", "sleep 1000"])
def test_the_step_neither_waits_for_it_nor_fails_with_it(machines, fault):
    machines[0].write("/usr/local/bin/systemd-run", f"#!/bin/sh\n{fault}\n", 0o755)
    add_address(machines[0], V4)
    assert V4 in machines[0].run("ip addr").stdout


@pytest.mark.parametrize("keys", [{"mount": ""}, {"options": "noatime,ro"}, {"reset_connections": False}])
def test_a_service_without_a_place_for_the_list_only_gets_its_address(keys):
    assert with_tickles(ServiceSection("r0", **{"mount": SHARED} | keys), ("add_address",)) == ("add_address",)
