"""A node's list of hidden paths, and how its versions come to follow that list. Runs on a node."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from orchestrator.subjects.versions import covers, places
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.copy_back import Names
from orchestrator.subjects.versions.store import mount_points, read_note, replace_file
from states.subjects.versions.hidden import Hiding, merge_hidings, parse_hidings


def parse_list(text: str, whose: str) -> list[Hiding]:
    """Raises NodeError, because a damaged list must not count as empty."""
    try:
        return parse_hidings(json.loads(text or "[]"))
    except (ValueError, TypeError) as error:
        raise NodeError(f"{places.HIDDEN_FILE} of {whose} is damaged. Remove it, and hide its paths again") from error


def read_hidings() -> list[Hiding]:
    """Return this node's list. Raises NodeError."""
    return parse_list(read_note(places.HIDDEN_FILE), "this node")


def hidden_paths(mount: str) -> list[Names]:
    """Return the hidden paths of one file system. Raises NodeError."""
    return [one.names for one in read_hidings() if one.is_hidden and one.mount == mount]


@contextmanager
def place_to_mount(mount: str, at: int) -> Iterator[Path]:
    """Yield the folder on which to mount a version, so that its hidden paths are never open. Raises NodeError and
    OSError."""
    version = places.version_folder(mount, at)
    with covers.changing():
        if not (hidden := hidden_paths(mount)):
            yield version
            return
        with covers.prepared_aside(version) as aside:
            yield aside
            covers.keep_whole(aside, places.whole_folder(mount, at))
            covers.cover(aside, hidden)


@covers.changing()
def learn(news: Iterable[Hiding]) -> list[Hiding]:
    """Add decisions to this node's list, and return it. Raises NodeError and OSError."""
    before = read_hidings()
    if (hidings := merge_hidings((*before, *news))) != before:
        replace_file(places.HIDDEN_FILE, json.dumps(hidings), durably=True)
    return hidings


@covers.changing()
def follow_list() -> None:
    """Give each mounted version the covers of this node's list, and no others. Raises NodeError and OSError."""
    places.COVERED_FILE.unlink(missing_ok=True)
    for mount, at in sorted(filter(None, map(places.version_of_folder, mount_points()))):
        _follow(mount, at, hidden_paths(mount))
    replace_file(places.COVERED_FILE, read_note(places.HIDDEN_FILE))


def _follow(mount: str, at: int, hidden: list[Names]) -> None:
    version = places.version_folder(mount, at)
    if hidden:
        covers.keep_whole(version, places.whole_folder(mount, at))
    covers.cover(version, hidden)
    for names in covers.covered_paths(version, mount_points()):
        if not any(len(names) == len(one) and covers.is_within(names, one) for one in hidden):
            covers.uncover(version, names)
            covers.cover(version, [one for one in hidden if covers.is_within(one, names)])
