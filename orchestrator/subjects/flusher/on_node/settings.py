"""What cluster.toml tells the flusher of one node, and what the flusher tells `status`."""

from __future__ import annotations

from typing import NamedTuple

NOT_REPORTED, NOT_SLOWED, STAYS_SYNC = "not-reported", "not-slowed", "stays-sync"
"""The first word of a line of the flusher's state. The rest of the line is the reason."""


class Settings(NamedTuple):
    """`gfs2_mounts`: they have the option `sync` unless the flusher stands in for it. `dirsync_mounts`: their names are
    safe without the flusher. `unflushed_shares`: those with `sync = false`. `audits`: a guard reads the spool."""

    node: str
    smb_conf: str
    gfs2_mounts: list[str]
    dirsync_mounts: list[str]
    unflushed_shares: list[str]
    audits: bool
