"""The pair's list of users and groups, as it lies on the replicated disk.

    format:2
    changed:SECONDS
    user:NAME:UID:GID
    group:NAME:GID:MEMBER,MEMBER
    removed-user:NAME:UID
    removed-group:NAME:GID
    withdrawn:NAME:TIME

Removed accounts stay in the list, because files may still have their numbers. Format 1 has neither `changed` nor
`withdrawn`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

from attrs import Factory, evolve, frozen

FORMAT_LINES = ("format:1", "format:2")
NUMBERS = range(70000, 100000)
"""For new accounts. A plain `useradd` stays below these numbers, and containers and domains stay above them."""
FIRST_ORDINARY_NUMBER = 1000
SHARED_SYSTEM_GROUPS = ("staff", "users", "sambashare")
"""Groups that come with a distribution, and are meant for people who share files."""

Kind = Literal["user", "group"]


@frozen
class User:
    """`gid`: the number of the main group."""

    number: int
    gid: int


@frozen
class Group:
    """`members`: without the users for which it is only the main group."""

    number: int
    members: frozenset[str] = frozenset()


@frozen
class RemovedAccount:
    """A user or a group whose number is not given again."""

    kind: Kind
    name: str
    number: int


@frozen
class Accounts:
    """The users and groups of the pair, or those of one node.

    `changed`: seconds since the epoch. It grows with each change, even if a clock does not. `withdrawn`: by a user's name
    in small letters, when the last password was set that no longer holds, as the 8 hexadecimal digits of smbpasswd(5).
    """

    users: Mapping[str, User] = Factory(dict)
    groups: Mapping[str, Group] = Factory(dict)
    removed: tuple[RemovedAccount, ...] = ()
    changed: int = 0
    withdrawn: Mapping[str, str] = Factory(dict)

    @classmethod
    def parse(cls, text: str) -> Accounts:
        """Raises ValueError for a line that this release does not know."""
        users, groups, removed, changed, withdrawn = {}, {}, [], 0, {}
        for line in filter(None, text.split("\n")):
            match line.split(":"):
                case ["user", name, uid, gid] if uid.isdecimal() and gid.isdecimal():
                    users[name] = User(int(uid), int(gid))
                case ["group", name, gid, members] if gid.isdecimal():
                    groups[name] = Group(int(gid), frozenset(filter(None, members.split(","))))
                case ["removed-user" | "removed-group" as kind, name, number] if number.isdecimal():
                    removed.append(RemovedAccount("user" if kind == "removed-user" else "group", name, int(number)))
                case ["changed", seconds] if seconds.isdecimal():
                    changed = int(seconds)
                case ["withdrawn", name, set_at]:
                    withdrawn[name] = set_at
                case _ if line not in FORMAT_LINES:
                    raise ValueError(f"the line {line!r} is damaged, or a newer release wrote it")
        return cls(users, groups, tuple(removed), changed, withdrawn)

    def render(self) -> str:
        """The text that `parse` reads."""
        lines = (
            FORMAT_LINES[-1],
            f"changed:{self.changed}",
            *(f"user:{name}:{one.number}:{one.gid}" for name, one in self.users.items()),
            *(f"group:{name}:{one.number}:{','.join(sorted(one.members))}" for name, one in self.groups.items()),
            *(f"removed-{one.kind}:{one.name}:{one.number}" for one in self.removed),
            *(f"withdrawn:{name}:{set_at}" for name, set_at in self.withdrawn.items()),
        )
        return "\n".join(lines) + "\n"

    def dated(self, now: int, after: int) -> Accounts:
        """The same as a new change, which is later than the one at `after`."""
        return evolve(self, changed=max(now, after + 1))

    def numbers(self, kind: Kind) -> dict[str, int]:
        """The number of each user, or of each group."""
        accounts: Mapping[str, User | Group] = self.users if kind == "user" else self.groups
        return {name: one.number for name, one in accounts.items()}

    def members_of(self, group: str) -> list[str]:
        """Also the users for which it is the main group."""
        found = self.groups[group]
        return sorted(name for name, user in self.users.items() if name in found.members or user.gid == found.number)

    def groups_of(self, user: str) -> list[str]:
        """Also the main group."""
        main = self.users[user].gid
        return sorted(name for name, one in self.groups.items() if user in one.members or one.number == main)

    @property
    def shared_groups(self) -> dict[str, list[str]]:
        """The members of each group, without the groups that only the user of the same name has."""
        return {name: members for name in sorted(self.groups) if (members := self.members_of(name)) != [name]}
