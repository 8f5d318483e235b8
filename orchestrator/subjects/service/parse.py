"""Reads the layers of a [service.NAME] from a look. Pure. The script on the node is `look.sh` beside this
file."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterable, Iterator

from orchestrator.layers.layer_driver_types import ExpectedService, ExpectedStack
from orchestrator.layers.node_file import OUR_SHARES
from orchestrator.layers.state_reader_helpers import (
    DOWN,
    FAILED,
    HUNG,
    STARTING,
    UNKNOWN,
    UP,
    StateAndDetail,
    missing_programs,
    parse_mount_point_files,
    unprotected_mount_point_notes,
)
from orchestrator.subjects.setup.parse import packages_state
from orchestrator.text.output_sections import OutputSections, parse_seconds
from states.model.distributions import all_unit_names, program_providing_unit
from states.model.facts import LayerFact
from states.model.fullness import Fullness
from states.model.layer_names import layer_id
from states.model.remedy import Advice, ManualTask, ManualTaskKind, advise_repair, orchestrate_command
from states.model.state_enums import Layer

UNIT_TRANSITION_STATES = {"activating": STARTING, "reloading": UP, "deactivating": Layer.STOPPING}
"""States of a unit between `active` and `inactive`."""
READ_ONLY_OPTIONS = frozenset({"ro", "emergency_ro", "shutdown"})
"""Options by which /proc/mounts shows a file system that takes no more writes. The last two are ext4's, since Linux
6.15."""
HUNG_SECONDS = 60
"""An access to a mount that has waited so long hangs. A snapshot freezes a file system for less."""
STARTING_SECONDS = 300
"""A unit that has been starting for so long has failed, unless it has a limit of its own."""
MOST_RESTARTS, STEADY_SECONDS = 3, 30
"""A unit that systemd has restarted so often within ten minutes counts as running only once it has lasted so long."""


def service_layer_state(kind: str, sections: OutputSections, one: ExpectedService) -> StateAndDetail:
    """One layer of a service, as its section of a look says."""
    text = sections.get(f"service {one.name}")
    return (UNKNOWN, "not seen") if text is None else READERS[kind](text, one)


def service_layer_fact(name: str, sections: OutputSections, one: ExpectedService) -> LayerFact:
    """Return the fact for one layer of a service: its state, how full a mount is, and the notes for `check`."""
    kind, text = layer_id(name).kind, sections.get(f"service {one.name}") or ""
    state, detail = service_layer_state(kind, sections, one)
    if kind == "packages" and state is UP and missing_programs(sections.get("packages") or ""):
        state, detail = packages_state(sections)
    serves = kind == "address" and state is UP and not one.address_first
    return LayerFact(
        name,
        state,
        detail,
        room=_room(text) if kind == "mount" and state is UP else None,
        notes=(*_service_layer_warnings(kind, text, one), *_share_warnings(kind, text, one)),
        would_hide=parse_mount_point_files(sections, one.mount) if kind == "mount" else None,
        unrecorded=kind == "address" and state is UP and "unrecorded" in text.splitlines(),
        serves_since=parse_seconds(_value_after_keyword(text, "added")) if serves else 0.0,
    )


def _room(text: str) -> Fullness | None:
    found = re.search(r"^used (\d+) free (\d+) of (\d+)$", text, re.MULTILINE)
    return None if found is None else Fullness(*map(int, found.groups()))


def _value_after_keyword(text: str, first: str) -> str:
    """The rest of the line that begins with this word; "" without one."""
    found = re.search(rf"^{re.escape(first)} (.*)", text, re.MULTILINE)
    return "" if found is None else found[1].strip()


def _service_layer_warnings(kind: str, text: str, one: ExpectedService) -> Iterator[tuple[str, Advice]]:
    def repair_node_advice(words: str) -> Advice:
        return Advice(first=ManualTask(ManualTaskKind.REPAIR_NODE, words, one.node))

    lines = text.splitlines()
    if kind == "sealed":
        yield from unprotected_mount_point_notes(text, one.mount, one.node)
    if kind != "address":
        return
    if "unannounced" in lines:
        yield (
            f"with arp_announce = 2, clients take up to a minute to find {one.address} after a move",
            repair_node_advice(f"install arping on {one.node} (the package iputils-arping, or iputils)"),
        )
    if network := _value_after_keyword(text, "networkd"):
        yield (
            f"systemd-networkd removes {one.address} whenever it is restarted or configured anew",
            repair_node_advice(
                f"on {one.node}, write KeepConfiguration=static below [Network] into "
                f"/etc/systemd/network/{network}.d/keep.conf"
            ),
        )
    if "bound" in lines and one.units and not one.address_first:
        yield (
            f"a program listens on {one.address} itself, and cannot start while that address is not there",
            Advice(
                first=ManualTask(
                    ManualTaskKind.EDIT_CONFIG,
                    f"if it is one of the units, write address_first = true into [service.{one.name}]",
                )
            ),
        )


def _share_warnings(kind: str, text: str, one: ExpectedService) -> Iterator[tuple[str, Advice]]:
    if kind == "mount" and one.options_for_shares and _mounted_type_and_device(text, one)[1] == one.device_to_mount:
        has = _value_after_keyword(text, "mounted").rpartition(" ")[2].split(",")
        move = Advice("to mount it anew", orchestrate_command("move", one.name))  # Linux cannot change `dirsync`
        if "dirsync" not in has:
            for option in (name for name in one.options_for_shares if name not in has):
                risk = "a power cut can undo a confirmed rename or delete"
                yield f"{one.mount} is mounted without {option}, so {risk}", move
        elif one.is_sync_unwanted and _mounted_type_and_device(text, one)[0] in ("ext3", "ext4", "btrfs"):
            yield f"{one.mount} is still mounted with dirsync, so `sync_names = false` has no effect yet", move
    is_left = kind == "units" and not one.has_shares and "our-shares" in text.splitlines()
    if is_left and any(f"{name}.service" in one.units for name in all_unit_names("samba")):
        yield (
            f"Samba on {one.node} still has shares that cluster.toml describes no more",
            advise_repair(
                one.node,
                f"on {one.node}, copy what you still need from {OUR_SHARES} into smb.conf, and empty that file",
            ),
        )


def _mounted_type_and_device(text: str, one: ExpectedService) -> tuple[str, str]:
    """The file system that is mounted last at the service's place, and its device; empty without one."""
    found = re.findall(r"^mounted (\S+) (\S+)", text, re.MULTILINE)
    return found[-1] if found else ("", "")


