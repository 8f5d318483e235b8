"""Measures what takes the room of a file system, and what has grown since an earlier version."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from types import MappingProxyType
from typing import Any

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.node_call import ask_each, printed_by, run_program
from orchestrator.subjects.clients.choose import shown_path
from orchestrator.subjects.contents.node_programs import COUNT_ROOM, read_on_node
from orchestrator.subjects.contents.trees import Tree, Trees, folders_in
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.versions.paths import PathInMount, format_time
from orchestrator.text.sanitize import printable
from orchestrator.transport import Transport

WEEK_SECONDS = 7 * 86400
NO_VERSION_OF_GFS2 = """\
{mount} is on GFS2 and has no version. To read all its files would gather locks that slow a take-over.
  {advice}"""


@frozen
class Use:
    """The room of one share, folder or owner. `growth_bytes`: None without an earlier version."""

    name: str
    bytes: int
    files: int
    growth_bytes: int | None


@frozen
class SizedFile:
    """`path`: as people type it."""

    path: str
    bytes: int
    owner: str


@frozen
class RoomReport:
    """`at`: the time of the version that was read; None for the live files. `since`: that of the earlier version. The
    lists have the largest first. `unread`: why each of some paths could not be read."""

    node: str
    at: int | None
    since: int | None
    size_bytes: int
    free_bytes: int
    total: Use
    shares: list[Use]
    folders: list[Use]
    owners: list[Use]
    largest_files: list[SizedFile]
    unread: dict[str, str]


def choose_trees(config: Config, trees: Trees, mount: str, since: float | None) -> tuple[Tree, Tree | None]:
    """Return what to read, and the earlier version to compare it with: the last one up to `since`, or the one nearest to
    a week back, or else the oldest. Raises ConfigError and StepFailedError."""
    if not (versions := trees.versions.get(mount)):
        if (live := trees.require_live(mount)).is_gfs2:
            turn_on = "Turn versions on, which are read without locks: orchestrate explain versions"
            advice = "To take one: orchestrate room --now" if config.versions else turn_on
            raise ConfigError(NO_VERSION_OF_GFS2.format(mount=mount, advice=advice))
        return live, None
    *earlier, newest = versions
    if since is None:
        return newest, min(earlier, key=lambda one: abs((newest.at or 0) - WEEK_SECONDS - (one.at or 0)), default=None)
    return newest, next((one for one in reversed(earlier) if (one.at or 0) <= since), next(iter(earlier), None))


async def measure_room(
    config: Config,
    transport: Transport,
    trees: Trees,
    place: PathInMount,
    since: float | None,
    show: Callable[[str, int, int], None],
    share_owners: Mapping[str, str] = MappingProxyType({}),
) -> RoomReport:
    """`share_owners`: names for the users that stand for shares. Raises ConfigError and StepFailedError."""
    tree, earlier = choose_trees(config, trees, place.mount, since)
    served = folders_in(config, place.mount)
    shares = {} if place.names else served

    async def count(one: Tree) -> Any:
        progress = partial(show, f"reading {place.mount}" + (f" of {format_time(one.at)}" if one.at else ""))
        request = {"top": one.top, "hidden": HIDDEN_FOLDERS, "names": place.names, "parents": list(shares.values())}
        return await read_on_node(transport, one.node, COUNT_ROOM, progress, **request)

    tops = {name: "/".join((place.mount_path, *names)) for name, names in served.items()}

    def shown(path: str) -> str:
        return shown_path(f"{place.mount_path}/{path}".rstrip("/"), tops)

    if earlier is not None and earlier.node == tree.node and earlier.twin:
        earlier = evolve(earlier, node=earlier.twin)
    at_once = {one.node: one for one in (earlier, tree) if one is not None}  # a node reads one at a time
    counted = await ask_each(at_once, lambda node: count(at_once[node]))
    if (now := counted.pop(tree.node)) is None:
        newer = (
            f" in the version of {format_time(tree.at)}.\n  If it is newer, type the same with --now" if tree.at else ""
        )
        raise ConfigError(f"{printable(shown('/'.join(place.names)))} is no folder{newer}")
    before = None
    if earlier is not None:
        before = counted[earlier.node] if counted else await count(earlier)
        before = before or {"start": "", "folders": {}, "owners": {}}
    numbers = [*now["owners"], *(before["owners"] if before else ())]
    names = await _names_of_users(transport, trees.live.get(place.mount, tree).node, numbers)
    names = {uid: share_owners.get(uid, name) for uid, name in names.items()}
    start, share_paths = now["start"], {name: "/".join(path) for name, path in shares.items()}
    folders = {path: shown(path) for one in (now, before) if one for path in one["folders"] if path != one["start"]}
    inner = [(name, path) for path, name in folders.items() if path not in share_paths.values()]
    in_folders = partial(_uses, now["folders"], before and before["folders"])
    return RoomReport(
        tree.node,
        tree.at,
        earlier.at if earlier else None,
        now["size_bytes"],
        now["free_bytes"],
        in_folders([(shown(start), start)])[0],
        in_folders(list(share_paths.items())),
        in_folders(inner),
        _uses(now["owners"], before and before["owners"], [(name, uid) for uid, name in names.items()]),
        [SizedFile(shown(path), size, names[str(uid)]) for size, path, uid in now["largest"]],
        {shown(path): why for path, why in now["unread"]},
    )


def _uses(
    now: Mapping[str, Sequence[int]], before: Mapping[str, Sequence[int]] | None, named: Sequence[tuple[str, str]]
) -> list[Use]:
    """`named`: each name with its key in the two counts."""
    uses = []
    for name, key in named:
        size, files = now.get(key, (0, 0))
        uses.append(Use(name, size, files, None if before is None else size - before.get(key, (0, 0))[0]))
    return sorted(uses, key=lambda one: (-one.bytes, one.name))


async def _names_of_users(transport: Transport, node: str, numbers: Sequence[str]) -> dict[str, str]:
    """The node that serves is asked, because only it may know the users of a domain."""
    numbers = list(dict.fromkeys(numbers))
    said = printed_by(await run_program(transport, node, ("getent", "passwd", *numbers))) if numbers else ""
    known = {number: name for name, number in re.findall(r"^([^:\n]*):[^:]*:(\d+):", said, re.MULTILINE)}
    return {number: known.get(number, f"uid {number}") for number in numbers}
