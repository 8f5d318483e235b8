"""Who holds a file. Reads what smbstatus and the kernel's NFS server print.

It also runs on a node, so it needs only Python 3.9 and its standard library.

The tables of smbstatus are read, because `smbstatus --json` of Samba 4.22 aborts as long as any client has a file open
with full access.
"""

from __future__ import annotations

import calendar
import os
import pwd
import re
import subprocess
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

SMBSTATUS = ("env", "LC_ALL=C.UTF-8", "TZ=UTC", "smbstatus", "--numeric", "--byterange")
SMBSTATUS_LIMIT_SECONDS = 60
FRESH_SECONDS = 2.0
NFS_CLIENTS = Path("/proc/fs/nfsd/clients")

READS, WRITES, DELETES = 0x1 | 0x20, 0x2 | 0x4, 0x10000  # bits of an access mask
_PROCESS = r"(?P<process>(?:\d+:)?\d+)(?:\.\d+)?"
_TIME = r"(?P<time>\w{3} \w{3} [ \d]\d \d\d:\d\d:\d\d \d{4})"
_SESSION = re.compile(rf"{_PROCESS} +(?P<uid>\d+) +\d+ .*?\((?P<address>[^()]*)\).*")
_CONNECTION = re.compile(rf"(?P<share>.*?) +{_PROCESS} +\S* +{_TIME}.*")
_HANDLE = re.compile(
    rf"{_PROCESS} +(?P<uid>\d+) +(?P<deny>\S+) +0x(?P<access>[0-9a-f]+) [^/]*(?P<top>/.*?)   (?P<name>.*)   {_TIME}"
)
_RANGE = re.compile(rf"{_PROCESS} +\S+ +[RWUX] +-?\d+ +-?\d+ +(?P<place>.*)")
_NFS_STATE = re.compile(
    r'type: (open|lock),(?: access: (..),)?.*? superblock: "(\w+:\w+:\d+)"(?:, filename: "(.*?)", o)?'
)
_MONTHS = "JanFebMarAprMayJunJulAugSepOctNovDec"


class SmbSession(NamedTuple):
    """`process`: "PID", or under ctdb "NODE:PID". `since`: None if it uses no share."""

    process: str
    uid: int
    address: str
    since: int | None
    shares: tuple[str, ...]


class SmbHandle(NamedTuple):
    """`path` is absolute. `locked`: it has a lock on a range, or lets no other client write, as office programs do."""

    session: SmbSession
    path: str
    writes: bool
    locked: bool
    since: int


class NfsState(NamedTuple):
    """`file`: "MAJOR:MINOR:INODE", as the kernel writes it. `name`: its last two names, or ""."""

    file: str
    name: str
    writes: bool
    locked: bool


def parse_smbstatus(text: str) -> tuple[list[SmbSession], list[SmbHandle]]:
    """Parse what SMBSTATUS prints. A stream counts for its file, and a handle that only reads attributes is left out.
    Raises ValueError for any other text."""
    if not re.search(r"^PID +Username", text, re.MULTILINE) or "locked file list truncated" in text:
        raise ValueError(" ".join(text.split())[-200:] or "it has printed nothing")
    connections = _rows(text, r"Service +pid", _CONNECTION)
    sessions: dict[str, dict[int, SmbSession]] = {}
    for row in _rows(text, r"PID +Username", _SESSION):
        own = [one for one in connections if one["process"] == row["process"]]
        since = min((_seconds(one["time"]) for one in own), default=None)
        shares = tuple(sorted({one["share"] for one in own} - {"IPC$"}))
        address = re.sub(r"^ipv[46]:(.*):\d+$", r"\1", row["address"])
        if (uid := int(row["uid"])) != 0xFFFFFFFF:  # still logging in
            sessions.setdefault(row["process"], {})[uid] = SmbSession(row["process"], uid, address, since, shares)
    ranges = {(one["process"], *one["place"].split()) for one in _rows(text, r"Pid +dev:inode", _RANGE)}
    rows = _rows(text, r"Pid +U\S+ +DenyMode", _HANDLE)
    names = {(row["process"], row["top"], row["name"]) for row in rows}
    handles = []
    for row in rows:
        process, top, name, access = row["process"], row["top"], row["name"], int(row["access"], 16)
        if not access & (READS | WRITES | DELETES):
            continue
        users, uid = sessions.get(process, {}), int(row["uid"])  # `force user` gives the handle another uid
        session = users.get(uid) or next(iter(users.values()), SmbSession(process, uid, "", None, ()))
        excludes = row["deny"] in ("DENY_ALL", "DENY_WRITE") and bool(access & (READS | WRITES))
        locked = excludes or (process, *top.split(), *name.split()) in ranges
        # A name may have a colon of its own. But smbd holds a stream's file open, too.
        files = (name[:at] for at in range(name.rfind("/") + 1, len(name)) if name[at] == ":")
        file = next((one for one in files if (process, top, one) in names), name)
        path = os.path.normpath(f"{top.rstrip('/')}/{file}")
        handles.append(SmbHandle(session, path, bool(access & WRITES), locked, _seconds(row["time"])))
    return [one for users in sessions.values() for one in users.values()], handles


