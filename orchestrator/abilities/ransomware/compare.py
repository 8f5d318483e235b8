"""Finds damaged files by comparing a version with a later one, or with the present. Runs on a node.

No folder stays open, so that a version can give way and a service can move meanwhile.
"""

from __future__ import annotations

import os
import random
import stat
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from orchestrator.abilities.ransomware.samples import GONE, Damage, NewFiles, read_sample
from orchestrator.config.share import HIDDEN_FOLDERS
from states.abilities.ransomware.damage import ALARM_WEIGHT, is_in_backup_bundle, weigh_damage
from states.abilities.versions.room import DAY_SECONDS

Listing = dict[str, os.stat_result]


def _listing(top: Path, folder: str) -> Listing:
    found: Listing = {}
    try:
        with os.scandir(top / folder) as entries:
            names = [one.name for one in entries if folder or one.name not in HIDDEN_FOLDERS]
    except OSError as error:
        if error.errno not in GONE:
            raise
        return found
    for name in names:
        try:
            found[name] = os.lstat(f"{top}/{folder}{name}")
        except OSError as error:
            if error.errno not in GONE:
                raise
    return found


def _of_kind(listing: Listing, kind: int) -> Listing:
    return {name: one for name, one in listing.items() if stat.S_IFMT(one.st_mode) == kind}


def find_damage(old_top: Path, new_top: Path, since: float, deadline: float | None = None) -> Iterator[Damage]:
    """Yield the files of `old_top`, which is the version of `since`, that are damaged in `new_top`. Paths are relative
    to the tops. The old side is read only where the new one has a later ctime, which no client can set.

    `deadline`: of time.monotonic(). The order is random, so a comparison that is cut short has seen a sample."""
    dice, changed_after = random.Random(), since - DAY_SECONDS  # noqa: S311 - no secret
    folders = [("", "", True)]
    while folders and (deadline is None or time.monotonic() < deadline):
        at = dice.randrange(len(folders))
        folders[at], folders[-1] = folders[-1], folders[at]
        old_folder, new_folder, has_changed = folders.pop()
        new = _listing(new_top, new_folder)
        has_changed = has_changed or any(one.st_ctime > changed_after for one in new.values())
        old = _listing(old_top, old_folder) if has_changed else new
        old_folders = _of_kind(old, stat.S_IFDIR)
        moved = {one.st_ino: name for name, one in old_folders.items() if name not in new}
        for name, one in _of_kind(new, stat.S_IFDIR).items():
            old_name = name if name in old_folders else moved.get(one.st_ino)
            if old_name is not None and not is_in_backup_bundle(name):
                folders.append((f"{old_folder}{old_name}/", f"{new_folder}{name}/", one.st_ctime > changed_after))
        tops, files = (old_top / old_folder, new_top / new_folder), (_of_kind(one, stat.S_IFREG) for one in (old, new))
        for damage in _damage_in_folder(*tops, *files) if has_changed else ():
            if deadline is not None and time.monotonic() > deadline:
                return
            if damage is not None:
                yield Damage(old_folder + damage.path, new_folder + damage.now_at, damage.weight)


def _damage_in_folder(old_folder: Path, new_folder: Path, old: Listing, new: Listing) -> Iterator[Damage | None]:
    """Yield something for each file that was read."""
    read_new = partial(read_sample, new_folder)
    added = NewFiles(read_new)
    for name in new.keys() - old.keys():
        added.add(name)
    for name, was in old.items():
        now = new.get(name)
        if now is None and not added.has_any_beside(name):
            continue
        if now is not None and (now.st_ino, now.st_ctime_ns) == (was.st_ino, was.st_ctime_ns):
            continue
        before, after = read_sample(old_folder, name), now and read_new(name)
        if before is not None and now is None:
            yield added.damage_of(name, before)
        else:
            weight = weigh_damage(name, before, name, after) if before and after else 0
            yield Damage(name, name, weight) if weight else None


def damage_up_to_alarm(
    tops: dict[str, tuple[Path, Path]], since: int, deadline: float | None = None
) -> list[tuple[str, float]]:
    """Return damaged paths with their weights, but no more than an alarm needs. `tops`: old and new, by mount."""
    found, weight = list[tuple[str, float]](), 0.0
    for name, (old, new) in tops.items():
        for damage in find_damage(old, new, since, deadline):
            found.append((f"{name}/{damage.path}", damage.weight))
            if (weight := weight + damage.weight) >= ALARM_WEIGHT:
                return found
    return found
