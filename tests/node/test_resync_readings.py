"""What limits a resync: readings as both generations of DRBD print them, and what follows from them."""

from __future__ import annotations

from pathlib import Path

import pytest
from attrs import evolve

from orchestrator.node.resync_readings import parse_resync_reading
from states.watch.resync_limit import LimitKind, ResyncEnd, ResyncReading, find_resync_limit

CAPTURES = Path(__file__).parents[2] / "fixtures/captures"
COUNTERS = """
==disk-counters
    9883        0    81416     8740      752        0    41194      290        0      150     9030
==device-counters
      30        0      240        1       12        0       96        1        0       10        2
==sockets
1024 0      10.98.0.12:51901 10.98.0.11:7788
0    204800 10.98.0.12:7788  10.98.0.11:43505
"""
PROC = """version: 8.4.11 (api:1/proto:86-101)
 0: cs:SyncTarget ro:Secondary/Primary ds:Inconsistent/UpToDate C r-----
    ns:0 nr:0 dw:20457 dr:38912 al:8 bm:0 lo:3 pe:0 ua:124 ap:0 ep:1 wo:f oos:166340
"""


def test_a_reading_of_drbd_8() -> None:
    shown = "volume 0 {\n resync-rate 1024k; # bytes/second\n c-plan-ahead 0;\n}\nvolume 1 {\n resync-rate 5k;\n}"
    text = f"{COUNTERS}==settings\n{shown}\n==proc-drbd\n{PROC}==end 12.50\n"
    settings = {"resync-rate": 1024, "c-plan-ahead": 0}
    assert parse_resync_reading(text, "r0", 0, 0) == ResyncReading(12.5, 166340, 3, 10635, 0.15, 42, 200, 1, settings)
    assert parse_resync_reading(text.replace("SyncTarget", "Connected"), "r0", 0, 0) is None
    assert parse_resync_reading(text.removesuffix("==end 12.50\n"), "r0", 0, 0) is None


def test_a_reading_of_drbd_9() -> None:
    events = (CAPTURES / "volumes/9-resync.txt").read_text().split("###")[2]
    shown = (CAPTURES / "tie-breaker/02-healthy/linux-nas01.show.txt").read_text().replace("volume 0", "volume 1")
    text = f"{COUNTERS}==settings\n{shown}\n==events r0\n{events}==end 12.50\n"
    found = parse_resync_reading(text, "r0", 1, 11)
    assert found is not None
    assert (found.left, found.waiting, found.settings["resync-rate"]) == (39288, 0, 102400)
    assert parse_resync_reading(text, "r0", 0, 10) is None


SETTINGS = {"resync-rate": 250, "c-plan-ahead": 20, "c-max-rate": 102400, "c-min-rate": 250}


def end(node: str, rate: int, *, busy=0.1, requests=50, clients=0, **same) -> ResyncEnd:
    """Five readings, a second apart. All but `same` are counted per second."""
    readings = (
        ResyncReading(at, 10**7 - rate * at, 0, requests * at, busy * at, clients * at, 0, 0, SETTINGS)
        for at in range(5)
    )
    return ResyncEnd(node, "/dev/sdb", tuple(evolve(one, **same) for one in readings))


@pytest.mark.parametrize(
    ("rate", "source", "target", "kind", "words"),
    [
        (0, {"unsent": 900}, {"waiting": 4, "requests": 0}, LimitKind.HUNG_DISK, "/dev/sdb on b"),
        (0, {"waiting": 4, "requests": 0}, {"requests": 0}, LimitKind.HUNG_DISK, "/dev/sdb on a"),
        (0, {"unsent": 9}, {"waiting": 4, "requests": 0, "busy": 0}, LimitKind.NETWORK, "from a"),
        (0, {"unsent": 9}, {"waiting": 4, "requests": 0, "busy": 0, "unread": 9}, LimitKind.HUNG_DISK, "on b"),
        (99000, {"busy": 1}, {}, LimitKind.SETTING, "c-max-rate"),
        (240, {}, {"settings": SETTINGS | {"c-plan-ahead": 0}}, LimitKind.SETTING, "resync-rate"),
        (9000, {"unsent": 900}, {"busy": 0.99, "waiting": 9}, LimitKind.DISK, "/dev/sdb on b"),
        (9000, {"unsent": 900}, {}, LimitKind.NETWORK, "from a"),
        (9000, {"unsent": 900}, {"unread": 900}, LimitKind.UNKNOWN, "no limit"),
        (400, {"clients": 80}, {}, LimitKind.CLIENTS, "c-min-rate"),
        (0, {"clients": 80}, {"requests": 0}, LimitKind.UNKNOWN, "no limit"),
        (9000, {}, {"settings": SETTINGS | {"c-max-rate": 0}}, LimitKind.UNKNOWN, "no limit"),
    ],
)
def test_the_limit(rate, source, target, kind, words) -> None:
    found = find_resync_limit("r0", end("a", rate, **source), end("b", rate, **target), is_drbd_9=False)
    assert (found.kind, words in found.what, found.seconds_left is None) == (kind, True, not rate)


@pytest.mark.parametrize(("nine", "verb"), [(False, "disk-options"), (True, "peer-device-options")])
def test_a_setting_is_raised_on_the_target(nine, verb) -> None:
    advice = find_resync_limit("r0", end("a", 99000), end("b", 99000), is_drbd_9=nine).advice
    assert (advice.machine, advice.command) == ("b", ("drbdadm", verb, "--c-max-rate=409600K", "r0"))
