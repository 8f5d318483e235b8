"""Reads the rights of the top folders of shares, and can mend them. Runs on a node as root: `python3 -c PROGRAM JSON`.

Samba gives whoever may write to a folder the right to change its ACL, unless a stored Windows ACL says otherwise. Its
own tools store one only for a user with a password. So this program writes Samba's attribute itself, in the format of
Samba's xattr.idl, with a security descriptor as in MS-DTYP 2.4.6.

It never gives a user a right that the user did not have. It needs only Python 3.7.
"""

from __future__ import annotations

import errno
import hashlib
import json
import os
import stat
import struct
import sys
from typing import NamedTuple

WINDOWS_ACL, ACCESS_ACL, DEFAULT_ACL = "security.NTACL", "system.posix_acl_access", "system.posix_acl_default"
OWNER, USER, OWNING_GROUP, GROUP, MASK, OTHER = 1, 2, 4, 8, 16, 32
SAMBA_TAGS = {USER: 1, OWNER: 2, GROUP: 3, OWNING_GROUP: 4, OTHER: 5, MASK: 6}
ALLOW, DENY = 0, 1
INHERIT_ONLY, FOR_NEW_FILES_AND_FOLDERS = 0x08, 0x0B
LIST_AND_ENTER, ADD_FILE, FULL_CONTROL = 0x21, 0x02, 0x1F01FF
CHANGE_FOLDER = 0xD0000  # DELETE, WRITE_DAC and WRITE_OWNER
SELF_RELATIVE_WITH_DACL = 0x8004
DESCRIPTOR_AT = {1: 8, 2: 28, 3: 80}
"""By the version of the attribute. In version 4 it follows a text."""


def sid(authority: int, *numbers: int) -> bytes:
    """Return the binary form of the SID S-1-AUTHORITY-NUMBER..."""
    return struct.pack(">BB5xB", 1, len(numbers), authority) + struct.pack(f"<{len(numbers)}I", *numbers)


EVERYONE, AUTHENTICATED_USERS, ROOT = sid(1, 0), sid(5, 11), sid(22, 1, 0)
CREATOR_OWNER, CREATOR_GROUP, OWNER_RIGHTS = sid(3, 0), sid(3, 1), sid(3, 4)


class PosixEntry(NamedTuple):
    """One entry of a POSIX ACL, as the kernel's attribute stores it."""

    tag: int
    rights: int
    number: int = 0


class Ace(NamedTuple):
    """One entry of a Windows ACL."""

    kind: int
    flags: int
    mask: int
    trustee: bytes


GUARDS = (Ace(DENY, 0, CHANGE_FOLDER, EVERYONE), Ace(DENY, 0, CHANGE_FOLDER, OWNER_RIGHTS))
"""An owner may change the ACL whatever it says, unless it has an entry for OWNER_RIGHTS. Root is never asked."""


class Descriptor(NamedTuple):
    """A Windows security descriptor. `auditing`: the SACL, which stays as it is."""

    control: int
    owner: bytes
    group: bytes
    auditing: bytes
    aces: tuple[Ace, ...]

    def own_aces(self) -> list[Ace]:
        """Return the entries that apply to the folder itself."""
        return [one for one in self.aces if not one.flags & INHERIT_ONLY]

    def others_can_change(self) -> bool:
        """True if anybody but root can change the folder's rights, or its owner."""
        own = self.own_aces()
        if self.owner != ROOT and GUARDS[1] not in own[: len(GUARDS)]:
            return True
        granted = any(one.kind == ALLOW and one.mask & CHANGE_FOLDER and one.trustee != ROOT for one in own)
        return granted and GUARDS[0] not in own[: len(GUARDS)]

    def admits_all(self, gid: int, wanted: int) -> bool:
        """True if each client of the share has these rights."""
        for one in self.own_aces():
            if one.kind == DENY and one.mask & wanted:
                return False
            if one.kind == ALLOW and one.trustee in (EVERYONE, AUTHENTICATED_USERS, sid(22, 2, gid)):
                wanted &= ~one.mask
        return not wanted


def read_attribute(folder: int, name: str) -> bytes:
    """Read an extended attribute of the folder; empty if the folder lacks it."""
    try:
        return os.getxattr(folder, name)
    except OSError as error:
        if error.errno not in (errno.ENODATA, errno.EOPNOTSUPP):
            raise
        return b""


