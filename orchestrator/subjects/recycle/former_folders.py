"""The rights of the folders in which deleted files have lain. Runs on a node, as root.

The bin keeps no folder's rights, and a folder may have been all that protected a file. The versions know those rights,
unless a client has withdrawn one since.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

from attrs import Factory, define

from orchestrator.subjects.placing import audience
from orchestrator.subjects.placing.file_rights import FileRights, read_rights
from orchestrator.subjects.placing.on_node import opened
from orchestrator.subjects.placing.todays_rights import is_same_file, opened_along
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.copy_back import Names
from orchestrator.subjects.versions.covers import FOLDER, folded
from orchestrator.subjects.versions.hiding import read_hidings
from orchestrator.subjects.versions.node_tools import mount_points

NOBODY = audience.Audience(frozenset())


@contextmanager
def _folder(top: str, names: Names) -> Iterator[int | None]:
    with opened(f"{top}/.", FOLDER) as start, opened_along(start, names) as along:
        yield along[-1] if len(along) == len(names) and len(audience.rights_to_read(along[-1])) > 1 else None


def _who_enters(folder: int) -> audience.Audience:
    return audience.posix_audience(folder, audience.ENTER)


@define
class FormerFolders:
    """`name`: of the mount at `top`. `closed`: the paths that have come back for administrators alone. Each method raises
    NodeError and OSError."""

    name: str
    top: str
    closed: list[Names] = Factory(list)
    _withdrawn_at: dict[Names, int] = Factory(
        lambda self: {
            tuple(map(folded, one.names)): one.at
            for one in read_hidings()
            if one.mount == self.name and one.is_hidden and one.until
        },
        takes_self=True,
    )
    _versions: Sequence[int] = Factory(
        lambda self: sorted(
            at for name, at in filter(None, map(places.version_of_folder, mount_points())) if name == self.name
        ),
        takes_self=True,
    )

    @contextmanager
    def _last_known(self, names: Names, deleted_at: float) -> Iterator[tuple[int | None, int]]:
        """Yield the folder in the last version before the deletion, and when a right to it was withdrawn after that."""
        withdrawn_at = self._withdrawn_at.get(tuple(map(folded, names)), 0)
        for at in (one for one in reversed(self._versions) if one <= deleted_at):
            with _folder(str(places.whole_version(self.name, at)), names) as old:
                if old is not None:
                    yield old, withdrawn_at * (withdrawn_at >= at)
                    return
        yield None, withdrawn_at

    def rights_of(self, names: Names, deleted_at: float, target: Names) -> FileRights | None:
        """Return the rights of a folder that is made again at `target`; None if nothing is known of it."""
        with self._last_known(names, deleted_at) as (old, withdrawn_at):
            if withdrawn_at:
                self.closed.append(target)
                return audience.closed_rights(is_folder=True)
            return None if old is None else read_rights(old)

    def would_open(self, file: int, former: Names, deleted_at: float, folders: Sequence[int]) -> bool:
        """Whether somebody could read an open file below these open folders whom its former folders have kept out."""
        checks = [audience.ANY_CLIENT, *map(_who_enters, folders), audience.posix_audience(file, audience.READ)]
        return not audience.is_no_wider(
            checks, (self._gate(former[:depth], deleted_at) for depth in range(1, len(former)))
        )

    def _gate(self, names: Names, deleted_at: float) -> audience.Audience:
        with ExitStack() as stack:
            today = stack.enter_context(_folder(self.top, names))
            old, withdrawn_at = stack.enter_context(self._last_known(names, deleted_at))
            now = audience.ANYBODY if today is None else _who_enters(today)
            if old is not None and today is not None and is_same_file(old, today):
                return now
            if withdrawn_at:
                return now if withdrawn_at <= deleted_at and not now.includes(audience.ANY_CLIENT) else NOBODY
            return now if old is None else _who_enters(old)
