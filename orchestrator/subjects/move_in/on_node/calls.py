"""Previews or makes the copy, and prints its progress and its result as lines of JSON."""

from __future__ import annotations

import hashlib
import json
import os
import signal
import stat
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.subjects.clients.holders import FileHolders
from orchestrator.subjects.contents.on_node.walk import open_path
from orchestrator.subjects.move_in.on_node.merge import Merge
from orchestrator.subjects.move_in.on_node.old_rights import OldRights
from orchestrator.subjects.move_in.on_node.old_server import SourceError, opened_server
from orchestrator.subjects.placing.finish import finish_writing
from orchestrator.subjects.quotas.on_node.record import SHARE_OWNERS

PROGRESS_SECONDS, MOST_NAMES = 0.5, 100


class Request(NamedTuple):
    """`names`: the folder in the mount that takes the copy. It keeps its own rights."""

    source: str
    user: str
    password_file: str
    mount: str
    names: list[str]
    state_folder: str
    has_streams: bool
    opens_unknown: bool
    with_deleted: bool


def main(word: str, request: str = "") -> None:
    """`word`: "preview" or "copy". "keep_password" reads stdin, and prints the file that they then take it from."""
    if word == "keep_password":
        with tempfile.NamedTemporaryFile(dir="/dev/shm", prefix="orchestrate.", delete=False) as file:
            file.write(sys.stdin.buffer.read())
        print(file.name)
        return
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("it was told to end"))
    try:
        print(json.dumps({"result": _merge(Request(**json.loads(request)), writes=word == "copy")}))
    except (OSError, SourceError) as error:
        sys.exit(str(error))


def _merge(request: Request, *, writes: bool) -> dict[str, Any]:
    password = None
    if request.password_file:
        password = os.fsdecode(Path(request.password_file).read_bytes())
        Path(request.password_file).unlink()
    with ExitStack() as stack:
        server = stack.enter_context(opened_server(request.source, request.user, password))
        show = stack.enter_context(_signs_of_life())
        server.read_list()
        rights = OldRights(server, opens_unknown=request.opens_unknown)
        top, names = _open_folder(request.mount, request.names, makes=writes)
        key = hashlib.sha256(json.dumps([request.source.rstrip("/"), names]).encode()).hexdigest()[:16]
        state, holders = Path(request.mount, request.state_folder), FileHolders(request.mount)
        merge = Merge(server, rights, top, state / f"moved-in.{key}", with_deleted=request.with_deleted)
        if writes:
            state.mkdir(0o755, exist_ok=True)
            staging = state / f"moving-in.{key}"
            merge.run(
                staging, lambda path: holders.holder_of("/".join((*names, path))), show, has_streams=request.has_streams
            )
            finish_writing(request.mount, [names])
        else:
            merge.preview()
    return {
        "counts": +merge.counts,
        "names": merge.names,
        "why_closed": server.why_no_acls,
        "unknown_accounts": sorted(rights.unknown_names)[:MOST_NAMES],
        "errors": [*server.errors, *merge.errors],
    }


@contextmanager
def _signs_of_life() -> Iterator[Callable[[int], None]]:
    """Yield the function that takes the percentage. The work ends if the command no longer listens."""
    percent, has_ended = [0], threading.Event()

    def tell() -> None:
        try:
            while not has_ended.wait(PROGRESS_SECONDS):
                print(json.dumps({"seen": percent[0], "total": 100}), flush=True)
        except BrokenPipeError:
            os.kill(os.getpid(), signal.SIGTERM)

    thread = threading.Thread(target=tell)
    thread.start()
    try:
        yield lambda done: percent.__setitem__(0, done)
    finally:
        has_ended.set()
        thread.join()


def _open_folder(mount: str, names: list[str], *, makes: bool) -> tuple[int | None, tuple[str, ...]]:
    """A new folder inherits its group and its rights, as one that a client makes does."""
    with suppress(FileNotFoundError):
        return open_path(mount, names)
    above, true_names = open_path(mount, names[:-1])
    if not makes:
        return None, (*true_names, names[-1])
    os.mkdir(names[-1], dir_fd=above)
    if os.fstat(above).st_uid in SHARE_OWNERS:
        os.chown(names[-1], os.fstat(above).st_uid, -1, dir_fd=above, follow_symlinks=False)
    os.chmod(names[-1], stat.S_IMODE(os.fstat(above).st_mode), dir_fd=above)
    return open_path(mount, names)
