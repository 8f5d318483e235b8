"""Restores the files of an incident, and no others. Runs on a node that serves, as root."""

from __future__ import annotations

import json
import math
import os
import stat
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import chain
from pathlib import Path

from attrs import Factory, define

from orchestrator.subjects.placing.finish import finish_writing
from orchestrator.subjects.placing.on_node import opened
from orchestrator.subjects.placing.todays_rights import WHY_CLOSED
from orchestrator.subjects.ransomware import records
from orchestrator.subjects.ransomware.compare import find_damage
from orchestrator.subjects.ransomware.samples import NewFiles, read_sample
from orchestrator.subjects.ransomware.watch import LEAD_SECONDS
from orchestrator.subjects.recycle.bin import Deleted, files_in, open_bin, put_back
from orchestrator.subjects.recycle.former_folders import FormerFolders
from orchestrator.subjects.shares.section import BIN_NAMES, STATE_FOLDER
from orchestrator.subjects.versions.copy_back import CLOSED, FAILED, KEPT, NEW, Changes, CopyBack, folder_at, status_of
from orchestrator.subjects.versions.hiding import withdrawn_paths
from orchestrator.subjects.versions.node_tools import read_note, replace_file, sync_paths
from orchestrator.subjects.versions.places import whole_version
from states.subjects.ransomware.damage import FileSample, looks_saved_again, may_be_damaged, weigh_damage
from states.subjects.ransomware.incident import RansomwareIncident, last_good_version

REPORT_DELAY_SECONDS = 2.0
"""An event gets its time when the guard reads it."""
LOCK_OUT_SECONDS = 10.0
LOST = "no version has it"


def _status(top: Path, path: str) -> os.stat_result | None:
    *folders, name = path.split("/")
    with opened(str(top), os.O_RDONLY | os.O_DIRECTORY) as start, folder_at(start, folders) as folder:
        return status_of(folder, name)


def _stopped_at(incident: RansomwareIncident) -> float:
    if incident.client is None:
        return math.inf
    return max((incident.noticed_at, *(one.at for one in incident.touches))) + LOCK_OUT_SECONDS


