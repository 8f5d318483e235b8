"""Keeps the rights that a client has set on copied files, which a repeated copy would set back. Runs on a node, in the
folder that takes the copy."""

from __future__ import annotations

import errno
import os
import re
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import PurePosixPath

from orchestrator.subjects.contents.on_node.walk import open_path
from orchestrator.subjects.placing.file_rights import FileRights, read_rights, set_rights
from orchestrator.subjects.shares.top_on_node import WINDOWS_ACL, is_stored_by_samba, read_attribute

NO_ACL = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG, errno.ENODATA, errno.EOPNOTSUPP)
STREAMS = "user."


class OwnRights:
    """The copied paths whose ACL a client has set. A folder's path ends with a slash."""

    def __init__(self, copied: Iterable[str]) -> None:
        paths = {one for one in copied if one != "./" and _has_acl_of_client(one)}
        self.topmost = sorted(one for one in paths if paths.isdisjoint(_folders_above(one)))
        self._of_files: dict[str, FileRights] = {}
        alike: dict[str, FileRights] = {}  # so that a million files with the same rights take little memory
        for path in (one for one in paths if not one.endswith("/")):
            with suppress(FileNotFoundError), _opened(path) as file:
                found = read_rights(file)
                acls = {key: value for key, value in found.attributes.items() if not key.startswith(STREAMS)}
                rights = found._replace(attributes=acls)
                self._of_files[path] = alike.setdefault(repr(rights), rights)

    def rules_to_omit(self) -> list[str]:
        """Return rsync's filter rules for all other paths."""
        return [f"- {_pattern(one)}" for one in self.topmost]

    def rules_to_select(self) -> list[str]:
        """Return rsync's filter rules for these paths, and all below them."""
        above = sorted({folder for one in self.topmost for folder in _folders_above(one)})
        selected = (_pattern(one) + "***" * one.endswith("/") for one in self.topmost)
        return [*(f"+ {one}" for one in (*map(_pattern, above), *selected)), "- *"]

    def give_back(self) -> None:
        """rsync replaces a changed file by a new one, which has the rights of its folder."""
        for path, rights in self._of_files.items():
            with suppress(FileNotFoundError), _opened(path) as file:
                if not read_attribute(file, WINDOWS_ACL):
                    streams = {key: one for key, one in read_rights(file).attributes.items() if key.startswith(STREAMS)}
                    set_rights(file, rights._replace(attributes={**streams, **rights.attributes}))


def _has_acl_of_client(path: str) -> bool:
    """The copy brings no Windows ACL along."""
    try:
        return is_stored_by_samba(os.getxattr(path.rstrip("/"), WINDOWS_ACL, follow_symlinks=False))
    except OSError as error:
        if error.errno not in NO_ACL:
            raise
        return False


def _folders_above(path: str) -> list[str]:
    return [f"{one}/" for one in PurePosixPath(path).parents if one.name]


def _pattern(path: str) -> str:
    """To rsync, a backslash is an escape only in a pattern with a wildcard, which brackets are."""
    return "/" + re.sub(r"[*?[\\]", r"[\\\g<0>]", path)


@contextmanager
def _opened(path: str) -> Iterator[int]:
    *above, name = path.split("/")
    with ExitStack() as stack:
        folder = open_path(".", above)[0]
        stack.callback(os.close, folder)
        file = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder)
        stack.callback(os.close, file)
        yield file
