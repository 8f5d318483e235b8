"""The cluster.toml that is in force on the nodes, and who has applied it. `up` undoes no colleague's change unasked."""

from __future__ import annotations

import base64
import difflib
import getpass
import json
import re
import socket
import tomllib
from collections.abc import Iterator, Mapping
from datetime import datetime
from pathlib import Path, PurePosixPath

import anyio
from attrs import Factory, asdict, evolve, frozen

from orchestrator import __version__
from orchestrator.config import Config
from orchestrator.config.digest import config_digest, digest_with_secrets
from orchestrator.config.on_node_paths import NODE_CONFIG, NODE_FOLDER
from orchestrator.config.without_secrets import COMMAND_KEYS, line_with_secrets_masked
from orchestrator.durable_files import write_atomically
from orchestrator.errors import ConfigError
from orchestrator.node_call import call_node, run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.installation.settings import FILE_KEYS, HEADING, SSH_KEYS, settings_files
from orchestrator.text.redact import HIDDEN
from orchestrator.text.sanitize import sanitize_text
from orchestrator.transport import CommandExited, Transport
from states.model.goal import Refused
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind

REPLACE_FLAG = "--replace-config"
SECOND_NODE_SECONDS = 5.0
"""After the first answer. A lost node must not hold up an `up --degraded`."""
READ = f"""[ -r {NODE_CONFIG} ] || exit
folder=$(grep -s '^export PYTHONPATH=' /usr/local/lib/orchestrate/orchestrate)
grep -s '^__version__ = ' "${{folder#*=}}/orchestrator/__init__.py" || echo
grep -s . {NODE_FOLDER}/applied || echo
cat {NODE_CONFIG}"""
"""Prints a line with the release of the node's program, one with the record, and then the file."""
WRITE = f"""cd {NODE_FOLDER} || exit; grep -qsF "$1" applied ||
{{ printf '%s\\n' "$2" >applied.new && sync applied.new && mv applied.new applied && sync .; }}"""
"""Arguments: DIGEST-WITH-SECRETS RECORD."""


@frozen
class Applied:
    """The record of who applied a cluster.toml, and when. `number`: counts the changes, because clocks may differ.
    `by`: USER@HOST:PATH. `at`: seconds since the epoch. `with_secrets`: see `digest_with_secrets`; "" in the record of
    an earlier release."""

    number: int = 0
    digest: str = ""
    by: str = ""
    at: float = 0.0
    with_secrets: str = ""

    def is_of(self, config: Config) -> bool:
        """Whether the applied file has the same settings as `config`, and the same secrets as far as both are known."""
        secrets = {self.with_secrets, digest_with_secrets(config)} - {""}
        return self.digest == config_digest(config) and len(secrets) < 2


@frozen
class FileInForce:
    """The cluster.toml of one node. `applied` is empty if an earlier release has put it there. `releases`: of the
    program on each node that has answered."""

    node: str
    text: str
    applied: Applied
    releases: Mapping[str, str] = Factory(dict)


async def read_file_in_force(config: Config, transport: Transport) -> FileInForce | None:
    """Read the newest cluster.toml from the nodes. Of two that are equally new, that of this machine is taken. Return
    None if no node that answers has one."""
    found: list[FileInForce] = []
    releases: dict[str, str] = {}

    async def ask(node: str) -> None:
        outcome = await call_node(transport, node, READ)
        if isinstance(outcome, CommandExited):
            group.cancel_scope.deadline = anyio.current_time() + SECOND_NODE_SECONDS
            release, _, rest = outcome.stdout.decode(errors="replace").partition("\n")
            record, _, text = rest.partition("\n")
            releases[node] = sanitize_text(release.partition("=")[2].strip(' "'))
            found.extend([] if outcome.code else [FileInForce(node, text, _parse_applied(record))])

    async with anyio.create_task_group() as group:
        for node in config.storage_nodes:
            group.start_soon(ask, node)
    newest = max(found, key=lambda one: (one.applied.number, one.node == socket.gethostname(), one.node), default=None)
    return None if newest is None else evolve(newest, releases=releases)


