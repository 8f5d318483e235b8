"""`recover-splitbrain` on a pair that the real Pacemaker manages, and goes on managing."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from states.model.consent import hash_identifiers
from states.model.generation_identifiers import Identifiers
from tests.lab.cluster import N1, N2, booted
from tests.lab.pacemaker_pair import BUSY, MOUNT, SPEC, PacemakerPair
from tests.lab.saved import gi

pytestmark = pytest.mark.timeout(1800)
VICTIM, SURVIVOR = N2, N1
LOST = "what only the victim has"
LONG = 900.0
"""Seconds one recovery may take, on nodes that share their cores with other tests."""


@pytest.fixture
def managed(tmp_path: Path) -> Iterator[PacemakerPair]:
    """It serves from N1."""
    with booted(tmp_path / "lab", SPEC) as lab:
        pair = PacemakerPair(lab, tmp_path)
        pair.make()
        yield pair


def split(pair: PacemakerPair) -> str:
    """The replication link is cut. Users go on, and somebody writes on the other side, too.

    Returns the token of `--plan`. That command also compares all files, which takes as long as the rest."""
    pair.lab.cut(VICTIM, "repl")
    pair.until(lambda: all("cs:Connected" not in pair.proc(node) for node in (N1, N2)), "both notice", BUSY)
    pair.sh(SURVIVOR, f"echo kept >{MOUNT}/kept; sync {MOUNT}/kept")
    pair.sh(
        VICTIM,
        f"drbdadm primary r0 && mount /dev/drbd1 {MOUNT} && echo '{LOST}' >{MOUNT}/lost\n"
        f"umount {MOUNT}; drbdadm secondary r0",
    )
    pair.lab.heal(VICTIM)
    pair.until(lambda: all("cs:StandAlone" in pair.proc(node) for node in (N1, N2)), "both give up", BUSY)
    return hash_identifiers("r0", tuple((node, Identifiers.parse_without_flags(gi(pair, node))) for node in (N1, N2)))


def assert_in_charge(pair: PacemakerPair) -> None:
    """Pacemaker monitors everything again, and has never found a reason to do more than that."""
    assert "cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate" in pair.proc(SURVIVOR)
    pair.until_monitored()
    shown = pair.crm_mon()
    assert f"Promoted: [ {SURVIVOR} ]" in shown, shown
    assert not any(word in shown for word in ("Failed", "fail-count", "maintenance", "unmanaged")), shown
    assert pair.both("ls /var/lib/orchestrate/paused /var/lib/orchestrate/recovery | grep r0") == {N1: "", N2: ""}


@pytest.mark.long
def test_saved_recovered_and_given_back(managed: PacemakerPair, tmp_path: Path) -> None:
    """The file system is served all the while. `--no-image`, because only the saved file is asked for."""
    token, archives = split(managed), tmp_path / "archives"
    said = managed.run(
        "recover-splitbrain",
        "r0",
        "--victim",
        VICTIM,
        "--shown",
        token,
        "--archive",
        str(archives),
        "--no-image",
        timeout=LONG,
    )
    assert said.code == 0, said.err
    assert_in_charge(managed)
    assert managed.actions() == {"monitor", "cancel"}
    served = managed.sh(SURVIVOR, f"cat {MOUNT}/kept; ls {MOUNT}/lost 2>&1; echo more >{MOUNT}/more")
    assert served.startswith("kept\nls: "), served
    (archive,) = (path for path in archives.iterdir() if path.is_dir())
    said = managed.run("splitbrain", "extract", str(archive), "--file", "lost", "--to", str(tmp_path / "lost"))
    assert said.code == 0, said
    assert (tmp_path / "lost").read_text() == f"{LOST}\n"


def killed(pair: PacemakerPair, *words: str) -> None:
    """Start a recovery, and kill it when the victim is down."""
    process = pair.start("recover-splitbrain", "r0", *words)
    assert process.stderr is not None
    assert any("r0: save changes" in line for line in process.stderr), "it ended before"
    os.killpg(process.pid, signal.SIGKILL)
    process.communicate()
    assert "a recovery has told it to leave r0 alone" in pair.run("status").out


@pytest.mark.long
def test_killed_withdrawn_and_ended_by_another_machine(managed: PacemakerPair, tmp_path: Path) -> None:
    agreed = ("--victim", VICTIM, "--shown", split(managed), "--archive", str(tmp_path / "archives"))
    killed(managed, *agreed)
    said = managed.run("recover-splitbrain", "r0", "--forget", timeout=LONG)
    assert said.code == 0, said
    managed.until(lambda: "ro:Secondary" in managed.proc(VICTIM), "Pacemaker has started the victim", BUSY)
    managed.until_monitored()
    assert "Failed" not in managed.crm_mon()
    killed(managed, *agreed)
    managed.machine = "two"  # with an empty journal
    said = managed.run("recover-splitbrain", "r0", "--archive", str(tmp_path / "archives"), timeout=LONG)
    assert said.code == 0, said.err
    assert_in_charge(managed)
