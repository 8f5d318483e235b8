"""Brings the cluster.toml that is in force back from a node, with the files that it names."""

from __future__ import annotations

import base64
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

from orchestrator.config.on_node_paths import NODE_CONFIG, NODE_FOLDER
from orchestrator.durable_files import write_atomically
from orchestrator.errors import ConfigError
from orchestrator.node_call import run_program
from orchestrator.subjects.installation.in_force import FileInForce
from orchestrator.subjects.installation.settings import FILE_KEYS, HEADING, SSH_KEYS
from orchestrator.transport import CommandExited, Transport

KEYS_OF_NODE = {"[cluster]": {"journal"}, "[ssh]": SSH_KEYS - {"user"}}


async def fetch_config(transport: Transport, found: FileInForce, path: Path) -> None:
    """Write it to `path`, and the files beside it. None is overwritten. Raises ConfigError."""
    files = {}
    for name, mode in _named_files(found):
        outcome = await run_program(transport, found.node, ("base64", str(NODE_FOLDER / name)))
        if not isinstance(outcome, CommandExited) or outcome.code:
            raise ConfigError(f"{NODE_FOLDER / name} cannot be read on {found.node}: {outcome}")
        files[path.parent / name] = base64.b64decode(outcome.stdout), mode
    files[path] = "".join(_lines_for_any_machine(found.text)).lstrip().encode(), 0o600
    try:
        for file, (content, _) in files.items():
            if file.exists() and file.read_bytes() != content:
                raise ConfigError(f"{file} exists, and differs from that of {found.node}.\n  Use an empty folder")
        for file in (one for one in files if not one.exists()):
            file.parent.mkdir(parents=True, exist_ok=True)
            write_atomically(file, *files[file])
    except OSError as error:
        raise ConfigError(f"{error.filename} cannot be written: {error.strerror}") from error


def _named_files(found: FileInForce) -> Iterator[tuple[PurePosixPath, int]]:
    try:
        sections = tomllib.loads(found.text).get("supervise", {})
    except tomllib.TOMLDecodeError as error:
        raise ConfigError(f"{NODE_CONFIG} on {found.node} is damaged: {error}") from error
    names = {sections.get(section, {}).get(key, ""): 0o600 for section, key in FILE_KEYS}
    names |= {word: 0o700 for one in ("alerts", "names") for word in sections.get(one, {}).get("command", [])[:1]}
    for name, mode in names.items():
        path = PurePosixPath(name)
        # no node gets to write a file such as .ssh/authorized_keys here
        if "/" in name and not any(part.startswith((".", "/")) for part in path.parts):
            yield path, mode


def _lines_for_any_machine(text: str) -> Iterator[str]:
    heading = ""
    for line in re.findall(r".*\n|.+", text.removeprefix(HEADING)):
        heading = line.strip() if line.startswith("[") else heading
        if line.partition("=")[0].strip() not in KEYS_OF_NODE.get(heading, ()):
            yield line
