"""The open files of a service, as `orchestrate move` shows them before it begins."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.layers.connections.open_files import SMB, OpenFiles

MOST_LINES = 10


def open_files_lines(found: OpenFiles) -> Iterator[str]:
    """No line if no file is open. Clients choose the names, so no character of these may steer a terminal."""
    for protocol in found.unread:
        yield f"The {protocol} server did not tell which files are open."
    if not found.files:
        return
    opened, locked = {one.path for one in found.files}, {one.path for one in found.files if one.locked}
    yield f"{len(opened)} {'file is' if len(opened) == 1 else 'files are'} open, {len(locked) or 'none'} locked:"
    for one in found.files[:MOST_LINES]:
        who = ", ".join(filter(None, (one.protocol, one.client)))
        line = f"  {'locked' if one.locked else 'open  '}  {one.path}  ({who})"
        yield "".join(letter if letter.isprintable() else "\ufffd" for letter in line)
    if len(found.files) > MOST_LINES:
        yield f"  and {len(found.files) - MOST_LINES} more, which --json lists"
    if any(one.locked and one.protocol == SMB for one in found.files):
        yield "SMB locks do not move along. These users should save, and open their files again."
