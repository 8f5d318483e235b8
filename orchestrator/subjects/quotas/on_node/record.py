"""What the pair has done for the quotas of a mount. The record lies in that mount, so both nodes have the same one."""

from __future__ import annotations

import fcntl
import json
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path

from orchestrator.subjects.contents.on_node.walk import open_folder

FOLDER, NAME = ".orchestrate", "quotas"
SHARE_OWNERS = range(60710, 60999)
"""The numbers of the users that stand for shares. Neither `useradd` nor systemd gives them away by itself."""


@dataclass
class QuotaRecord:
    """`owners`: the user that stands for each folder that has ever had a quota. `ready`: the folders whose files have
    that owner. `limited`: the users that may have a limit. `is_counted`: the kernel knows the older files, too."""

    owners: dict[str, int] = field(default_factory=dict)
    ready: list[str] = field(default_factory=list)
    limited: list[int] = field(default_factory=list)
    is_counted: bool = False
    format: int = 1


def read_record(mount: str) -> QuotaRecord:
    """An empty one if the mount has never had quotas."""
    with suppress(FileNotFoundError), ExitStack() as stack:
        folder = open_folder(f"{mount}/{FOLDER}")
        stack.callback(os.close, folder)
        file = stack.enter_context(os.fdopen(os.open(NAME, os.O_RDONLY | os.O_NOFOLLOW, dir_fd=folder)))
        return QuotaRecord(**json.load(file))
    return QuotaRecord()


@contextmanager
def changing_record(mount: str) -> Iterator[QuotaRecord]:
    """Yield the record, and store it if it has changed. Other processes wait meanwhile, on GFS2 those of both nodes."""
    with suppress(FileExistsError):
        Path(mount, FOLDER).mkdir(0o755)
    with ExitStack() as stack:
        folder = open_folder(f"{mount}/{FOLDER}")
        stack.callback(os.close, folder)
        fcntl.flock(folder, fcntl.LOCK_EX)
        record = read_record(mount)
        before = asdict(record)
        yield record
        if asdict(record) != before:
            flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW | os.O_SYNC
            with os.fdopen(os.open(f"{NAME}.new", flags, 0o600, dir_fd=folder), "w") as file:
                json.dump(asdict(record), file)
            os.rename(f"{NAME}.new", NAME, src_dir_fd=folder, dst_dir_fd=folder)
            os.fsync(folder)
