"""How many flushes the requests of real clients take, and that no smbd goes on before its flush."""

import threading
from unittest import mock

import pytest

from orchestrator.subjects.flusher.on_node import settings
from orchestrator.subjects.flusher.on_node.flushing import MountFlusher
from orchestrator.subjects.flusher.on_node.listener import ReportListener
from orchestrator.subjects.flusher.on_node.spool import MOST_HELD_LINES

TIMES = "|".join(["Thu Jan  1 00:00:01 1970 UTC"] * 4)
NEW_FILE = ["fsetxattr|ok|{file}|user.DOSATTRIB", "fsetxattr|ok|{file}|security.NTACL", "fset_nt_acl|ok|{file} []"]
SET_TIMES = f"fntimes|ok|{{file}}|{TIMES}"


@pytest.mark.parametrize(
    ("lines", "flushed_at"),
    [
        ([*NEW_FILE, "create_file|ok|0x17019f|file|create|{file}", SET_TIMES, SET_TIMES, SET_TIMES], [2]),
        (["create_file|ok|0x12019f|file|create|{file}"], [0]),
        (["create_file|ok|0x12019f|file|open_if|{file}"], []),
        (["create_file|ok|0x12019f|file|open_if|{top}/empty"], [0]),
        (["create_file|ok|0x100|file|open|{file}", SET_TIMES], [1]),
        (["create_file|ok|0x40000000|file|open|{top}", f"fntimes|ok|{{top}}|{TIMES}"], [1]),
        (["create_file|ok|0x40000|file|open|{file}", *NEW_FILE[1:]], [2]),
        (["renameat|ok|{file}|{top}/b", "unlinkat|ok|{top}/b"], [0, 1]),
        (["symlinkat|ok|../elsewhere|{top}/link"], [0]),
        (["unlinkat|ok|{top}2/on another file system"], []),
    ],
    ids=range(10),
)
def test_only_these_lines_wait_for_the_journal(tmp_path, lines, flushed_at):
    assert flushes_of(tmp_path, lines, has_dirsync=False, has_cache=False) == flushed_at


@pytest.mark.parametrize(
    ("has_dirsync", "has_cache", "flushed_at"), [(False, True, [0, 0, 1]), (True, True, [0, 1]), (True, False, [1])]
)
def test_with_a_cache_a_second_commit_flushes_the_first(tmp_path, has_dirsync, has_cache, flushed_at):
    lines = ["unlinkat|ok|{top}/b", "fsync_recv|ok|{file}"]
    assert flushes_of(tmp_path, lines, has_dirsync=has_dirsync, has_cache=has_cache) == flushed_at


def flushes_of(tmp_path, lines, **how):
    """The number of the line that has waited for each."""
    (tmp_path / "file").write_text("contents")
    (tmp_path / "empty").touch()
    released, flushes = threading.Semaphore(0), []
    journal, keeper = mock.Mock(), mock.Mock(**{"settings.audits": False})
    listener = ReportListener(keeper, [flusher := MountFlusher(str(tmp_path), journal, **how)])
    threading.Thread(target=flusher.run, daemon=True).start()
    for number, line in enumerate(lines):
        journal.flush.side_effect = lambda number=number: released.acquire(blocking=False) or flushes.append(number)
        text = f"  orchestrate|7|anna|10.0.0.7|pc|{line.format(top=tmp_path, file=tmp_path / 'file')}\n"
        listener.written(7, text.encode(), released.release)
        assert released.acquire(timeout=60)
    return flushes


def test_a_read_is_spooled_only_with_the_next_change_and_keeps_its_place(tmp_path):
    listener, spool = ReportListener(mock.Mock(**{"settings.audits": True}), []), tmp_path / "spool"
    opens = [f"create_file|ok|{access}|file|open|/srv/a" for access in ("0x120089", "0x80", "0x10080")]
    first, second, to_delete = (
        f"[2027/01/10, 1] do_log\n  orchestrate|7|anna|::1|pc|{one}\n".encode() for one in opens
    )
    with mock.patch.object(settings, "SPOOL_FILE", spool):
        for line in (first, second):
            listener.written(7, line, release := mock.Mock())
            assert (release.call_count, spool.exists()) == (1, False)
        listener.written(7, to_delete, release)
        assert spool.read_bytes() == first + second + to_delete
        for _ in range(MOST_HELD_LINES):
            listener.written(7, first, release)
        assert spool.read_bytes().count(first) == 1 + MOST_HELD_LINES


def test_a_name_cannot_make_a_change_look_like_a_read(tmp_path):
    line = "unlinkat|ok|{top}/orchestrate|7|anna|10.0.0.7|pc|create_file|ok|0x80|file|open|"
    assert flushes_of(tmp_path, [line], has_dirsync=False, has_cache=False) == [0]
