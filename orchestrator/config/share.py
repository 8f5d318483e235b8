"""The sections [share.NAME] of cluster.toml. `validate_shares` checks them."""

from __future__ import annotations

from attrs import Factory, frozen

STATE_FOLDER = ".orchestrate"
"""At the top of a mount. It has the file server's own state, which no client may reach."""
HIDDEN_FOLDERS = (STATE_FOLDER, ".ctdb", "lost+found")
EVERY_USER = "*"


@frozen
class ShareSection:
    """[share.NAME]: A folder that Samba [serves](shares.md) as `NAME`. A share of a `[filesystem.NAME]` without `read`,
    `write` and `guests` gets only its `options`: its folder, its rights and its safety are left to you."""

    filesystem: str = ""
    """The file system that has the folder. Empty: the only one. Values: a [filesystem.NAME]."""
    path: str = ""
    """The folder. `"."`: the whole mount. Empty: `NAME` in a service, the whole of a file system. Values: path inside
    the mount."""
    options: dict[str, str] = Factory(dict)
    """More lines of smb.conf(5). Values: table: option to text."""
    service: str = ""
    """The service whose mount has the folder. Empty: the only one with a mount. Values: a [service.NAME]."""
    read: list[str] = Factory(list)
    """Who may only read. Values: `"USER"`, `"@GROUP"`, or `"*"` for every user."""
    write: list[str] = Factory(list)
    """Who may read and write. Without `read`, `write` and `guests`, every user may. Values: as `read`."""
    guests: str = ""
    """What everybody may do, also without a password. Empty: nothing. Values: `"read"`, `"write"`."""
    sync: bool = True
    """Samba answers only when a change is on the disks. `false` is faster, and
    [can damage files](samba.md#what-confirmed-means) at a take-over. Values: boolean."""

    @property
    def is_managed(self) -> bool:
        """`up` makes its folder, and sets its rights and its safety."""
        return bool(self.service or self.read or self.write or self.guests)

    @property
    def folder_names(self) -> tuple[str, ...]:
        """The folders from the mount down to the share; none for the whole mount."""
        return tuple(name for name in self.path.split("/") if name not in ("", "."))
