"""Finds mistakes about the name under which both nodes are one Samba server."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config.sections import Config
from orchestrator.config.stack_sections import LONGEST_SERVER_NAME


def server_name_problems(config: Config) -> Iterator[str]:
    """Yield the mistakes in `name` and `announce` of [samba], each as `key: what was expected`."""
    name = config.samba.name
    if config.samba.announce and not (config.server_name and config.samba_addresses):
        yield "samba.announce: it needs a share, and an `address` in its service, or `name` and `addresses` in [samba]"
    if not name:
        return
    if wrong := re.search(r"^-|[^A-Za-z0-9_-]", name):
        yield f"samba.name: letters from a to z, digits, `_` and an inner `-` were expected, found {wrong[0]!r}"
    elif len(name) > LONGEST_SERVER_NAME:
        yield f"samba.name: at most {LONGEST_SERVER_NAME} characters were expected, found {len(name)}"
    if not config.share:
        yield "samba.name: a [share.NAME] was expected in this file. The shares of your smb.conf stay beside it"
    elif config.filesystem and config.samba.clustering != "ctdb":
        yield 'samba.name: with GFS2, only ctdb makes one server of both nodes. Write clustering = "ctdb"'
    if config.samba.smb_conf in config.cluster.own_files:
        yield "samba.name: it is not possible with smb.conf among `own_files`"
