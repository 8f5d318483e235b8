"""`orchestrate init --from-sheet`: the cluster.toml for two blank servers that replace a lost pair."""

from __future__ import annotations

import tomllib
from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Any

import anyio
import click
from attrs import evolve

from orchestrator.cli.busy_notice import run_with_notice_on_terminal
from orchestrator.cli.common import make_transport
from orchestrator.cli.init_new_pair import NewPairOptions, ask_about_pair, look_at_blank_servers
from orchestrator.config import load
from orchestrator.config.stack_sections import server_name_from
from orchestrator.durable_files import owner_only_umask
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.node import look
from orchestrator.node_call import call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.adoption.generate_config import SshDestination, ssh_only_config
from orchestrator.subjects.backup.command import table_of_backups
from orchestrator.subjects.backup.nodes import BackupNodes, NodeFailedError
from orchestrator.subjects.backup.on_node.files import unpack
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.preparation.new_config import remarks_on, render_new_pair
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.write_toml import toml_key, toml_value
from states.model.size_format import format_size
from states.subjects.backup.causes import NOT_FOUND
from states.subjects.backup.restore import StoredBackup, shrinking_warning

# The cluster.toml of a pair that replaces a lost one. Pure.
#
# Machines, disks, addresses and the layout come from the new servers. All that clients know comes from the backup.


HEADING = "# Written by `orchestrate init`, from the backup of {time}. All keys: orchestrate explain configuration\n"
OF_THE_SERVERS = (
    *("cluster", "ssh", "node", "witness", "prepare", "resource", "corosync", "versions"),
    *("service", "filesystem", "samba", "nfs", "supervise"),
)
"""Tables that are not simply taken from the backup."""
SERVICE_KEYS = ("units", "options", "type", "check", "trials", "address_first", "reset_connections")
SAMBA_LAYOUT_KEYS = ("clustering", "serve_on", "addresses", "interface")
Table = dict[str, Any]


def serves_on_both(saved: Table) -> bool:
    """Whether this configuration has the layout in which both nodes serve."""
    return "filesystem" in saved


def addresses_of_clients(saved: Table) -> list[str]:
    """Return the addresses at which clients reached the lost pair, without their prefixes."""
    of_services = (one.get("address", "") for one in saved.get("service", {}).values())
    return [one.partition("/")[0] for one in (*saved.get("samba", {}).get("addresses", ()), *of_services) if one]


def further_mounts(saved: Table, first: str) -> list[str]:
    """The file systems and services for which `init` makes no place."""
    return [name for kind in ("service", "filesystem") for name in saved.get(kind, {}) if name != first]


def merge_configs(
    new_text: str, saved: Table, first: str, sheet: BackupSection, time: str, place_of_sheet: str = ""
) -> str:
    """Return the text of a cluster.toml that joins the new servers' settings with those of the backup. `new_text`: as
    `init` writes it for blank servers. `first`: the file system of the backup that had the users."""
    new = tomllib.loads(new_text)
    kind, old_kind = ("filesystem" if serves_on_both(one) else "service" for one in (new, saved))
    old_place, (place,) = saved[old_kind][first], new[kind].values()
    merged = {name: table for name, table in new.items() if name in OF_THE_SERVERS}
    merged |= {name: table for name, table in saved.items() if name not in OF_THE_SERVERS}
    kept = SERVICE_KEYS if kind == old_kind == "service" else ()
    merged[kind] = {first: place | {key: old_place[key] for key in ("mount", *kept) if key in old_place}}
    for served in merged.keys() & {"share", "export"}:
        merged[served] = {name: _moved(one) for name, one in merged[served].items() if one.get(old_kind) == first}
    if "versions" in new and "versions" in saved:
        merged["versions"] = saved["versions"]
    layout = {key: value for key, value in merged.pop("samba", {}).items() if key in SAMBA_LAYOUT_KEYS}
    if merged.get("share"):
        # the backup names its administrators, and the default would make those of a restored group `admins`
        samba: Table = {"admins": []} | _without(saved.get("samba", {}), *SAMBA_LAYOUT_KEYS)
        merged["samba"] = samba | layout | {"name": samba.get("name") or server_name_from(saved["cluster"]["name"])}
    merged["supervise"] = new["supervise"] | _without(saved.get("supervise", {}), "resources", "layers")
    access = {"repository": sheet.repository, "password": sheet.password, "environment": sheet.environment}
    merged["backup"] = _without(saved.get("backup", {}), "restore_from") | {"restore": time}
    if "backup_to" in saved:
        merged["backup_to"] = {name: dict(one) for name, one in saved["backup_to"].items()}
    if place_of_sheet:
        merged["backup"]["restore_from"] = place_of_sheet
    for name, backup in {"": merged["backup"], **merged.get("backup_to", {})}.items():
        if name == place_of_sheet:
            backup.update(access)
        if backup.get("node") and (name == place_of_sheet or backup["node"] not in new["node"]):
            backup["node"] = next(iter(new["node"]))  # `init` has read the backup there
    return HEADING.format(time=time) + "".join(line for name, one in merged.items() for line in _lines((name,), one))


def _moved(served: Table) -> Table:
    """Return a share or an export with an explicit path, and without its service or file system. Without a path, a
    share has another folder in each layout."""
    return _without(served, "service", "filesystem") | {"path": served.get("path") or "."}


def _without(table: Table, *keys: str) -> Table:
    return {key: value for key, value in table.items() if key not in keys}


