"""Reads the old server: its list of files, their contents, their ACLs, and the names of its accounts.

rsync brings only contents, times, links and streams. The rsync of a NAS is often old, and knows no ACLs.
"""

from __future__ import annotations

import ctypes
import errno
import io
import os
import re
import shlex
import subprocess
import tempfile
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import IO, Any, NamedTuple

from orchestrator.subjects.move_in.on_node.nfs4_acl import WITH_NAMES, WITH_NUMBERS
from orchestrator.subjects.shares.top_on_node import ACCESS_ACL, DEFAULT_ACL, WINDOWS_ACL

OLD_SYSTEMS_OWN = (
    *("@eaDir", "@tmp", "#recycle", "#snapshot"),  # Synology
    *("@Recycle", "@Recently-Snapshot", ".@__thumb", ".@__qini"),  # QNAP
    *(".zfs", ".recycle", "lost+found", ".orchestrate", ".ctdb", "$RECYCLE.BIN", "System Volume Information"),
)
SMB_ACL = "system.cifs_acl"
NFS4_ACLS = (WITH_NAMES, WITH_NUMBERS)
UNREADABLE_ACLS = ("system.richacl", "system.ntfs_acl", "user.NTACL")
"""Their files have rights that no mode shows."""
LIST = (
    *("--dry-run", "--recursive", "--links", "--owner", "--group", "--numeric-ids", "-ii8"),
    "--out-format=%i|%M %l|%B %U %G|%n",
    *(f"--exclude={name}/" for name in OLD_SYSTEMS_OWN),
)
FETCH = ("--links", "--times", "--sparse", "--hard-links", "--from0", "--chmod=D700,F600", "--info=progress2")
STREAMS = ("--xattrs", "--filter=-rx! user.*")
"""The rule is for the receiver alone, because rsync knows it only from 3.1.3 on."""
SSH = "ssh -o StrictHostKeyChecking=accept-new -o ConnectTimeout=20 -o ServerAliveInterval=30 -o NumberOfPasswordPrompts=1"
SEARCH_PATH = 'PATH="$PATH:/usr/sbin:/sbin:/usr/local/bin:/usr/local/samba/bin"; '
ITEM = re.compile(rb"[<>ch.]([fdL]).{9}\|([\d/:-]+ )([\d,.]+)\|([rwxsStT-]{9}) (\d+) (\d+)\|(.*)", re.DOTALL)
PERCENT = re.compile(rb" *[\d,.]+ +(\d+)% ")
VANISHED, PARTIAL = 24, 23
MOST_ERRORS, MOST_ASKED = 20, 200
CLONE_NEWNS, MNT_DETACH = 0x20000, 2


class SourceError(Exception):
    """Its text is for the owner."""


class Entry(NamedTuple):
    """One name on the old server. `path` ends with a slash for a folder. `stamp`: its time and its size."""

    path: str
    stamp: bytes
    mode: int
    uid: int
    gid: int
    is_link: bool

    @property
    def is_folder(self) -> bool:
        """Whether it is a folder."""
        return self.path.endswith("/")

    @property
    def names(self) -> tuple[str, ...]:
        """From the top of the source down."""
        return tuple(self.path.rstrip("/").split("/"))


def _mode_of(letters: bytes) -> int:
    mode = sum(0o400 >> at for at, one in enumerate(letters) if one not in b"-ST")
    return mode | 0o2000 * (letters[5] in b"sS") | 0o1000 * (letters[8] in b"tT")


def _unescape(name: bytes, pattern: bytes) -> str:
    return os.fsdecode(re.sub(pattern, lambda code: bytes([int(code[1], 8)]), name))


def _lines(stream: IO[bytes] | None) -> Iterator[bytes]:
    """A line of progress ends with a carriage return. In a name, rsync and getfattr escape both ends."""
    for line in io.TextIOWrapper(stream or io.BytesIO(), "latin-1"):
        yield line.rstrip("\n").encode("latin-1")


