"""What `up` has installed on a node for `on_nodes` and `hand_over`, compared with what cluster.toml wishes."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from enum import Enum

from attrs import field, frozen

from states.model.lifetime import Lifetime


class Installed(Enum):
    """Whether one part is installed on a node, and whether it is the wished one."""

    NO = "no"
    OTHER = "other"  # of another version, or of another cluster.toml
    SAME = "same"


@frozen
class NodeLogin:
    """How a supervisor on a node logs in to this node. `addresses`: first the one for SSH, then the others that it may
    come from. `public_key`: this node's own; "" if it has none. `has_account`: the nodes' own account
    takes the place of `user`, which is the owner's."""

    node: str
    user: str
    addresses: tuple[str, ...]
    port: int
    host_key: str
    public_key: str
    has_account: bool = field(default=False, repr=False)  # it is no part of `logins_digest`


@frozen
class NodePlatform:
    """What a compiled library has to fit. `cryptography`: the version of the node's own package; "0" if it has none."""

    machine: str
    libc: str
    libc_version: str
    cryptography: str


BACK = "back"


@frozen
class RebootNote:
    """A note that another node has announced its reboot. `boot_id`: the id that the other node had then, or BACK once
    it has answered with a new one. `since`: the uptime of the node that keeps the note."""

    node: str
    boot_id: str
    since: float


STALE_SECONDS = 100
"""A supervisor renews its result several times within this time. `own_now` in sweep.sh has the same number."""


@frozen
class FailedTrial:
    """A trial of a rehearsal that has failed. `what`: words that follow the node's name, such as "cannot mount /srv".
    `said`: by the program that failed. `task`: what a person does before `up`; "" if `up` is enough. `freezes`: a
    Primary needs it to go on alone. `old_copy_of`: the resource that must not be served from this node. `at_boot`: only
    the next boot needs it."""

    what: str
    said: str
    task: str
    freezes: bool = False
    old_copy_of: str = ""
    at_boot: bool = False


@frozen
class Rehearsal:
    """The result of a node's last rehearsal. `age_seconds`: since the supervisor last renewed the result; None if there
    is no record. `complete`: each trial was made."""

    age_seconds: float | None = None
    complete: bool = False
    failures: tuple[FailedTrial, ...] = ()


@frozen
class Installation:
    """What `up` has installed on one node. `cluster`, `resources`: those of the cluster.toml that it was installed for;
    empty if nothing is there. `admits`: the `admission_digest` of the keys that this node has. `lacks`: programs that are
    needed, and missing."""

    cluster: str = ""
    resources: tuple[str, ...] = ()
    program: Installed = Installed.NO
    settings: Installed = Installed.NO
    hand_over: Installed = Installed.NO
    supervisor_runs: bool = False
    login: NodeLogin | None = None
    admits: str = ""
    lacks: tuple[str, ...] = ()
    reboot_note: RebootNote | None = None
    platform: NodePlatform | None = None
    keys_gone_from: str = ""  # the authorized_keys that has lost our lines
    python_gone: str = ""  # the interpreter that the program was installed for
    settings_digest: str = ""  # of the cluster.toml that its supervisor has
    rehearsal: Rehearsal | None = None  # None if its supervisor makes none
    program_digest: str = ""  # of the program that it has
    supervisor_pid: str = ""
    needs_account: bool = False  # the nodes' own account is to be made
    lifetime: Lifetime | None = field(default=None, repr=False)


def logins_digest(logins: Iterable[NodeLogin]) -> str:
    """A short name for the keys and addresses of all nodes."""
    return hashlib.sha256(repr(sorted(logins, key=lambda one: one.node)).encode()).hexdigest()[:16]


def admission_digest(logins: Sequence[NodeLogin]) -> str:
    """The same with the accounts that the nodes use. Those are nothing to a witness."""
    return "+".join((logins_digest(logins), *sorted(one.node for one in logins if one.has_account)))
