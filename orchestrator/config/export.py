"""The sections [export.NAME] of cluster.toml. `validate_exports` checks them."""

from __future__ import annotations

from attrs import Factory, frozen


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
    """Such as `"no_root_squash"` or `"all_squash,anonuid=2000"`. Values: options of exports(5), with commas."""

    @property
    def folder_names(self) -> tuple[str, ...]:
        """The folders from the mount down to the export."""
        return tuple(name for name in self.path.split("/") if name not in ("", "."))

    @property
    def option_list(self) -> tuple[str, ...]:
        """Each of `options`."""
        return tuple(one.strip() for one in self.options.split(",") if one.strip())
