"""The sections [export.NAME] of cluster.toml. `validate.py` checks them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from pathlib import PurePosixPath

from attrs import Factory, frozen

SUBTREE_CHECK = "subtree_check"
ONLY_NFS4_LINE = "vers3 = n"
"""Of [nfsd] in nfs.conf(5)."""


@frozen
class ExportSection:
    """[export.NAME]: A folder that is [served over NFS](../guide/nfs.md). Clients mount its whole path."""

    service: str = ""
    """The service whose mount has the folder. Empty: the only one with a mount. Values: a [service.NAME]."""
    filesystem: str = ""
    """The file system that has the folder. Empty: the only one. Values: a [filesystem.NAME]."""
    path: str = ""
    """The folder. Empty: `NAME`. Values: path inside the mount."""
    read: list[str] = Factory(list)
    """The machines that may only read. Values: addresses, networks, host names, `"@NETGROUP"`, or `"*"` for all."""
    write: list[str] = Factory(list)
    """The machines that may read and write. Values: as `read`."""
    options: str = ""
    """Such as `"no_root_squash"` or `"all_squash,anonuid=2000"`. The default has
    [`subtree_check`](../guide/nfs.md#clients-stay-inside-their-export). Values: options of exports(5), with commas."""

    @property
    def folder_names(self) -> tuple[str, ...]:
        """The folders from the mount down to the export."""
        return tuple(name for name in self.path.split("/") if name not in ("", "."))

    @property
    def option_list(self) -> tuple[str, ...]:
        """Each of `options`."""
        return tuple(one.strip() for one in self.options.split(",") if one.strip())


def checks_subtree(options: Iterable[str]) -> bool | None:
    """Whether these options of exports(5) keep clients inside the export; None if they do not say. The last one counts."""
    said = [one == SUBTREE_CHECK for one in options if one.removeprefix("no_") == SUBTREE_CHECK]
    return said[-1] if said else None


def parse_exports(text: str) -> Iterator[tuple[PurePosixPath, str, list[str]]]:
    """Yield the folder, the client and the options of each line with one client, as `orchestrate` writes them."""
    for escaped, client, options in re.findall(r"^(/\S*)\s+(\S+)\((\S*)\)$", text, re.MULTILINE):
        path = re.sub(rb"\\([0-3][0-7]{2})", lambda code: bytes([int(code[1], 8)]), escaped.encode())
        yield PurePosixPath(path.decode(errors="replace")), client, options.split(",")