def _prerequisites_state(text: str, one: ExpectedService) -> StateAndDetail:
    """Check that the service's units and network are there, and that no other device is on its mount point. This holds
    whether the service runs here or not."""
    missing = [
        f"there is no unit {unit}{_other_unit_name_hint(text, unit)}"
        for unit, shown in _unit_properties(text, one)
        if shown["LoadState"] == "not-found"
    ]
    missing += [f"{unit} is masked" for unit, shown in _unit_properties(text, one) if shown["LoadState"] == "masked"]
    if one.address and not re.search(r"^(address|interface) ", text, re.MULTILINE):
        what = f"there is no interface {one.interface}" if one.interface else "no interface is in its network"
        missing.append(f"{what}, so this node cannot have the address {one.address}")
    # where the address is, that layer says it, and the others go on
    if _value_after_keyword(text, "no-carrier") and not _value_after_keyword(text, "address"):
        missing.append(
            f"{_value_after_keyword(text, 'no-carrier')} has no carrier, so no client would reach {one.address} here"
        )
    _, device = _mounted_type_and_device(text, one)
    if device not in ("", one.device_to_mount):
        missing.append(f"{device} is mounted on {one.mount}")
    if missing:
        return FAILED, "; ".join(missing)
    return UP, "its units and its network are there"


