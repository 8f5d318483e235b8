"""A node's list of hidden paths, and how its versions come to follow that list. Runs on a node."""

from __future__ import annotations

import hashlib
import json
import shlex
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from attrs import Factory, define

from orchestrator.subjects.versions import covers, places
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.background import BackgroundWork
from orchestrator.subjects.versions.copy_back import Names
from orchestrator.subjects.versions.node_tools import mount_points, read_note, replace_file
from orchestrator.subjects.versions.peer import run_on_peer
from orchestrator.subjects.versions.settings import GuardSettings
from states.subjects.versions.hidden import Hiding, fewer_paths, merge_hidings, parse_hidings

MOST_COVERS = 50
"""For the withdrawn rights in one version. Each cover is a mount, and thousands of those slow systemd down."""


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
    """Return the paths of one file system that the owner has hidden. Raises NodeError."""
    return [one.names for one in read_hidings() if one.is_hidden and one.mount == mount and not one.until]


def withdrawn_paths(mount: str, at: int) -> list[Names]:
    """Return the paths of one file system to which a right has been withdrawn since that time. Raises NodeError."""
    return [one.names for one in read_hidings() if one.is_hidden and one.mount == mount and one.until >= max(at, 1)]


def _paths_to_cover(mount: str, at: int) -> list[Names]:
    return [*hidden_paths(mount), *fewer_paths(withdrawn_paths(mount, at), MOST_COVERS)]


@contextmanager
def place_to_mount(mount: str, at: int) -> Iterator[Path]:
    """Yield the folder on which to mount a version, so that its hidden paths are never open. Raises NodeError and
    OSError."""
    with covers.changing(), covers.prepared_aside(places.version_folder(mount, at)) as aside:
        yield aside
        covers.keep_whole(aside, places.whole_folder(mount, at))
        covers.cover(aside, _paths_to_cover(mount, at))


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
    for mount, at in sorted(filter(None, map(places.version_of_folder, mount_points()))):
        _follow(mount, at, _paths_to_cover(mount, at))
    replace_file(places.COVERED_FILE, read_note(places.HIDDEN_FILE))


def _follow(mount: str, at: int, hidden: list[Names]) -> None:
    version = places.version_folder(mount, at)
    covers.keep_whole(version, places.whole_folder(mount, at))
    covers.cover(version, hidden)
    for names in covers.covered_paths(version, mount_points()):
        if not any(len(names) == len(one) and covers.is_within(names, one) for one in hidden):
            covers.uncover(version, names)
            covers.cover(version, [one for one in hidden if covers.is_within(one, names)])


# Keeps the lists of hidden paths the same on both nodes, also if one has missed a command. A part of a node's guard.


RETRY_SECONDS = 2.0
"""A node that has booted must have the other one's list before it serves."""


@define
class HiddenExchange:
    """Compares the lists when the guard starts, and after each change, until that has succeeded."""

    settings: GuardSettings
    node: str
    _covering: BackgroundWork = Factory(lambda: BackgroundWork(30))
    _comparing: BackgroundWork = Factory(lambda: BackgroundWork(RETRY_SECONDS))
    _compared: str | None = None

    @property
    def failure(self) -> str:
        """Why paths are not hidden on this node. The other node may be off, so a failed comparison is no fault."""
        return self._covering.failure and f"paths cannot be hidden: {self._covering.failure}"

    @property
    def digest(self) -> str:
        """Of the owner's decisions that this node's versions follow; empty if there is none. Withdrawn rights differ
        between the nodes for a moment whenever a client changes one."""
        decisions = [one for one in parse_hidings(json.loads(read_note(places.COVERED_FILE) or "[]")) if not one.until]
        return hashlib.sha256(json.dumps(decisions).encode()).hexdigest()[:16] if decisions else ""

    def turn(self) -> None:
        """Start what is due."""
        listed = read_note(places.HIDDEN_FILE)
        if listed != read_note(places.COVERED_FILE):
            self._covering.start(follow_list)
        else:
            self._covering.failure = ""
        if listed != self._compared:
            self._comparing.start(lambda: self._compare(listed))

    def _compare(self, listed: str) -> None:
        said = run_on_peer(self.settings, self.node, f"[ ! -e {places.HIDDEN_FILE} ] || cat {places.HIDDEN_FILE}")
        theirs = parse_list(said.strip(), "the other node")
        if news := [one for one in learn(theirs) if one not in theirs]:
            self._tell(news)
        self._compared = listed

    def _tell(self, news: list[Hiding]) -> None:
        request = json.dumps({"hidings": news})
        call = shlex.join((*places.on_node_program("versions"), "learn_hidden", "@/dev/stdin"))
        answer = run_on_peer(self.settings, self.node, f"printf %s {shlex.quote(request)} | {call}")
        if error := json.loads(answer).get("error"):
            raise NodeError(f"the other node cannot hide paths: {error}")