def entries_of_mode(mode: int) -> list[PosixEntry]:
    """Return the POSIX ACL that is equivalent to a mode."""
    return [PosixEntry(OWNER, mode >> 6 & 7), PosixEntry(OWNING_GROUP, mode >> 3 & 7), PosixEntry(OTHER, mode & 7)]


def posix_acls(folder: int) -> tuple[list[PosixEntry], list[PosixEntry]]:
    """Return the folder's access ACL, and its default ACL for new files."""
    access, default = (
        [PosixEntry(*one) for one in struct.iter_unpack("<HHI", read_attribute(folder, name)[4:])]
        for name in (ACCESS_ACL, DEFAULT_ACL)
    )
    return access or entries_of_mode(os.fstat(folder).st_mode), default


def posix_digest(folder: int) -> bytes:
    """Return Samba's digest of the folder's POSIX rights. Samba ignores a stored ACL with another digest, as after a
    chmod. The layout is that of Samba's smb_acl.idl."""
    status = os.fstat(folder)
    is_folder = stat.S_ISDIR(status.st_mode)  # a file has no default ACL, not even an empty one
    packed = struct.pack("<IIQQI", 0x20000, 0x20004 * is_folder, status.st_uid, status.st_gid, status.st_mode)
    for entries in posix_acls(folder)[: 1 + is_folder]:
        packed += struct.pack("<I", len(entries))
        packed += bytes(-len(packed) % 8) + struct.pack("<II", len(entries), 0)
        for one in entries:
            packed += bytes(-len(packed) % 8) + struct.pack("<HH", SAMBA_TAGS[one.tag], SAMBA_TAGS[one.tag])
            packed += struct.pack("<4xQ", one.number) if one.tag in (USER, GROUP) else b""
            packed += struct.pack("<I", one.rights)
    return hashlib.sha256(packed).digest()


def stored_descriptor(folder: int) -> Descriptor | None:
    """Return the folder's stored security descriptor; None if it has none, or if Samba would ignore it."""
    blob = read_attribute(folder, WINDOWS_ACL)
    if not blob:
        return None
    start = start_of_descriptor(blob)
    is_valid = blob[0] != 4 or blob[12] != 1 or blob[start - 64 : start - 32] == posix_digest(folder)
    return parse_descriptor(blob, start) if is_valid else None


def start_of_descriptor(blob: bytes) -> int:
    """Return where the security descriptor begins in Samba's attribute. In version 4, a digest stands before it."""
    if blob[0] in DESCRIPTOR_AT:
        return DESCRIPTOR_AT[blob[0]]
    if blob[0] != 4:
        raise ValueError(f"its Windows ACL has the unknown version {blob[0]}")
    return (blob.index(0, 78) + 4) // 4 * 4 + 8 + 64


def is_stored_by_samba(blob: bytes) -> bool:
    """Whether Samba has written this attribute for a client. `store_descriptor` leaves the first digest empty."""
    return any(blob[14:46])


def parse_descriptor(blob: bytes, start: int) -> Descriptor:
    """Parse the security descriptor at `start`. The descriptor's offsets count from the start of the attribute."""
    control, owner_at, group_at, auditing_at, acl_at = struct.unpack_from("<2xHIIII", blob, start)
    owner, group = (blob[at : at + 8 + 4 * blob[at + 1]] if at else b"" for at in (owner_at, group_at))
    auditing = blob[auditing_at:][: struct.unpack_from("<2xH", blob, auditing_at)[0]] if auditing_at else b""
    aces, at = [], acl_at + 8
    for _ in range(struct.unpack_from("<4xH", blob, acl_at)[0] if acl_at else 0):
        kind, flags, size, mask = struct.unpack_from("<BBHI", blob, at)
        aces.append(Ace(kind, flags, mask, blob[at + 8 : at + size]))
        at += size
    return Descriptor(
        control, owner, group, auditing, tuple(aces) if acl_at else (Ace(ALLOW, 0, FULL_CONTROL, EVERYONE),)
    )


def derived_descriptor(folder: int, new_mode: int) -> Descriptor:
    """Return the security descriptor that Samba derives from the POSIX rights. `new_mode`: the mode of new files and
    folders."""
    status, (access, default) = os.fstat(folder), posix_acls(folder)
    owner, group = sid(22, 1, status.st_uid), sid(22, 2, status.st_gid)
    inherited = default or entries_of_mode(new_mode) if stat.S_ISDIR(status.st_mode) else []
    for_new = allowing_aces(inherited, FOR_NEW_FILES_AND_FOLDERS, CREATOR_OWNER, CREATOR_GROUP)
    return Descriptor(SELF_RELATIVE_WITH_DACL, owner, group, b"", (*allowing_aces(access, 0, owner, group), *for_new))


