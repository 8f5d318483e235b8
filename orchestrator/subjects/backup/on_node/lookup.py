"""Finds a path in the backups and on the mount, as Windows would, and finds files by a part of their name."""

from __future__ import annotations

import difflib
import itertools
import os
import re
import unicodedata
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any

from orchestrator.subjects.backup.on_node.restic import Restic
from orchestrator.subjects.placing.on_node import OPEN_FOLDER, fold_case, opened

MOST_SIMILAR, MOST_COMPARED = 5, 5000
NO_UTF8 = "\ufffd"


def as_listed(name: str) -> str:
    """A name as restic's JSON has it, with U+FFFD for each byte that is no UTF-8."""
    return re.sub("[\ud800-\udfff]", NO_UTF8, name)


def folded(name: str) -> str:
    """Windows ignores letter case, and a Mac may write an umlaut as two characters."""
    return name.lower() if name.isascii() else fold_case(unicodedata.normalize("NFC", as_listed(name)))


def path_of(names: Sequence[str]) -> str:
    """The path in a snapshot; "" for its top."""
    return "".join(f"/{name}" for name in names)


def filter_for(names: Sequence[str]) -> str:
    """The deepest part of this path that `restic ls` can be given."""
    return path_of(list(itertools.takewhile(lambda name: NO_UTF8 not in name, names))) or "/"


def names_in(folder: int) -> list[str]:
    """List an open folder."""
    return os.listdir(folder)


def status_of(folder: int, name: str) -> os.stat_result | None:
    """Return the status of a name in an open folder, without following a link; None if the name is missing."""
    try:
        return os.lstat(name, dir_fd=folder)
    except FileNotFoundError:
        return None


@contextmanager
def folders_along(top: int, names: Sequence[str]) -> Iterator[list[int]]:
    """Yield `top` and the open folders on the way to `names`, as far as they exist. No link is followed, because clients
    may change any name at any moment."""
    with ExitStack() as stack:
        found = [top]
        for name in names:
            try:
                found.append(stack.enter_context(opened(name, OPEN_FOLDER, found[-1])))
            except (FileNotFoundError, NotADirectoryError):
                break
        yield found


def spelling_among(name: str, there: Collection[str]) -> str | None:
    """Return how a folder with these entries spells the name; None if it lacks the name."""
    if name in there:
        return name
    wanted = folded(name)
    return min(
        (one for one in there if folded(one) == wanted), key=lambda one: (as_listed(one) != name, one), default=None
    )


def spelling_on_mount(top: int, names: Sequence[str], others: Sequence[Collection[str]]) -> list[str]:
    """Return the path as the mount spells it, as far as it exists. `others`: for each level, names that stand for other
    files, even if they differ only in letter case."""
    spelled = list(names)
    for depth, name in enumerate(names):
        with folders_along(top, spelled[:depth]) as folders:
            if len(folders) > depth:
                there = {one for one in names_in(folders[-1]) if as_listed(one) == name or one not in others[depth]}
                spelled[depth] = spelling_among(name, there) or name
    return spelled


class PathInBackup:
    """A typed path in one snapshot. `names`: as the snapshot spells them, as far as it has them. `levels`: the entries of
    each folder on the way."""

    def __init__(self, restic: Restic, snapshot: str, typed: Sequence[str]) -> None:
        self.typed, self.names = typed, list[str]()
        self.levels: list[set[str]] = []
        listed: dict[str, set[str]] = {}
        for depth, name in enumerate(typed):
            if path_of(self.names) not in listed:
                listed = _list_along(restic, snapshot, [*self.names, *map(as_listed, typed[depth:])])
            self.levels.append(listed[path_of(self.names)])
            spelled = spelling_among(as_listed(name), self.levels[-1])
            if spelled is None:
                break
            self.names.append(spelled)

    @property
    def exists(self) -> bool:
        """Whether the snapshot has the whole path."""
        return len(self.names) == len(self.typed)

    def similar_paths(self) -> list[str]:
        """Return paths whose last name resembles the first missing one, or has it as a part."""
        typed, by_folded = folded(self.typed[len(self.names)]), {folded(one): one for one in sorted(self.levels[-1])}
        alike = [one for one in by_folded if typed in one]
        alike = alike or difflib.get_close_matches(typed, list(by_folded)[:MOST_COMPARED])
        return ["/".join((*self.names, by_folded[one])) for one in alike[:MOST_SIMILAR]]


def _list_along(restic: Restic, snapshot: str, names: Sequence[str]) -> dict[str, set[str]]:
    """Return the entries of each folder on the way to `names`, by its path."""
    listed: dict[str, set[str]] = {path_of(names[:depth]): set() for depth in range(len(names))}

    def hear(entry: dict[str, Any]) -> None:
        folder, _, name = entry["path"].rpartition("/")
        if folder in listed:
            listed[folder].add(name)

    restic.list_entries(snapshot, "/", filter_for(names[:-1]), hear=hear)
    if NO_UTF8 in path_of(names[:-1]):
        restic.list_entries(snapshot, "--recursive", filter_for(names), hear=hear)
    return listed


def find_names(request: dict[str, Any]) -> dict[str, Any]:
    """Search `backups`, the newest first, up to the first one that has a new path with `text` in its last name. Returns at
    most `most` paths that are not `known`, and how many backups were searched.

    A backup is compared with the `newer` snapshot of its mount, if there is one. restic reads both to their ends, but
    prints only the differences."""
    restic, wanted, newer = Restic(request), folded(request["text"]), request["newer"]
    known, found = set(map(tuple, request["known"])), list[dict[str, Any]]()

    def note(path: str, *, is_folder: bool) -> None:
        name = path.rpartition("/")[2]
        if len(found) < request["most"] and wanted in folded(name) and (mount, path[1:]) not in known:
            known.add((mount, path[1:]))
            found.append({"mount": mount, "path": path[1:], "is_folder": is_folder, "time": backup["time"]})

    def hear_change(change: dict[str, Any]) -> None:
        if change.get("modifier") == "-":
            note(change["path"].rstrip("/"), is_folder=change["path"].endswith("/"))

    searched = 0
    for backup in itertools.takewhile(lambda _: not found, request["backups"]):
        for mount, snapshot in backup["ids"].items():
            if mount in newer:
                restic.run("restore", "--no-lock", "diff", "--json", snapshot, newer[mount], hear=hear_change)
            else:
                restic.list_entries(snapshot, hear=lambda entry: note(entry["path"], is_folder=entry["type"] == "dir"))
            newer[mount] = snapshot
        searched += 1
    return {"found": found, "searched": searched, "newer": newer}
