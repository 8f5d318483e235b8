"""`check`: whether corosync's token fits nodes that stand still, and a network that is quick."""

from __future__ import annotations

import pytest

from orchestrator.node.boot_facts_parser import parse_boot_facts
from states.health.boot_facts import BootFacts
from states.health.corosync_token import token_timeout_findings
from states.model.problem import Problem

DAY = 86400.0
STOPPED = (
    "Corosync main process was not scheduled (@1766425137) for {} ms (threshold is 2400.0000 ms). Consider token "
    "timeout increase."
)
CONNECTIONS = """\
ESTAB 0      0      10.98.0.11:37089 10.98.0.12:7805
\t cubic wscale:5,5 rto:210 rtt:2.727/2.308 ato:40 mss:1448 pmtu:1500 bytes_sent:182761 minrtt:0.071 snd_wnd:210560
ESTAB 25     0      [fd00::11]:7802  [fd00::12]:58845
\t cubic wscale:5,5 rto:210 rtt:41/3.112 ato:40 mss:1448
"""


def looked(stops: str, connections: str = CONNECTIONS) -> BootFacts:
    return parse_boot_facts("fs1", f"\n==init\nsysv\n==stops\n{stops}\n==round-trips\n{connections}\n==end 864000.50\n")


def advised(*boots: BootFacts, token: int = 3000) -> list[Problem]:
    return list(token_timeout_findings(boots, token, token * 2.2 / 1000))


def test_pauses_and_round_trips_are_read() -> None:
    seen = looked("\n".join([STOPPED.format("2734.1229"), "something else", STOPPED.format("4100.5"), "end"]))
    assert seen.stops == (2.7341229, 4.1005)
    assert dict(seen.round_trips) == {37089: 0.002727, 7805: 0.002727, 7802: 0.041, 58845: 0.041}
    assert seen.uptime == 864000.5
    assert looked("end").stops == ()
    assert looked(STOPPED.format("2734.1")).stops is None, "the log was cut off"


def test_a_node_that_stands_still_needs_a_longer_token() -> None:
    (found,) = advised(
        BootFacts("fs1", read=True, uptime=DAY, stops=(2.5, 4.1)), BootFacts("fs2", read=True, uptime=DAY, stops=())
    )
    assert (found.where, found.code) == ("fs1", "token-too-short")
    assert "token = 6200 " in found.remedy


@pytest.mark.parametrize(
    ("token", "trip", "shorter"),
    [
        (3000, 0.0004, 1500),
        (1500, 0.0004, 1000),
        (5000, 0.0004, 2500),
        (5000, 0.060, 3000),
        (1000, 0.0004, None),
        (3000, 0.060, None),
    ],
)
def test_quiet_nodes_may_have_a_shorter_token(token: int, trip: float, shorter: int | None) -> None:
    boots = [
        BootFacts(name, read=True, uptime=8 * DAY, stops=(), round_trips=((7789, trip),)) for name in ("fs1", "fs2")
    ]
    assert [f"token = {shorter} in" in one.remedy for one in advised(*boots, token=token)] == [True] * (
        shorter is not None
    )


@pytest.mark.parametrize(
    "other",
    [
        BootFacts("fs2", read=True, uptime=DAY, stops=()),  # not long enough to know
        BootFacts("fs2", read=True, uptime=30 * DAY, stops=None),  # no log
        BootFacts("fs2", read=True, uptime=30 * DAY, stops=(1.9,)),
        BootFacts("fs2", read=False),
    ],
)
def test_nothing_is_proposed_if_one_node_is_not_known(other: BootFacts) -> None:
    assert advised(BootFacts("fs1", read=True, uptime=30 * DAY, stops=()), other) == []
    assert advised() == []