@define
class Undo:
    """The plan for one mount. Paths are relative to it. `sources`: the version from which each one comes back.
    `leftovers`: each unreadable file that is removed, with the path that it has replaced. `kept`: files that stay as
    they are, with the reason. `from_bin`: files whose last good state only the recycle bin has."""

    mount: str
    top: Path
    versions: Sequence[int]
    sources: dict[str, int] = Factory(dict)
    leftovers: dict[str, str] = Factory(dict)
    kept: dict[str, str] = Factory(dict)
    from_bin: dict[str, Deleted] = Factory(dict)

    @property
    def _unfinished_file(self) -> Path:
        return self.top / STATE_FOLDER / records.UNFINISHED_NAME

    def _old_top(self, at: int) -> Path:
        return whole_version(self.mount, at)

    def plan(
        self,
        incidents: Sequence[RansomwareIncident],
        others: Sequence[RansomwareIncident] = (),
        *,
        compares: bool = True,
    ) -> None:
        """`others`: incidents that are decided by themselves, so their files stay. Without `compares`, only an incident
        without a client has all files compared.

        A node that has lost its power has also lost what it had seen, so the comparison finds the damage. The clients'
        touches add the deleted files, and those that are too young for a judgement. A file that an interrupted restore
        has begun to write looks undamaged, so its plan counts, too."""
        spared = self._touched_paths(others) - self._touched_paths(incidents)
        for incident in (one for one in incidents if one.client is not None):
            self._plan_by_touches(incident)
        if compared := [one for one in incidents if compares or one.client is None]:
            self._plan_by_comparison(compared, spared)
        begun = json.loads(read_note(self._unfinished_file) or "{}")
        self.sources |= {path: at for path, at in begun.items() if at in self.versions}
        self.sources = {path: at for path, at in self.sources.items() if path not in self.from_bin}
        self.kept = {path: why for path, why in self.kept.items() if path not in self.sources | self.leftovers}

    def _touched_paths(self, incidents: Sequence[RansomwareIncident]) -> set[str]:
        paths = (path for one in incidents for touch in one.touches for path in (touch.path, touch.target))
        return {rest for name, _, rest in (path.partition("/") for path in paths) if name == self.mount}

    def _plan_by_comparison(self, incidents: Sequence[RansomwareIncident], spared: set[str]) -> None:
        """Each file comes from the last version in which it is good. The newest version knows the younger files."""
        good = last_good_version(min(incidents, key=lambda one: one.began_at), self.versions)
        for first in () if good is None else dict.fromkeys((good, max(self.versions))):
            for damage in find_damage(self._old_top(first), self.top, first):
                if damage.path in spared or not (damage.weight or self._was_changed_during(damage.path, incidents)):
                    continue
                if damage.path not in self.sources:
                    self.sources[damage.path] = self._last_good(damage.path, first)
                if damage.now_at != damage.path:
                    self.leftovers[damage.now_at] = damage.path

    def _was_changed_during(self, path: str, incidents: Sequence[RansomwareIncident]) -> bool:
        """At any other time, a colleague has emptied the file, or has given it another format."""
        found = _status(self.top, path)
        return found is not None and any(
            one.began_at - LEAD_SECONDS <= found.st_ctime <= _stopped_at(one) for one in incidents
        )

    def _last_good(self, path: str, first: int) -> int:
        before = read_sample(self._old_top(first), path)
        for at in sorted((at for at in self.versions if at > first), reverse=True):
            later = read_sample(self._old_top(at), path)
            if before and later and not (may_be_damaged(before, later) or weigh_damage(path, before, path, later)):
                return at
        return first

    def _plan_by_touches(self, incident: RansomwareIncident) -> None:
        first_at, first_names, new = dict[str, float](), dict[str, str](), NewFiles(partial(read_sample, self.top))
        for at, *paths in incident.touches:
            path, target = (one.partition("/")[2] for one in paths)
            if paths[0].partition("/")[0] == self.mount:
                for one in filter(None, (path, target)):
                    first_at.setdefault(one, at)
                if target:
                    first_names[target] = first_names.pop(path, path)
        sources = {path: self._version_before(path, at) for path, at in first_at.items()}
        for path in (path for path, at in sources.items() if at is None):
            new.add(path)
        self._plan_from_bin(first_at, sources, new)
        moved_to = {first: last for last, first in first_names.items() if sources[last] is None}
        for path, version in sources.items():
            if version is not None:
                self._plan_file(path, version, moved_to.get(path), new, _stopped_at(incident))
        for path in (path for path, at in sources.items() if at is None):
            self._plan_new_file(path, first_at[path])

    def _plan_from_bin(self, first_at: dict[str, float], sources: dict[str, int | None], new: NewFiles) -> None:
        """Ransomware that writes a new file deletes the original, which may be younger than any version."""
        gone = {path: at for path, at in first_at.items() if _status(self.top, path) is None}
        with open_bin(str(self.top)) as top:
            folders = () if top is None else {tuple(path.split("/")[:-1]) for path in gone}
            deleted = sorted(one for folder in folders for one in files_in(top or 0, folder, below=False))
        for file in deleted:
            path, kept = "/".join(file.former_names), "/".join((*BIN_NAMES, *file.names))
            if path not in gone or path in self.from_bin or file.at < gone[path] - LOCK_OUT_SECONDS:
                continue
            sample, found = read_sample(self.top, kept), _status(self.top, kept)
            if sample is None or found is None or not self._is_newer_and_good(path, sources[path], sample, found):
                continue
            self.from_bin[path] = file
            if damage := new.damage_of(path, sample):
                self.leftovers[damage.now_at] = path

    def _is_newer_and_good(self, path: str, at: int | None, sample: FileSample, found: os.stat_result) -> bool:
        if at is None or (before := read_sample(self._old_top(at), path)) is None:
            return not sample.is_noise
        was = _status(self._old_top(at), path)
        return was is not None and was.st_mtime_ns != found.st_mtime_ns and looks_saved_again(before, sample)

    def _version_before(self, path: str, touched_at: float) -> int | None:
        """A version is dated a moment before its freeze, so the last one may have the damage already."""
        earlier = sorted((at for at in self.versions if at <= touched_at), reverse=True) or sorted(self.versions)[:1]
        having = {at: found for at in earlier[:2] if (found := _status(self._old_top(at), path))}
        if earlier and earlier[0] not in having and touched_at - earlier[0] > 300:
            return None
        untouched = (at for at, found in having.items() if found.st_ctime < touched_at - REPORT_DELAY_SECONDS)
        readable = (
            at for at in having if (sample := read_sample(self._old_top(at), path)) is None or sample.is_ordered
        )
        oldest = (at for at in earlier[:2][-1:] if at in having)  # otherwise the attack has made that file
        return next(chain(untouched, readable, oldest), None)

    def _plan_file(self, path: str, at: int, moved_to: str | None, new: NewFiles, stopped_at: float) -> None:
        before, now = read_sample(self._old_top(at), path), _status(self.top, path)
        if before is None:  # a folder or a link
            if now is None:
                self.sources[path] = at
            return
        if now is not None:
            after = read_sample(self.top, path)
            is_damaged = after is not None and weigh_damage(path, before, path, after) > 0
            if not is_damaged and (after is None or now.st_ctime > stopped_at or looks_saved_again(before, after)):
                self.kept[path] = "it was saved since, and is readable"
                return
        elif moved_to is not None and (moved := read_sample(self.top, moved_to)):
            if not (moved_to.startswith(f"{path}.") or weigh_damage(path, before, moved_to, moved)):
                self.kept[moved_to] = "it was only moved"
                return
            self.leftovers[moved_to] = path
        elif damage := new.damage_of(path, before):
            self.leftovers[damage.now_at] = path
        self.sources[path] = at

    def _plan_new_file(self, path: str, touched_at: float) -> None:
        """An unreadable file may be all that is left of its original, so it goes only if a version or the bin has
        that."""
        if (sample := read_sample(self.top, path)) is None or path in self.leftovers or path in self.kept:
            return
        original = path.rpartition(".")[0] if "." in path.rpartition("/")[2][1:] else ""
        if not sample.has_format and original in self.from_bin:
            self.leftovers[path] = original
        elif not sample.has_format and original and (at := self._version_before(original, touched_at)) is not None:
            self.leftovers[path] = original
            if _status(self.top, original) is None:
                self.sources[original] = at
        else:
            self.kept[path] = f"it is unreadable, and {LOST}" if sample.is_noise else f"it is new: {LOST}"

    def carry_out(self, changes: Changes, copier: Callable[..., CopyBack], *, writes: bool) -> None:
        """Count the changes. If `writes`, make them and flush them. `copier`: gets the open tops of a version and of the
        mount, and `withdrawn`."""
        if writes and self.sources:
            replace_file(self._unfinished_file, json.dumps(self.sources), durably=True)
        by_version: dict[int, list[tuple[str, ...]]] = defaultdict(list)
        for path, at in sorted(self.sources.items()):
            by_version[at].append(tuple(path.split("/")))
        with opened(str(self.top), os.O_RDONLY | os.O_DIRECTORY) as top:
            copier(top, top).remove_each(self._leftovers_as_names(set(self.leftovers.values()) - self.from_bin.keys()))
            for at, paths in by_version.items():
                with opened(str(self._old_top(at)), os.O_RDONLY | os.O_DIRECTORY) as old_top:
                    copier(old_top, top, withdrawn=withdrawn_paths(self.mount, at)).restore_each(paths)
            copier(top, top).remove_each(self._leftovers_as_names(self._take_from_bin(changes, writes=writes)))
        for path, why in sorted(self.kept.items()):
            changes.add(KEPT, tuple(path.split("/")), why)
        if writes:
            # first, because only the plan finds a file that a power cut has torn
            finish_writing(
                str(self.top), (one.split("/") for one in (*self.sources, *self.from_bin)), changes.grown_bytes
            )
            changes.grown_bytes.clear()
            if FAILED not in changes.counts and self._unfinished_file.exists():
                self._unfinished_file.unlink()
                sync_paths(self._unfinished_file.parent)

    def _take_from_bin(self, changes: Changes, *, writes: bool) -> set[str]:
        """Return the paths that have come back. The bin may have given way since the plan."""
        back, mount = set[str](), str(self.top)
        former = FormerFolders(self.mount, mount)
        with open_bin(mount) as top:
            for path, file in sorted(self.from_bin.items()) if top is not None else ():
                names = file.former_names
                if writes and not put_back(mount, top or 0, file, names, 0, former):
                    changes.add(FAILED, names, "the recycle bin has given way, or another file has that name now")
                    continue
                back.add(path)
                changes.add(NEW, names)
        for names in former.closed:
            changes.add(CLOSED, names, WHY_CLOSED)
        return back

    def _leftovers_as_names(self, originals: set[str]) -> Iterator[tuple[str, ...]]:
        for path in sorted(self.leftovers.keys() - self.sources.keys()):
            if (
                self.leftovers[path] in originals
                and (found := _status(self.top, path)) is not None
                and stat.S_ISREG(found.st_mode)
            ):
                yield tuple(path.split("/"))
