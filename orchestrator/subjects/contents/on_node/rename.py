"""Gives files the names of a plan. It never overwrites, and leaves a file alone while a client has it open."""

from __future__ import annotations

import ctypes
import errno
import os
from itertools import groupby

from orchestrator.subjects.clients.holders import FileHolders
from orchestrator.subjects.contents.on_node.find_unfit import name_key
from orchestrator.subjects.contents.on_node.walk import open_folder

RENAME_NOREPLACE = 1
_LIBC = ctypes.CDLL(None, use_errno=True)


def run(top: str, renames: list[tuple[str, str]]) -> dict[str, str]:
    """Rename each path to its new name, the deepest first. Returns why each one that was not renamed was left."""
    left, holders = {}, FileHolders(top)
    ordered = sorted(renames, key=lambda one: (-one[0].count("/"), one[0].split("/")))
    for folder, group in groupby(ordered, lambda one: one[0].split("/")[:-1]):
        planned = dict(group)
        try:
            descriptor = _open_exactly(top, folder)
        except OSError as error:
            left.update(dict.fromkeys(planned, error.strerror or str(error)))
            continue
        taken = {name_key(one) for one in os.listdir(descriptor)}  # noqa: PTH208 - a path may be too long
        for path, new in planned.items():
            if holder := holders.holder_of(path):
                left[path] = f"{holder} has it open"
            elif why := _rename(descriptor, path.rpartition("/")[2], new, taken):
                left[path] = why
        os.fsync(descriptor)
        os.close(descriptor)
    return left


def _open_exactly(top: str, names: list[str]) -> int:
    descriptor = open_folder(os.path.realpath(top))
    for name in names:
        try:
            below = open_folder(name, descriptor)
        finally:
            os.close(descriptor)
        descriptor = below
    return descriptor


def _rename(folder: int, old: str, new: str, taken: set[str]) -> str:
    if name_key(new) in taken:
        return os.strerror(errno.EEXIST)
    if _LIBC.renameat2(folder, os.fsencode(old), folder, os.fsencode(new), RENAME_NOREPLACE):
        return os.strerror(ctypes.get_errno())
    return ""
