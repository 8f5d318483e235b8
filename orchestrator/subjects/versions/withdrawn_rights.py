"""Hides a path in the versions that still give a right which a client has withdrawn. A part of a node's guard.

A client withdraws a right by changing an ACL, or by moving a file into a closed folder.
"""

from __future__ import annotations

import math
import os
import time
from collections import deque
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from attrs import Factory, define

from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.placing import audience
from orchestrator.subjects.placing.on_node import opened
from orchestrator.subjects.placing.todays_rights import opened_along
from orchestrator.subjects.shares.section import BIN_NAMES
from orchestrator.subjects.versions import hiding, places
from orchestrator.subjects.versions.background import BackgroundWork, log
from orchestrator.subjects.versions.copy_back import Names
from orchestrator.subjects.versions.covers import FOLDER, is_within
from orchestrator.subjects.versions.moves import Move, Moves
from orchestrator.subjects.versions.node_tools import mount_points
from orchestrator.subjects.versions.settings import GuardSettings, VersionedMount
from states.subjects.versions.hidden import NO_VERSION, decide, fewer_paths

MOUNTING_SECONDS = 1800
"""So long after its snapshot, a version may be mounted. The changes of that time are compared with it then."""
CLOCK_ERROR_SECONDS = 5
MOST_AT_ONCE = 200


@contextmanager
def _along(top: Path | str, names: Names) -> Iterator[list[int]]:
    with opened(str(top), FOLDER) as start, opened_along(start, names) as found:
        yield found


def _has(top: Path | str, names: Names) -> bool:
    with _along(top, names) as found:
        return len(found) == len(names)


def _way_in(folders: Sequence[int]) -> list[audience.Audience]:
    """Samba lets everybody pass through a folder, but the kernel does not."""
    return [audience.ANY_CLIENT, *(audience.posix_audience(one, audience.ENTER) for one in folders)]


def _names(path: str) -> Names:
    return tuple(name for name in path.split("/")[1:] if name not in ("", "."))


@define
class Comparison:
    """Compares changed paths of one mount with its versions. `is_late`: they were compared before, when a version was not
    mounted yet. `found`: the `until` of each path that is to be hidden."""

    mount: VersionedMount
    versions: Sequence[int]
    moves: Moves
    is_late: bool = False
    found: dict[Names, int] = Factory(dict)

    def run(self, events: Sequence[FileEvent]) -> None:
        """Raises OSError."""
        self.moves.refresh(min(self.versions, default=0))
        moved, changed = set[Names](), set[Names]()
        for event in events:
            source, target = _names(event.path), _names(event.target)
            if event.action is FileAction.MOVED:
                changed = {(*target, *one[len(source) :]) if one[: len(source)] == source else one for one in changed}
                moved |= self._note_move(Move(event.at, source, target))
            elif source:
                changed.add(source)
        for names in sorted({*moved, *changed, *self.moves.moved_into(moved | changed)}, key=len):
            self._compare(names, has_new_acl=names in changed)

    def _note_move(self, move: Move) -> set[Names]:
        """Programs save a document by moving the old one away, and deleting it. That is no move to be noted."""
        top = self.mount.real_path
        if _has(top, move.source) and not _has(top, move.target):
            return set()
        paths = (move.source, *self.moves.former_paths(move.source, move.at))
        is_folder = Path(top, *move.target).is_dir()  # files of the versions may lie in a new folder
        if is_folder or any(_has(self._top_of(at), one) for at in reversed(self.versions) for one in paths):
            self.moves.add(move)
            return {move.target}
        return set()

    def _top_of(self, at: int) -> Path:
        return places.whole_version(self.mount.name, at)

    def _compare(self, names: Names, *, has_new_acl: bool) -> None:
        with _along(self.mount.real_path, names) as along:
            exists = len(along) == len(names)
            folders, rights = along[: len(names) - 1], audience.rights_to_read(along[-1]) if exists else ()
            own = {right: audience.audiences(along[-1], right) for right in rights}
            if not exists:  # what was deleted right after its ACL had changed may have been closed
                own = {audience.READ: [audience.Audience(frozenset())] * (has_new_acl and not self.is_late)}
            of_folders = [one for folder in folders for one in audience.audiences(folder, audience.ENTER)]
            is_like_its_folder = all(
                audience.is_no_wider([audience.ANY_CLIENT, *of_folders], checks) for checks in own.values()
            )
            today = {right: [*_way_in(folders), *checks] for right, checks in own.items()}
        paths = self.moves.former_paths(names)
        if has_new_acl and not (is_like_its_folder and any(names[:one] in self.found for one in range(len(names)))):
            paths[names] = math.inf
        for path, had_it_until in paths.items():
            if until := self._open_until(path, had_it_until, names, today):
                self.found[path] = max(until, self.found.get(path, 0))
        is_folder = audience.ENTER in own or (not exists and Path(self.mount.real_path, *BIN_NAMES, *names).is_dir())
        if is_folder and not is_like_its_folder:
            self.found.setdefault(names, NO_VERSION)

    def _open_until(
        self, path: Names, had_it_until: float, now_at: Names, today: dict[int, list[audience.Audience]]
    ) -> int:
        """Return up to when versions give more rights to `path` than `now_at` has today; 0 if none does. The other node
        may have further versions between ours."""
        until = int(min(had_it_until, time.time()))
        has_left_share = any(is_within(path, one) and not is_within(now_at, one) for one in self.mount.shares)
        for at in sorted((one for one in self.versions if one <= until + CLOCK_ERROR_SECONDS), reverse=True):
            with _along(self._top_of(at), path) as along:
                if len(along) < len(path):
                    continue
                was = {right: [*_way_in(along[:-1]), *audience.audiences(along[-1], right)] for right in today}
            if has_left_share or not all(audience.is_no_wider(was[right], today[right]) for right in today):
                return max(until, at)
            until = at - 1
        return 0


