"""Runs rsync on the node that serves, as root, and prints its progress and its result as lines of JSON.

rsync's own --delete would also delete what clients have made on the pair. So a list keeps what earlier runs have found
at the source, and only those files go when the source has lost them.
"""

from __future__ import annotations

import errno
import hashlib
import io
import json
import os
import re
import signal
import stat
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import IO, Any

from orchestrator.subjects.contents.on_node.walk import open_path
from orchestrator.subjects.move_in import apple_double
from orchestrator.subjects.placing.file_rights import read_rights, set_rights
from orchestrator.subjects.quotas.on_node.record import SHARE_OWNERS
from orchestrator.subjects.quotas.on_node.share_owner import join_quotas

OLD_SYSTEMS_OWN = (
    *("@eaDir", "@tmp", "#recycle", "#snapshot"),  # Synology
    *("@Recycle", "@Recently-Snapshot", ".@__thumb", ".@__qini"),  # QNAP
    *(".zfs", ".recycle", "lost+found", ".orchestrate", ".ctdb", "$RECYCLE.BIN", "System Volume Information"),
)
RSYNC = (
    *("rsync", "--recursive", "--links", "--times", "--sparse", "--perms", "--owner", "--group", "--update"),
    *("--protect-args", "--no-inc-recursive", "--info=progress2,flist2,skip1", "-ii8", "--out-format=%i|%M|%n"),
    *(f"--exclude={name}/" for name in OLD_SYSTEMS_OWN),
)
WITH_RIGHTS = ("--hard-links", "--acls", "--xattrs", "--filter=-x! user.*", "--groupmap=users:smb-shares")
FOR_ALL_USERS = ("--chown=root:smb-shares", "--chmod=D2770,F660")
SSH = "ssh -o StrictHostKeyChecking=accept-new -o ConnectTimeout=20 -o ServerAliveInterval=30 -o NumberOfPasswordPrompts=1"
MOUNT_AND_RUN = 'mount -t cifs -o "ro,$2" -- "$0" "$1" && shift 2 && exec "$@"'
ITEM = re.compile(rb"([<>ch.][fdLDS].{9})\|([\d/:-]+)\|(.*)", re.DOTALL)
PERCENT = re.compile(rb" *[\d,.]+ +(\d+)% ")
VANISHED, PARTIAL = 24, 23
MOST_ERRORS, PROGRESS_SECONDS = 20, 0.5


def main(word: str, request: str = "") -> None:
    """`keep_password` reads stdin, and prints the file that `copy` then takes it from."""
    if word == "keep_password":
        with tempfile.NamedTemporaryFile(dir="/dev/shm", prefix="orchestrate.", delete=False) as file:
            file.write(sys.stdin.buffer.read())
        print(file.name)
        return
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("it was told to end"))
    try:
        print(json.dumps({"result": copy(**json.loads(request))}))
    except OSError as error:
        sys.exit(str(error))


def copy(
    source: str, user: str, password_file: str, mount: str, names: list[str], state_folder: str, *, has_streams: bool
) -> dict[str, Any]:
    """Copy `source` into the folder `names` of the mount, which keeps its own rights."""
    environment = {**os.environ, "TZ": "UTC", "LC_ALL": "C"}
    if password_file:
        environment["PASSWD"] = os.fsdecode(Path(password_file).read_bytes())
        Path(password_file).unlink()
    top, true_names = _open_or_make(mount, names)
    os.fchdir(top)
    Path(mount, state_folder).mkdir(0o755, exist_ok=True)
    key = hashlib.sha256(json.dumps([source.rstrip("/"), true_names]).encode()).hexdigest()[:16]
    listed = Path(mount, state_folder, f"moved-in.{key}")
    with ExitStack() as stack:
        stack.callback(set_rights, top, read_rights(top))
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/run")))
        argv = _command(source, user, scratch, environment)
        earlier = listed.stat().st_size if listed.exists() else 0
        file = stack.enter_context(open(os.open(listed, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600), "ab+"))  # noqa: PTH123 - Path.open takes no mode for a new file
        counts, code, errors = _follow(argv, environment, file)
        if has_streams:
            file.seek(earlier)
            counts["converted"] = sum(_convert_if_of_mac(_path_of(line)) for line in file if b"._" in line)
            counts["copied"] = max(counts["copied"] - counts["converted"], 0)
        if code == 0:
            counts["deleted"] = _delete_what_is_gone(file, earlier, listed)
    join_quotas(mount, [true_names])
    subprocess.run(["sync", "-f", mount], check=True)
    if code not in (0, VANISHED, PARTIAL) or not counts["found"]:
        sys.exit("\n".join(errors) or f"rsync has ended with {code}")
    return {**counts, "errors": errors if code == PARTIAL else []}


def _open_or_make(mount: str, names: list[str]) -> tuple[int, tuple[str, ...]]:
    """A new folder inherits its group and its rights, as one that a client makes does."""
    with suppress(FileNotFoundError):
        return open_path(mount, names)
    above = open_path(mount, names[:-1])[0]
    os.mkdir(names[-1], dir_fd=above)
    if os.fstat(above).st_uid in SHARE_OWNERS:
        os.chown(names[-1], os.fstat(above).st_uid, -1, dir_fd=above, follow_symlinks=False)
    os.chmod(names[-1], stat.S_IMODE(os.fstat(above).st_mode), dir_fd=above)
    return open_path(mount, names)


