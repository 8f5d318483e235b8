"""Runs restic, and reads what a repository has.

A backup consists of one snapshot of restic for each file system, and a last one with the pair's settings and users. Only
that last one makes it count, because an append-only repository cannot take back a snapshot that is incomplete.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from orchestrator.subjects.backup.on_node.failure import JobError, shorten
from orchestrator.subjects.backup.on_node.files import PATH, run_tool

MANIFEST_FORMAT = 1
TAG = "orchestrate"
MEMINFO = Path("/proc/meminfo")
DEFAULT_ENVIRONMENT = {"PATH": PATH, "HOME": "/root", "RESTIC_PROGRESS_FPS": "0.5", "TMPDIR": "/var/tmp"}  # noqa: S108
"""restic builds its packs in TMPDIR, as files without a name. Debian 13 has /tmp in memory."""
OPEN_SECONDS, OPEN_RETRIES, END_SECONDS = 90, 3, 15
NOT_FOUND, SOME_FILES_UNREAD, BLANK_DISK = 127, 3, 1004
TOO_LONG = "file name too long"
MOST_TOLERATED = 10_000
"""Further errors are not remembered by name."""
SSH_SECONDS = 20
IGNORED_ERROR = re.compile(r"ignoring error for (/.*?): (.*)")
"""What `restore` prints for one file before restic 0.17.1."""
FIRST_RESTIC_WITH_FEATURES, DEVICE_FEATURE = (0, 17), "device-id-for-hardlinks"
PROGRESS_LINE = re.compile(r"\[\d+(:\d+)+\] ")
"""`check` prints one every two seconds for hours, and these would push its errors out."""
STACK_LINE = re.compile(r"\t\S+\.(go|s):\d+$|(github\.com/|golang\.org/|main\.|runtime\.)\S+$")
"""Some errors are followed by dozens of these."""


class Restic:
    """Runs restic on the request's repository. The secrets are in restic's environment, which only root can read."""

    def __init__(self, request: dict[str, Any]) -> None:
        self.request = request
        self.environment = {**DEFAULT_ENVIRONMENT, **request["environment"]}
        self.limit_memory()

    def limit_memory(self, most_bytes: int = sys.maxsize) -> None:
        """Make restic collect its garbage before it takes `most_bytes`, or half of the memory that is available now.
        Go would let restic grow to twice its need, and a node without free memory stalls. The owner's limit stays."""
        available = re.search(r"^MemAvailable: +(\d+) kB", MEMINFO.read_text(), re.MULTILINE)  # since Linux 3.14
        if available:
            most_bytes = min(most_bytes, int(available[1]) * 1024 // 2)
        self.environment["GOMEMLIMIT"] = self.request["environment"].get("GOMEMLIMIT", str(most_bytes))

    def version(self) -> tuple[int, ...]:
        """Return restic's major and minor version, such as (0, 18)."""
        found = re.search(r"(\d+)\.(\d+)", run_tool("restic", "version"))
        return tuple(map(int, found.groups())) if found else (0, 0)

    def omit_device_numbers(self) -> None:
        """Make restic leave device numbers out of the backup, if it has that feature. A snapshot's device number
        changes with each new version, and restic would then store all folders again.

        restic is asked first, because it refuses a feature that it does not know. The owner's own features stay."""
        if self.version() >= FIRST_RESTIC_WITH_FEATURES and DEVICE_FEATURE in run_tool("restic", "features").split():
            self.environment.setdefault("RESTIC_FEATURES", DEVICE_FEATURE)

    def run(
        self,
        stage: str,
        *words: str,
        folder: str = "/",
        hear: Callable[[Any], None] = lambda _: None,
        limit: int = 0,
        tolerates: Callable[[str, str], bool] = lambda *_: False,
    ) -> Complaints:
        """Run a command of restic, and raise JobError if it fails. `hear` gets each line of JSON. With a `limit` in
        seconds, restic's many retries are not waited for. `tolerates`: see Complaints."""
        if shutil.which("restic") is None:
            raise JobError(stage, "restic is not installed", NOT_FOUND)
        with _held_folder(self.environment["RESTIC_REPOSITORY"]) as place:
            environment = {**self.environment, "RESTIC_REPOSITORY": place}
            return self._run(stage, words, environment, folder, hear, limit, tolerates)

    def _run(
        self,
        stage: str,
        words: tuple[str, ...],
        environment: dict[str, str],
        folder: str,
        hear: Callable[[Any], None],
        limit: int,
        tolerates: Callable[[str, str], bool],
    ) -> Complaints:
        held, place = environment["RESTIC_REPOSITORY"], self.environment["RESTIC_REPOSITORY"]
        argv, said = ("restic", "--cache-dir", f"{self.request['cache']}/restic", *words), Complaints(tolerates)
        streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with subprocess.Popen(argv, cwd=folder, env=environment, errors="replace", **streams) as process:
            timer = threading.Timer(limit or threading.TIMEOUT_MAX, process.kill)
            timer.start()
            try:
                for line in process.stdout or ():
                    message = said.take(line.replace(held, place))
                    if message is not None:
                        hear(message)
                    elif said.retries_for(self.request["signs"]["full"]) or (limit and said.retries >= OPEN_RETRIES):
                        raise JobError(stage, said.text, 1)
                code = process.wait()
            finally:
                timer.cancel()
                end_politely(process)
        if code and not said.has_only_tolerated(code):
            if "unable to start the sftp session" in said.text and "subprocess ssh" not in said.text:
                said.take(ask_ssh(self.environment))
            killed = f"no answer within {limit} s" if limit else f"restic was ended by signal {-code}"
            raise JobError(stage, f"{said.text}\n{killed}".strip() if code < 0 else said.text, code)
        return said

    def open(self, *, may_create: bool = False, is_new_disk: bool = False) -> None:
        """Check that the repository can be used, and fail soon if it cannot. With `may_create`, a missing repository is
        created. `is_new_disk`: the owner has said that it may be created on the disk that is mounted now."""
        try:
            self.run("open", "--no-lock", "cat", "config", limit=OPEN_SECONDS)
        except JobError as error:
            place = self.environment["RESTIC_REPOSITORY"]
            if not re.search(self.request["signs"]["missing"], error.said, re.I):
                raise
            if not place.startswith("/"):
                if not may_create:
                    raise
            elif not has_mounted_disk(Path(place)):
                raise
            elif not (is_new_disk or (may_create and is_on_mounted_disk(Path(place)))):
                raise JobError("open", f"{place} has no repository", BLANK_DISK) from error
            self.run("open", "init", limit=OPEN_SECONDS)

    def disk_id(self) -> str:
        """Tells the disks apart that take turns in the repository's folder; "" if the repository is no folder."""
        place = self.environment["RESTIC_REPOSITORY"]
        return hashlib.sha256(Path(place, "config").read_bytes()).hexdigest()[:16] if place.startswith("/") else ""

    def snapshots(self) -> list[dict[str, str]]:
        """Return the snapshots that this program has made, oldest first. Each is a dict of its tags, with `id` and
        `cluster`."""
        lists: list[Any] = []
        self.run("open", "--no-lock", "snapshots", "--json", "--tag", TAG, hear=lists.append)
        found = [
            {**dict(tag.partition("=")[::2] for tag in one["tags"]), "id": one["id"], "cluster": one["hostname"]}
            for listed in lists
            if isinstance(listed, list)
            for one in listed
        ]
        return sorted((one for one in found if "time" in one), key=lambda one: one["time"])

    def list_entries(self, snapshot: str, *words: str, hear: Callable[[dict[str, Any]], None]) -> None:
        """Give `hear` each entry that `restic ls` prints. A folder comes before its entries."""

        def take(message: dict[str, Any]) -> None:
            if message.get("struct_type", message.get("message_type")) == "node":
                hear(message)

        self.run("restore", "--no-lock", "ls", "--json", snapshot, *words, hear=take)

    def require_owner(self, pair: str) -> None:
        """Fails if the repository has a backup with another mark."""
        others = [one for one in self.snapshots() if one.get("pair", pair) != pair]
        if others:
            last = others[-1]
            raise JobError("owner", f"{last['cluster']} made the backup of {last['time']} from another disk")


class Complaints:
    """The first and the last lines of restic that are no results. `tolerated`: the reason by path, for the errors of
    single files that `tolerates` accepts."""

    def __init__(self, tolerates: Callable[[str, str], bool] = lambda *_: False) -> None:
        self.tolerates, self.has_failed_file = tolerates, False
        self.tolerated: dict[str, str] = {}
        self.first: list[str] = []
        self.last: deque[str] = deque(maxlen=12)
        self.retries = self.lines = 0

    def take(self, line: str) -> Any:
        """Return the result in a line of restic's output. If the line has no result, keep it as a complaint and return
        None."""
        message, ignored = None, IGNORED_ERROR.match(line)
        with suppress(ValueError):
            message = json.loads(line) if line.startswith(("{", "[")) else None
        if isinstance(message, dict) and message.get("message_type") in ("error", "exit_error"):
            error = message.get("error") or message
            words = error.get("message", error) if isinstance(error, dict) else error  # 0.14 prints any value of Go
            if isinstance(words, dict) and isinstance(words.get("Err"), int):
                words = f"{words.get('Op', '')}: {os.strerror(words['Err'])}"
            is_estimate = message.get("during") == "scan"  # the backup itself reports what it cannot read
            if is_estimate or (message.get("item") and self._tolerate(message["item"], str(words or ""))):
                return None
            line, message = f"{message.get('item', '')} {words}", None
        elif ignored and self._tolerate(*ignored.groups()):
            return None
        for part in line.splitlines() if message is None else ():
            if part.strip() and not PROGRESS_LINE.match(part) and not STACK_LINE.match(part):
                self.retries += "retrying after" in part
                self.lines += 1
                (self.first if len(self.first) < 4 else self.last).append(shorten(part.strip(), 400))
        return message

    def _tolerate(self, path: str, words: str) -> bool:
        why = words.rpartition(": ")[2].strip().lower()
        if not self.tolerates(path, why):
            self.has_failed_file = True
            return False
        if len(self.tolerated) < MOST_TOLERATED:
            self.tolerated[path] = why
        return True

    def has_only_tolerated(self, code: int) -> bool:
        """Whether restic has come to its end, and has this exit code only because of the tolerated errors."""
        has_ended = code == SOME_FILES_UNREAD or (code == 1 and re.search(r"There were \d+ errors$", self.text))
        return bool(has_ended and self.tolerated and not self.has_failed_file)

    @property
    def text(self) -> str:
        """The kept lines as one text."""
        return "\n".join((*self.first, *self.last))

    def retries_for(self, sign: str) -> bool:
        """Whether a kept line says that restic retries after an error that matches `sign`."""
        return any("retrying after" in one and re.search(sign, one, re.I) for one in (*self.first, *self.last))


def ask_ssh(environment: dict[str, str]) -> str:
    """Return why ssh gets no SFTP session, in its own words; "" if it gets one. restic often ends before it has passed
    these words on."""
    place = environment["RESTIC_REPOSITORY"]
    if place.startswith("sftp://"):
        url = urlsplit(place)
        login = [*(["-p", str(url.port)] if url.port else []), *(["-l", unquote(url.username)] if url.username else [])]
        host = url.hostname or ""
    else:
        login, host = [], place.split(":")[1]
    argv = ["ssh", "-oBatchMode=yes", f"-oConnectTimeout={SSH_SECONDS}", *login, "-s", "--", host, "sftp"]
    try:
        done = subprocess.run(
            argv, input=b"", capture_output=True, env=environment, timeout=2 * SSH_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        return f"ssh: no answer within {2 * SSH_SECONDS} s"
    return done.stderr.decode(errors="replace") if done.returncode else ""


@contextmanager
def _held_folder(place: str) -> Iterator[str]:
    """Yield a name for a repository that stays on its disk. After a lazy unmount, restic would go on writing below the
    mount point, on the root disk. Raises JobError if the disk has gone away meanwhile."""
    if not (place.startswith("/") and os.path.isdir(place)):  # noqa: PTH112 - it survives an I/O error
        yield place
        return
    folder = os.open(place, os.O_PATH | os.O_DIRECTORY)
    try:
        yield f"/proc/{os.getpid()}/fd/{folder}"
    finally:
        has_stayed = os.path.isdir(place) and os.path.samestat(os.fstat(folder), Path(place).stat())  # noqa: PTH112 - as above
        os.close(folder)
        if not has_stayed:
            raise JobError("open", f"the repository does not exist any more, because the disk of {place} went away", 1)


def is_on_mounted_disk(folder: Path) -> bool:
    """Whether the folder exists on another file system than the root. A mount point without its disk is a folder too,
    but the other node cannot reach that folder."""
    inside = f"{folder}/."  # the folder of an automount is there without its disk
    return os.path.isdir(inside) and os.stat(inside).st_dev != Path("/").stat().st_dev  # noqa: PTH112, PTH116 - Path drops the dot


def has_mounted_disk(folder: Path) -> bool:
    """Like `is_on_mounted_disk`, but a blank disk may still lack the folder."""
    return is_on_mounted_disk(folder) or (os.path.ismount(folder.parent) and is_on_mounted_disk(folder.parent))


def end_politely(process: subprocess.Popen[str]) -> None:
    """End restic with SIGINT, so that it removes its lock. Kill it if it does not end in time."""
    if process.poll() is None:
        process.send_signal(signal.SIGINT)
        try:
            process.communicate(timeout=END_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()


def literal_pattern(path: str) -> str:
    """Escape a path, so that it matches only itself as a pattern of restic."""
    return re.sub(r"([\\*?\[\]])", r"\\\1", path)


def complete_backups(snapshots: list[dict[str, str]]) -> list[dict[str, Any]]:
    """Return the backups that have all their snapshots. A file system without any file has no snapshot."""
    found = []
    parts = {(one["time"], one["mount"]): one["id"] for one in snapshots if "mount" in one}
    for last in (one for one in snapshots if "pair" in one):
        sizes = {key.partition(".")[2]: int(size) for key, size in last.items() if key.startswith("bytes.")}
        if all((last["time"], name) in parts for name in sizes):
            ids = {name: parts[last["time"], name] for name in sizes}
            found.append({**last, "files": int(last["files"]), "bytes": sizes, "ids": ids})
    return found


def fetch_settings(restic: Restic, backup: dict[str, Any], folder: Path) -> dict[str, Any]:
    """Restore the last snapshot of a backup, and return its manifest."""
    restic.run("restore", "--no-lock", "restore", backup["id"], "--target", str(folder))
    manifest: dict[str, Any] = json.loads((folder / "manifest.json").read_text())
    if manifest["format"] > MANIFEST_FORMAT:
        raise JobError(
            "start", f"the backup has format {manifest['format']}, and this release knows format {MANIFEST_FORMAT}"
        )
    return manifest