@define
class WithdrawnRights:
    """It works in a thread, because a mount can hang."""

    settings: GuardSettings
    node: str
    work: BackgroundWork = Factory(lambda: BackgroundWork(5))
    _waiting: list[FileEvent] = Factory(list)
    _recent: deque[FileEvent] = Factory(deque)
    _versions: Collection[int] = ()
    _moves: dict[str, Moves] = Factory(dict)

    @property
    def failure(self) -> str:
        """Why versions still give a withdrawn right."""
        return self.work.failure and f"withdrawn rights cannot be hidden: {self.work.failure}"

    def turn(self, heard: deque[FileEvent], versions: Sequence[int]) -> None:
        """Take the moves and the changes of ACLs out of `heard`. `versions`: those that were mounted lately."""
        if heard or self._waiting or (self._recent and versions != self._versions):
            self.work.start(lambda: self._work(heard, versions))

    def _work(self, heard: deque[FileEvent], seen: Sequence[int]) -> None:
        self._waiting += [heard.popleft() for _ in range(len(heard))]
        while self._recent and abs(time.time() - self._recent[0].at) > MOUNTING_SECONDS:
            self._recent.popleft()
        mounted = mount_points()
        versions = sorted({at for _, at in filter(None, map(places.version_of_folder, mounted))})
        first_new = min((at for at in versions if at not in self._versions), default=math.inf)
        again = [one for one in self._recent if one.at >= first_new - CLOCK_ERROR_SECONDS]
        for mount in (one for one in self.settings.mounts if one.real_path in mounted):
            for events, is_late in ((again, True), (self._waiting, False)):
                if own := [one for one in events if one.path.partition("/")[0] == mount.name]:
                    moves = self._moves.setdefault(mount.name, Moves(mount.real_path, self.node))
                    comparison = Comparison(mount, versions, moves, is_late)
                    comparison.run(own)
                    _hide(mount.name, comparison.found, max(one.at for one in own))
        self._recent += self._waiting
        self._waiting, self._versions = [], versions


def _hide(mount: str, found: dict[Names, int], at: float) -> None:
    if len(found) > MOST_AT_ONCE:
        found = dict.fromkeys(fewer_paths(found, MOST_AT_ONCE), max(found.values()))
    known = hiding.read_hidings()
    has = {one.names: one for one in known if one.mount == mount and one.is_hidden and one.until}
    news = {
        names: until
        for names, until in found.items()
        if names not in has or until > has[names].until or int(at) > has[names].at
    }
    if news:
        hiding.learn(decide(known, mount, one, at, is_hidden=True, until=news[one]) for one in news)
        log(f"a client has withdrawn rights to {len(news)} paths, such as {os.fsencode('/'.join(min(news)))!r}")
