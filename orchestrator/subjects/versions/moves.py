"""The record of moved files, by which the guard finds the names that a file has in the versions. Runs on a node.

Each node has one file of it on the replicated disk, because a client may move a file on one node, and close it on the other.
"""

from __future__ import annotations

import json
import math
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from attrs import Factory, define

from orchestrator.subjects.shares.section import STATE_FOLDER
from orchestrator.subjects.versions.copy_back import Names
from orchestrator.subjects.versions.node_tools import replace_file

PREFIX = "moves."
SPARE_SECONDS = 86400
"""The other node may have an older version, and the file is written anew only so often."""


class Move(NamedTuple):
    """Both paths lead from the top of the mount."""

    at: float
    source: Names
    target: Names


def _read(file: Path) -> Iterator[Move]:
    for line in file.read_bytes().splitlines():
        with suppress(ValueError):  # a power cut has torn this line
            at, source, target = json.loads(line)
            yield Move(at, tuple(source), tuple(target))


@define
class Moves:
    """The moves in the file system at `top`. Each method raises OSError."""

    top: str
    node: str
    _by_target: dict[Names, set[Move]] = Factory(lambda: defaultdict(set))
    _sizes: dict[Path, int] = Factory(dict)

    @property
    def _own_file(self) -> Path:
        return Path(self.top, STATE_FOLDER, f"{PREFIX}{self.node}")

    def refresh(self, oldest_version: int) -> None:
        """Read what either node has added, and forget the moves that no version needs."""
        sizes = {one: one.stat().st_size for one in self._own_file.parent.glob(f"{PREFIX}*")}
        if sizes == self._sizes:
            return
        found = {one: list(_read(one)) for one in sizes}
        own = found.get(self._own_file, [])
        if own and own[0].at < oldest_version - 2 * SPARE_SECONDS:
            kept = (one for one in own if one.at >= oldest_version - SPARE_SECONDS)
            replace_file(self._own_file, "".join(f"\n{json.dumps(one)}" for one in kept), durably=True)
        self._sizes, self._by_target = sizes, defaultdict(set)
        for move in (one for moves in found.values() for one in moves):
            self._by_target[move.target].add(move)

    def add(self, move: Move) -> None:
        """Note a move for both nodes."""
        if move not in self._by_target[move.target]:
            self._by_target[move.target].add(move)
            with self._own_file.open("a") as file:
                added = file.write(f"\n{json.dumps(move)}")
            self._sizes[self._own_file] = self._sizes.get(self._own_file, 0) + added

    def former_paths(self, names: Names, before: float = math.inf) -> dict[Names, float]:
        """Return the paths that a file has had, each with the last time at which it had that path."""
        found: dict[Names, float] = {}
        pending = [(names, before)]
        while pending:
            path, until = pending.pop()
            moves = (one for depth in range(len(path)) for one in self._by_target.get(path[: depth + 1], ()))
            for move in moves:
                former = (*move.source, *path[len(move.target) :])
                if found.get(former, 0) < move.at <= until:
                    found[former] = move.at
                    pending.append((former, move.at))
        return found

    def moved_into(self, folders: set[Names]) -> set[Names]:
        """Return the present paths of what was moved into these folders, also while they had other names."""
        present = {former: one for one in folders for former in (*self.former_paths(one), one)}
        return {
            (*present[target[:depth]], *target[depth:])
            for target in self._by_target
            for depth in range(1, len(target))
            if target[:depth] in present
        }