class OldServer:
    """A folder on this node. Its accounts have the numbers of the pair. `errors`: the first files that could not be read.
    `is_complete`: the list lacks none. `why_no_acls`: why no ACL of it can be read. Each method raises SourceError and
    OSError."""

    has_unix_rights = True
    acl_names: tuple[str, ...] = (ACCESS_ACL, DEFAULT_ACL, WINDOWS_ACL, *NFS4_ACLS, *UNREADABLE_ACLS)

    def __init__(self, place: str, environment: dict[str, str], scratch: Path) -> None:
        """`scratch`: an empty folder."""
        self.place, self.environment, self.scratch = place.rstrip("/"), environment, scratch
        self.errors: list[str] = []
        self.is_complete, self.why_no_acls = True, ""
        self._rsync: tuple[str, ...] = ("rsync", "--protect-args")
        self._streams: tuple[str, ...] = STREAMS

    def read_list(self) -> None:
        """Keep the list in a file, because it may have millions of names."""
        (self.scratch / "empty").mkdir()
        with (self.scratch / "list").open("wb") as kept:
            argv = *self._rsync, *LIST, "--", f"{self.place}/", str(self.scratch / "empty")
            self.is_complete = self._run(argv, lambda line: kept.write(line + b"\n")) == 0
        if next(self.entries(), None) is None:
            empty = f"{self.place} is empty. If a disk belongs there, mount or unlock it, and type the same again"
            raise SourceError("\n".join(self.errors) or empty)

    def entries(self) -> Iterator[Entry]:
        """Yield the list, a folder before what is in it."""
        with (self.scratch / "list").open("rb") as kept:
            for item in filter(None, (ITEM.fullmatch(line[:-1]) for line in kept)):
                kind, time, size, letters, uid, gid, name = item.groups()
                stamp = b"- 0" if kind == b"d" else time + re.sub(rb"\D", b"", size)
                if name != b"./":
                    yield Entry(
                        _unescape(name, rb"\\#([0-7]{3})"), stamp, _mode_of(letters), int(uid), int(gid), kind == b"L"
                    )

    def fetch(self, paths: Iterable[str], folder: Path, show: Callable[[int], None]) -> None:
        """Copy these paths into a folder, where they belong to root alone. `show` gets the percentage."""

        def hear(line: bytes) -> None:
            if progress := PERCENT.match(line):
                show(int(progress[1]))

        with (self.scratch / "wanted").open("wb") as wanted:
            wanted.writelines(b"./%s\0" % os.fsencode(one.rstrip("/")) for one in paths)
            if not wanted.tell():
                return
        listed = f"--files-from={self.scratch / 'wanted'}"
        self._run((*self._rsync, *FETCH, *self._streams, listed, "--", f"{self.place}/", str(folder)), hear)

    def read_acls(self, hear: Callable[[str, dict[str, bytes]], None]) -> None:
        """`hear` gets each path that has an ACL, with those attributes."""
        for entry in (one for one in self.entries() if not one.is_link):
            found = {}
            for name in self.acl_names:
                try:
                    found[name] = os.getxattr(f"{self.place}/{entry.path}", name, follow_symlinks=False)
                except OSError as error:
                    if error.errno not in (errno.ENODATA, errno.EOPNOTSUPP) or name == SMB_ACL:
                        found[UNREADABLE_ACLS[0]] = b""
            if found:
                hear(entry.path.rstrip("/"), found)

    def account_names(self, sids: Collection[str]) -> dict[str, tuple[bool, str]] | None:
        """Return the name of each SID that has one, and whether it is a user's. None if numbers are the pair's."""
        return None

    def _run(
        self, argv: Iterable[str], hear: Callable[[bytes], object], passable: Collection[int] = (VANISHED, PARTIAL)
    ) -> int:
        with ExitStack() as stack:
            said = stack.enter_context(tempfile.TemporaryFile())
            streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": said}
            program = stack.enter_context(subprocess.Popen(list(argv), env=self.environment, umask=0o077, **streams))
            stack.callback(program.terminate)
            for line in _lines(program.stdout):
                hear(line)
            code = program.wait()
            said.seek(0)
            errors = [one.decode(errors="replace").strip() for one in said.readlines(1 << 16)[:MOST_ERRORS]]
        if code and code not in passable:
            raise SourceError("\n".join(errors) or f"{next(iter(argv))} has ended with {code}")
        if code == PARTIAL:
            self.errors = [*self.errors, *errors][:MOST_ERRORS]
        return code

    def _output(self, argv: Iterable[str], passable: Collection[int]) -> str:
        lines: list[bytes] = []
        self._run(argv, lines.append, passable)
        return os.fsdecode(b"\n".join(lines))


