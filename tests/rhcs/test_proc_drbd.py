"""/proc/drbd of 8.0 to 8.4: every known odd form is read, and nothing else ever says UpToDate."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from orchestrator.drbd.proc_drbd import parse_proc_drbd
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState, ReplicationState, Role
from tests.rhcs.proc_drbd_support import damaged
from tests.support.captures import CAPTURES, captured
from tests.support.strategies import STEADY

C, D, R = ConnectionState, DiskState, ReplicationState
P, S, U = Role.PRIMARY, Role.SECONDARY, Role.UNKNOWN
SEEN: tuple[tuple[str, int, tuple[object, ...]], ...] = (
    # file          minor  role, peer's, disk, peer's, connection, replication, frozen, out of sync (KiB)
    ("8.0-quiet", 0, (P, S, D.UP_TO_DATE, D.UP_TO_DATE, C.CONNECTED, R.ESTABLISHED, False, None)),
    ("8.0-quiet", 5, (S, U, D.UP_TO_DATE, D.UNKNOWN, C.CONNECTING, R.OFF, False, None)),
    ("8.0-syncing", 0, (S, P, D.INCONSISTENT, D.UP_TO_DATE, C.CONNECTED, R.SYNC_TARGET, False, 687104)),
    ("8.3-syncing", 0, (S, P, D.INCONSISTENT, D.UP_TO_DATE, C.CONNECTED, R.SYNC_TARGET, False, 588416)),
    ("8.3-syncing", 8, (S, U, D.UP_TO_DATE, D.UNKNOWN, C.STAND_ALONE, R.OFF, False, 1802140)),
    ("8.3-early", 0, (P, P, D.UP_TO_DATE, D.UP_TO_DATE, C.CONNECTED, R.ESTABLISHED, False, 0)),
    ("8.3-no-newline", 0, (P, S, D.UP_TO_DATE, D.INCONSISTENT, C.CONNECTED, R.SYNC_SOURCE, False, 15355904)),
    ("8.3-stalled", 0, (P, P, D.UP_TO_DATE, D.INCONSISTENT, C.CONNECTED, R.SYNC_SOURCE, False, 919552)),
    ("8.3-details", 0, (S, P, D.INCONSISTENT, D.UP_TO_DATE, C.CONNECTED, R.SYNC_TARGET, False, 823296)),
    ("8.3-frozen", 0, (P, U, D.UP_TO_DATE, D.UNKNOWN, C.CONNECTING, R.OFF, True, 4)),
    ("8.4-verify", 0, (P, S, D.UP_TO_DATE, D.UP_TO_DATE, C.CONNECTED, R.VERIFY_S, False, 40)),
    ("8.4-negative", 0, (P, S, D.UP_TO_DATE, D.INCONSISTENT, C.CONNECTED, R.SYNC_SOURCE, False, 919552)),
)


def proc(name: str) -> str:
    return captured(f"rhcs/proc-{name}.txt")


@pytest.mark.parametrize(("name", "minor", "seen"), SEEN, ids=[f"{name}-{minor}" for name, minor, _ in SEEN])
def test_a_minor_is_what_the_kernel_says(name: str, minor: int, seen: tuple[object, ...]) -> None:
    side = parse_proc_drbd(proc(name), minor, ResourceOnNode("n"))
    assert side.configured is True
    assert (side.role, side.peer_role, side.disk, side.peer_disk) == seen[:4]
    assert (side.connection, side.replication, side.suspended, side.out_of_sync) == seen[4:]


def test_every_text_is_read_by_a_test() -> None:
    names = {path.name for path in (CAPTURES / "rhcs").glob("proc-*.txt")}
    assert names == {f"proc-{name}.txt" for name, *_ in SEEN} | {"proc-8.3-down.txt"}


@pytest.mark.parametrize(
    ("name", "minor"),
    [
        ("8.0-quiet", 1),
        ("8.0-quiet", 2),
        ("8.0-quiet", 3),
        ("8.0-quiet", 7),
        ("8.3-syncing", 1),
        ("8.3-syncing", 2),
        ("8.3-down", 0),
    ],
)
def test_unconfigured_and_not_listed_are_the_same_before_8_4(name: str, minor: int) -> None:
    side = parse_proc_drbd(proc(name), minor, ResourceOnNode("n"))
    assert (side.configured, side.role, side.disk, side.connection) == (False, S, D.DISKLESS, C.MISSING)


def test_unconfigured_of_8_4_is_a_minor_that_the_kernel_knows() -> None:
    side = parse_proc_drbd(proc("8.3-down").replace("8.3.16", "8.4.11"), 0, ResourceOnNode("n"))
    assert (side.configured, side.disk) == (True, D.DISKLESS)


def test_one_minors_progress_is_not_anothers() -> None:
    text = proc("8.3-syncing").replace(
        " 1: cs:Unconfigured", " 1: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----"
    )
    assert parse_proc_drbd(text, 1, ResourceOnNode("n")).out_of_sync is None


# -- anything ----------------------------------------------------------------------------------------------------------

TEXTS = [proc(name) for name in sorted({name for name, *_ in SEEN})]


@STEADY
@given(st.one_of(damaged(TEXTS), st.text()), st.integers(0, 8))
def test_nothing_else_is_ever_up_to_date_by_mistake(text: str, minor: int) -> None:
    side = parse_proc_drbd(text, minor, ResourceOnNode("n"))
    line = next((line for line in text.split("\n") if line.lstrip(" ").startswith(f"{minor}: cs:")), "")
    if side.disk is D.UP_TO_DATE:
        assert "ds:UpToDate/" in line
    if side.role is P:
        assert "o:Primary/" in line or "t:Primary/" in line
    if side.connected:
        assert line