def _rows(text: str, heading: str, row: re.Pattern[str]) -> list[re.Match[str]]:
    table = re.search(rf"^{heading}.*\n-+$((?s:.*?))(?:^-{{70,}}$|\Z)", text, re.MULTILINE)
    return [found for line in table[1].split("\n") if (found := row.fullmatch(line))] if table else []


def _seconds(text: str) -> int:
    day, hour, minute, second, year = map(int, re.findall(r"\d+", text))
    return calendar.timegm((year, _MONTHS.index(text[4:7]) // 3 + 1, day, hour, minute, second))


def parse_nfs_address(info: str) -> str:
    """The address in the file `info` of an NFSv4 client."""
    found = re.search(r'^address: "\[?(.*?)\]?:\d+"$', info, re.MULTILINE)
    return found[1] if found else ""


def parse_nfs_states(states: str) -> list[NfsState]:
    """Parse the file `states` of an NFSv4 client. A delegation is left out, because it outlasts the use of its file."""
    return [
        NfsState(file, name, "w" in access, kind == "lock") for kind, access, file, name in _NFS_STATE.findall(states)
    ]


class FileHolders:
    """Tells who has a file of one mount open or locked: the SMB clients of this node, or under ctdb of all nodes, and
    the NFS clients of this node. Threads may share it."""

    def __init__(self, mount_path: str) -> None:
        """Asks nothing yet."""
        self._top = os.path.realpath(mount_path)
        self._lock = threading.Lock()
        self._fresh_until = float("-inf")
        self._by_path: dict[str, str] = {}
        self._by_inode: dict[str, str] = {}
        self._by_link: dict[str, str] | None = None

    def holder_of(self, relative_path: str) -> str:
        """Return "anna at 10.99.0.40", or "" if no client holds the file. Raises OSError if smbd runs and cannot be
        asked."""
        path = os.path.normpath(f"{self._top}/{relative_path}")
        with self._lock:
            if (began := time.monotonic()) >= self._fresh_until:
                self._by_path, self._by_inode, self._by_link = _smb_holders(self._top), _nfs_holders(), None
                ended = time.monotonic()
                self._fresh_until = ended + max(FRESH_SECONDS, 4 * (ended - began))
            if path in self._by_path or not (self._by_path or self._by_inode):
                return self._by_path.get(path, "")
            inode, links = _inode_of(path)
            if links > 1 and self._by_link is None:
                self._by_link = {_inode_of(held)[0]: holder for held, holder in self._by_path.items()}
            return self._by_inode.get(inode) or ((self._by_link or {}).get(inode, "") if links > 1 else "")


def _inode_of(path: str) -> tuple[str, int]:
    """The file as NfsState names it, and its number of links."""
    try:
        found = os.lstat(path)
    except OSError:  # what is not there is not held, and the caller meets any other error itself
        return "", 0
    return f"{os.major(found.st_dev):02x}:{os.minor(found.st_dev):02x}:{found.st_ino}", found.st_nlink


def _smb_holders(top: str) -> dict[str, str]:
    try:
        done = subprocess.run(SMBSTATUS, capture_output=True, timeout=SMBSTATUS_LIMIT_SECONDS, check=False)
        said = (done.stdout + b"\n" + done.stderr).decode(errors="surrogateescape")
        handles = parse_smbstatus(done.stderr.decode(errors="replace") if done.returncode else said)[1]
    except (ValueError, subprocess.TimeoutExpired) as error:
        if any(_text_of(one).startswith("smbd") for one in Path("/proc").glob("[0-9]*/comm")):
            raise OSError(f"smbstatus does not tell which files are open: {error}") from error
        return {}
    names = {uid: str(uid) for uid in {one.session.uid for one in handles}}
    for uid in names:
        with suppress(KeyError):
            names[uid] = pwd.getpwuid(uid).pw_name
    return {
        one.path: " at ".join(filter(None, (names[one.session.uid], one.session.address)))
        for one in sorted(handles, key=lambda one: (one.locked, one.writes))
        if one.path.startswith(f"{top.rstrip('/')}/")
    }


def _nfs_holders() -> dict[str, str]:
    locks = re.findall(r"^\d+: +\w+ +\w+ +\w+ +(\d+) (\w+:\w+:\d+) ", _text_of(Path("/proc/locks")), re.MULTILINE)
    daemons = {pid for pid in {pid for pid, _ in locks} if _text_of(Path("/proc", pid, "comm")) == "lockd\n"}
    found = {file: "an NFSv3 client" for pid, file in locks if pid in daemons}
    for folder in NFS_CLIENTS.glob("*"):
        address = parse_nfs_address(_text_of(folder / "info"))
        found.update({one.file: f"an NFS client at {address}" for one in parse_nfs_states(_text_of(folder / "states"))})
    return found


def _text_of(path: Path) -> str:
    """Return "" if the process or the client has just gone."""
    try:
        return path.read_bytes().decode(errors="surrogateescape")
    except (FileNotFoundError, ProcessLookupError):
        return ""
