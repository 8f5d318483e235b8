"""What the guard of a node knows of cluster.toml. It has a small file of its own, and never has to ask the other node."""

from __future__ import annotations

import json
from pathlib import Path

from attrs import asdict, frozen

from orchestrator.subjects.versions.section import VersionsSection


@frozen
class VersionedMount:
    """A mounted file system that has versions. `volume`: "GROUP/VOLUME" if the file system lies on LVM above DRBD.
    `shares`: the folder of each share in it that lies in another share."""

    name: str
    path: str
    volume: str = ""
    shares: tuple[tuple[str, ...], ...] = ()

    @property
    def real_path(self) -> str:
        """The mount's path on this node, with the links above it resolved. The mount itself is not touched, because it
        may hang."""
        path = Path(self.path)
        return str(path.parent.resolve() / path.name)


@frozen
class GuardSettings:
    """The settings of a node's guard. `volumes`: "GROUP/VOLUME" below DRBD on each node, or "" if its disk is no
    logical volume. `invalid_users`: each such list that the options of a share have, and None for shares without one."""

    rules: VersionsSection
    volumes: dict[str, str]
    mounts: tuple[VersionedMount, ...]
    resource: str = ""
    invalid_users: tuple[str | None, ...] = ()
    smb_conf: str = ""

    def to_json(self) -> str:
        """Return the text of the settings file on the nodes."""
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> GuardSettings:
        """Parse the text that `to_json` returns."""
        found = json.loads(text)
        mounts = tuple(
            VersionedMount(**one | {"shares": tuple(map(tuple, one.get("shares", ())))}) for one in found["mounts"]
        )
        more = found.get("resource", ""), tuple(found.get("invalid_users", ())), found.get("smb_conf", "")
        return cls(VersionsSection(**found["rules"]), found["volumes"], mounts, *more)
