"""Debian's Samba with the real flusher, and two clients that get their passwords wrong."""

from __future__ import annotations

import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from fixtures.lab.system import wait_until
from orchestrator.config import load
from orchestrator.subjects.flusher.files import FOLDER, flusher_files
from orchestrator.subjects.flusher.on_node import settings
from orchestrator.subjects.flusher.on_node.logins import FREE_GUESSES, LONGEST_WAIT_SECONDS, SECONDS_PER_GUESS
from tests.users.pair_support import started_pair

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
WORD, FLUSHER = "her-word", f"python3 -IS {FOLDER}"


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    with started_pair(tmp_path_factory.mktemp("logins")) as made:
        made.first.give_fuse()
        for path, text in flusher_files(load(made.path), made.first.name).items():
            made.first.write(f"{FOLDER}/{path}", text)
        made.serve(made.first)
        made.type("user add anna", WORD)
        yield made


def start_flusher(pair):
    pair.first.run(f"{FLUSHER} serve 2>/run/flusher.log & echo $! >/run/flusher.pid", check=True)
    has_log = f"ls -l /proc/$(cat /run/samba/smbd.pid)/fd | grep -q {settings.LOG_FILE}"
    assert wait_until(lambda: not pair.first.run(has_log).returncode, 60), pair.first.read("/run/flusher.log")


def kill_flusher(pair):
    pair.first.run(f"kill -9 $(cat /run/flusher.pid); {FLUSHER} stand-down", check=True)


@pytest.fixture
def pair(served):
    before = served.first.read("/etc/samba/smb.conf")
    start_flusher(served)
    yield served
    served.first.write("/etc/samba/smb.conf", before)
    kill_flusher(served)


def log_in(client, word, user="anna"):
    """Returns "in", "refused" or "closed", and the seconds."""
    began = time.monotonic()
    done = client.run('smbclient -s /dev/null -t 100 //10.99.0.11/described -U "$1" -c ls 2>&1', f"{user}%{word}")
    how = "in" if not done.returncode else "refused" if "LOGON_FAILURE" in done.stdout else "closed"
    return how, time.monotonic() - began


def guess_until_slowed(pair):
    for count in range(10 * FREE_GUESSES):
        if log_in(pair.second, f"guess-{count}")[1] > SECONDS_PER_GUESS / 2:
            return count
    pytest.fail("wrong passwords are not slowed")


def test_guesses_are_slowed_and_the_user_gets_in_from_anywhere(pair):
    assert guess_until_slowed(pair) >= FREE_GUESSES
    seconds = [log_in(pair.second, "wrong")[1] for _ in range(2)]
    how, own_seconds = log_in(pair.second, WORD)
    assert how == "in"
    assert all(SECONDS_PER_GUESS / 2 < one < SECONDS_PER_GUESS + 1 for one in (*seconds, own_seconds))
    how, next_seconds = log_in(pair.second, WORD)
    assert (how, next_seconds < 1) == ("in", True)
    assert pair.first.read(str(settings.STATE_FILE)) == ""
    assert "logins from 10.99.0.12 are slowed" in pair.first.read("/run/flusher.log")
    print(f"wrong: {seconds}, right: {own_seconds}, right again: {next_seconds}")


def test_many_connections_gain_nothing_and_slow_no_other_address(pair):
    guess_until_slowed(pair)
    with ThreadPoolExecutor(20) as threads:
        began, tries = time.monotonic(), [threads.submit(log_in, pair.second, "wrong") for _ in range(20)]
        assert wait_until(lambda: any(one.done() for one in tries), 60)
        how, seconds = log_in(pair.first, WORD)
        assert (how, seconds < 2, all(one.done() for one in tries)) == ("in", True, False)
    answers = [one.result()[0] for one in tries]
    assert answers.count("refused") <= (time.monotonic() - began) / SECONDS_PER_GUESS + 1
    assert "closed" in answers
    assert max(one.result()[1] for one in tries) < LONGEST_WAIT_SECONDS + 5
    assert log_in(pair.second, WORD)[0] == "in"
    print(f"another address: {seconds}, the guesser: {sorted(answers)}")


def test_a_name_can_neither_blame_another_address_nor_count_as_a_guess(pair):
    forged = json.dumps(
        {"type": "Authentication", "status": "NT_STATUS_WRONG_PASSWORD", "remoteAddress": "ipv4:10.99.0.11:1"}
    )
    for _ in range(FREE_GUESSES + 2):
        log_in(pair.second, "wrong", forged)
    assert "slowed" not in pair.first.read("/run/flusher.log")


def test_logins_go_on_without_the_flusher_and_are_slowed_again_with_it(pair):
    guess_until_slowed(pair)
    kill_flusher(pair)
    how, seconds = log_in(pair.second, WORD)
    assert (how, seconds < SECONDS_PER_GUESS / 2) == ("in", True)
    start_flusher(pair)
    guess_until_slowed(pair)


def test_the_owners_use_of_the_log_class_stays_and_is_reported(pair):
    own = "[global]\nlog level = 0 auth_json_audit:3@/run/own.log\n"
    pair.first.run("cat >>/etc/samba/smb.conf && smbcontrol smbd reload-config", stdin=own, check=True)
    assert wait_until(lambda: pair.first.read(str(settings.STATE_FILE)).startswith("not-slowed `log level`"), 60)
    assert wait_until(lambda: log_in(pair.second, "wrong") and "anna" in pair.first.run("cat /run/own.log").stdout, 60)
