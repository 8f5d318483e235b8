"""What cluster.toml wants of the domain, and what a node sees of it."""

from __future__ import annotations

import re

from attrs import frozen


@frozen
class WantedMembership:
    """`realm` and `server` are in capitals."""

    realm: str
    server: str
    ids: str
    dns_name: str
    addresses: frozenset[str]


@frozen
class DomainOnNode:
    """The fields after `serves` are read only on a node that has the pair's identity."""

    node: str
    has_nss: bool
    workgroup: str
    """The domain's short name, as a controller says it; "" if none answers."""
    clock_offset_seconds: int = 0
    addresses: frozenset[str] = frozenset()
    """Those that DNS has for the pair."""
    serves: bool = False
    joined_as: tuple[str, str] = ("", "")
    """The realm and the server's name in the record of the join."""
    realm: str = ""
    """Of which Samba is a member now, also by the owner's smb.conf."""
    backend: str = ""
    ids: str = ""
    other_ids: str = ""
    distrust: str = ""
    """Why the domain does not accept the machine's password; "" if it does, or was not asked."""


def ranges_overlap(one: str, other: str) -> bool:
    """Both as FIRST-LAST. False if one is no range."""
    found = re.fullmatch(r"([0-9]+)-([0-9]+) ([0-9]+)-([0-9]+)", f"{one} {other}")
    return found is not None and int(found[1]) <= int(found[4]) and int(found[3]) <= int(found[2])
