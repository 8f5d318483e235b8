"""Gives the files of a share to the Unix user that stands for that share. Windows keeps each owner and each ACL.

GFS2 has no quotas for folders, and the group of a share's files is what lets its clients in. That leaves the owner,
which new files then inherit: see `inherit owner = unix only` in smb.conf(5), and `suiddir` in gfs2(5).
"""

from __future__ import annotations

import os
import stat
import struct
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import product

from orchestrator.subjects.contents.on_node.walk import Walk, fold_case, open_path
from orchestrator.subjects.quotas.on_node.record import read_record
from orchestrator.subjects.shares import top_on_node as acl

NEW_FILES_MODE = 0o770
ACL_VERSION = 2


def join_quotas(mount: str, paths: Iterable[Sequence[str]]) -> None:
    """Make these paths, and all below them, count for the quotas of their shares. A restore or a copy from another
    server brings other owners along. Raises OSError, on GFS2 also if a share has no room for the files."""
    record, walk = read_record(mount), Walk(mount, (), is_silent=True)
    for names, path in product(paths, record.ready):
        share, owner = path.split("/"), record.owners[path]
        if any(fold_case(ours) != fold_case(theirs) for ours, theirs in zip(share, names)):  # noqa: B905 - either may be longer
            continue
        with suppress(FileNotFoundError, NotADirectoryError):  # a file, or clients go on deleting
            for depth in range(len(share), len(names) + 1):
                folder = open_path(mount, names[: depth - 1])[0]
                try:
                    _give_entry(folder, names[depth - 1], os.lstat(names[depth - 1], dir_fd=folder), owner)
                finally:
                    os.close(folder)
            give_tree(walk, max(share, names, key=len), owner)


def give_tree(walk: Walk, names: Sequence[str], owner: int) -> None:
    """A folder comes before its files, so what clients add meanwhile has the right owner, too."""
    top = open_path(walk.top, names)[0]
    try:
        _give_entry(top, ".", os.fstat(top), owner)
    finally:
        os.close(top)
    for folder, name, found in walk.below(names):
        _give_entry(folder.descriptor, name, found, owner)


def _give_entry(folder: int, name: str, found: os.stat_result, owner: int) -> None:
    is_folder = stat.S_ISDIR(found.st_mode)
    is_done = found.st_uid == owner and (not is_folder or found.st_mode & stat.S_ISUID)
    if is_done or not (is_folder or stat.S_ISREG(found.st_mode)):
        return
    with suppress(FileNotFoundError):  # clients go on deleting
        file = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder)
        try:
            give_file(file, owner)
        finally:
            os.close(file)


def give_file(file: int, owner: int) -> None:
    """Samba drops a Windows ACL when the Unix rights have changed below it. So the ACL is stored without that check
    first, and an interruption loses nothing."""
    found = os.fstat(file)
    descriptor = acl.stored_descriptor(file) or acl.derived_descriptor(file, NEW_FILES_MODE)
    acl.store_descriptor(file, descriptor, is_checked=False)
    if found.st_uid not in (0, owner):
        _keep_rights_of_owner(file, found.st_uid)
    os.fchown(file, owner, -1)
    if stat.S_ISDIR(found.st_mode):
        os.fchmod(file, stat.S_IMODE(os.fstat(file).st_mode) | stat.S_ISUID)
    acl.store_descriptor(file, descriptor)


def _keep_rights_of_owner(file: int, uid: int) -> None:
    """Name the owner in the POSIX ACL. The mask may have to grow for that, so each other entry is cut to the old one."""
    entries = acl.posix_acls(file)[0]
    own = next(one.rights for one in entries if one.tag == acl.OWNER)
    mask = next((one.rights for one in entries if one.tag == acl.MASK), 7)
    unmasked = [one for one in entries if one.tag in (acl.OWNER, acl.OTHER)]
    masked = [
        one._replace(rights=one.rights & mask)
        for one in entries
        if one.tag in (acl.OWNING_GROUP, acl.GROUP) or (one.tag == acl.USER and one.number != uid)
    ]
    masked.append(acl.PosixEntry(acl.USER, own, uid))
    wider = 0
    for one in masked:
        wider |= one.rights
    wanted = sorted((*unmasked, *masked, acl.PosixEntry(acl.MASK, wider)), key=lambda one: (one.tag, one.number))
    packed = b"".join(struct.pack("<HHI", *one) for one in wanted)
    os.setxattr(file, acl.ACCESS_ACL, struct.pack("<I", ACL_VERSION) + packed)
