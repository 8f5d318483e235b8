"""What the guard of a node knows of cluster.toml. It has a small file of its own, and never has to ask the other node."""

from __future__ import annotations

import json
from pathlib import Path

from attrs import asdict, frozen

from orchestrator.config.versions import VersionsSection


@frozen
class VersionedMount:
    """`volume`: "GROUP/VOLUME" if the file system lies on LVM above DRBD."""

    name: str
    path: str
    volume: str = ""

    @property
    def real_path(self) -> str:
        """On a node: without links above it. The mount itself is not touched, because it may hang."""
        path = Path(self.path)
        return str(path.parent.resolve() / path.name)


@frozen
class GuardSettings:
    """`volumes`: "GROUP/VOLUME" below DRBD on each node, or "" if its disk is no logical volume."""

    rules: VersionsSection
    volumes: dict[str, str]
    mounts: tuple[VersionedMount, ...]

    def to_json(self) -> str:
        """For the nodes."""
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> GuardSettings:
        """The reverse."""
        found = json.loads(text)
        mounts = tuple(VersionedMount(**one) for one in found["mounts"])
        return cls(VersionsSection(**found["rules"]), found["volumes"], mounts)
