"""Reads and sets the owner, mode and extended attributes of an open file. Each restore uses this, as root on a node.

It needs only Python 3.7.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

SELINUX_LABEL = "security.selinux"
UNFINISHED_MODE = 0o1700
"""Of a file or folder that is still to get its rights. By it, the run after an interruption knows that nobody has chosen them."""


class FileRights(NamedTuple):
    """`attributes`: the extended attributes, which have the ACLs."""

    user: int
    group: int
    mode: int
    attributes: dict[str, bytes]


@contextmanager
def unless_attribute_is_missing() -> Iterator[None]:
    """Ignores that a file lacks the attribute, or that its file system has none of that kind."""
    try:
        yield
    except OSError as error:
        if error.errno not in (errno.ENODATA, errno.EOPNOTSUPP):
            raise


def read_rights(file: int, *, with_label: bool = True) -> FileRights:
    """`with_label`: also SELinux's label, which is right only on the server that has given it."""
    found = os.fstat(file)
    names = (name for name in os.listxattr(file) if with_label or name != SELINUX_LABEL)
    attributes = {name: os.getxattr(file, name) for name in names}
    return FileRights(found.st_uid, found.st_gid, stat.S_IMODE(found.st_mode), attributes)


def is_unfinished(file: int) -> bool:
    """Whether `set_rights` was interrupted, or has yet to be called."""
    return os.fstat(file).st_mode & 0o1777 == UNFINISHED_MODE


def set_rights(file: int, rights: FileRights) -> None:
    """Give a file or folder exactly these rights. If that is interrupted, nobody has more than before or afterwards."""
    os.fchmod(file, UNFINISHED_MODE)  # without its ACL, the group would get the rights of the mask
    os.fchown(file, rights.user, rights.group)  # early, because it clears the set-ID bits and the capabilities
    with unless_attribute_is_missing():
        for name in set(os.listxattr(file)) - rights.attributes.keys() - {SELINUX_LABEL}:  # a label cannot be removed
            os.removexattr(file, name)
    for name in sorted(rights.attributes, key="system.posix_acl_access".__eq__):  # last, because it sets the mode
        os.setxattr(file, name, rights.attributes[name])
    os.fchmod(file, rights.mode)
