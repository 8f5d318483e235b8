"""Finds the files that SMB clients cannot use, and renames them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial

from attrs import frozen

from orchestrator.config import Config
from orchestrator.subjects.clients.choose import shown_path
from orchestrator.subjects.contents.node_programs import FIND_UNFIT, RENAME, change_on_node, read_on_node
from orchestrator.subjects.contents.trees import Tree, folders_in
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.versions.paths import PathInMount
from orchestrator.transport import Transport


@frozen
class UnfitFile:
    """`kind`: one of `on_node/find_unfit.py`. `path`: as people type it. `new_name`: "" if no name would help."""

    kind: str
    path: str
    path_in_mount: str
    detail: str
    new_name: str


@frozen
class Findings:
    """Those of one mount. `counts`: by kind, also of the files that are too many to list."""

    mount: str
    tree: Tree
    seen: int
    counts: Mapping[str, int]
    files: Sequence[UnfitFile]


def starts_of(config: Config, place: PathInMount, *, is_typed: bool) -> list[tuple[tuple[str, ...], int]]:
    """Return the folders to search, each with the depth of its share. NFS clients can use any name, so a folder that is
    only exported has to be typed."""
    shares = sorted(set(folders_in(config, place.mount, only_shares=True).values()))
    if (is_typed and place.names) or not (config.share or config.export):
        return [
            (
                place.names,
                max((len(one) for one in shares if place.names[: len(one)] == one), default=place.share_depth),
            )
        ]
    return [(one, len(one)) for one in shares if not any(one[: len(top)] == top != one for top in shares)]


async def find_unfit_files(
    config: Config,
    transport: Transport,
    tree: Tree,
    place: PathInMount,
    starts: Sequence[tuple[tuple[str, ...], int]],
    encoding: str,
    show: Callable[[str, int, int], None],
) -> Findings:
    """Raises StepFailedError."""
    request = {"hidden": HIDDEN_FOLDERS, "mount": place.mount_path, "starts": starts, "encoding": encoding}
    progress = partial(show, f"checking {place.mount}")
    found = await read_on_node(transport, tree.node, FIND_UNFIT, progress, top=tree.top, **request)
    tops = {name: "/".join((place.mount_path, *names)) for name, names in folders_in(config, place.mount).items()}
    files = [
        UnfitFile(kind, shown_path(f"{place.mount_path}/{path}", tops), path, detail, new)
        for kind, path, detail, new in found["items"]
    ]
    return Findings(place.mount, tree, found["seen"], found["counts"], sorted(files, key=lambda one: one.path))


async def rename_files(transport: Transport, live: Tree, files: Sequence[UnfitFile]) -> dict[str, str]:
    """Give the files their new names. Returns why each one that has kept its name did so, by its `path`. Raises
    StepFailedError."""
    renames = [(one.path_in_mount, one.new_name) for one in files]
    left = await change_on_node(transport, live.node, "rename the files", RENAME, top=live.top, renames=renames)
    return {one.path: left[one.path_in_mount] for one in files if one.path_in_mount in left}
