"""Turns the old server's rights into the pair's. Users and groups are matched by name.

A file gets its Unix rights, and its Windows ACL on top. Samba heeds both, so neither can widen the other. What has
rights that cannot be known is closed to all but administrators.
"""

from __future__ import annotations

import grp
import hashlib
import os
import pwd
import stat
import struct
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from orchestrator.subjects.move_in.on_node import nfs4_acl
from orchestrator.subjects.move_in.on_node.old_server import NFS4_ACLS, SMB_ACL, UNREADABLE_ACLS, Entry, OldServer
from orchestrator.subjects.placing import audience
from orchestrator.subjects.placing.file_rights import FileRights, read_rights, set_rights
from orchestrator.subjects.quotas.on_node.record import SHARE_OWNERS
from orchestrator.subjects.shares import top_on_node as acl
from orchestrator.subjects.shares.shares_gid import SHARES_GID

ALL_USERS_GROUPS = ("users", "domain users", "none", "smb-shares")
ALL_USERS_SID = "S-1-5-32-545"
ALL_USERS_RID = "-513"
NO_NUMBER = 0xFFFFFFFF
HAS_DACL, IS_PROTECTED, IS_SELF_RELATIVE = 0x0004, 0x1000, 0x8000
TO_FILES_AND_FOLDERS, INHERIT_ONLY = 0x03, 0x08


class OldAcls(NamedTuple):
    """`is_unreadable`: the file has an ACL of another kind."""

    access: bytes = b""
    default: bytes = b""
    windows: acl.Descriptor | None = None
    is_unreadable: bool = False
    nfs4: tuple[nfs4_acl.Nfs4Ace, ...] | None = None


class NewRights(NamedTuple):
    """`unix`: None if they are inherited. `is_closed`: the old rights cannot be known, or admit nobody on the pair."""

    unix: FileRights | None = None
    windows: acl.Descriptor | None = None
    is_closed: bool = False

    @property
    def digest(self) -> bytes:
        """By it, the next copy sees whether the old server has changed them."""
        return hashlib.sha256(repr(self).encode()).hexdigest()[:12].encode()

    @property
    def is_open(self) -> bool:
        """Whether they shut no user of a share out."""
        if self.is_closed or (self.windows and not _admits_all(self.windows)):
            return False
        return self.unix is None or bool(self.unix.mode & (0o044 if self.unix.group == SHARES_GID else 0o004))


def text_of(sid: bytes) -> str:
    """Return a SID as S-1-5-..."""
    return "-".join(map(str, ("S-1", int.from_bytes(sid[2:8], "big"), *struct.unpack_from(f"<{sid[1]}I", sid, 8))))


def _entries(attribute: bytes) -> list[acl.PosixEntry]:
    return [acl.PosixEntry(*one) for one in struct.iter_unpack("<HHI", attribute[4:])]


def _packed(entries: list[acl.PosixEntry]) -> bytes:
    ordered = sorted(entries, key=lambda one: (one.tag, one.number))
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *one) for one in ordered)


def _admits_all(descriptor: acl.Descriptor) -> bool:
    found = audience.windows_audience(descriptor, audience.READ)
    return not found.denied and not found.allowed.isdisjoint(
        (acl.EVERYONE, acl.AUTHENTICATED_USERS, audience.ALL_CLIENTS)
    )


def _parse_acls(found: dict[str, bytes]) -> OldAcls:
    try:
        windows = acl.parse_descriptor(found[SMB_ACL], 0) if SMB_ACL in found else None
        if blob := found.get(acl.WINDOWS_ACL):
            windows = acl.parse_descriptor(blob, acl.start_of_descriptor(blob))
        nfs4 = next((nfs4_acl.parse_nfs4_acl(one, found[one]) for one in NFS4_ACLS if one in found), None)
    except (ValueError, IndexError, struct.error):
        return OldAcls(is_unreadable=True)
    is_unreadable = not found.keys().isdisjoint(UNREADABLE_ACLS) or any(
        one.kind not in (acl.ALLOW, acl.DENY) for one in (windows.aces if windows else ())
    )
    return OldAcls(
        found.get(acl.ACCESS_ACL, b""),
        found.get(acl.DEFAULT_ACL, b""),
        None if is_unreadable else windows,
        is_unreadable or (nfs4 is not None and windows is not None),
        nfs4,
    )


