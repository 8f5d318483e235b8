"""Programs, small files and mounts, for the guard and the commands that run on a node."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from orchestrator.subjects.versions.answers import NodeError


def run(*argv: str, stdin: str = "", keep: Sequence[int] = ()) -> str:
    """Run a program, and return its output. There is no time limit, because a killed LVM leaves devices suspended.
    `keep`: descriptors that the program inherits. Raises NodeError."""
    env = {**os.environ, "LC_ALL": "C", "LVM_SUPPRESS_FD_WARNINGS": "1"}
    try:
        done = subprocess.run(
            argv, input=stdin, capture_output=True, text=True, errors="replace", env=env, pass_fds=keep, check=False
        )
    except OSError as error:
        raise NodeError(f"{argv[0]} cannot be started: {error.strerror}") from error
    if done.returncode:
        name, said = Path(argv[0]).name, " ".join((done.stderr or done.stdout).split()) or f"exit {done.returncode}"
        raise NodeError(said if said.startswith(f"{name}:") else f"{name}: {said}")
    return done.stdout


def replace_file(path: Path, text: str, *, durably: bool = False) -> None:
    """Replace a file atomically, so that a reader sees the old text or the new one."""
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(f".{path.name}.new")
    new.write_text(text)
    if durably:
        sync_paths(new)
    new.replace(path)
    if durably:
        sync_paths(path.parent)


def sync_paths(*paths: Path) -> None:
    """Flush files or folders to disk."""
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def read_note(path: Path) -> str:
    """Return the stripped text of a file; "" if the file is missing."""
    try:
        return path.read_text(errors="surrogateescape").strip()
    except FileNotFoundError:
        return ""


def read_time(path: Path) -> int | None:
    """Return the time that a file holds; None if the file is missing or holds no number."""
    return int(text) if (text := read_note(path)).isdecimal() else None


def mount_points() -> set[str]:
    """Return all mount points, without touching any file system."""
    lines = os.fsdecode(Path("/proc/self/mounts").read_bytes()).split("\n")  # a name may have other line breaks
    return {unescape(line.split(" ")[1]) for line in lines if line}


def unescape(path: str) -> str:
    """Decode the octal escapes that the kernel and exportfs write for some bytes of a path."""
    return os.fsdecode(re.sub(rb"\\([0-3][0-7]{2})", lambda code: bytes([int(code[1], 8)]), os.fsencode(path)))


def unwritten_bytes() -> int:
    """What programs have written, and is not on a disk yet."""
    found = re.findall(r"^(?:Dirty|Writeback): +(\d+) kB", Path("/proc/meminfo").read_text(), re.MULTILINE)
    return 1024 * sum(map(int, found))
