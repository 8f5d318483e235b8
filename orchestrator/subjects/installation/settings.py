"""The nodes' own cluster.toml, the files that it names, and the unit of their supervisor.

The file is written from the loaded configuration, so it has each secret and shared setting, wherever they came from.
Written from a node's own copy, it stays the same.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

from attrs import NOTHING, Factory, evolve, fields, fields_dict, has

from orchestrator.config import Config
from orchestrator.config.on_node_paths import NODE_JOURNALS, NODE_UNIT, STEPS_UNIT
from orchestrator.config.section_introspection import section_key_types
from orchestrator.errors import ConfigError
from orchestrator.subjects.installation.archive import PackedFile, content_digest
from orchestrator.subjects.versions.files import guard_files
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.redact import UNREAD_PREFIX
from orchestrator.text.write_toml import toml_key, toml_value

HEADING = """\
# Written by `orchestrate up`, which replaces this file on both nodes.
# Change the cluster.toml that you type `up` with. That can also be this one.
"""
FILE_KEYS = (
    ("alerts", "webhook_secret_file"),
    ("names", "key_file"),
    ("page", "token_file"),
    ("page", "certificate"),
    ("page", "key"),
)
"""Keys below [supervise] that name a file."""
SSH_KEYS = frozenset({"user", "key", "known_hosts", "proxy_command", "agent"})
"""Written even with their defaults, so that root's own ssh configuration on a node has no say."""


def settings_files(config: Config) -> list[PackedFile]:
    """Return the nodes' cluster.toml, the files that it names, and the units. They are the same on both nodes. Raises
    ConfigError if a file or secret that cluster.toml names cannot be read."""
    files, supervise = [], config.supervise
    for url in (supervise.alerts.webhook, supervise.alerts.heartbeat, *supervise.alerts.apprise):
        if url and url.startswith(UNREAD_PREFIX):
            raise ConfigError(
                f"supervise.alerts: a URL cannot be copied to the nodes: {url.removeprefix(UNREAD_PREFIX)}"
            )
    for section, key in FILE_KEYS:
        if path := getattr(getattr(supervise, section), key):
            name = f"files/{section}.{key}"
            files.append(PackedFile(name, _read(config, f"{section}.{key}", path), 0o600))
            supervise = evolve(supervise, **{section: evolve(getattr(supervise, section), **{key: name})})
    for section, command in (("alerts", supervise.alerts.command), ("names", supervise.names.command)):
        program = PurePosixPath(command[0]) if command and "/" in command[0] else None
        if program is not None and not program.is_absolute() and ".." not in program.parts:
            files.append(PackedFile(str(program), _read(config, f"{section}.command", command[0]), 0o700))
    on_node = evolve(
        config,
        cluster=evolve(config.cluster, journal=str(NODE_JOURNALS / config.cluster.name / "journal.jsonl"), shared=""),
        ssh=evolve(config.ssh, key="key", known_hosts="known_hosts", proxy_command="", agent=False),
        supervise=supervise,
    )
    return [
        PackedFile("cluster.toml", (HEADING + config_as_toml(on_node)).encode(), 0o600),
        *(
            PackedFile(f"{unit}.service", read_scripts(f"subjects/installation/{unit}.service").encode())
            for unit in (NODE_UNIT, STEPS_UNIT)
        ),
        *(PackedFile(name, text.encode()) for name, text in guard_files(config).items()),
        *files,
    ]


def settings_digest(config: Config) -> str:
    """Return the digest of those files. Whose login asks does not count, because the nodes do not use it."""
    return content_digest(settings_files(evolve(config, ssh=evolve(config.ssh, user="root"))))


def _read(config: Config, key: str, path: str) -> bytes:
    try:
        return config.resolve_path(path).read_bytes()
    except OSError as error:
        raise ConfigError(
            f"supervise.{key}: {path} cannot be read, so it cannot be copied to the nodes: {error.strerror}"
        ) from error


def config_as_toml(config: Config) -> str:
    """Return a configuration as TOML with the same meaning. A resource keeps exactly its keys, because the other keys
    are left to the nodes."""
    tables: list[str] = []
    for kind in section_key_types(Config):
        value = getattr(config, kind)
        if kind == "resource":
            for name, section in value.items():
                tables += _tables((kind, name), section, config.given.get(name, frozenset()), only=True)
        elif value is None:
            continue
        elif isinstance(value, dict):
            written = frozenset({"port"} if kind == "node" else ())
            tables += [table for name, one in value.items() for table in _tables((kind, name), one, written)]
        else:
            sudo = config.ssh_given.get("", frozenset()) & {"sudo"}
            written = SSH_KEYS | sudo if kind == "ssh" else frozenset()
            tables += _tables((kind,), value, written, if_empty=fields_dict(Config)[kind].default is None)
    return "".join(tables)


def _tables(
    path: tuple[str, ...], section: Any, written: frozenset[str], *, only: bool = False, if_empty: bool = True
) -> Iterator[str]:
    """Yield the TOML tables of one section and of those below it. `written`: keys that are written even with their
    default; `only`: no other keys are written."""
    lines, below = [], list[str]()
    for key in fields(type(section)):
        value, default = getattr(section, key.name), _default_of(key.default)
        inner = frozenset(one.partition(".")[2] for one in written if one.startswith(f"{key.name}."))
        if (only and key.name not in written) or value is None:
            continue
        if has(type(value)):
            below += _tables((*path, key.name), value, inner, only=only, if_empty=default is None)
        elif isinstance(value, dict) and any(has(type(one)) for one in value.values()):
            below += [table for name, one in value.items() for table in _tables((*path, key.name, name), one, inner)]
        elif key.name in written or value != default:
            lines.append(f"{key.name} = {toml_value(value)}\n")
    if lines or if_empty:
        yield f"\n[{'.'.join(map(toml_key, path))}]\n{''.join(lines)}"
    yield from below


def _default_of(default: Any) -> Any:
    # attrs declares Factory as a function for type checkers, but it is a class
    return default.factory() if default is not NOTHING and isinstance(default, Factory) else default  # type: ignore[arg-type]
