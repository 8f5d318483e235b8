"""The sections [share.NAME] of cluster.toml. `validate.py` checks them."""

from __future__ import annotations

import re

from attrs import Factory, frozen

STATE_FOLDER = ".orchestrate"
"""At the top of a mount. It has the file server's own state, which no client may reach."""
BIN_NAMES = (STATE_FOLDER, "bin")
HIDDEN_FOLDERS = (STATE_FOLDER, ".ctdb", "lost+found")
SHARES_GROUP = "smb-shares"
EVERY_USER = "*"
USUAL_ADMINS = "@admins"
"""The default of `admins` in [samba]. The group need not exist."""
NEW_PAIR_SAMBA_KEYS = {
    "streams": "true",
    "announce": "true",
}
"""Keys of [samba], with their values as TOML. `init` writes them, and `check` offers them to an older cluster.toml."""


@frozen
class ShareSection:
    """[share.NAME]: A folder that Samba [serves](../guide/shares.md) as `NAME`. A share of a `[filesystem.NAME]` whose
    `options` decide who gets in, as `read only` and `valid users` do, leaves its folder and its rights to you."""

    filesystem: str = ""
    """The file system that has the folder. Empty: the only one. Values: a [filesystem.NAME]."""
    path: str = ""
    """The folder. `"."`: the whole mount. Empty: `NAME`, or the whole mount if the folder is left to you. Values: path
    inside the mount."""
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
    [can damage files](../guide/shares.md#what-confirmed-means) at a take-over. Values: boolean."""
    admins: list[str] = Factory(list)
    """Its [administrators](../guide/shares.md#administrators), beside those of `[samba]`. Values: `"USER"` or
    `"@GROUP"`."""
    private: bool = False
    """Each user gets [a folder of their own](../guide/shares.md#private-folders) in it, and sees only that. Values:
    boolean."""
    time_machine: str = ""
    """Macs [back up to it](../guide/shares.md#time-machine), and take it for a disk of this size. It needs `streams` in
    `[samba]`. Values: a size such as `"500G"` or `"2T"`."""

    quota: str = ""
    """The most that [its files may take](../guide/quotas.md). Values: a size such as `"20G"`, or `"none"`."""

    @staticmethod
    def advice_for_option(key: str) -> tuple[str, str]:
        """Return how an unknown key is spelt as an option, and the key that is to be used in its place, if any. An option
        is spelt with spaces, because Samba would ignore `valid_users`, and so let every user in."""
        option = option_with_spaces(key)
        return option, KEY_OF_OPTION.get(option_id(option), "")

    @property
    def is_managed(self) -> bool:
        """Whether `up` makes the share's folder, and sets its rights."""
        lists = self.read or self.write or self.guests or self.admins
        return bool(self.service or lists or self.private or self.time_machine or self.quota)

    @property
    def folder_names(self) -> tuple[str, ...]:
        """The folders from the mount down to the share; none for the whole mount."""
        return tuple(name for name in self.path.split("/") if name not in ("", "."))


KEY_OF_OPTION = {
    **dict.fromkeys(("path", "directory"), "`path`"),
    **dict.fromkeys(
        ("validusers", "writelist", "readlist", "readonly", "writable", "writeable", "writeok"), "`read` and `write`"
    ),
    **dict.fromkeys(("guestok", "public"), "`guests`"),
}
"""Options that would undo a key without a word."""


def option_id(option: str) -> str:
    """Return an option's name in lower case and without spaces, because Samba ignores both case and spaces there."""
    return option.lower().replace(" ", "")


def option_with_spaces(option: str) -> str:
    """Replace `_` and `-` in an option's name with spaces. The options of modules, which have a colon, stay as they
    are, because only they can have these characters."""
    return option if ":" in option else re.sub("[_-]", " ", option)
