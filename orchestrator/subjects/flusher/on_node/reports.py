"""Reads the lines of Samba's module full_audit, and decides which of them wait for a flush. Pure."""

from __future__ import annotations

import re
from typing import NamedTuple

MARK = "orchestrate"
UNFLUSHED = "[unflushed] "
"""Stands before the mark for a share whose changes need no flush."""
UNPROVEN = "?"
"""Stands before a user's name that the client has only claimed. With `force user`, Samba has no other."""
CONTINUED = f"{MARK}+"
"""Stands before a process and the rest of a name that has a line break."""
WRITE_OPERATIONS = ("pwrite", "pwrite_recv", "ftruncate")
AUDITED_OPERATIONS = ("create_file", "renameat", "unlinkat", "fset_nt_acl", *WRITE_OPERATIONS)
NAME_OPERATIONS = ("create_file", "renameat", "unlinkat", "linkat", "symlinkat")
INODE_OPERATIONS = ("fset_nt_acl", "fntimes", "fsetxattr", "fremovexattr")
OPERATIONS = (*NAME_OPERATIONS, *INODE_OPERATIONS, *WRITE_OPERATIONS)
"""Samba has these names from 4.15 on. A new folder is reported by create_file, too."""
FSYNC = "fsync_recv"
"""GFS2's fsync sends no flush after the data (gfs2_fsync in fs/gfs2/file.c). A thin pool has the place of a new chunk only
in its memory until the next flush. So does dm-writecache, even for the last block of a journal, because it ignores FUA on
an SSD (writecache_map_write in dm-writecache.c). So on GFS2 and with a cache, each fsync is followed by a flush."""
RESULT = r"(?:ok|(?P<failure>fail) \([^|]*\))"
"""Only writes are also reported if they fail."""
LINE = re.compile(
    rf"(?P<unflushed>{re.escape(UNFLUSHED)})?{MARK}\|\d+\|[^|]*\|[^|]+\|[^|]*\|(?P<operation>\w+)\|{RESULT}\|"
    r"(?:0x(?P<access>[0-9a-f]+)\|\w+\|(?P<disposition>\w+)\|)?(?P<rest>.*)"
)
AFTER_PATH = {"fset_nt_acl": r" \[\]", "fntimes": r"(\|[^|]*){4}", "fsetxattr": r"\|[^|]*", "fremovexattr": r"\|[^|]*"}
FOLLOWED_ATTRIBUTES = ("|security.NTACL", "|user.DOSATTRIB")
"""If a client has set one of these, a line of fset_nt_acl or fntimes follows."""
NEW_FOLDER = "/.::TMPNAME:"
"""Samba prepares a folder under such a name, and then renames it."""
RIGHT_TO_SET_ACL = 0x40000 | 0x80000 | 0x01000000 | 0x02000000 | 0x10000000
"""WRITE_DAC, WRITE_OWNER, ACCESS_SYSTEM_SECURITY, MAXIMUM_ALLOWED and GENERIC_ALL of [MS-SMB2] 2.2.13.1."""
RIGHT_TO_WRITE = 0x2 | 0x4 | 0x10000000 | 0x40000000
"""FILE_WRITE_DATA, FILE_APPEND_DATA, GENERIC_ALL and GENERIC_WRITE. Samba flushes such a file at its close."""
RIGHT_TO_READ = 0x1 | 0x8 | 0x20 | 0x80 | 0x20000 | 0x100000 | 0x20000000 | 0x80000000
"""Those to read data, attributes and the ACL, to execute, SYNCHRONIZE, GENERIC_EXECUTE and GENERIC_READ."""
OPEN_LINE = re.compile(rf"[^|]*{MARK}(?:\|[^|]*){{4}}\|create_file\|ok\|0x([0-9a-f]+)\|\w+\|open\|".encode())


class Report(NamedTuple):
    """`rest`: the path, and what Samba has written after it. `access`, `disposition`: of create_file."""

    operation: str
    rest: str
    is_flushed: bool = True
    access: int = 0
    disposition: str = ""

    @property
    def path(self) -> str:
        """Of create_file, or an operation on an inode. Empty if Samba has broken the line within a name."""
        found = re.fullmatch(f"(.*){AFTER_PATH.get(self.operation, '')}", self.rest)
        return found[1] if found else ""

    @property
    def only_opens(self) -> bool:
        """Whether this is an open that has neither made nor emptied a file."""
        return self.disposition == "open"


def is_open_for_reading(data: bytes) -> bool:
    """Whether one write to Samba's log reports an open that can change nothing. Most do, so this has to be quick."""
    found = OPEN_LINE.match(data)
    return found is not None and not int(found[1], 16) & ~RIGHT_TO_READ


def parse_report(text: str) -> Report | None:
    """Return the report in one write to Samba's log. A name with a line break takes several writes, and the first one
    stands for all."""
    found = LINE.search(text)
    if found is None:
        return None
    access, disposition = int(found["access"] or "0", 16), found["disposition"] or ""
    return Report(found["operation"], found["rest"], not found["unflushed"], access, disposition)


def needs_flush(report: Report, *, has_dirsync: bool) -> bool:
    """Whether the client would otherwise be told of a change that is not on the disks."""
    if report.operation == FSYNC:
        return True
    if not report.is_flushed or report.only_opens or report.operation in WRITE_OPERATIONS:
        return False
    if report.operation in NAME_OPERATIONS:
        return not has_dirsync
    if report.operation == "fset_nt_acl":
        return NEW_FOLDER not in report.rest
    return not report.rest.endswith(FOLLOWED_ATTRIBUTES)


def completes(flushed: Report, report: Report) -> bool:
    """Whether `report` is the create_file of a new file or folder whose last step was just flushed."""
    if report.operation != "create_file":
        return False
    if flushed.operation == "renameat":
        return NEW_FOLDER in flushed.rest and flushed.rest.endswith(f"|{report.rest}")
    return flushed.operation == "fset_nt_acl" and flushed.path == report.rest
