"""What a source of files gives to the placer, and what it gets back."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from enum import Enum
from typing import Protocol

from attrs import frozen

from orchestrator.subjects.placing.on_node import PlacingAction, Reason
from orchestrator.subjects.placing.rights import SavedRights


class FileKind(Enum):
    """The type of a file. `SPECIAL`: a device or a pipe, which is never placed."""

    FILE = "file"
    FOLDER = "folder"
    LINK = "link"
    SPECIAL = "special"


@frozen(eq=False)
class SourceFile:
    """A file, with all its hard links in `paths`. These are below the mount, whose own path is empty.

    `times`: of the last access and the last change, in nanoseconds. `data_bytes`: its size without holes. `sha256`: of
    its `ranges` (offset, length), outside which it has only zeros. `target`: of a symbolic link. `is_complete`: the
    source has all its data."""

    kind: FileKind
    paths: tuple[str, ...]
    rights: SavedRights
    times: tuple[int, int] | None
    size: int = 0
    data_bytes: int = 0
    sha256: str = ""
    ranges: tuple[tuple[int, int], ...] = ()
    target: str = ""
    is_complete: bool = True


Pieces = Iterable[tuple[int, bytes]]
"""The data of a file, each piece with its offset, in rising order. What is left out is zeros."""


class FileSource(Protocol):
    """A source of files for one mount. It has to give the same files in the same order each time that it is opened,
    because the record on the node knows them by their positions."""

    @property
    def files(self) -> Sequence[SourceFile]:
        """The files to place."""
        ...

    def folder(self, path: str) -> SourceFile:
        """Return the folder at `path`, which is the top folder or any folder above one of the files."""
        ...

    def read(self, files: Sequence[SourceFile]) -> Iterator[Pieces]:
        """Yield the data of each of these files. They are in the order of the property `files`, and each is read before
        the next is asked for."""
        ...


@frozen
class Placement:
    """What becomes of one name. `placed_as`: where it is in the mount; "" if it is not there. `detail`: the system's
    message, or the name that `reason` is about."""

    path: str
    kind: FileKind
    action: PlacingAction
    placed_as: str = ""
    reason: Reason | None = None
    detail: str = ""

    @property
    def is_written(self) -> bool:
        """Whether this run creates the name."""
        return self.action in (PlacingAction.NEW, PlacingAction.BESIDE)
