"""Checks `own_files` of [cluster]: the files of a file server that its owner keeps."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config.sections import DLM_CONF, Config

OWNABLE_FILES = (
    "/etc/corosync/corosync.conf",
    DLM_CONF,
    "/etc/lvm/lvmlocal.conf",
    "/etc/ctdb/ctdb.conf",
    "/etc/ctdb/nodes",
)
"""Beside these, Samba's `smb_conf` can be named."""


def own_files_problems(config: Config) -> Iterator[str]:
    """Every mistake as `key: what was expected`."""
    allowed = (*OWNABLE_FILES, config.samba.smb_conf)
    if config.cluster.own_files and (config.cluster.uses_cman or not config.filesystem):
        yield 'cluster.own_files: it needs a [filesystem.NAME], and the profile "modern"'
    if DLM_CONF in config.cluster.own_files and any(node.fence is not None for node in config.node.values()):
        # two programs that fence, each with its own delay, can switch both nodes off
        yield f"cluster.own_files: either your {DLM_CONF} fences, or [node.NAME.fence] does. Remove one of them"
    for path in config.cluster.own_files:
        if path not in allowed:
            yield f"cluster.own_files: one of {', '.join(allowed)} was expected, found {path!r}"
