"""The owner, mode and extended attributes of a saved file, and what they mean on a node today. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from tarfile import TarInfo
from typing import Any

from attrs import asdict, evolve, frozen

from orchestrator.subjects.placing import on_node
from orchestrator.subjects.placing.on_node import ACCESS_ACL, ACL_ENTRY, ACL_HEADER, DEFAULT_ACL, Reason

TAR_ATTRIBUTE = "SCHILY.xattr."
TAR_ACL_TEXTS = {"SCHILY.acl.access": ACCESS_ACL, "SCHILY.acl.default": DEFAULT_ACL}
XFS_COPIES_OF_ACLS = ("trusted.SGI_ACL_FILE", "trusted.SGI_ACL_DEFAULT")
NO_ID = 0xFFFFFFFF
UNNAMED_TAGS = {
    "user": on_node.ACL_OWNER,
    "group": on_node.ACL_OWNING_GROUP,
    "mask": on_node.ACL_MASK,
    "other": on_node.ACL_OTHER,
}
NAMED_TAGS = {"user": on_node.ACL_USER, "group": on_node.ACL_GROUP}


@frozen
class AccountNumbers:
    """The numbers that users and groups have on a node, by name."""

    users: Mapping[str, int]
    groups: Mapping[str, int]

    def number_of(self, kind: str, name: str) -> int | None:
        """Return the uid or gid of an account, or None if the node lacks that account. `kind`: user or group. An
        account that had no name is written as its number."""
        return int(name) if name.isdecimal() else (self.users if kind == "user" else self.groups).get(name)


@frozen(cache_hash=True)
class SavedRights:
    """The owner, mode and extended attributes with which a file was saved. `attributes`: names and values, with POSIX
    ACLs and Samba's NT ACL among them. `acl_texts`: the POSIX ACLs again, by attribute, as `getfacl` prints them. The
    names tell whether a number still means the same account. `doubt`: why the file is for its owner alone."""

    user: int
    group: int
    mode: int
    attributes: tuple[tuple[str, bytes], ...] = ()
    user_name: str = ""
    group_name: str = ""
    acl_texts: tuple[tuple[str, str], ...] = ()
    doubt: Reason | None = None

    @classmethod
    def from_tar(cls, member: TarInfo) -> SavedRights:
        """Read the rights of a member that GNU tar has packed with `--acls --xattrs`, and that was read as UTF-8."""
        attributes = {
            re.sub("%3D|%25", lambda code: chr(int(code[0][1:], 16)), key.removeprefix(TAR_ATTRIBUTE)): value
            for key, value in member.pax_headers.items()
            if key.startswith(TAR_ATTRIBUTE)
        }
        return cls(
            member.uid,
            member.gid,
            member.mode & 0o7777,
            tuple(
                (name, value.encode(errors="surrogateescape"))
                for name, value in sorted(attributes.items())
                if name not in XFS_COPIES_OF_ACLS
            ),
            member.uname,
            member.gname,
            tuple((name, text) for key, name in TAR_ACL_TEXTS.items() if (text := member.pax_headers.get(key))),
        )

    def as_json(self) -> dict[str, Any]:
        """Return the rights in JSON form. Values of attributes are hexadecimal."""
        return asdict(self) | {
            "attributes": {name: value.hex() for name, value in self.attributes},
            "acl_texts": dict(self.acl_texts),
            "doubt": self.doubt and self.doubt.value,
        }

    @classmethod
    def from_json(cls, given: Mapping[str, Any]) -> SavedRights:
        """Build the rights from their JSON form. Raises ValueError, KeyError, TypeError or AttributeError for what
        `as_json` did not write."""
        return cls(
            int(given["user"]),
            int(given["group"]),
            int(given["mode"]),
            tuple((name, bytes.fromhex(value)) for name, value in given["attributes"].items()),
            str(given["user_name"]),
            str(given["group_name"]),
            tuple(given["acl_texts"].items()),
            given["doubt"] and Reason(given["doubt"]),
        )

    def account_names(self) -> Iterator[tuple[str, str]]:
        """Each user and group that is named, with its kind."""
        named = [(kind, name) for _, text in self.acl_texts for kind, name, _ in _acl_entries(text)]
        return (one for one in (("user", self.user_name), ("group", self.group_name), *named) if one[1])

    def for_node(self, numbers: AccountNumbers, *, has_acls: bool) -> SavedRights:
        """Return these rights as they apply on a node, with a doubt if they would give access to other people than
        before. Two nodes that were apart can have given the same number to different users. `has_acls`: the file system
        keeps POSIX ACLs."""
        user = numbers.number_of("user", self.user_name or str(self.user))
        if user is None:
            return evolve(self, doubt=Reason.OWNER_UNKNOWN)
        attributes = dict(self.attributes)
        changed = user != self.user or numbers.number_of("group", self.group_name or str(self.group)) != self.group
        for name, text in self.acl_texts:
            acl = _binary_acl(text, numbers)
            if acl is None:
                changed = True
            elif name == DEFAULT_ACL or len(list(_acl_entries(text))) > 3:  # three entries only repeat the mode
                changed |= attributes.setdefault(name, acl) != acl  # some versions of tar keep only the text
        unsupported = not has_acls and (ACCESS_ACL in attributes or DEFAULT_ACL in attributes)
        doubt = Reason.ACCOUNTS_CHANGED if changed else Reason.ACLS_NOT_SUPPORTED if unsupported else None
        return evolve(self, user=user, attributes=tuple(attributes.items()), doubt=self.doubt or doubt)


def _acl_entries(text: str) -> Iterator[tuple[str, str, int]]:
    """The kind, name and permission bits of each entry."""
    for kind, name, letters in re.findall(r"(?:^|[,\n])(user|group|mask|other):([^:\n]*):([-r][-w][-x])", text):
        plain = re.sub(r"\\([0-7]{3}|\\)", lambda code: "\\" if code[1] == "\\" else chr(int(code[1], 8)), name)
        yield kind, plain, sum(bit for bit, letter in zip((4, 2, 1), letters, strict=True) if letter != "-")


def _binary_acl(text: str, numbers: AccountNumbers) -> bytes | None:
    """Convert the text of an ACL to the kernel's binary form. Return None if it names an account that the node
    lacks."""
    entries = []
    for kind, name, bits in _acl_entries(text):
        number = numbers.number_of(kind, name) if name else NO_ID
        if number is None:
            return None
        entries.append(((NAMED_TAGS if name else UNNAMED_TAGS)[kind], number, bits))
    return ACL_HEADER + b"".join(ACL_ENTRY.pack(tag, bits, number) for tag, number, bits in sorted(entries))
