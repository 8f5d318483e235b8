"""Names a safeguard that cluster.toml leaves to its default."""

from __future__ import annotations

from enum import StrEnum

from attrs import frozen


class Safeguard(StrEnum):
    """What a pair has by default. The values are stored beside the journal."""

    COMMON_LOCKS = "common-locks"
    FOLDER = "folder"
    FOLDER_AND_RIGHTS = "folder-and-rights"
    ADMINS = "admins"
    FENCING = "fencing"
    SUBTREE_CHECK = "subtree-check"
    ONLY_NFS4 = "only-nfs4"


@frozen
class AssumedDefault:
    """`name`: of the share, the export or the resource; "" for a key of [samba] or [nfs]."""

    safeguard: Safeguard
    name: str = ""

    def __str__(self) -> str:
        return f"{self.safeguard} {self.name}".rstrip()
