"""The audit log: its lines, its limits, and the search."""

from __future__ import annotations

import os

import pytest
from attrs import evolve
from hypothesis import given
from hypothesis import strategies as st

from orchestrator.subjects.audit import log
from orchestrator.subjects.audit.events import FileAction, FileEvent, format_log_line, parse_log_line, parse_samba_line
from orchestrator.subjects.audit.log import BLOCK_BYTES, AuditLog, Search, log_parts
from orchestrator.subjects.audit.reader import LineJoiner
from orchestrator.subjects.audit.spool import Spool
from states.subjects.ransomware.incident import Client

ANNA, BOB = Client("OFFICE\\anna", "10.0.0.6"), Client("bob", "10.0.0.7", "PC-BOB")
DAY = 86400
EVENTS = [
    FileEvent(100, FileAction.WROTE, ANNA, "files/office/Briefe/Müller.odt"),
    FileEvent(101, FileAction.WROTE, ANNA, "files/office/Briefe/Müller.odt"),
    FileEvent(102, FileAction.WROTE, BOB, "files/office/Briefe 2/x"),
    FileEvent(103, FileAction.MOVED, BOB, "files/office/Briefe", "files/office/alt"),
    FileEvent(104, FileAction.DELETED, ANNA, "files/office/alt/Müller.odt"),
]


@given(st.text(), st.text(min_size=1))
def test_a_name_stays_one_field_of_one_line(user, path):
    event = FileEvent(1.5, FileAction.MOVED, Client(user, "::1"), path, path)
    (line,) = format_log_line(event).split("\n")[:-1]
    assert parse_log_line(line) == event


@given(st.text())
def test_no_line_ends_a_parser(text):
    assert parse_samba_line(f"  orchestrate|1|a|b|c|unlinkat|ok|/other{text}", 0, {"files": "/srv"}, "nobody") is None
    assert parse_log_line(text.replace("\t", "")) is None


@pytest.mark.parametrize(
    ("search", "times"),
    [
        (Search(), [104, 103, 102, 100]),
        (Search(path="files/OFFICE/briefe/mu\u0308ller.odt"), [103, 100]),
        (Search(path="files/office/alt/other"), [103]),
        (Search(path="files/office/Briefe 2"), [102]),
        (Search(text="MÜLL"), [104, 100]),
        (Search(text="files"), []),
        (Search(who="anna"), [104, 100]),
        (Search(who="pc-bob", actions=("moved", "deleted")), [103]),
        (Search(who="10.0.0"), []),
        (Search(since=102, until=103), [103, 102]),
    ],
)
def test_search(tmp_path, search, times):
    AuditLog(tmp_path, 90).append(EVENTS)
    with log_parts(tmp_path)[0].open("ab") as file:
        file.write(b"105\twro\0\0\0")  # a power cut
    assert [one.at for one in search.events_in(tmp_path)] == times


def test_a_name_with_line_breaks_is_put_together_again():
    joiner, first, other = LineJoiner(), "  orchestrate|7|bob|::1|pc|unlinkat|ok|/srv/a", "  orchestrate|8|x"
    assert joiner.join([first, other], 10.0) == []
    assert joiner.join(["orchestrate+7|b", "orchestrate+9|stray", "orchestrate+7|c"], 10.2) == []
    (at, whole), _ = joiner.join([], 11.0)
    assert (at, parse_samba_line(whole, at, {"files": "/srv"}, "nobody").path) == (10.0, "files/a\nb\nc")


def test_the_log_is_bounded_and_only_for_root(tmp_path, monkeypatch):
    monkeypatch.setattr(log, "PART_BYTES", 1000)
    monkeypatch.setattr(log, "MOST_BYTES", 5000)
    kept = AuditLog(tmp_path / "log", 2)
    for at in range(500):
        kept.append([FileEvent(at, FileAction.DELETED, BOB, f"files/{at}")])
    parts = log_parts(kept.folder)
    assert 3000 < sum(one.stat().st_size for one in parts) <= 5100
    assert {one.stat().st_mode & 0o077 for one in (kept.folder, *parts)} == {0}
    os.utime(parts[0], (0, 0))
    kept.trim(2 * DAY + 1)
    assert log_parts(kept.folder) == parts[1:]
    turned_off = AuditLog(kept.folder, 0)
    turned_off.trim(0)
    turned_off.append(EVENTS)
    assert not log_parts(kept.folder)


def test_each_line_of_the_spool_comes_once_across_a_rotation_and_a_restart(tmp_path):
    path, spool = tmp_path / "spool", Spool(tmp_path / "spool")
    with path.open("ab", 0) as idle_smbd:
        idle_smbd.write(b"one\ntw")
        assert spool.take_lines() == ["one"]
        path.rename(tmp_path / "spool.old")
        path.write_text("three\n")
        idle_smbd.write(b"o\n")
        assert spool.take_lines() == ["two", "three"]
        spool.close()
        idle_smbd.write(b"four\n")
    spool = Spool(path)
    assert (spool.take_lines(), spool.take_lines()) == (["four"], [])
    spool.close()


@pytest.mark.parametrize(("text", "found"), [("ali", 2), ("ALİ", 1), ("müller", 2), ("Mu\u0308ller", 2), ("отчёт", 2)])
def test_a_search_finds_each_spelling_in_each_block_of_a_large_part(tmp_path, text, found):
    """Windows tells İ from i."""
    names = ["ALİ MÜLLER ОТЧЁТ", "Ali Mu\u0308ller Отче\u0308т", *(f"other {number}" for number in range(997))]
    events = [evolve(EVENTS[0], at=at, path=f"files/{at} {names[at % len(names)]}") for at in range(5000)]
    AuditLog(tmp_path, 90).append(events)
    assert log_parts(tmp_path)[0].stat().st_size > 3 * BLOCK_BYTES
    assert [one.at for one in Search(text=text).events_in(tmp_path)] == [
        at for at in range(4999, -1, -1) if at % 999 < found
    ]
