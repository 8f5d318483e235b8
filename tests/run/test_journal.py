"""The journal on a real file: what was written is read, a torn end is tolerated, and nothing else is."""

from __future__ import annotations

import fcntl
import subprocess
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from orchestrator.node.lease import local_machine_id
from orchestrator.run.journal import (
    Journal,
    JournalError,
    UnfinishedStep,
    close_unfinished_steps,
    intents_without_outcome,
    read_records,
)
from states.model.supervisor_status import SUPERVISOR_SUFFIX
from tests.run.journal_support import file_size_limit

RECORDS = (
    {"kind": "intent", "op": "1", "key": "attach:r0:a", "node": "a"},
    {"kind": "intent", "op": "2", "key": "attach:r0:b", "node": "b", "because": 'ä, "quoted"\nand a new line'},
    {"kind": "outcome", "op": "1", "key": "attach:r0:a", "said": "exited", "code": 0},
)


def clock() -> float:
    return 1234.5678


@pytest.fixture
def path(tmp_path: Path) -> Path:
    found = tmp_path / "folder" / "journal"
    with Journal(found, clock) as journal:
        for record in RECORDS:
            journal.write(record)
    return found


def test_what_was_written_is_read(path: Path) -> None:
    assert tuple(read_records(path)) == tuple({"at": 1234.568, **record} for record in RECORDS)


def test_several_records_are_one_write(path: Path) -> None:
    with Journal(path, clock) as journal:
        journal.write(*RECORDS)
        assert len(journal.past) == 3
    assert len(tuple(read_records(path))) == 6


def test_no_journal_yet_is_an_empty_one(tmp_path: Path) -> None:
    assert tuple(read_records(tmp_path / "none")) == ()


def test_an_intent_without_outcome_stays_open(path: Path) -> None:
    assert intents_without_outcome(read_records(path)) == (UnfinishedStep("2", "attach:r0:b", "b"),)


def test_a_tail_torn_at_any_byte_is_tolerated_and_cut_off(path: Path, tmp_path: Path) -> None:
    whole = path.read_bytes()
    ends = [place + 1 for place, byte in enumerate(whole) if byte == ord("\n")]
    torn = tmp_path / "torn"
    for length in range(len(whole) + 1):
        torn.write_bytes(whole[:length])
        kept = sum(end <= length for end in ends)
        assert len(tuple(read_records(torn))) == kept
        with Journal(torn, clock) as journal:
            assert len(journal.past) == kept
            journal.write({"kind": "outcome", "op": "2"})
        assert len(tuple(read_records(torn))) == kept + 1, f"torn after {length} bytes"


def test_damage_in_the_middle_is_refused(path: Path) -> None:
    whole = path.read_bytes()
    first = whole.index(b"\n")
    for place in range(0, first + 1, 3):
        path.write_bytes(whole[:place] + bytes([whole[place] ^ 0x15]) + whole[place + 1 :])
        with pytest.raises(JournalError, match="journal is damaged"):
            Journal(path, clock)
        assert path.read_bytes() != whole  # left as it was found, for a person to look at


@pytest.mark.parametrize("room", [0, 1, 40])
def test_a_full_disk_stops_the_run_before_anything_is_sent(path: Path, room: int) -> None:
    size = path.stat().st_size
    with (
        Journal(path, clock) as journal,
        file_size_limit(size + room),
        pytest.raises(JournalError, match="No step was sent"),
    ):
        journal.write({"kind": "intent", "op": "3", "key": "k", "node": "a"})
    with Journal(path, clock) as journal:
        assert len(journal.past) == 3
        journal.write({"kind": "intent", "op": "3", "key": "k", "node": "a"})
    assert len(tuple(read_records(path))) == 4


def test_a_note_that_finds_no_room_is_lost_and_said(path: Path) -> None:
    with Journal(path, clock) as journal:
        with file_size_limit(path.stat().st_size):
            journal.write({"kind": "moved"}, note=True)
            assert "No step was sent" in journal.trouble
        journal.write({"kind": "moved"}, note=True)
        assert journal.trouble == ""
    assert len(tuple(read_records(path))) == 4


def test_a_place_that_cannot_be_written_names_the_key_to_change(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(JournalError, match=r"\[cluster\] journal"):
        Journal(tmp_path / "file" / "journal", clock)


def test_it_is_for_its_owner_only(path: Path) -> None:
    assert path.stat().st_mode & 0o077 == 0


def test_a_full_disk_keeps_nobody_from_watching(path: Path) -> None:
    """A supervisor that is started then says that its journal cannot be written. What was left open is closed when
    there is room."""
    left = (UnfinishedStep("2", "attach:r0:b", "b"),)
    with file_size_limit(path.stat().st_size), Journal(path, clock) as journal:
        assert close_unfinished_steps(journal) == left
        assert "File too large" in journal.trouble
    with Journal(path, clock) as journal:
        assert close_unfinished_steps(journal) == left
    assert intents_without_outcome(read_records(path)) == ()


def test_a_step_of_a_run_that_is_still_at_work_is_not_called_interrupted(tmp_path: Path) -> None:
    """A command that is typed while a supervisor on the same machine repairs something."""
    path, step = tmp_path / "journal", {"run": "1", "op": "1", "key": "attach:r0:a", "node": "a"}
    with subprocess.Popen(["sleep", "10"]) as other:
        started = Path(f"/proc/{other.pid}/stat").read_text().split()[21]
        holder = f"{local_machine_id()}:{other.pid}:{started}{SUPERVISOR_SUFFIX}"
        with Journal(path, clock) as journal:
            journal.write({"kind": "run", "run": "1", "holder": holder}, {"kind": "intent", **step})
        with Journal(path, clock) as journal:
            assert close_unfinished_steps(journal) == ()
        other.kill()
    with Journal(path, clock) as journal:
        assert close_unfinished_steps(journal) == (UnfinishedStep("1", "attach:r0:a", "a"),)


def test_a_record_that_another_run_is_just_writing_is_not_torn(path: Path) -> None:
    def count() -> int:
        with Journal(path, clock) as journal:
            return len(journal.past)

    record = path.read_bytes().splitlines(keepends=True)[0]
    with path.open("ab", buffering=0) as other, ThreadPoolExecutor(1) as pool:
        fcntl.flock(other, fcntl.LOCK_SH)  # as each run does to write
        other.write(record[:20])
        opened = pool.submit(count)
        wait([opened], 0.3)
        other.write(record[20:])
        fcntl.flock(other, fcntl.LOCK_UN)
        assert opened.result() == 4
    assert len(tuple(read_records(path))) == 4