def _lines(path: tuple[str, ...], table: Table) -> Iterator[str]:
    inner = {key: value for key, value in table.items() if isinstance(value, dict)}
    if len(inner) < len(table) or (not table and path[-1] not in ("environment", "share", "export")):
        yield f"\n[{'.'.join(map(toml_key, path))}]\n"
    yield from (f"{toml_key(key)} = {toml_value(value)}\n" for key, value in table.items() if key not in inner)
    for key, value in inner.items():
        yield from _lines((*path, key), value)


SHOWN_BACKUPS = 5
INSTALL_SECONDS = 1800.0


def write_rebuilt_pair(
    path: Path, typed: Mapping[str, SshDestination], given: NewPairOptions, sheet: BackupSection, time: str | None
) -> list[str]:
    """Write the cluster.toml for two blank servers from the settings in a backup, and return remarks. `time`: of the
    backup; None for the newest. Raises ConfigError, StepFailedError and UserDeclinedError."""
    stored, chosen, settings = run_with_notice_on_terminal("reading the backup", partial(_read, typed, sheet, time))
    click.echo(f"The last backups of {chosen.cluster}:\n{table_of_backups(stored[-SHOWN_BACKUPS:])}", err=True)
    files, first = {name: unpack(text) for name, text in settings["files"].items()}, settings["first"]
    saved = tomllib.loads(files["cluster.toml"].decode())
    both_serve = serves_on_both(saved) and not given.witness if given.both_serve is None else given.both_serve
    given = evolve(given, both_serve=both_serve, name=given.name or saved["cluster"]["name"])
    servers = look_at_blank_servers(typed)
    if addresses := addresses_of_clients(saved):
        click.echo(f"The clients of the lost pair used {' and '.join(addresses)}.", err=True)
    pair = ask_about_pair(servers, typed, given, addresses)
    if (needed_kib := chosen.bytes.get(first, 0) / 1024) > pair.share_kib:
        sizes = f"the files need {format_size(needed_kib)}, and these disks leave {format_size(pair.share_kib)}"
        raise ConfigError(f"nothing was written, because {sizes}.\n  Put larger disks in. Then type the same again")
    former = path.with_suffix(".toml.before")
    files[former.name] = files.pop("cluster.toml")
    files[path.name] = merge_configs(
        render_new_pair(pair), saved, first, sheet, chosen.time, settings["place"]
    ).encode()
    for name, content in files.items():
        _write_beside(path, name, content)
    another = f"To choose another one, delete {path} and {former}, and type `init` with --backup TIME."
    remarks = [f"The lost pair's settings are in {former}, for you to compare. No command reads that file."]
    remarks.append(f"`up` will restore the backup of {chosen.time}. {another}")
    remarks += filter(None, [shrinking_warning(stored, chosen)])
    if further := further_mounts(saved, first):
        remarks.append(f"Before `up`, add {', '.join(further)} with its disk and shares, as in {former}.")
    try:
        load(path)
    except ConfigError as error:
        remarks.append(f"Before `up`, correct what does not fit the new servers:\n{error}")
    return [*remarks, *remarks_on(pair)]


def _write_beside(path: Path, name: str, content: bytes) -> None:
    """Write a file from the backup into the folder of `path`, unless that file exists. A file that may be a program is
    made executable."""
    place = path.parent / name
    if ".." in PurePosixPath(name).parts or place.exists():
        return
    try:
        with owner_only_umask():
            place.parent.mkdir(parents=True, exist_ok=True)
            place.write_bytes(content)
        place.chmod(0o600 if name.startswith((path.stem, "files/")) else 0o700)
    except OSError as error:
        raise ConfigError(f"{place} cannot be written: {error.strerror}") from error


async def _read(
    typed: Mapping[str, SshDestination], sheet: BackupSection, time: str | None
) -> tuple[list[StoredBackup], StoredBackup, dict[str, Any]]:
    """All backups, the chosen one, and its settings."""
    node, nodes = next(iter(typed)), BackupNodes(make_transport(ssh_only_config(typed)), sheet)
    try:
        listed = await _list_backups(nodes, node)
        chosen = next((one for one in reversed(listed) if time in (None, one.time)), None)
        if chosen is None:
            has = f"It has:\n{table_of_backups(list(listed))}" if listed else "Check the repository on the sheet"
            raise ConfigError(f"the repository has no complete backup{f' of {time}' if time else ''}.\n  {has}")
        return list(listed), chosen, await nodes.call(node, "the restore", "read_settings", backup=listed[chosen])
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await nodes.transport.aclose()


async def _list_backups(nodes: BackupNodes, node: str) -> dict[StoredBackup, dict[str, Any]]:
    try:
        return await nodes.list_backups(node)
    except NodeFailedError as error:
        if error.failure.code != NOT_FOUND:
            raise
    click.echo(f"Installing restic on {node}, to read the backup.", err=True)
    functions = f"{look.SCRIPT}\n{read_scripts('subjects/preparation/steps.sh')}"
    call = ("install_packages", "", "restic", "python3")
    outcome = await call_node(
        nodes.transport, node, functions, call, effect=CommandEffect.IDEMPOTENT, limit=INSTALL_SECONDS
    )
    if output_of(outcome) is None:
        raise StepFailedError(
            f"{node} could not install restic and python3.\n"
            "  next: read /var/log/orchestrate-packages.log there, and install them. Then type the same again"
        )
    return await nodes.list_backups(node)
