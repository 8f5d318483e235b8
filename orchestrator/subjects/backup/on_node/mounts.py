"""Takes the option that flushes each new name off a mount, while no client uses that mount."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from orchestrator.subjects.backup.on_node.files import run_tool


@contextmanager
def without_flushes(options: dict[str, str]) -> Iterator[None]:
    """`options`: "sync" or "dirsync", by mount. A job that is told to end leaves the mounts alone, because they may be
    about to be unmounted. The next job gives them their options back."""

    def set_all(*, is_wanted: bool) -> None:
        for mount, option in options.items():
            _set_option(os.path.realpath(mount), option, is_wanted=is_wanted)

    set_all(is_wanted=False)
    try:
        yield
    except Exception:
        set_all(is_wanted=True)
        raise
    set_all(is_wanted=True)


def _set_option(mount: str, option: str, *, is_wanted: bool) -> None:
    rows = (line.split(" ") for line in Path("/proc/self/mounts").read_text(errors="replace").split("\n"))
    row = next((row for row in rows if row[1:2] == [mount] and Path(row[0]).is_block_device()), None)
    if row is None or (option in row[3].split(",")) == is_wanted:
        return
    device, kind = row[0], row[2]
    options = ",".join([one for one in row[3].split(",") if one != option] + [option] * is_wanted)
    if option == "sync":
        run_tool("mount", "-o", f"remount,async,{options}", device, mount)
        return
    try:  # a remount cannot change `dirsync`
        run_tool("umount", mount)
    except OSError as error:  # the restore works all the same, and `up` warns of a missing option
        print(f"{mount} keeps its options: {error}", file=sys.stderr)
        return
    run_tool("mount", "-t", kind, "-o", f"{options},_netdev", device, mount)