class SshServer(OldServer):
    """LOGIN:/FOLDER."""

    def __init__(self, place: str, environment: dict[str, str], scratch: Path) -> None:
        """Asks what the server can do."""
        super().__init__(place, environment, scratch)
        login, self._folder = re.split(r":(?![^\[]*\])", place, maxsplit=1)
        ssh = SSH if "PASSWD" in environment else f"{SSH} -o BatchMode=yes"
        if "PASSWD" in environment:
            asker = Path("/var/lib/orchestrate/tell-password")  # /run is mounted with noexec
            asker.parent.mkdir(exist_ok=True)
            asker.write_text("#!/bin/sh\nprintf '%s\\n' \"$PASSWD\"\n")
            asker.chmod(0o700)
            environment.update(SSH_ASKPASS=str(asker), SSH_ASKPASS_REQUIRE="force")
        self._rsync, self._ssh = (*self._rsync, f"--rsh={ssh}"), (*ssh.split(), "--", re.sub(r"[][]", "", login))
        said = self._ask("rsync --version; command -v getfattr; ls /etc/synoinfo.conf")
        if "protocol version" not in said:
            raise SourceError(f"{login} has no rsync. Install it there, or copy from its SMB share: //SERVER/SHARE")
        self._streams = STREAMS if re.search(r"(?<!no )xattrs", said) else ()
        if "/etc/synoinfo.conf" in said:
            self.why_no_acls = "a Synology shows its ACLs only over SMB. Copy from its share: //SERVER/SHARE"
        elif "/getfattr" not in said:
            self.why_no_acls = (
                "the old server lacks getfattr. Install `attr` there, or copy from its share: //SERVER/SHARE"
            )

    def _argv(self, script: str) -> tuple[str, ...]:
        return *self._ssh, shlex.join(("sh", "-c", SEARCH_PATH + script))

    def _ask(self, script: str) -> str:
        return self._output(self._argv(f"{script}; true"), ())

    def read_acls(self, hear: Callable[[str, dict[str, bytes]], None]) -> None:
        """getfattr also fails for a file that has just gone, or that rsync cannot read either."""
        if self.why_no_acls:
            return
        own = " -o ".join(f"-name {shlex.quote(one)}" for one in OLD_SYSTEMS_OWN)
        read = f"getfattr -h -d -e hex -m '^({'|'.join(self.acl_names)})$'"
        find = rf"find . -type d \( {own} \) -prune -o ! -type l -exec {read} {{}} +"
        block: list[bytes] = []

        def take(line: bytes) -> None:
            if line.startswith(b"# file: "):
                block[:] = [line[len(b"# file: ") :]]
            elif line and block:
                block.append(line)
            elif block:
                values = (one.decode().partition("=") for one in block[1:])
                hear(_unescape(block[0], rb"\\([0-7]{3})"), {name: bytes.fromhex(text[2:]) for name, _, text in values})
                block.clear()

        script = f"cd -- {shlex.quote(self._folder)} && {{ {find}; [ $? -le 1 ]; }}"
        self._run(self._argv(script), take, ())

    def account_names(self, sids: Collection[str]) -> dict[str, tuple[bool, str]]:
        """BusyBox has no getent, and the files lack the accounts of a domain."""
        found: dict[str, tuple[bool, str]] = {}
        for kind, table in ((1, "passwd"), (2, "group")):
            numbers = " ".join(one.rpartition("-")[2] for one in sids if one.startswith(f"S-1-22-{kind}-"))
            said = self._ask(f"getent {table} 0 {numbers}; cat /etc/{table}")
            for name, number in reversed(re.findall(r"(?m)^([^:\n]+):[^:\n]*:(\d+):", said)):
                found[f"S-1-22-{kind}-{number}"] = kind == 1, name
        if others := [one for one in sids if one.startswith("S-1-5-21-")][:MOST_ASKED]:
            of_domain = f'for sid in {" ".join(others)}; do name=$(wbinfo -s $sid) && echo "$sid $name"; done'
            said = self._ask(f"pdbedit -Lv; net groupmap list; ! command -v wbinfo || {of_domain}")
            found.update((sid, (kind == "1", name)) for sid, name, kind in re.findall(r"(?m)^(S-\S+) (.+) (\d)$", said))
            found.update((sid, (False, name)) for sid, name in re.findall(r"(?m)\((S-[\d-]+)\) -> (.+)$", said))
            users = re.findall(r"(?m)^Unix username: +(.+)\n(?:.+\n){0,3}User SID: +(\S+)", said)
            found.update((sid, (True, name)) for name, sid in users)
        return found


