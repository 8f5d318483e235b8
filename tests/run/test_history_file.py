"""The history's file is bounded, and survives damage."""

from __future__ import annotations

import zlib

from orchestrator.run import history as history_file
from orchestrator.run.history import append_history, history_paths, read_history, write_sign_of_life
from orchestrator.run.journal import journal_files
from orchestrator.supervisor.listeners.recent_history import KEPT_SECONDS, MAX_RECORDS, RecentHistory
from states.history.records import Deed, DeedKind, SignOfLife


def deed(at):
    return Deed(float(at), DeedKind.FENCE, "root@desk", "a")


def test_the_oldest_records_go_when_both_parts_are_full(tmp_path, monkeypatch):
    monkeypatch.setattr(history_file, "FULL_BYTES", 1000)
    journal = tmp_path / "journal"
    for at in range(100):
        append_history(journal, [deed(at)])
    found = read_history(journal)
    assert 10 < len(found) < 30
    assert found == [deed(at) for at in range(100 - len(found), 100)]
    assert journal_files(journal) == (journal,), "no part is taken for one of the journal"
    assert {path.stat().st_mode & 0o777 for path in tmp_path.iterdir()} == {0o600}


def test_damage_costs_only_its_own_line(tmp_path):
    journal = tmp_path / "journal.jsonl"
    append_history(journal, [deed(1)])
    with history_paths(journal)[1].open("ab") as file:
        file.writelines(b"%08x %s\n" % (zlib.crc32(body), body) for body in (b"{", b"[]", b"[" * 100_000, b"\xff"))
        file.write(b'v2 later\n0123abcd {"at":')
    append_history(journal, [deed(2)])
    assert read_history(journal) == [deed(1), deed(2)]


def test_a_shorter_sign_of_life_replaces_a_longer_one(tmp_path):
    write_sign_of_life(tmp_path / "journal", SignOfLife(1.125, "a long name", on_node=True))
    write_sign_of_life(tmp_path / "journal", SignOfLife(2.0, "b"))
    assert read_history(tmp_path / "journal") == [SignOfLife(2.0, "b")]


def test_a_supervisor_keeps_a_bounded_number_of_recent_records():
    recent = RecentHistory()
    for at in range(MAX_RECORDS + 10):
        assert recent.add_records([deed(at), deed(at)], at) == [deed(at)]
    assert len(recent.records) <= MAX_RECORDS
    later = 2 * KEPT_SECONDS
    assert recent.add_records([deed(0), deed(later)], later) == list(recent.records) == [deed(later)]