def _command(source: str, user: str, scratch: Path, environment: dict[str, str]) -> list[str]:
    """The password goes through the environment. A share is mounted where only rsync sees it, so it ends with rsync."""
    if source.startswith("//"):
        login = ",".join(filter(None, (f"username={user}" if user else "guest", "iocharset=utf8")))
        environment.setdefault("PASSWD", "")
        rsync = *RSYNC, *FOR_ALL_USERS, "--", f"{scratch}/", "."
        return ["unshare", "--mount", "sh", "-c", MOUNT_AND_RUN, source, str(scratch), login, *rsync]
    ssh = f"{SSH} -o BatchMode=yes"
    if "PASSWD" in environment:
        asker = Path("/var/lib/orchestrate/tell-password")  # /run is mounted with noexec
        asker.parent.mkdir(exist_ok=True)
        asker.write_text("#!/bin/sh\nprintf '%s\\n' \"$PASSWD\"\n")
        asker.chmod(0o700)
        environment.update(SSH_ASKPASS=str(asker), SSH_ASKPASS_REQUIRE="force")
        ssh = SSH
    return [*RSYNC, *WITH_RIGHTS, f"--rsh={ssh}", "--", f"{source.rstrip('/')}/", "."]


def _follow(argv: list[str], environment: dict[str, str], listed: IO[bytes]) -> tuple[Counter[str], int, list[str]]:
    """Add a line to the list for each name of the source. Returns the counts, rsync's exit code, and its first errors."""
    counts, percent, told_at = Counter[str](), 0, 0.0
    with ExitStack() as stack:
        said = stack.enter_context(tempfile.TemporaryFile())
        streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": said}
        rsync = stack.enter_context(subprocess.Popen(argv, env=environment, **streams))
        stack.callback(rsync.terminate)
        for line in _lines(rsync):
            item, progress = ITEM.fullmatch(line), PERCENT.match(line)
            if item:
                listed.write(b"%s|%s\n" % (item[2], item[3]))
                counts.update(found=1, copied=item[1].startswith(b">f"))
            elif progress:
                percent = int(progress[1])
            counts["newer_here"] += line.endswith(b" is newer") and not item
            if time.monotonic() - told_at > PROGRESS_SECONDS:
                told_at = time.monotonic()
                print(json.dumps({"seen": percent, "total": 100}), flush=True)
        code = rsync.wait()
        said.seek(0)
        errors = [one.decode(errors="replace").strip() for one in said.readlines(1 << 16)[:MOST_ERRORS]]
    return counts, code, errors


def _lines(rsync: subprocess.Popen[Any]) -> Iterator[bytes]:
    """A line of progress ends with a carriage return. In a name, rsync escapes both ends."""
    for line in io.TextIOWrapper(rsync.stdout or io.BytesIO(), "latin-1"):
        yield line.rstrip("\n").encode("latin-1")


def _path_of(line: bytes) -> str:
    """Of a line of the list, which has rsync's escapes."""
    escaped = line.partition(b"|")[2][:-1]
    return os.fsdecode(re.sub(rb"\\#([0-7]{3})", lambda code: bytes([int(code[1], 8)]), escaped))


def _convert_if_of_mac(path: str) -> bool:
    """A file `._NAME` stays as it is if there is no NAME, or if the attributes of NAME have no room for it."""
    *above, name = path.split("/")
    if not name.startswith(apple_double.PREFIX):
        return False
    with ExitStack() as stack:
        try:
            folder = open_path(".", above)[0]
            stack.callback(os.close, folder)
            return apple_double.convert(folder, name)
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ENOSPC, errno.E2BIG, errno.ERANGE):
                raise
    return False


def _delete_what_is_gone(file: IO[bytes], earlier: int, listed: Path) -> int:
    """Delete what only the first `earlier` bytes of the list have, unless it was changed here. Then drop those bytes."""
    fresh = listed.with_name(f"{listed.name}.new")
    file.seek(earlier)
    present = set()
    with open(os.open(fresh, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as kept:  # noqa: PTH123 - Path.open takes no mode for a new file
        for line in file:
            present.add(hash(line.partition(b"|")[2]))
            kept.write(line)
    file.seek(0)
    gone = []
    while file.tell() < earlier:
        line = file.readline()
        written, _, name = line.partition(b"|")
        if name.endswith(b"\n") and hash(name) not in present:
            gone.append((_path_of(line), written))
    deleted = sum(_delete_if_unchanged(path, written) for path, written in sorted(gone, reverse=True))
    fresh.replace(listed)
    return deleted


def _delete_if_unchanged(path: str, written: bytes) -> bool:
    """Returns whether that was a file, and is deleted. A folder goes only if it is empty."""
    *above, name = path.rstrip("/").split("/")
    with suppress(FileNotFoundError, NotADirectoryError), ExitStack() as stack:
        folder = open_path(".", above)[0]
        stack.callback(os.close, folder)
        found = os.stat(name, dir_fd=folder, follow_symlinks=False)
        if not stat.S_ISDIR(found.st_mode):
            is_unchanged = time.strftime("%Y/%m/%d-%H:%M:%S", time.gmtime(found.st_mtime)).encode() == written
            if is_unchanged:
                os.unlink(name, dir_fd=folder)
            return is_unchanged
        try:
            os.rmdir(name, dir_fd=folder)
        except OSError as error:
            if error.errno != errno.ENOTEMPTY:
                raise
    return False
