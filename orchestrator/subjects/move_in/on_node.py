"""Runs rsync on the node that serves, as root, and prints its progress and its result as lines of JSON."""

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
from orchestrator.subjects.move_in.own_rights import OwnRights
from orchestrator.subjects.move_in.source_list import delete_what_is_gone, path_of
from orchestrator.subjects.placing.file_rights import read_rights, set_rights
from orchestrator.subjects.quotas.on_node.record import SHARE_OWNERS
from orchestrator.subjects.quotas.on_node.share_owner import join_quotas

OLD_SYSTEMS_OWN = (
    *("@eaDir", "@tmp", "#recycle", "#snapshot"),  # Synology
    *("@Recycle", "@Recently-Snapshot", ".@__thumb", ".@__qini"),  # QNAP
    *(".zfs", ".recycle", "lost+found", ".orchestrate", ".ctdb", "$RECYCLE.BIN", "System Volume Information"),
)
RSYNC = (
    *("rsync", "--recursive", "--links", "--times", "--sparse", "--update", "--from0"),
    *("--protect-args", "--no-inc-recursive", "--info=progress2,flist2,skip1", "-ii8", "--out-format=%i|%M|%n"),
    *(f"--exclude={name}/" for name in OLD_SYSTEMS_OWN),
)
WITH_STREAMS = ("--hard-links", "--xattrs", "--filter=-x! user.*")
OLD_RIGHTS = ("--perms", "--owner", "--group", "--acls", "--groupmap=users:smb-shares")
FOLDERS_RIGHTS = ("--chmod=D2770,F660",)
"""Without --perms, what exists keeps its rights. What is new gets this mode, less what its folder's default ACL denies."""
SSH = "ssh -o StrictHostKeyChecking=accept-new -o ConnectTimeout=20 -o ServerAliveInterval=30 -o NumberOfPasswordPrompts=1"
MOUNT_AND_RUN = 'mount -t cifs -o "ro,$2" -- "$0" "$1" && shift 2 && exec "$@"'
ITEM = re.compile(rb"([<>ch.][fdLDS].{9})\|([\d/:-]+)\|(.*)", re.DOTALL)
PERCENT = re.compile(rb" *[\d,.]+ +(\d+)% ")
NEWER = b" is newer"
VANISHED, PARTIAL = 24, 23
GOES_ON = (0, VANISHED, PARTIAL)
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
    source: str,
    user: str,
    password_file: str,
    mount: str,
    names: list[str],
    state_folder: str,
    gid: int,
    *,
    has_streams: bool,
) -> dict[str, Any]:
    """Copy `source` into the folder `names` of the mount, which keeps its own rights. `gid`: the group of all clients."""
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
        file = stack.enter_context(open(os.open(listed, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600), "ab+"))  # noqa: PTH123 - Path.open takes no mode for a new file
        file.seek(0)
        own = OwnRights(map(path_of, file))
        stack.callback(own.give_back)
        earlier, commands = file.tell(), _commands(source, user, scratch, environment, own)
        os.setgid(gid)  # for new files in a folder that hands down no group
        counts = Counter(own_rights=len(own.topmost))
        code, errors = _follow_each(commands, environment, file, counts)
        if has_streams:
            file.seek(earlier)
            counts["converted"] = sum(_convert_if_of_mac(path_of(line)) for line in file if b"._" in line)
            counts["copied"] = max(counts["copied"] - counts["converted"], 0)
        if code == 0 and counts["found"] == len(commands):  # each has found only the top
            sys.exit(f"{source} is empty. If a disk belongs there, mount or unlock it, and type the same again")
        if code == 0:
            counts.update(delete_what_is_gone(file, earlier, listed))
    join_quotas(mount, [true_names])
    subprocess.run(["sync", "-f", mount], check=True)
    if code not in GOES_ON or not counts["found"]:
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


