"""What a client has done to a file: as Samba reports it, and as the log has it. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum

from attrs import frozen

from orchestrator.subjects.flusher.on_node.reports import MARK, NEW_FOLDER, RESULT, UNPROVEN, WRITE_OPERATIONS
from states.subjects.ransomware.incident import Client

SAMBA_LINE = re.compile(
    rf"(?:^|\] ) *{MARK}\|(?P<pid>\d+)\|(?P<user>[^|]*)\|(?P<address>[^|]+)\|(?P<machine>[^|]*)\|(?P<operation>\w+)\|{RESULT}\|"
    r"(?:0x(?P<access>[0-9a-f]+)\|(?P<kind>file|dir)\|(?P<disposition>\w+)\|)?(?P<path>/.*?)(?:\|(?P<target>/.*))?\Z",
    re.DOTALL,
)
UNFIT_FOR_LISTS = re.compile(r'^[@+&]|["%\x00-\x1f]')
"""Such a name would mean something else in a list of smb.conf."""
ESCAPES = {"\\": "\\\\", "\t": "\\t", "\n": "\\n"}


class FileAction(Enum):
    """The value stands in the log and in JSON. A search makes DELETED of the last two: see `deleters.py`. The log lacks
    SET_ACL and FAILED_WRITE."""

    CREATED = "created"
    WROTE = "wrote"
    MOVED = "moved"
    DELETED = "deleted"
    SET_ACL = "set-acl"
    FAILED_WRITE = "failed-write"
    OPENED = "opened"
    DELETED_AT_CLOSE = "deleted-at-close"


CHANGES = (FileAction.CREATED, FileAction.WROTE, FileAction.MOVED, FileAction.DELETED)


@frozen
class FileEvent:
    """`path`, `target`: each begins with the name of its mount. `pid`: of the client's smbd. `access`: the rights that
    an open has asked for. The log lacks these two."""

    at: float
    action: FileAction
    client: Client
    path: str
    target: str = ""
    pid: int = 0
    access: int = 0


def parse_samba_line(line: str, at: float, mounts: Mapping[str, str], guest: str) -> FileEvent | None:
    """Return the change or the open that a line of Samba's log reports. `mounts`: the path of each one by its name. `guest`: Samba's
    `guest account`."""
    found = SAMBA_LINE.search(line)
    if found is None or (action := _action_of(found)) is None:
        return None
    path, target = (path_in_mount(one, mounts) for one in (found["path"], found["target"] or ""))
    if action is FileAction.SET_ACL:
        path = path.removesuffix(" []")
    if (
        action is FileAction.MOVED and NEW_FOLDER in path
    ):  # an open that makes a folder only if it is missing tells no more
        action, path, target = FileAction.CREATED, target, ""
    if not path or (action is FileAction.MOVED and not target) or NEW_FOLDER in path or path.endswith(":$DATA"):
        return None
    user, address = found["user"], found["address"]
    is_known = user not in ("", guest) and not user.startswith(UNPROVEN) and not UNFIT_FOR_LISTS.search(user)
    machine = "" if found["machine"] in (address, address.replace(":", "_")) else found["machine"]
    client = Client(user.removeprefix(UNPROVEN) or guest, address, machine, is_known)
    return FileEvent(at, action, client, path, target, int(found["pid"]), int(found["access"] or "0", 16))


def _action_of(found: re.Match[str]) -> FileAction | None:
    if found["operation"] in WRITE_OPERATIONS:
        return FileAction.FAILED_WRITE if found["failure"] else FileAction.WROTE
    if found["operation"] != "create_file":
        actions = {"renameat": FileAction.MOVED, "unlinkat": FileAction.DELETED, "fset_nt_acl": FileAction.SET_ACL}
        return actions.get(found["operation"])
    if found["disposition"] == "create":
        return FileAction.CREATED
    truncates = found["disposition"] in ("supersede", "overwrite", "overwrite_if")
    return FileAction.WROTE if found["kind"] == "file" and truncates else FileAction.OPENED


def path_in_mount(path: str, mounts: Mapping[str, str]) -> str:
    """Return an absolute path with the name of its mount in the place of that mount; "" if it is in none."""
    found = (name + path.removeprefix(mount) for name, mount in mounts.items() if path.startswith(f"{mount}/"))
    return next(found, "")


def escape(text: str) -> str:
    """Return a text as it stands in the log."""
    return re.sub(r"[\\\t\n]", lambda found: ESCAPES[found[0]], text)


def _unescape(text: str) -> str:
    return re.sub(r"\\(.)", lambda found: {"t": "\t", "n": "\n"}.get(found[1], found[1]), text)


def format_log_line(event: FileEvent) -> str:
    """Return the line of the log, whose fields are separated by tabs."""
    client = event.client
    texts = map(escape, (client.user, client.address, client.machine, event.path, event.target))
    return "\t".join((f"{event.at:.2f}", event.action.value, *texts)) + "\n"


def parse_log_line(line: str) -> FileEvent | None:
    """Return None for a line that a power cut has damaged."""
    try:
        at, action, user, address, machine, path, target = map(_unescape, line.split("\t"))
        return FileEvent(float(at), FileAction(action), Client(user, address, machine), path, target)
    except ValueError:
        return None