class OldRights:
    """`unknown_names`: the accounts in Windows ACLs that the pair lacks."""

    def __init__(self, server: OldServer, *, opens_unknown: bool) -> None:
        """Reads all ACLs. `opens_unknown`: what has unknown rights inherits those of its folder."""
        self._server, self._opens_unknown = server, opens_unknown
        self._acls: dict[int, OldAcls] = {}  # by the hash of the path, because there may be millions
        self._distinct: dict[OldAcls, OldAcls] = {}
        self._sids: dict[bytes, bytes | None] = {}
        self._nfs4_names: dict[str, tuple[bool, str]] = {}
        self._known: dict[object, NewRights] = {}
        self.unknown_names: set[str] = set()
        server.read_acls(self._keep)
        self._names = server.account_names(set(map(text_of, self._used_sids())))

    def _keep(self, path: str, found: dict[str, bytes]) -> None:
        acls = _parse_acls(found)
        self._acls[hash(path)] = self._distinct.setdefault(acls, acls)

    def _used_sids(self) -> Iterator[bytes]:
        for uid, gid in {(one.uid, one.gid) for one in self._server.entries() if self._server.has_unix_rights}:
            yield from (acl.sid(22, 1, uid), acl.sid(22, 2, gid))
        for acls in self._distinct:
            named = (
                one for one in (*_entries(acls.access), *_entries(acls.default)) if one.tag in (acl.USER, acl.GROUP)
            )
            yield from (acl.sid(22, 1 if one.tag == acl.USER else 2, one.number) for one in named)
            yield from (acl.sid(22, 1 + one.is_group, int(one.who)) for one in acls.nfs4 or () if one.who.isdecimal())
            if acls.windows:
                yield from filter(None, (acls.windows.owner, *(one.trustee for one in acls.windows.aces)))

    def of(self, entry: Entry) -> NewRights:
        """Return the rights that a file or folder is to have on the pair."""
        if self._is_unknown(entry.names):
            is_topmost = len(entry.names) == 1 or not self._is_unknown(entry.names[:-1])
            return NewRights(is_closed=is_topmost and not self._opens_unknown and not entry.is_link)
        acls = self._acls.get(hash("/".join(entry.names)), OldAcls())
        key = acls, entry.mode, entry.uid, entry.gid, entry.is_folder
        if key not in self._known:
            self._known[key] = self._translate(entry, acls)
        return self._known[key]

    def _is_unknown(self, names: tuple[str, ...]) -> bool:
        return bool(self._server.why_no_acls) or self._acls.get(hash("/".join(names)), OldAcls()).is_unreadable

    def _translate(self, entry: Entry, acls: OldAcls) -> NewRights:
        old = acls.windows if acls.nfs4 is None else self._as_windows_acl(entry, acls.nfs4)
        windows = old and self._windows_acl(old)
        if old and not windows:
            return NewRights(is_closed=not self._opens_unknown)
        if self._server.has_unix_rights and acls.nfs4 is None:  # beside an NFSv4 ACL, a mode is only its summary
            named = ((acl.ACCESS_ACL, acls.access), (acl.DEFAULT_ACL, acls.default))
            attributes = {name: self._posix_acl(one) for name, one in named if one}
            unix = FileRights(self._number(1, entry.uid), self._number(2, entry.gid), entry.mode, attributes)
        else:
            owner = windows.owner if windows else acl.ROOT
            uid = struct.unpack("<I", owner[-4:])[0] if text_of(owner).startswith("S-1-22-1-") else 0
            unix = FileRights(uid, SHARES_GID, 0o2770 if entry.is_folder else 0o660, {})
        if windows and entry.is_folder and not _admits_all(windows) and NewRights(unix).is_open:
            unix = _passable_only_for(windows, unix)
        return NewRights(unix, windows)

    def _as_windows_acl(self, entry: Entry, aces: Sequence[nfs4_acl.Nfs4Ace]) -> acl.Descriptor:
        """An entry for the owner or the group that new files inherit means their own owner and group."""
        owner, found = acl.sid(22, 1, entry.uid), []
        own = {nfs4_acl.OWNER: (owner, acl.sid(3, 0)), nfs4_acl.GROUP: (acl.sid(22, 2, entry.gid), acl.sid(3, 1))}
        for one in aces:
            if one.who not in own:
                found.append(acl.Ace(one.kind, one.flags, one.mask, self._sid_of(one)))
                continue
            if not one.flags & INHERIT_ONLY:
                found.append(acl.Ace(one.kind, 0, one.mask, own[one.who][0]))
            if one.flags & TO_FILES_AND_FOLDERS:
                found.append(acl.Ace(one.kind, one.flags | INHERIT_ONLY, one.mask, own[one.who][1]))
        return acl.Descriptor(HAS_DACL | IS_PROTECTED | IS_SELF_RELATIVE, owner, b"", b"", tuple(found))

    def _sid_of(self, ace: nfs4_acl.Nfs4Ace) -> bytes:
        """A name gets a SID of its own, which is looked up at once."""
        if ace.who == nfs4_acl.EVERYONE:
            return acl.EVERYONE
        if ace.who.isdecimal():
            return acl.sid(22, 1 + ace.is_group, int(ace.who))
        name = ace.who.rpartition("@")[0] or ace.who
        sid = acl.sid(5, 21, 0, 0, ace.is_group, zlib.crc32(name.encode()))
        self._sids[sid], self._nfs4_names[text_of(sid)] = (
            _by_name(name, is_user=not ace.is_group),
            (not ace.is_group, name),
        )
        return sid

    def _on_pair(self, sid: bytes) -> bytes | None:
        """Return the SID that means the same on the pair, or None."""
        if sid not in self._sids:
            self._sids[sid] = self._look_up(sid)
        return self._sids[sid]

    def _look_up(self, sid: bytes) -> bytes | None:
        text = text_of(sid)
        if text == ALL_USERS_SID or (text.startswith("S-1-5-21-") and text.endswith(ALL_USERS_RID)):
            return audience.ALL_CLIENTS
        if not text.startswith(("S-1-5-21-", "S-1-22-")):  # such as Everyone
            return sid
        if self._names is None:
            users = (acl.sid(22, 2, one.gr_gid) for one in grp.getgrall() if one.gr_name == ALL_USERS_GROUPS[0])
            return audience.ALL_CLIENTS if sid in users else sid if text.startswith("S-1-22-") else None
        is_user, name = self._names.get(text, (False, ""))
        return _by_name(name, is_user=is_user)

    def _number(self, kind: int, old: int) -> int:
        """An account that the pair lacks keeps its number, and `check-files` lists it. Not so if that number is somebody
        else's here."""
        if found := self._on_pair(acl.sid(22, kind, old)):
            return int(struct.unpack("<I", found[-4:])[0])
        with suppress(KeyError):
            _ = pwd.getpwuid(old) if kind == 1 else grp.getgrgid(old)
            return 0
        return old

    def _posix_acl(self, attribute: bytes) -> bytes:
        entries = {}
        for one in _entries(attribute):
            number = (
                self._number(1 if one.tag == acl.USER else 2, one.number)
                if one.tag in (acl.USER, acl.GROUP)
                else NO_NUMBER
            )
            entries[one.tag, number] = one._replace(number=number)
        return _packed(list(entries.values()))

    def _windows_acl(self, old: acl.Descriptor) -> acl.Descriptor | None:
        """None if it keeps out an account that cannot be named here, or would admit nobody."""
        aces = []
        for ace in old.aces:
            if trustee := self._on_pair(ace.trustee):
                aces.append(ace._replace(trustee=trustee))
                continue
            text = text_of(ace.trustee)
            is_user, name = (self._names or {}).get(text) or self._nfs4_names.get(text, (False, text))
            self.unknown_names.add(name)
            if ace.kind == acl.DENY and not is_user:
                return None
        owner = (old.owner and self._on_pair(old.owner)) or acl.ROOT
        new = acl.Descriptor(old.control & ~0x0A30, owner, audience.ALL_CLIENTS, b"", tuple(aces))  # without the SACL
        return new if len(aces) == len(old.aces) or audience.windows_audience(new, audience.READ).allowed else None


