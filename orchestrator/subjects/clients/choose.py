"""Chooses the sessions that hold a file, and ends them."""

from __future__ import annotations

import posixpath
import re
import unicodedata
from collections.abc import Iterable, Mapping

from attrs import evolve, frozen

from orchestrator.node_call import NodeShell
from orchestrator.subjects.clients.look import SMB, Clients, HeldFile, Session
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport


@frozen
class Choice:
    """`is_guess`: the files were found by a part of their names."""

    files: tuple[HeldFile, ...]
    is_guess: bool = False


def fold(text: str) -> str:
    """The form in which Windows users expect names to be compared."""
    return unicodedata.normalize("NFC", text).lower()


def shown_path(path: str, folders: Mapping[str, str]) -> str:
    """Return a path as people type it, with the innermost share first. A path of which only the end is known begins
    with "...", and one outside the shares stays absolute."""
    if not path.startswith("/"):
        return f".../{path}" if "/" in path else path
    above = [(len(top), name) for name, top in folders.items() if f"{path}/".startswith(f"{top.rstrip('/')}/")]
    return max(above)[1] + path[max(above)[0] :] if above else path


def absolute_path(typed: str, folders: Mapping[str, str]) -> str:
    r"""Return where a path is that begins with a share, with \\SERVER\SHARE or with "/"; "" for any other text."""
    text = re.sub(r"^(smb:)?//[^/]+/", "", typed.strip('"').replace("\\", "/"))
    first, _, rest = text.partition("/")
    top = next((top for name, top in folders.items() if fold(name) == fold(first)), "")
    return posixpath.normpath(f"{top}/{rest}") if top or text.startswith("/") else ""


def choose_files(found: Clients, typed: str, path: str) -> Choice:
    """Return the files at or below `path`. If `path` is "", return those that have `typed` in their names."""
    if not path:
        part = fold(re.sub(r"^[A-Za-z]:/", "", typed.strip('"').replace("\\", "/")))
        return Choice(tuple(one for one in found.files if part in fold(shown_path(one.path, found.folders))), True)
    chosen, wanted = [], f"{fold(path).rstrip('/')}/"
    for one in found.files:
        if (one.session.node, one.inode) in found.asked_inodes:
            chosen.append(evolve(one, path=path))
        elif f"{fold(one.path)}/".startswith(wanted) or (not found.asked_inodes and _may_be_at(one, wanted)):
            chosen.append(one)
    return Choice(tuple(chosen), is_guess=any(not one.path.startswith("/") for one in chosen))


def _may_be_at(file: HeldFile, wanted: str) -> bool:
    """Whether the last two names, which NFSv4 tells, fit the path or a file in that folder."""
    folder, _, name = fold(file.path).partition("/")
    return bool(folder and name) and wanted.endswith((f"/{folder}/{name}/", f"/{folder}/"))


def is_user(session: Session, name: str) -> bool:
    """Whether the session is of this user, who may be typed without a domain."""
    return fold(name) in (fold(session.user), fold(session.user.rpartition("\\")[2]))


def closed_with(found: Clients, files: Iterable[HeldFile]) -> list[HeldFile]:
    """Return the other files that are closed when the sessions of `files` end. The users of a terminal server can
    share one process."""
    chosen = {(one.session, one.inode or one.path) for one in files}
    ended = {process_of(session) for session, _ in chosen if session.key}
    return [
        one
        for one in found.files
        if process_of(one.session) in ended
        and (one.session, one.inode or one.path) not in chosen
        and one.path not in found.folders.values()
    ]


def process_of(session: Session) -> tuple[str, str, str, str]:
    """What ends as a whole."""
    return session.protocol, session.node, session.key, session.machine


def owner_files_of(path: str) -> list[str]:
    """Return the paths of the files in which office programs note who edits this one. Word cuts off up to two letters."""
    folder, name = posixpath.split(path)
    names = (f"~${name}", f"~${name[1:]}", f"~${name[2:]}", f".~lock.{name}#")
    return [f"{folder}/{one}" for one in names] if path.startswith("/") else []


# Frees files by ending the sessions that hold them. The script on the nodes is `free.sh`.


SCRIPT = read_scripts("subjects/clients/free.sh")
MOST_OWNER_FILES = 200


async def end_session(transport: Transport, session: Session) -> None:
    """End a session on its own node, and wait until it has ended. Raises StepFailedError."""
    call = "end_smb_session" if session.protocol == SMB else "end_nfs_session"
    shell = NodeShell(transport, session.node, SCRIPT)
    await shell.call("end the session", call, session.key.rpartition(":")[2], limit=60.0)


async def owner_files_left(transport: Transport, node: str, files: Iterable[HeldFile]) -> list[str]:
    """Return the owner files that office programs have left beside these files. Raises StepFailedError."""
    paths = list(dict.fromkeys(path for one in files for path in owner_files_of(one.path)))[:MOST_OWNER_FILES]
    said = await NodeShell(transport, node, SCRIPT).call("look for owner files", "print_existing", *paths, limit=30.0)
    return [path for path in paths if path in said.split("\0")]
