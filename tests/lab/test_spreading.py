"""Hundreds of SMB sessions, and a real DNS server that sends new clients to the node with fewer of them."""

from __future__ import annotations

import os
import re
import time
from contextlib import contextmanager
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.bind import KEY_NAME, ZONE, Bind
from tests.bench.capacity import smb3
from tests.lab import kinds
from tests.lab.cluster import N1, N2
from tests.lab.finished import copy_of
from tests.lab.office import until
from tests.lab.task_pages import shown_blocks
from tests.lab.tutorial_support import held_addresses
from tests.lab.working_day_support import ADDRESSES, BOTH_SERVE, PASSWORD, USER, smbclient, type_and_succeed

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]
PAGE = "supervise#DNS names"
NAME, THIS_MACHINE, (FIRST, SECOND) = f"nas.{ZONE}", "10.99.0.1", ADDRESSES[BOTH_SERVE]


@contextmanager
def in_network_of(lab):
    with Path("/proc/thread-self/ns/net").open() as own, lab.layout.netns_path.open() as its:
        os.setns(its, os.CLONE_NEWNET)
        try:
            yield
        finally:
            os.setns(own, os.CLONE_NEWNET)


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    with copy_of(kinds.BOTH_SERVE, tmp_path_factory.mktemp("spreading"), memory=3000) as made, in_network_of(made.lab):
        yield made


def log_in(address):
    return smb3.Session(address, "files", USER, PASSWORD)


def sessions_by_status(pair):
    said = type_and_succeed(pair, "orchestrate status")
    return {address: int(count) for address, count in re.findall(r"has ([\d.]+), with (\d+) SMB sessions", said)}


def test_new_clients_reach_the_node_that_is_not_overloaded(pair):
    with Bind.start(pair.folder / "bind", host=THIS_MACHINE) as dns:
        keys = {"backend": "dns", "name": NAME, "zone": ZONE, "server": THIS_MACHINE, "key_name": KEY_NAME}
        lines = "".join(f'{key} = "{value}"\n' for key, value in {**keys, "key_file": dns.key_file}.items())
        pair.apply(f"\n[supervise.names]\n{lines}port = {dns.port}\n{shown_blocks(PAGE, 'toml')[1]}")

        def wait_for_name(*addresses):
            began = time.monotonic()
            until(lambda: dns.addresses(NAME) == set(addresses), f"the name has {addresses}", 0.5)
            print(f"the name had {addresses} after {time.monotonic() - began:.0f} s")

        wait_for_name(FIRST, SECOND)
        at_second, at_first = [log_in(SECOND) for _ in range(100)], [log_in(FIRST) for _ in range(200)]
        wait_for_name(SECOND)
        until(lambda: sessions_by_status(pair).get(FIRST, 0) >= len(at_first), "`status` counts them", 5)
        while len(answer := dns.addresses(NAME)) == 1:
            assert (answer, len(at_second) < 300) == ({SECOND}, True)
            at_second.append(log_in(*answer))
        print(f"both were in the name again with {len(at_second)} sessions on the second node")
        assert (answer, len(at_second) >= 148) == ({FIRST, SECOND}, True)  # the lab's client and a test have one, too
        for one in at_first:
            one.log_off()
        wait_for_name(FIRST)
        for one in at_second:
            one.log_off()
        wait_for_name(FIRST, SECOND)
        type_and_succeed(pair, "orchestrate status")


def test_a_node_that_comes_back_waits_for_a_shared_file(pair):
    type_and_succeed(pair, f"orchestrate down --node {N2}")
    session = log_in(FIRST)
    handle = session.open("database", smb3.WRITE_FILE, disposition=smb3.OPEN_IF)
    type_and_succeed(pair, "orchestrate up")
    assert "orchestrate move --back" in type_and_succeed(pair, "orchestrate status")
    assert held_addresses(pair, N2) == []
    assert pair.both("findmnt -no FSTYPE /var/lib/ctdb/volatile") == {N1: "tmpfs\n", N2: "tmpfs\n"}
    session.write(handle, b"still open")
    session.log_off()
    until(lambda: held_addresses(pair, N2), "an address has returned", 1)
    until(lambda: "move --back" not in pair.run("status").out and pair.is_at_rest(), "nothing waits", 2)


def test_a_share_that_leads_to_another_pair_is_no_problem(pair):
    (typed,) = shown_blocks("guide/several-pairs.md", "sh")
    pair.both(typed.replace(r"\nas2\archive", rf"\{SECOND}\files"))
    assert "database" in smbclient(pair, evolve(pair.anna, share="archive"), ["ls"])
    assert "archive" not in pair.run("check").out + type_and_succeed(pair, "orchestrate up")
    until(pair.is_at_rest, "nothing is advised")
