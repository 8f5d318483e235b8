"""Reads the ACLs of NFSv4, which have the rights and the inheritance of Windows. Pure."""

from __future__ import annotations

import struct
from typing import NamedTuple

WITH_NAMES, WITH_NUMBERS = "system.nfs4_acl", "system.nfs4_acl_xdr"
"""As Linux's NFS client shows them (RFC 7530, 6.2.1), and as the ZFS of TrueNAS keeps them."""
OWNER, GROUP, EVERYONE = SPECIAL = "OWNER@", "GROUP@", "EVERYONE@"
INHERITANCE, IS_GROUP, IS_INHERITED, INHERITED_ON_WINDOWS = 0x0F, 0x40, 0x80, 0x10
LAST_KIND = 1
"""Allow and deny have the numbers of Windows. The other kinds only audit."""


class Nfs4Ace(NamedTuple):
    """`flags`: as Windows has them. `who`: one of SPECIAL, a number, or a name."""

    kind: int
    flags: int
    mask: int
    who: str
    is_group: bool


def parse_nfs4_acl(attribute: str, value: bytes) -> tuple[Nfs4Ace, ...]:
    """Raises ValueError, IndexError and struct.error."""
    aces, at = [], 4 if attribute == WITH_NAMES else 8
    for _ in range(struct.unpack_from(">I", value, at - 4)[0]):
        if attribute == WITH_NAMES:
            kind, flags, mask, length = struct.unpack_from(">4I", value, at)
            who, at = value[at + 16 : at + 16 + length].decode(), at + 16 + -(-length // 4) * 4
        else:
            kind, flags, is_special, mask, number = struct.unpack_from(">5I", value, at)
            who, at = ("", *SPECIAL)[number] if is_special & 1 else str(number), at + 20
        if not who or (who.endswith("@") and who not in SPECIAL):
            raise ValueError(who)
        if kind <= LAST_KIND:
            inheritance = flags & INHERITANCE | INHERITED_ON_WINDOWS * bool(flags & IS_INHERITED)
            aces.append(Nfs4Ace(kind, inheritance, mask, who, bool(flags & IS_GROUP)))
    if at != len(value):
        raise ValueError(at)
    return tuple(aces)
