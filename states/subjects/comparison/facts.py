"""What one node would show to clients, as far as it comes from the node's own files."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import Factory, frozen

Settings = Mapping[str, str]


@frozen
class Account:
    """A user or a group. `is_local`: it is in /etc, and does not come from a directory."""

    number: int
    primary_group: int | None = None
    members: frozenset[str] = frozenset()
    is_local: bool = True


@frozen
class SambaLogin:
    """A user's entry in Samba's password database. `fingerprint` stands for the password, and can be compared only
    within one comparison."""

    sid: str
    fingerprint: str
    is_disabled: bool


@frozen
class Place:
    """Where a file really is, behind all links."""

    path: str
    is_replicated: bool


@frozen
class NodeSetup:
    """The accounts, units, shares and exports of one node. None, or a missing key, means that the part was not read."""

    node: str
    users: Mapping[str, Account] = Factory(dict)
    groups: Mapping[str, Account] = Factory(dict)
    units: Mapping[str, Settings] = Factory(dict)
    """User, Group and SupplementaryGroups of each unit."""
    owners: frozenset[tuple[int, int]] = frozenset()
    """The uid and gid of files near the top of the mount."""
    samba: Mapping[str, Settings] | None = None
    """The sections of smb.conf by their names in lower case, without what has its default."""
    logins: Mapping[str, SambaLogin] | None = None
    exports: Mapping[str, Settings] | None = None
    """For each folder, the options of each client."""
    places: Mapping[str, Place] = Factory(dict)
    """Of "settings", "passwords", "secrets", "state" and "exports"."""
    unread: tuple[str, ...] = ()
    """Why a part is missing."""
    replicated_folders: frozenset[str] = frozenset()
    """The paths of shares and exports that lead to the replicated disk, also through a link or a bind mount."""

    def is_replicated(self, part: str) -> bool:
        """Whether this part lies on the replicated disk. `part`: a key of `places`."""
        return part in self.places and self.places[part].is_replicated

    def shares(self) -> dict[str, Settings]:
        """Each share of files, with what it inherits from [global]."""
        sections = dict(self.samba or {})
        inherited = sections.pop("global", {})
        return {name: {**inherited, **own} for name, own in sections.items() if own.get("printable") != "Yes"}


@frozen
class Comparison:
    """The setups of two nodes that are compared. `other` should be like `model`. `model_serves`: the model alone
    serves, so the files have its uids and gids. `described_shares`: those of cluster.toml, in lower case, which `up`
    keeps alike. `has_one_identity`: the pair keeps its users and its SID itself."""

    model: NodeSetup
    other: NodeSetup
    mounts: tuple[str, ...]
    model_serves: bool = True
    described_shares: frozenset[str] = frozenset()
    has_one_identity: bool = False

    @property
    def both(self) -> tuple[NodeSetup, NodeSetup]:
        """The two setups, the model first."""
        return self.model, self.other

    def moves_along(self, part: str) -> bool:
        """Whether either node has this part on the replicated disk. Only the node that has the mount can read such a
        part, so it is not compared."""
        return any(one.is_replicated(part) for one in self.both)

    def is_on_mounts(self, path: str) -> bool:
        """Whether a folder is on the replicated disk."""
        leads_there = any(path.rstrip("/") in one.replicated_folders for one in self.both)
        return leads_there or any(f"{path}/".startswith(f"{mount}/") for mount in self.mounts)

    def contrast(self, of_model: object, of_other: object) -> str:
        """Return the two nodes' values as the evidence of a problem."""
        return f"{of_model} on {self.model.node}, {of_other} on {self.other.node}"