def _by_name(name: str, *, is_user: bool) -> bytes | None:
    bare = name.rpartition("\\")[2]
    if not is_user and bare.lower() in ALL_USERS_GROUPS:
        return audience.ALL_CLIENTS
    for spelling in filter(None, (name, bare, bare.lower(), bare.lower().replace(" ", "-"))):
        with suppress(KeyError):
            return (
                acl.sid(22, 1, pwd.getpwnam(spelling).pw_uid)
                if is_user
                else acl.sid(22, 2, grp.getgrnam(spelling).gr_gid)
            )
    return None


def _passable_only_for(windows: acl.Descriptor, unix: FileRights) -> FileRights:
    """Samba lets everybody pass through a folder, whatever its ACL says. So the kernel has to stop them."""
    found = audience.windows_audience(windows, audience.READ | audience.ENTER)
    for_all = 7 * (not found.allowed.isdisjoint((acl.EVERYONE, acl.AUTHENTICATED_USERS, audience.ALL_CLIENTS)))
    entries = [(acl.OWNER, 7), (acl.OWNING_GROUP, for_all), (acl.MASK, 7), (acl.OTHER, 0)]
    named = {
        sid: 0 if sid in found.denied else 7
        for sid in found.allowed | found.denied
        if text_of(sid).startswith("S-1-22-")
    }
    listed = [acl.PosixEntry(tag, rights, NO_NUMBER) for tag, rights in entries]
    for sid, rights in named.items():
        kind, number = struct.unpack("<II", sid[-8:])
        listed.append(acl.PosixEntry(acl.USER if kind == 1 else acl.GROUP, rights, number))
    return FileRights(unix.user, SHARES_GID, 0o2770, {**unix.attributes, acl.ACCESS_ACL: _packed(listed)})