class SmbServer(OldServer):
    """//SERVER/SHARE, which is mounted on `folder`."""

    has_unix_rights = False
    acl_names = (SMB_ACL,)

    def __init__(self, place: str, user: str, environment: dict[str, str], scratch: Path, folder: Path) -> None:
        """`user`: empty for a guest."""
        super().__init__(str(folder), environment, scratch)
        self._host, self._user, self._streams = place.split("/")[2], user, ()

    def account_names(self, sids: Collection[str]) -> dict[str, tuple[bool, str]]:
        """A SID that the server does not name stays unknown."""
        found, asked = {}, sorted(sids)
        for at in range(0, len(asked), MOST_ASKED):
            command = f"lookupsids {' '.join(asked[at : at + MOST_ASKED])}"
            said = self._output(("rpcclient", "-s/dev/null", "-U", self._user or "%", self._host, "-c", command), (1,))
            for sid, name, kind in re.findall(r"(?m)^(S-\S+) (.+) \(([1245])\)$", said):
                found[sid] = kind == "1", name
        return found


@contextmanager
def opened_server(place: str, user: str, password: str | None) -> Iterator[OldServer]:
    """The password goes through the environment. A share is mounted where only this process sees it, so the mount ends
    with the process."""
    environment = {**os.environ, "TZ": "UTC", "LC_ALL": "C", **({} if password is None else {"PASSWD": password})}
    with tempfile.TemporaryDirectory(dir="/var/tmp", prefix="orchestrate.") as scratch:
        if not place.startswith("//"):
            yield (OldServer if place.startswith("/") else SshServer)(place, environment, Path(scratch))
            return
        libc, folder = ctypes.CDLL(None, use_errno=True), Path(tempfile.mkdtemp(dir="/run", prefix="orchestrate."))
        try:
            if libc.unshare(CLONE_NEWNS):
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), "unshare")
            environment.setdefault("PASSWD", "")
            options = f"ro,{f'username={user}' if user else 'guest'},iocharset=utf8"
            for words in (("--make-rslave", "/"), ("-t", "cifs", "-o", options, "--", place, str(folder))):
                done = subprocess.run(["mount", *words], env=environment, capture_output=True, text=True, check=False)
                if done.returncode:
                    raise SourceError(done.stderr.strip())
            yield SmbServer(place, user, environment, Path(scratch), folder)
        finally:
            libc.umount2(bytes(folder), MNT_DETACH)
            folder.rmdir()