def allowing_aces(entries: list[PosixEntry], flags: int, owner: bytes, group: bytes) -> list[Ace]:
    """Convert each entry of a POSIX ACL, except the mask, into an ALLOW entry of a Windows ACL."""
    limit = next((one.rights for one in entries if one.tag == MASK), 7)
    aces = []
    for tag, listed, number in entries:
        rights = listed if tag in (OWNER, OTHER) else listed & limit
        mask = FULL_CONTROL if rights == 7 else 0
        for bit, meaning in ((4, 0x120089), (2, 0x120156 | CHANGE_FOLDER), (1, 0x1200A0)):
            mask |= meaning if rights & bit else 0
        named = sid(22, 1 if tag == USER else 2, number)
        if tag != MASK:
            aces.append(Ace(ALLOW, flags, mask, {OWNER: owner, OWNING_GROUP: group, OTHER: EVERYONE}.get(tag, named)))
    return aces


def store_descriptor(folder: int, found: Descriptor, *, is_checked: bool = True) -> None:
    """Write the security descriptor into Samba's attribute. It uses version 4, so that a later chmod by root still
    wins. Unless `is_checked`, the descriptor holds whatever the Unix rights are."""
    head = struct.pack("<HHIIH64x10s8x64s", 4, 4, 0x20000, 0x20004, is_checked, b"posix_acl", posix_digest(folder))
    aces = b"".join(struct.pack("<BBHI", *one[:2], 8 + len(one.trustee), one.mask) + one.trustee for one in found.aces)
    acl = struct.pack("<HHI", 2, 8 + len(aces), len(found.aces)) + aces
    body, offsets = b"", []
    for part in (found.owner, found.group, found.auditing, acl):
        offsets.append(len(head) + 20 + len(body) if part else 0)
        body += part
    start = struct.pack("<BxHIIII", 1, found.control | SELF_RELATIVE_WITH_DACL, *offsets)
    os.setxattr(folder, WINDOWS_ACL, head + start + body)


def open_folder(mount: str, names: list[str]) -> int:
    """Open a folder below a mount, and return its file descriptor. Follows no link below the mount."""
    if not os.path.ismount(os.path.realpath(mount)):
        raise ValueError(f"nothing is mounted on {mount}")
    folder = os.open(mount, os.O_DIRECTORY)
    for name in names:
        above = folder
        try:
            folder = os.open(name.encode(), os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=above)
        finally:
            os.close(above)
    return folder


def tend(folder: int, gid: int, new_mode: int, *, is_mount: bool, has_writers: bool, mends: bool) -> list[str]:
    """Check the rights of a top folder, and mend them if `mends`. Returns what was true of the folder before. Only a
    folder of the shares' group can be "open" or "narrow"."""
    status = os.fstat(folder)
    found = stored_descriptor(folder) or derived_descriptor(folder, new_mode)
    is_ours, for_logins = status.st_gid == gid, 6 if is_mount else 7  # others have to pass through the top of a mount
    faults = {
        "changeable": found.others_can_change(),
        "had-acl": read_attribute(folder, WINDOWS_ACL),
        "open": is_ours and status.st_mode & for_logins,
        "narrow": is_ours and not found.admits_all(gid, LIST_AND_ENTER | ADD_FILE * has_writers),
    }
    if mends and faults["open"]:
        os.fchmod(folder, status.st_mode & 0o7777 & ~for_logins)
    if mends and (faults["changeable"] or faults["open"]):
        store_descriptor(folder, found._replace(aces=(*GUARDS, *(one for one in found.aces if one not in GUARDS))))
        os.fsync(folder)
    return [name for name, holds in faults.items() if holds]


def main(given: str) -> None:
    """Tend the top folder of each share, and print a line of JSON for it. An error in one share does not stop the
    others."""
    for share, mount, names, gid, new_mode, has_writers, mends in json.loads(given):
        try:
            folder = open_folder(mount, names)
            try:
                faults = tend(folder, gid, new_mode, is_mount=not names, has_writers=has_writers, mends=mends)
            finally:
                os.close(folder)
        except (OSError, ValueError, IndexError, struct.error) as error:
            print(json.dumps([share, [], str(error)]))
        else:
            print(json.dumps([share, faults, ""]))


if __name__ == "__main__":
    main(sys.argv[1])