def _other_unit_name_hint(text: str, unit: str) -> str:
    """Return a hint on what to write into `units` if the unit has another name on this node; "" otherwise."""
    found = re.search(rf"^called (\S+)\.service {re.escape(unit)}$", text, re.MULTILINE)
    return "" if found is None else f". It is called {found[1]} here: write that into `units`"


def programs_for_missing_units(sections: OutputSections, services: Iterable[ExpectedService]) -> Iterator[str]:
    """The programs that bring a service's units, if neither a unit nor one of its other names is there."""
    for one in services:
        text = sections.get(f"service {one.name}") or ""
        for unit, shown in _unit_properties(text, one):
            if shown["LoadState"] == "not-found" and not _other_unit_name_hint(text, unit):
                yield program_providing_unit(unit.removesuffix(".service"))


def _file_system_state(text: str, one: ExpectedService) -> StateAndDetail:
    kind, device = _mounted_type_and_device(text, one)
    if device == one.device_to_mount:
        return UP, kind
    if "suspended" in text.splitlines():
        return HUNG, "the IO of its device is suspended"
    lines = text.splitlines()
    if "secondary" in lines:
        return UNKNOWN, "it can be read where DRBD is Primary"
    if "unread" in lines:
        return UNKNOWN, f"{one.device_to_mount} did not answer"
    if "primary yes" not in lines:  # the disk, while DRBD is down
        return (DOWN, "blank") if "blank" in lines else (UP, "its disk is not blank")
    found = re.search(r"^TYPE=(\S+)", text, re.MULTILINE)
    if found is not None and "USAGE=filesystem" in lines:
        return UP, found[1]
    if found is None and "blank" in lines:
        return DOWN, "blank"
    return (
        FAILED,
        f"{one.device_to_mount} holds {f'no file system, but {found[1]}' if found else 'data without a file system'}",
    )


def _volume_group_state(text: str, one: ExpectedService) -> StateAndDetail:
    active = re.findall(rf"^volume ({re.escape(one.group.replace('-', '--'))}-[^-\s]\S*)", text, re.MULTILINE)
    if not active:
        return DOWN, f"no volume of {one.group} is active"
    if one.volume and one.volume.rpartition("/")[2] not in active:
        return FAILED, f"{one.group} is active without {one.volume}"
    return UP, f"{one.group} is active"


def _mount_point_protection_state(text: str, one: ExpectedService) -> StateAndDetail:
    said = _value_after_keyword(text, "sealed")
    if said == "no":
        return DOWN, f"{one.mount} can be written to while nothing is mounted there"
    if said.startswith("cannot"):  # no reason not to serve
        return UP, f"{one.mount} cannot be protected: {said.removeprefix('cannot').strip()}"
    return UP, f"{one.mount} takes no write while nothing is mounted there"


def _service_mount_state(text: str, one: ExpectedService) -> StateAndDetail:
    kind, device = _mounted_type_and_device(text, one)
    if device != one.device_to_mount:
        return DOWN, f"nothing is mounted on {one.mount}"
    options = re.findall(r"^mounted \S+ \S+ (\S+)", text, re.MULTILINE)
    refuses, waits = _value_after_keyword(text, "refuses"), int(_value_after_keyword(text, "waits") or 0)
    if one.writes and options and READ_ONLY_OPTIONS & set(options[-1].split(",")):
        return FAILED, f"{one.mount} is read-only, as {kind} becomes after an error of its device"
    if refuses and (one.writes or "Read-only" not in refuses):
        return FAILED, f"{kind} on {one.mount} has given up, and takes no write: {refuses}"
    if waits >= HUNG_SECONDS:
        return (
            HUNG,
            f"a write to {one.mount} has waited for {waits} s: it is frozen (fsfreeze), or its device does not answer. "
            f"If a backup has left it frozen, type on that node: fsfreeze -u {shlex.quote(one.mount)}",
        )
    room = _room(text)
    return UP, f"{kind} on {one.mount}" + (f", {room.used_percent}% full" if room and room.is_low else "")


