"""Finds the files that SMB clients cannot see or use, and proposes better names."""

from __future__ import annotations

import grp
import os
import pwd
import re
import stat
import unicodedata
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any

from orchestrator.subjects.contents.on_node.walk import Walk, WalkedFolder, WalkError, fold_case
from orchestrator.subjects.quotas.on_node.record import SHARE_OWNERS

NOT_UTF8, CHARACTER, ENDING, RESERVED, TWIN = "not-utf-8", "forbidden-character", "forbidden-ending", "reserved", "twin"
LONG_PATH, OWNER, GROUP, BROKEN_LINK = "long-path", "unknown-owner", "unknown-group", "broken-link"
LINK_OUTSIDE, SPECIAL, UNREADABLE = "link-outside", "special-file", "unreadable"

FORBIDDEN = re.compile(r'[<>:"\\|?*\x00-\x1f]')
DEVICE = re.compile(r"(CON|PRN|AUX|NUL|COM[1-9]|LPT[1-9])(?=\.|\Z)", re.IGNORECASE)
UNDECODED = re.compile("[\udc80-\udcff]")
LONGEST_PATH = 256
"""Windows' MAX_PATH, without the drive and the closing zero. It counts units of UTF-16."""
LONGEST_NAME_BYTES, MOST_LINKS, MOST_ITEMS = 255, 40, 100_000


def name_key(name: str) -> str:
    """Names with the same key are one name to clients."""
    return fold_case(unicodedata.normalize("NFC", name))


def fault_of(name: str) -> str:
    """Return the kind of the name's worst fault, or ""."""
    if UNDECODED.search(name):
        return NOT_UTF8
    if FORBIDDEN.search(name):
        return CHARACTER
    return ENDING if name.endswith((" ", ".")) else RESERVED if DEVICE.match(name) else ""


def better_name(name: str, encoding: str, taken: set[str]) -> str:
    """Return a name without a fault whose key is not in `taken`."""
    if UNDECODED.search(name):
        name = re.sub("[\ufffd\x7f-\x9f]", "_", os.fsencode(name).decode(encoding, "replace"))
    name = (
        FORBIDDEN.sub("_", unicodedata.normalize("NFC", name).replace(":", "-").replace("/", "_")).rstrip(" .") or "_"
    )
    if device := DEVICE.match(name):
        name = f"{device[0]}_{name[device.end() :]}"
    parts = re.fullmatch(r"(.+)(\.\w{1,10})", name)
    stem, ending = parts.groups() if parts else (name, "")
    number = 1
    while True:
        tail = f" ({number}){ending}" if number > 1 else ending
        cut = stem.encode()[: LONGEST_NAME_BYTES - len(tail.encode())].decode(errors="ignore")
        if name_key(new := f"{cut}{tail}".rstrip(" .") or "_") not in taken:
            return new
        number += 1


def renames_in(names: Sequence[str], encoding: str) -> Iterator[tuple[str, str, str]]:
    """Yield the kind, the name and a better name for each unfit name of one folder. Of twins, the first in the alphabet
    keeps its name, unless it is in the Mac's form of Unicode."""
    taken, unfit = set(), []
    for name in sorted(names, key=lambda one: (not unicodedata.is_normalized("NFC", one), one)):
        key = name_key(name)
        if kind := fault_of(name) or (TWIN if key in taken else ""):
            unfit.append((kind, name))
        taken.add(key)
    for kind, name in unfit:
        taken.add(name_key(new := better_name(name, encoding, taken)))
        yield kind, name, new


@cache
def _is_known(kind: str, number: int) -> bool:
    try:
        (pwd.getpwuid if kind == OWNER else grp.getgrgid)(number)
    except KeyError:
        return kind == OWNER and number in SHARE_OWNERS
    return True