def _parse_applied(record: str) -> Applied:
    try:
        found = json.loads(record)
        applied = Applied(int(found["number"]), str(found["digest"]), sanitize_text(found["by"]), float(found["at"]))
        return evolve(applied, with_secrets=str(found.get("with_secrets", "")))
    except (ValueError, TypeError, KeyError):  # the next `up` writes it anew
        return Applied()


def author_of(config: Config) -> str:
    """Return USER@HOST:PATH for this cluster.toml. A copy of the file is another author, because it does not follow the
    original."""
    try:
        user = getpass.getuser()
    except (KeyError, OSError):  # a container's user may have no name
        user = "unknown"
    return f"{user}@{socket.gethostname()}:{config.path.resolve()}"


async def record_author(config: Config, transport: Transport, node: str, before: FileInForce | None, now: float) -> str:
    """Note on the node that has this file who has applied it. Returns why that has failed, or ""."""
    last, with_secrets = before.applied if before else Applied(), digest_with_secrets(config)
    applied = last if last.is_of(config) else Applied(last.number + 1, config_digest(config), author_of(config), now)
    words = (with_secrets, json.dumps(asdict(evolve(applied, with_secrets=with_secrets))))
    outcome = await run_program(transport, node, ("sh", "-c", WRITE, "sh", *words), effect=CommandEffect.IDEMPOTENT)
    return "" if isinstance(outcome, CommandExited) and not outcome.code else str(outcome)


def refuse_replacing(config: Config, found: FileInForce) -> Refused | None:
    """Refuse to undo an upgrade, or what somebody else has applied."""
    return refuse_downgrade(found) or refuse_undoing(config, found)


def refuse_undoing(config: Config, found: FileInForce) -> Refused | None:
    """Refuse to apply `config` if another author has applied the file in force, and the two files differ in meaning."""
    last = found.applied
    edited_in_place = config.path == NODE_CONFIG and found.node == socket.gethostname()
    if edited_in_place or not last.digest or last.is_of(config) or last.by == author_of(config):
        return None
    when = datetime.fromtimestamp(last.at).astimezone()
    keep = f"to keep that one, fetch it with `orchestrate -c FILE init {found.node}`"
    return Refused(
        "other-cluster-toml",
        f"apply {config.path}",
        f"the pair has another cluster.toml, which {last.by} applied on {when:%Y-%m-%d at %H:%M}",
        Advice("to replace it", (*UP, REPLACE_FLAG), first=ManualTask(ManualTaskKind.DECIDE, keep)),
    )


def refuse_downgrade(found: FileInForce) -> Refused | None:
    """Refuse if a node has a later release than this one. Two commits of one release cannot be told apart."""
    node = max(sorted(found.releases), key=lambda name: _numbers_of(found.releases[name]))
    if _numbers_of(later := found.releases[node]) <= _numbers_of(__version__):
        return None
    keep = f"to keep that one, type the command on {node}, or install {later} on this machine"
    return Refused(
        "other-cluster-toml",
        f"install orchestrate {__version__} on the nodes",
        f"{node} has orchestrate {later}, which is newer",
        Advice("to go back to the older one", (*UP, REPLACE_FLAG), first=ManualTask(ManualTaskKind.DECIDE, keep)),
    )


def _numbers_of(release: str) -> tuple[int, ...]:
    found = re.match(r"[0-9]+(\.[0-9]+)*", release)
    return tuple(map(int, found[0].split("."))) if found else ()


def describe_difference(config: Config, found: FileInForce) -> list[str]:
    """Return a line for each key that `config` would remove (-) from the file in force or add (+) to it, without
    secrets."""
    old, new = (dict(keys_as_shown(text)) for text in (found.text, settings_files(config)[0].content.decode()))
    lines = difflib.ndiff(list(old), list(new))
    return [f"{line[0]} {(old | new)[line[2:]]}" for line in lines if line[0] in "+-"]


def keys_as_shown(text: str) -> Iterator[tuple[str, str]]:
    """Yield each line with a key behind its heading: as it is, and without its secrets."""
    heading = ""
    for line in text.splitlines():
        key, is_key, _ = line.partition(" = ")
        if line.startswith("["):
            heading = line
        elif is_key and not line.startswith("#"):
            shown = f"{key} = {HIDDEN}" if key in COMMAND_KEYS else line_with_secrets_masked(line, [heading])
            yield f"{heading} {line}", sanitize_text(f"{heading} {shown}")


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
