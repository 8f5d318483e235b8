"""Reads a look at what a node starts at boot. Pure. The script on the node is `look_boot.sh` beside this file."""

from __future__ import annotations

import re

from orchestrator.node.client_access import (
    ClientEndpoint,
    endpoints_blocked_by_firewall,
    mounts_with_wrong_selinux_label,
)
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.health.boot_facts import BackingDiskSeenByLvm, BootFacts, BootUnit, FstabLine, SysvRcLink

SCRIPT = read_scripts("node/look_boot.sh", "subjects/disk/look_boot.sh")
Properties = dict[str, list[str]]


def parse_boot_facts(node: str, text: str, now: float = 0.0, doors: tuple[ClientEndpoint, ...] = ()) -> BootFacts:
    """What that node starts at boot. `read` is False if the look was cut off or lacks a part. `now`: our clock
    when it came, in seconds. `doors`: where clients come in."""
    sections = OutputSections.parse(text)
    init = (sections.get("init") or "").split()
    units = sections.get("units") or ""
    if not sections.whole or not init or (init[0] == "systemd" and "default.target" not in units):
        return BootFacts(node, read=False)
    listed = "yes" in (sections.get("devicesfile") or "")
    disks = [
        _lvm_view_of_backing_disk(name.removeprefix("lvm "), text, listed)
        for name, text in sections.found.items()
        if name.startswith("lvm ")
    ]
    return BootFacts(
        node,
        read=True,
        init=init[0],
        chkconfig="chkconfig" in init,
        units=_units_started_at_boot(units),
        links=_parse_runlevel_links(sections.get("links") or ""),
        fstab=_parse_fstab(sections.get("fstab") or ""),
        scripts=tuple((sections.get("scripts") or "").splitlines()),
        backing=tuple(one for one in disks if isinstance(one, BackingDiskSeenByLvm)),
        unread=tuple(one for one in disks if isinstance(one, tuple)),
        ahead=_clock_offset_seconds((sections.get("clock") or "").strip(), now),
        shares=_shares_without_fileid(sections.get("shares") or ""),
        closed=tuple(endpoints_blocked_by_firewall(sections, doors)),
        labels=tuple(mounts_with_wrong_selinux_label(sections)),
        uptime=sections.ended,
        stops=_corosync_pause_seconds(sections.get("stops") or ""),
        round_trips=_round_trip_seconds_by_port(sections.get("round-trips") or ""),
    )


def _corosync_pause_seconds(text: str) -> tuple[float, ...] | None:
    """How long corosync could not run each time, in seconds; None if its log was not read to the end."""
    if text.splitlines()[-1:] != ["end"]:
        return None
    return tuple(float(found) / 1000 for found in re.findall(r"not scheduled .*?\bfor (\d{1,12}(?:\.\d+)?) ms", text))


def _round_trip_seconds_by_port(text: str) -> tuple[tuple[int, float], ...]:
    """Each port of a connection, with the seconds that a packet takes there and back, from `ss -ti`."""
    found = []
    for ends, times in re.findall(r"^ESTAB +\d+ +\d+ +(.*)\n\s.*?\brtt:(\d{1,9}(?:\.\d+)?)/", text, re.MULTILINE):
        found += [(int(port), float(times) / 1000) for port in re.findall(r":(\d{1,5})(?= |$)", ends)]
    return tuple(found)


def _shares_without_fileid(text: str) -> tuple[tuple[str, str], ...]:
    """Lines SHARE|MODULES of the shares that lack the module fileid, by which both nodes lock the same file."""
    rows = (line.rpartition("|")[::2] for line in text.splitlines() if "|" in line)
    return tuple((share, modules) for share, modules in rows if "fileid" not in modules.split())


def _clock_offset_seconds(said: str, now: float) -> float | None:
    """The node's clock less ours at the same moment. Use it only to compare it with that of another node."""
    return float(said) - now if re.fullmatch(r"\d+(\.\d+)?", said) else None


# -- systemd -----------------------------------------------------------------------------------------------------------


def _units_started_at_boot(text: str) -> tuple[BootUnit, ...]:
    """Every unit that the default target starts, directly or not."""
    loaded = _parse_systemctl_show(text)
    first = next((name for name, unit in loaded.items() if "default.target" in unit.get("Names", ())), None)
    pulled: dict[str, str] = {} if first is None else {first: ""}
    todo = list(pulled)
    while todo:
        name = todo.pop()
        for wanted in (one for key in ("Wants", "Requires") for one in loaded.get(name, {}).get(key, ())):
            if wanted in loaded and wanted not in pulled:
                pulled[wanted] = name
                todo.append(wanted)
    # a unit that does not start orders nothing
    started = {name: set(loaded[name].get("After", ())) & pulled.keys() for name in pulled}
    return tuple(BootUnit(name, by, _units_ordered_before(name, started)) for name, by in sorted(pulled.items()))


def _parse_systemctl_show(text: str) -> dict[str, Properties]:
    """Parse `systemctl show`: blocks of KEY=WORDS between empty lines, by their Id."""
    found: dict[str, Properties] = {}
    for block in re.split(r"\n\n+", text):
        unit = {key: value.split() for key, _, value in (line.partition("=") for line in block.splitlines())}
        for name in unit.get("Id", ()):
            found[name] = unit
    return found


def _units_ordered_before(name: str, after: dict[str, set[str]]) -> frozenset[str]:
    """Every unit that starts before this one, directly or not."""
    found: set[str] = set()
    todo = [name]
    while todo:
        for one in after[todo.pop()]:
            if one not in found:
                found.add(one)
                todo.append(one)
    return frozenset(found)


# -- System V, and what is the same for both ---------------------------------------------------------------------------


def _parse_runlevel_links(text: str) -> tuple[SysvRcLink, ...]:
    found = re.findall(r"^rc([S0-6])\.d/([SK])(\d\d)(\S+)$", text, re.MULTILINE)
    return tuple(SysvRcLink(level, kind == "S", int(number), service) for level, kind, number, service in found)


def _parse_fstab(text: str) -> tuple[FstabLine, ...]:
    found = re.findall(r"^(\S+) (\S+) (\S+) (\S+)$", text, re.MULTILINE)
    return tuple(FstabLine(what, where, kind, tuple(options.split(","))) for what, where, kind, options in found)


DISK_HIDDEN_FROM_LVM = re.compile(
    r"rejected by filter|is an LV|not in devices file|Failed to find|Failed to read physical volume|^no LVM$",
    re.MULTILINE,
)
"""LVM's messages about a disk that a filter hides, or that has no label: 2.03, and 2.02 of RHEL 6."""


def _lvm_view_of_backing_disk(resource: str, text: str, listed: bool) -> BackingDiskSeenByLvm | tuple[str, str] | None:
    """The row of `pvs DISK`; None if LVM does not see the disk; or the resource, and why that is not known."""
    head = re.search(r"^disk (\S+)$", text, re.MULTILINE)
    row = re.search(r"^\s*(\S+)\|([^|\n]*)\|([^|\n]*)\|([^|\n]*)$", text, re.MULTILINE)
    if head is None or row is None or row[1].startswith("/dev/drbd"):
        return None if DISK_HIDDEN_FROM_LVM.search(text) else (resource, " ".join(text.split()) or "nothing")
    auto, whole = row[4].strip(), re.search(r"^lock +(\S+)", text, re.MULTILINE)
    lock = row[3].strip() or (whole[1] if whole is not None else "none")
    return BackingDiskSeenByLvm(
        resource, head[1], row[2].strip(), lock, None if re.fullmatch(r"[a-z-]{6}", auto) else auto == "enabled", listed
    )
