"""What many clients do to real ctdb and smbd."""

from __future__ import annotations

import time

import pytest

from fixtures.lab.containers import NAMES
from orchestrator.subjects.ctdb.files import EVENT_SCRIPT
from states.model.state_enums import Layer
from tests.bench.sessions_crowd import Login, Sessions
from tests.ctdb.pair_support import Pair, until, with_ctdb
from tests.support.containers import started

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
ADDRESSES, SESSIONS = ("10.99.0.50", "10.99.0.51"), 40
TOLD_SECONDS = 15
"""Well below the time after which an idle session would write, and so find out by itself."""
STUCK_QUEUE = """
import signal, socket
listener = socket.create_server(("127.0.0.1", 445), reuse_port=True)
print()
signal.pause()
"""


@pytest.fixture
def machines(tmp_path):
    with started(tmp_path, (*NAMES, "client")) as (first, second, client):
        pair = Pair(tmp_path, first, second)
        pair.configure(with_ctdb(*(f"{address}/24" for address in ADDRESSES)))
        pair.start("ctdb", "samba", "addresses")
        until(lambda: all(node.run("ip -o address").stdout.count("10.99.0.5") == 1 for node in pair.nodes))
        yield pair, client


def until_all_have_written(sessions):
    since = time.time()
    until(lambda: not sessions.waiting(since))


def test_a_move_tells_the_idle_sessions_of_one_address_and_keeps_their_handles(machines, tmp_path):
    (pair, client), sessions = machines, Sessions(ADDRESSES)
    for node in pair.nodes:
        node.run("useradd anna && smbpasswd -s -a anna", stdin="secret\n" * 2, check=True)
    enter = ["nsenter", f"--target={client._running()}", "--net"]
    with sessions.running(enter, Login("public", "anna", "secret"), tmp_path / "sessions.txt"):
        sessions.grow_to(SESSIONS)
        until_all_have_written(sessions)
        assert sessions.damage() == []
        pair.nodes[0].run("printf damage | dd of=/srv/files/session-2 conv=notrunc", check=True)
        pair.nodes[0].run(": >/srv/files/session-3", check=True)
        since = time.time()
        pair.stop("addresses", on=pair.nodes[0])
        until_all_have_written(sessions)
    moved = sessions.interrupted(since)
    assert moved in (set(range(0, SESSIONS, 2)), set(range(1, SESSIONS, 2)))
    assert sessions.seconds_until_all_know(since) < TOLD_SECONDS
    (spoiled,) = moved & {2, 3}
    assert sessions.resumed(since) - {spoiled} == moved - {spoiled}
    assert [words.partition(":")[0] for words in sessions.damage()] == [f"session {spoiled}"]


def test_an_smbd_that_lets_others_in_does_not_hang_although_our_question_is_not_answered(machines):
    """While hundreds of clients log in, a question can wait long in smbd's queue. Here the node's own questions go to a
    queue that never moves."""
    pair, client = machines
    first = pair.nodes[0]
    ask = f"rm -f /run/ctdb/orchestrate.answered; {EVENT_SCRIPT} monitor"
    log_in = "while [ ! -e /run/enough ]; do smbclient -N -p 445 //$1/public -c 'notify /' & sleep 1; done"
    client.run(f"({log_in}) >/dev/null 2>&1 &", first.address, check=True)
    first.run('{ python3 -uc "$1" & } | read -r _', STUCK_QUEUE, check=True)
    assert first.run(ask).stdout == ""
    client.write("/run/enough", "")
    assert first.run(ask).stdout == "smbd does not answer\n"
    assert pair.layer(first, "samba").state is Layer.FAILED
