"""How long logins wait, on a clock of the test's own."""

import pytest

from orchestrator.subjects.flusher.on_node.logins import GuessCounter, Login, parse_login

WRONG, RIGHT = (Login("192.0.2.7", status) for status in (b"NT_STATUS_WRONG_PASSWORD", b"NT_STATUS_OK"))


def test_a_day_allows_fewer_than_30000_guesses_and_no_login_waits_longer_than_3_s():
    counter, now, waits = GuessCounter(), 0.0, []
    while now < 86400:
        waits.append(counter.wait_seconds(WRONG.address, now))
        counter.count(WRONG, now)
        counter.forget(now)
        now += waits[-1] + 0.001
    assert (waits.count(0), max(waits) <= 3, len(waits) < 30_000) == (10, True, True)
    assert counter.wait_seconds("192.0.2.8", now) == counter.wait_seconds(WRONG.address, now + 3) == 0


def test_a_right_password_does_not_buy_more_guesses():
    counter = GuessCounter()
    for login in [WRONG, RIGHT] * 10:
        counter.count(login, 0)
    assert counter.wait_seconds(WRONG.address, 0) == 3


def test_a_login_in_an_unknown_form_is_not_passed_over():
    line = b'{"type": "Authentication", "Authentication": {"status": "NT_STATUS_OK", "remoteAddress": "ipv6:fd00::7:50"'
    assert parse_login(line) == ("fd00::7", b"NT_STATUS_OK")
    with pytest.raises(ValueError, match="unknown form"):
        parse_login(line.replace(b"status", b"result"))
