"""Finds damaged files by comparing a version with a later one, or with the present. Runs on a node.

No folder stays open, so that a version can give way and a service can move meanwhile.
"""

from __future__ import annotations

import os
import random
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from orchestrator.subjects.ransomware.samples import GONE, Damage, NewFiles, read_sample
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from states.subjects.ransomware.damage import ALARM_WEIGHT, is_in_backup_bundle, may_be_damaged, weigh_damage

CLOCK_MARGIN_SECONDS = 300
"""The other node may have set a ctime."""
Listing = dict[str, os.DirEntry[str]]


def _listing(top: Path, folder: str) -> Listing:
    """It reads no inode."""
    try:
        with os.scandir(top / folder) as entries:
            return {one.name: one for one in entries if folder or one.name not in HIDDEN_FOLDERS}
    except OSError as error:
        if error.errno not in GONE:
            raise
        return {}


def _folders(listing: Listing) -> Listing:
    return {name: one for name, one in listing.items() if one.is_dir(follow_symlinks=False)}


def _changed_names(listing: Listing, after: float) -> set[str]:
    changed = set()
    for name, one in listing.items():
        try:
            if one.stat(follow_symlinks=False).st_ctime > after:
                changed.add(name)
        except OSError as error:
            if error.errno not in GONE:
                raise
    return changed


def find_damage(old_top: Path, new_top: Path, since: float, deadline: float | None = None) -> Iterator[Damage]:
    """Yield the files of `old_top`, which is the version of `since`, that are or may be damaged in `new_top`. Paths are
    relative to the tops. The old side is read only where the new one has a later ctime, which no client can set.

    `deadline`: of time.monotonic(). The order is random, so a comparison that is cut short has seen a sample."""
    dice, folders = random.Random(), [("", "")]  # noqa: S311 - no secret
    while folders and (deadline is None or time.monotonic() < deadline):
        at = dice.randrange(len(folders))
        folders[at], folders[-1] = folders[-1], folders[at]
        old_folder, new_folder = folders.pop()
        new = _listing(new_top, new_folder)
        changed = _changed_names(new, since - CLOCK_MARGIN_SECONDS)
        old = _listing(old_top, old_folder) if changed else new
        old_folders = _folders(old)
        moved = {one.inode(): name for name, one in old_folders.items() if name not in new}
        for name, one in _folders(new).items():
            old_name = name if name in old_folders else moved.get(one.inode())
            if old_name is not None and not is_in_backup_bundle(name):
                folders.append((f"{old_folder}{old_name}/", f"{new_folder}{name}/"))
        tops = old_top / old_folder, new_top / new_folder
        for damage in _damage_in_folder(*tops, old.keys() - old_folders.keys(), set(new), changed):
            if damage is not None:
                yield Damage(old_folder + damage.path, new_folder + damage.now_at, damage.weight)
            if deadline is not None and time.monotonic() > deadline:
                return


def _damage_in_folder(
    old_folder: Path, new_folder: Path, old: set[str], new: set[str], changed: set[str]
) -> Iterator[Damage | None]:
    """Yield something for each file that was read."""
    read_new = partial(read_sample, new_folder)
    added = NewFiles(read_new)
    for name in changed - old:
        added.add(name)
    for name in sorted(old & changed):
        before, after = read_sample(old_folder, name), read_new(name)
        if before and after and ((weight := weigh_damage(name, before, name, after)) or may_be_damaged(before, after)):
            yield Damage(name, name, weight)
        else:
            yield None
    for name in sorted(old - new) if changed - old else ():
        before = read_sample(old_folder, name)
        yield None if before is None else added.damage_of(name, before)


def damage_up_to_alarm(
    tops: dict[str, tuple[Path, Path]], since: int, deadline: float | None = None
) -> list[tuple[str, float]]:
    """Return damaged paths with their weights, but no more than an alarm needs. `tops`: old and new, by mount."""
    found, weight = list[tuple[str, float]](), 0.0
    for name, (old, new) in tops.items():
        for damage in (one for one in find_damage(old, new, since, deadline) if one.weight):
            found.append((f"{name}/{damage.path}", damage.weight))
            if (weight := weight + damage.weight) >= ALARM_WEIGHT:
                return found
    return found
