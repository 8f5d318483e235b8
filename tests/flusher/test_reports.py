"""Which lines of Samba's log wait for a flush. The lines are those of Samba 4.22."""

import random

import pytest

from orchestrator.subjects.flusher.on_node.reports import UNFLUSHED, completes, needs_flush, parse_report

HEAD = "[2027/01/04 23:35:36.129858,  1] source3/modules/vfs_full_audit.c:637(do_log)\n  "
PREFIX = "orchestrate|5717|anna|127.0.0.1|linux-nas|"
OMITTED = "Thu Jan  1 00:00:01 1970 UTC"
NEW_FOLDER = "/srv/files/.::TMPNAME:D:0:5717%17111954339830464740:q"


def report(line, before=""):
    return parse_report(f"{HEAD}{before}{PREFIX}{line}\n")


@pytest.mark.parametrize(
    ("line", "on_gfs2", "with_dirsync"),
    [
        ("create_file|ok|0x80|file|open|/srv/files/a", False, False),
        ("create_file|ok|0x12019f|file|overwrite_if|/srv/files/a", True, False),
        ("create_file|ok|0x80|dir|create|/srv/files/q", True, False),
        ("renameat|ok|/srv/files/a|/srv/files/b", True, False),
        ("unlinkat|ok|/srv/files/a", True, False),
        ("linkat|ok|/srv/files/a|/srv/files/b", True, False),
        ("fset_nt_acl|ok|/srv/files/a []", True, True),
        (f"fset_nt_acl|ok|{NEW_FOLDER} []", False, False),
        ("fsetxattr|ok|/srv/files/a|security.NTACL", False, False),
        ("fsetxattr|ok|/srv/files/a|user.DosStream.s:$DATA", True, True),
        ("fremovexattr|ok|/srv/files/a|user.comment", True, True),
        (f"fntimes|ok|/srv/files/a|{OMITTED}|{OMITTED}|{OMITTED}|{OMITTED}", True, True),
        ("fntimes|ok|/srv/files/a name with a line break", True, True),
    ],
)
def test_a_change_waits_unless_something_else_flushes_it(line, on_gfs2, with_dirsync):
    assert [needs_flush(report(line), has_dirsync=has) for has in (False, True)] == [on_gfs2, with_dirsync]
    assert not needs_flush(report(line, UNFLUSHED), has_dirsync=False)


def test_a_new_file_or_folder_takes_one_flush():
    made = report("create_file|ok|0x80|dir|create|/srv/files/q")
    assert completes(report("fset_nt_acl|ok|/srv/files/q []"), made)
    assert completes(report(f"renameat|ok|{NEW_FOLDER}|/srv/files/q"), made)
    assert not completes(report("fset_nt_acl|ok|/srv/files/other []"), made)
    assert not completes(report("renameat|ok|/srv/files/a|/srv/files/q"), made)


def test_any_name_is_found_whole():
    chance = random.Random(1)
    pieces = ["|", " []", "ü", "|ok|", "0x1|file|open|", PREFIX, UNFLUSHED, "\udcff", " ", "a", "/"]
    for _ in range(2000):
        path = "/srv/files/" + "".join(chance.choices(pieces, k=chance.randint(1, 6)))
        for line in (
            f"fset_nt_acl|ok|{path} []",
            f"create_file|ok|0x2|file|create|{path}",
            f"fsetxattr|ok|{path}|user.x",
        ):
            assert (report(line).path, needs_flush(report(line), has_dirsync=False)) == (path, True)


def test_the_owners_own_audit_lines_are_no_reports():
    assert parse_report(f"{HEAD}anna|127.0.0.1|unlinkat|ok|/srv/own/a\n") is None
