"""`orchestrate init --from-sheet`: the cluster.toml for two blank servers that replace a lost pair."""

from __future__ import annotations

import tomllib
from collections.abc import Iterator
from typing import Any

from orchestrator.config.stack_sections import server_name_from
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.text.write_toml import toml_key, toml_value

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
