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


def set_rights(file: int, rights: FileRights) -> None:
    """Give a file or folder exactly these rights. If that is interrupted, nobody has more than before or afterwards."""
    os.fchmod(file, 0o700)  # without its ACL, the group would get the rights of the mask
    os.fchown(file, rights.user, rights.group)  # early, because it clears the set-ID bits and the capabilities
    with unless_attribute_is_missing():
        for name in set(os.listxattr(file)) - rights.attributes.keys() - {SELINUX_LABEL}:  # a label cannot be removed
            os.removexattr(file, name)
    for name, value in rights.attributes.items():
        os.setxattr(file, name, value)
    os.fchmod(file, rights.mode)
