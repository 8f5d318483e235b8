"""Who may use a file, by its POSIX rights and its Windows ACL. Runs on a node, and needs only Python 3.7.

It does not know the members of a group. So it can take two equal audiences for different ones, but never a wider one for
a narrower one.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from orchestrator.subjects.placing.file_rights import SELINUX_LABEL, FileRights
from orchestrator.subjects.quotas.on_node.record import SHARE_OWNERS
from orchestrator.subjects.shares import top_on_node as acl
from orchestrator.subjects.shares.shares_gid import SHARES_GID

READ, WRITE, ENTER = 0x01, 0x02, 0x20
"""As in an access mask of Windows."""
POSIX_BITS = {READ: 4, WRITE: 2, ENTER: 1}
ALL_CLIENTS = acl.sid(22, 2, SHARES_GID)
NO_PERSONS = frozenset((acl.ROOT, *(acl.sid(22, 1, one) for one in SHARE_OWNERS)))
ACCESS_ATTRIBUTES = (acl.ACCESS_ACL, acl.DEFAULT_ACL, acl.WINDOWS_ACL, "security.capability", SELINUX_LABEL)


class Audience(NamedTuple):
    """The SIDs that one check lets through, and those that it stops first."""

    allowed: frozenset[bytes]
    denied: frozenset[bytes] = frozenset()

    def includes(self, other: Audience) -> bool:
        """Whether each client who passes the other check passes this one."""
        if acl.EVERYONE in self.allowed or (ALL_CLIENTS in self.allowed and acl.EVERYONE not in other.allowed):
            return self.denied <= other.denied or not other.allowed
        return other.allowed <= self.allowed and (self.denied <= other.denied or not other.allowed)


ANYBODY, ANY_CLIENT = Audience(frozenset((acl.EVERYONE,))), Audience(frozenset((ALL_CLIENTS,)))


def posix_audience(file: int, right: int) -> Audience:
    """Return whom the kernel gives this right."""
    found, entries = os.fstat(file), acl.posix_acls(file)[0]
    mask = next((one.rights for one in entries if one.tag == acl.MASK), 7)
    allowed: set[bytes] = set()
    users: set[bytes] = set()
    groups: set[bytes] = set()
    for tag, listed, number in (one for one in entries if one.tag != acl.MASK):
        is_user = tag in (acl.OWNER, acl.USER)
        own = {acl.OWNER: found.st_uid, acl.OWNING_GROUP: found.st_gid}.get(tag, number)
        who = acl.EVERYONE if tag == acl.OTHER else acl.sid(22, 1 if is_user else 2, own)
        if listed & (7 if tag in (acl.OWNER, acl.OTHER) else mask) & POSIX_BITS[right]:
            allowed.add(who)
        else:
            (users if is_user else groups).add(who)
    denied = users | (groups if acl.EVERYONE in allowed else set())
    return Audience(frozenset(allowed) - NO_PERSONS, frozenset(denied - allowed) - NO_PERSONS)


def windows_audience(descriptor: acl.Descriptor, right: int) -> Audience:
    """Return whom Samba gives this right, or any of these."""
    aces = [one for one in descriptor.own_aces() if one.mask & right]
    allowed, denied = (frozenset(one.trustee for one in aces if one.kind == kind) for kind in (acl.ALLOW, acl.DENY))
    return Audience(allowed - NO_PERSONS, denied)


def audiences(file: int, right: int) -> list[Audience]:
    """Return the checks that a client has to pass for this right to an open file or folder."""
    descriptor = acl.stored_descriptor(file)
    return [posix_audience(file, right), *([windows_audience(descriptor, right)] if descriptor else [])]


def is_no_wider(checks: Sequence[Audience], other: Iterable[Audience]) -> bool:
    """Whether each client who passes all of `checks` passes all of `other`."""
    return all(any(map(one.includes, (ANYBODY, *checks))) for one in other)


def rights_to_read(file: int) -> tuple[int, ...]:
    """Return the rights that lead to the contents of an open file or folder."""
    return (READ, ENTER) if stat.S_ISDIR(os.fstat(file).st_mode) else (READ,)


def gives_no_more(file: int, other: int) -> bool:
    """Whether nobody may read or write the first of two open files who may not do that with the other one."""
    return all(is_no_wider(audiences(file, one), audiences(other, one)) for one in (*rights_to_read(file), WRITE))


def with_access_of(access: FileRights, content: FileRights) -> FileRights:
    """Return the owner, mode and ACLs of the first, with the streams and other attributes of the second."""
    attributes = {name: one for name, one in content.attributes.items() if name not in ACCESS_ATTRIBUTES}
    attributes.update((name, one) for name, one in access.attributes.items() if name in ACCESS_ATTRIBUTES)
    return access._replace(attributes=attributes)


def closed_rights(*, is_folder: bool) -> FileRights:
    """Return the rights with which only root and the administrators of a share get in."""
    return FileRights(0, SHARES_GID, 0o2700 if is_folder else 0o600, {})
