"""Addresses return to a node that has come back, but not while a client would lose an open file by that."""

from __future__ import annotations

import subprocess
from contextlib import contextmanager

import pytest
from attrs import evolve

from fixtures.lab.containers import NAMES
from orchestrator.render.addresses import address_lines
from orchestrator.subjects.ctdb.files import EVENT_SCRIPT
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.goal import GoalReached
from tests.ctdb.facts_support import TEXT, A, B, planned, seen
from tests.ctdb.pair_support import Pair, until
from tests.support.containers import started
from tests.support.stack_cluster import ONE, OTHER, loaded


def test_only_the_owner_ends_the_wait_and_status_says_how(tmp_path):
    config = loaded(tmp_path, TEXT)
    facts = seen(config, ((A, B), ()))
    waiting = facts.node(OTHER).with_layer(evolve(facts.node(OTHER).layer("addresses"), failback_waits=True))
    facts = facts.with_node(waiting).with_node(evolve(facts.node(ONE), sessions=12))
    holders, why = address_lines(config, facts)
    assert holders == f"{ONE} has {A} and {B}, with 12 SMB sessions."
    assert (why.split()[0], why.rpartition(": ")[2]) == (OTHER, "orchestrate move --back")
    assert planned(config, facts)[0] == planned(config, facts, unasked=True)[0] == []
    assert planned(config, facts, empties="")[0] == [("forget_move", OTHER)]


@pytest.mark.parametrize(
    ("use", "caching", "waits"),
    [
        *(("RDWR", one, True) for one in ("NONE", "LEVEL_II", "EXCLUSIVE", "LEASE(RH)", "LEASE(RW)", "LEASE()")),
        *(("RDWR", one, False) for one in ("BATCH", "EXCLUSIVE+BATCH", "LEASE(RWH)")),
        ("WRONLY", "LEASE(R)", True),
        ("RDONLY", "NONE", False),
    ],
)
def test_only_a_writer_without_a_durable_handle_is_waited_for(use, caching, waits):
    line = (
        f"0:2026       70000      DENY_NONE  0x12019f    {use:10} {caching:14}   /srv/files   RDWR NONE   Sun Jan 10\n"
    )
    script = f"{read_scripts('subjects/ctdb/failback.sh')}\nhas_file_that_cannot_move"
    assert subprocess.run(["sh", "-c", script], input=line, text=True, check=False).returncode == (not waits)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_a_shared_file_stays_open_until_it_is_closed_or_the_owner_moves_it(tmp_path):
    with started(tmp_path, (*NAMES, "client")) as (first, second, client):
        pair = Pair(tmp_path, first, second)

        def held():
            return [len(pair.layer(node, "addresses").held) for node in pair.nodes]

        def come_back():
            pair.start("ctdb", "samba", "addresses", on=first)
            first.run(f"{EVENT_SCRIPT} monitor && ctdb ipreallocate", check=True)
            assert (held(), pair.layer(first, "addresses").failback_waits) == ([0, 2], True)

        @contextmanager
        def shared_file():
            """smbclient's `open` asks for no lease."""
            argv = client.argv("smbclient", "-N", f"//{A}/public")
            with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as program:
                print("open database", file=program.stdin, flush=True)
                until(lambda: "database" in second.run("smbstatus --locks").stdout)
                yield

        pair.configure(TEXT)
        pair.start("ctdb", "samba", "addresses")
        until(lambda: held() == [1, 1])
        first.run(": >/srv/files/database", check=True)
        pair.stop("addresses", "samba", "ctdb", on=first)
        with shared_file():
            come_back()
            assert "database" in second.run("smbstatus --locks").stdout
        until(lambda: held() == [1, 1])
        pair.stop("addresses", "samba", "ctdb", on=first)
        with shared_file():
            come_back()
            assert pair.reach(empties="") == GoalReached()
            assert held() == [1, 1]
        pair.stop("addresses", "samba", "ctdb", on=first)
        with shared_file():
            come_back()
            second.power_off()
            until(lambda: len(pair.layer(first, "addresses").held) == 2)
        until(lambda: first.run("ctdb getvar NoIPFailback").stdout.split()[-1] == "0")