def _unit_properties(text: str, one: ExpectedService) -> Iterator[tuple[str, dict[str, str]]]:
    """Each unit with the properties that systemd shows of it."""
    blocks = (dict(re.findall(r"^(\w+)=(.*)", block, re.MULTILINE)) for block in text.split("\n\n"))
    shown = [block for block in blocks if "LoadState" in block and "ActiveState" in block]
    if len(shown) == len(one.units):
        yield from zip(one.units, shown, strict=True)


def _why_unit_is_failing(text: str, unit: str, shown: dict[str, str]) -> str:
    """Why a unit does not serve although systemd has not given it up; "" if nothing says so."""
    if shown["ActiveState"] not in ("activating", "active"):
        return ""
    if shown.get("SubState", "").startswith("auto-restart"):
        return f"{unit} has ended, and waits to be restarted"
    began = int(shown.get("InactiveExitTimestampMonotonic") or 0) / 1e6
    lasted = float(_value_after_keyword(text, "uptime") or 0) - began if began else 0.0
    restarts = min(int(_value_after_keyword(text, f"restarts {unit}") or 0), int(shown.get("NRestarts") or 0))
    if restarts >= MOST_RESTARTS and (lasted < STEADY_SECONDS or shown["ActiveState"] == "activating"):
        return f"{unit} keeps ending: systemd has restarted it {restarts} times within ten minutes"
    if (
        shown["ActiveState"] == "activating"
        and lasted > STARTING_SECONDS
        and shown.get("TimeoutStartUSec", "infinity") == "infinity"
    ):
        return f"{unit} has been starting for {lasted:.0f} s"
    return ""


def _units_state(text: str, one: ExpectedService) -> StateAndDetail:
    broken = [why for unit, shown in _unit_properties(text, one) if (why := _why_unit_is_failing(text, unit, shown))]
    if broken:
        return FAILED, "; ".join(broken)
    states = {unit: shown["ActiveState"] for unit, shown in _unit_properties(text, one)}
    if not states:
        return UNKNOWN, f"systemctl did not answer ({(text.strip().splitlines() or ['nothing'])[-1]})"
    moving = next(
        (unit for unit, active in states.items() if active in UNIT_TRANSITION_STATES and active != "reloading"), None
    )
    if moving is not None:
        return UNIT_TRANSITION_STATES[states[moving]], f"{moving} is {states[moving]}"
    down = [unit for unit, active in states.items() if active not in ("active", "reloading")]
    words = f"{', '.join(f'{unit} is {states[unit]}' for unit in down)}"
    if not down:
        return UP, f"{', '.join(states)} {'run' if len(states) > 1 else 'runs'}"
    return (DOWN if len(down) == len(states) else FAILED), words


def _service_address_state(text: str, one: ExpectedService) -> StateAndDetail:
    found = re.search(r"^address (\S+) (\S+)(.*)", text, re.MULTILINE)
    if found is None:
        return DOWN, f"this node does not have {one.address}"
    if _value_after_keyword(text, "no-carrier"):
        return FAILED, f"{found[2]} has no carrier, so no client reaches {one.address}"
    if "dadfailed" in found[3]:
        return FAILED, f"another machine has {one.address}, too"
    return (STARTING if "tentative" in found[3] else UP), f"{found[1]} on {found[2]}"


READERS: dict[str, Callable[[str, ExpectedService], StateAndDetail]] = {
    "packages": _prerequisites_state,
    "sealed": _mount_point_protection_state,
    "formatted": _file_system_state,
    "group": _volume_group_state,
    "mount": _service_mount_state,
    "units": _units_state,
    "address": _service_address_state,
}


def service_layer_fact_by_name(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
    """The layer of this name, such as "units files", among all services of a node."""
    service = layer_id(name).subject
    return service_layer_fact(name, sections, next(one for one in expected.moving if one.name == service))