def _commands(source: str, user: str, scratch: Path, environment: dict[str, str], own: OwnRights) -> list[list[str]]:
    """The password goes through the environment. A share is mounted where only rsync sees it, so it ends with rsync."""
    if source.startswith("//"):
        login = ",".join(filter(None, (f"username={user}" if user else "guest", "iocharset=utf8")))
        environment.setdefault("PASSWD", "")
        rsync = *RSYNC, *FOLDERS_RIGHTS, "--", f"{scratch}/", "."
        return [["unshare", "--mount", "sh", "-c", MOUNT_AND_RUN, source, str(scratch), login, *rsync]]
    ssh = f"{SSH} -o BatchMode=yes"
    if "PASSWD" in environment:
        asker = Path("/var/lib/orchestrate/tell-password")  # /run is mounted with noexec
        asker.parent.mkdir(exist_ok=True)
        asker.write_text("#!/bin/sh\nprintf '%s\\n' \"$PASSWD\"\n")
        asker.chmod(0o700)
        environment.update(SSH_ASKPASS=str(asker), SSH_ASKPASS_REQUIRE="force")
        ssh = SSH
    parts: list[tuple[str, ...]] = [(*OLD_RIGHTS, _filter_option(scratch / "omitted", own.rules_to_omit()))]
    if own.topmost:
        parts.append((*FOLDERS_RIGHTS, _filter_option(scratch / "selected", own.rules_to_select())))
    return [[*RSYNC, *WITH_STREAMS, *one, f"--rsh={ssh}", "--", f"{source.rstrip('/')}/", "."] for one in parts]


def _filter_option(file: Path, rules: list[str]) -> str:
    file.write_bytes(os.fsencode("\0".join(rules)))
    return f"--filter=merge {file}"


def _follow_each(
    commands: list[list[str]], environment: dict[str, str], listed: IO[bytes], counts: Counter[str]
) -> tuple[int, list[str]]:
    """Returns the gravest exit code, and the errors. A command that has failed wholly is the last one."""
    codes, errors = [], []
    for argv in commands:
        code, said = _follow(argv, environment, listed, counts)
        errors += said
        if code not in GOES_ON:
            return code, errors
        codes.append(code)
    return max(codes, key=GOES_ON.index), errors


def _follow(
    argv: list[str], environment: dict[str, str], listed: IO[bytes], counts: Counter[str]
) -> tuple[int, list[str]]:
    """Add each name of the source to the list, and to the counts. Returns rsync's exit code, and its first errors."""
    percent, told_at = 0, 0.0
    with ExitStack() as stack:
        said = stack.enter_context(tempfile.TemporaryFile())
        streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": said}
        rsync = stack.enter_context(subprocess.Popen(argv, env=environment, umask=0o007, **streams))
        stack.callback(rsync.terminate)
        for line in _lines(rsync):
            item, progress = ITEM.fullmatch(line), PERCENT.match(line)
            if item:
                listed.write(b"%s|%s\n" % (item[2], item[3]))
                counts.update(found=1, copied=item[1].startswith(b">f"))
            elif line.endswith(NEWER):
                listed.write(b"|%s\n" % line[: -len(NEWER)])
                counts.update(found=1, newer_here=1)
            elif progress:
                percent = int(progress[1])
            if time.monotonic() - told_at > PROGRESS_SECONDS:
                told_at = time.monotonic()
                print(json.dumps({"seen": percent, "total": 100}), flush=True)
        code = rsync.wait()
        said.seek(0)
        errors = [one.decode(errors="replace").strip() for one in said.readlines(1 << 16)[:MOST_ERRORS]]
    return code, errors


def _lines(rsync: subprocess.Popen[Any]) -> Iterator[bytes]:
    """A line of progress ends with a carriage return. In a name, rsync escapes both ends."""
    for line in io.TextIOWrapper(rsync.stdout or io.BytesIO(), "latin-1"):
        yield line.rstrip("\n").encode("latin-1")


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