def has_acl_of_client(file: int) -> bool:
    """Whether a client of the pair has made the open file or folder, or has set its ACL."""
    return acl.is_stored_by_samba(acl.read_attribute(file, acl.WINDOWS_ACL))


def give_rights(file: int, folder: int, rights: NewRights) -> None:
    """`folder`: the open folder that has the file, or will have it."""
    is_folder = stat.S_ISDIR(os.fstat(file).st_mode)
    unix = (
        audience.closed_rights(is_folder=is_folder)
        if rights.is_closed
        else rights.unix or _inherited(folder, is_folder=is_folder)
    )
    if rights.windows:  # first, so that the Unix rights never hold alone
        acl.store_descriptor(file, rights.windows, is_checked=False)
        unix = unix._replace(attributes={**unix.attributes, acl.WINDOWS_ACL: acl.read_attribute(file, acl.WINDOWS_ACL)})
    set_rights(file, audience.with_access_of(unix, read_rights(file)))
    if rights.windows:
        acl.store_descriptor(file, rights.windows)


def _inherited(folder: int, *, is_folder: bool) -> FileRights:
    """As a file gets them that is made in this folder."""
    above, default = os.fstat(folder), acl.read_attribute(folder, acl.DEFAULT_ACL)
    owner, mode = above.st_uid if above.st_uid in SHARE_OWNERS else 0, 0o2770 if is_folder else 0o660
    attributes = {acl.ACCESS_ACL: default, **({acl.DEFAULT_ACL: default} if is_folder else {})} if default else {}
    rights = {one.tag: one.rights for one in _entries(default)}
    group = rights.get(acl.MASK, rights.get(acl.OWNING_GROUP, 7))
    return FileRights(
        owner,
        above.st_gid if above.st_mode & stat.S_ISGID else SHARES_GID,
        mode & ~0o070 | mode & group << 3,
        attributes,
    )