class _Search:
    """`mount`: where clients have the files, which `walk.top` may be a version of. `items`: the first ones, each as kind,
    path, detail and new name."""

    def __init__(self, walk: Walk, mount: str, encoding: str) -> None:
        self._walk, self._mount, self._encoding = walk, os.path.realpath(mount), encoding
        self.counts: Counter[str] = Counter()
        self.items: list[tuple[str, str, str, str]] = []

    def note(self, kind: str, names: Sequence[str], detail: str = "", new: str = "") -> None:
        self.counts[kind] += 1
        if self.counts[kind] <= MOST_ITEMS:
            self.items.append((kind, "/".join(names), detail, new))

    def search(self, start: Sequence[str], share_depth: int) -> None:
        last, listed, used = None, list[str](), 0
        for folder, name, found in self._walk.below(start):
            if folder is not last:
                self._check_names(last, listed)
                last, listed, used = folder, [], sum(_length(one) + 1 for one in folder.names[share_depth:])
            listed.append(name)
            if (used <= LONGEST_PATH + 1 or len(folder.names) == len(start)) and used + _length(name) > LONGEST_PATH:
                self.note(LONG_PATH, (*folder.names, name), f"{used + _length(name)} characters")
            self._check_entry(folder, name, found, share_depth, is_first=len(folder.names) == len(start))
        self._check_names(last, listed)

    def _check_names(self, folder: WalkedFolder | None, listed: Sequence[str]) -> None:
        for kind, name, new in renames_in(listed, self._encoding):
            self.note(kind, (*(folder.names if folder else ()), name), new=new)

    def _check_entry(
        self, folder: WalkedFolder, name: str, found: os.stat_result, share_depth: int, *, is_first: bool
    ) -> None:
        """A folder stands for all in it that has the same unknown owner."""
        for kind, own, above in (
            (OWNER, found.st_uid, folder.found.st_uid),
            (GROUP, found.st_gid, folder.found.st_gid),
        ):
            if (is_first or own != above) and not _is_known(kind, own):
                self.note(kind, (*folder.names, name), f"number {own}")
        if stat.S_ISLNK(found.st_mode):
            try:
                target = os.readlink(name, dir_fd=folder.descriptor)
            except FileNotFoundError:  # a client has deleted it
                return
            if kind := self._fault_of_link(folder.names, target, share_depth):
                self.note(kind, (*folder.names, name), f"leads to {target}")
        elif not (stat.S_ISREG(found.st_mode) or stat.S_ISDIR(found.st_mode)):
            what = {stat.S_IFIFO: "a pipe", stat.S_IFSOCK: "a socket"}.get(stat.S_IFMT(found.st_mode), "a device")
            self.note(SPECIAL, (*folder.names, name), what)

    def _fault_of_link(self, folder: Sequence[str], target: str, share_depth: int) -> str:
        """Follows the link as a client would in the mount, but reads `walk.top` in the place of that."""
        mount = self._mount.strip("/").split("/")
        share = [*mount, *folder[:share_depth]]
        here, waiting, links = [] if target.startswith("/") else [*mount, *folder], target.split("/"), 0
        while waiting:
            name = waiting.pop(0)
            if name in ("", ".", ".."):
                here = here[:-1] if name == ".." else here
                continue
            here.append(name)
            is_inside = here[: len(mount)] == mount
            path = "/".join((os.path.realpath(self._walk.top), *here[len(mount) :]) if is_inside else ("", *here))
            if not os.path.lexists(path) or links > MOST_LINKS:
                return BROKEN_LINK
            if os.path.islink(path):  # noqa: PTH114 - as the others
                links, further = links + 1, os.readlink(path)  # noqa: PTH115 - a Path would drop names
                here, waiting = [] if further.startswith("/") else here[:-1], [*further.split("/"), *waiting]
        return "" if here[: len(share)] == share else LINK_OUTSIDE


def _length(name: str) -> int:
    return len(name) if name.isascii() else len(name.encode("utf-16-le", "surrogatepass")) // 2


def run(top: str, hidden: list[str], mount: str, starts: list[tuple[list[str], int]], encoding: str) -> dict[str, Any]:
    """Search below each of `starts`, which has the folder's names, and how many of them lead to its share."""
    walk = Walk(top, hidden)
    search = _Search(walk, mount, encoding)
    for names, share_depth in starts:
        try:
            search.search(names, share_depth)
        except (FileNotFoundError, NotADirectoryError) as error:
            raise WalkError(f"{'/'.join((mount, *names))} is no folder") from error
    for path, why in walk.unread:
        search.note(UNREADABLE, [path], why)
    return {"seen": walk.seen, "counts": search.counts, "items": search.items}
